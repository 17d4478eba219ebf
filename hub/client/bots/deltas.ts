import { ConcordError, isErrorCode } from "../../../common/errors.ts";
import { pause } from "../../../common/timers.ts";
import { TURN_BATCH } from "../../delivery/turn-limits.ts";
import type { DeltasReport, ReplyDelta } from "../../delivery/turn-schema.ts";
import { aborted, onAbort } from "../../history/client/remote-attempt.ts";
import { DELTA_MS } from "../../history/client/stream.ts";
import type { DeliveryMethods } from "../delivery-methods.ts";

interface Batch {
  readonly deltas: ReplyDelta[];
  /** Resolves with undefined if the hub has confirmed nothing. */
  readonly report: Promise<DeltasReport | undefined>;
}

/** Sends the text that a worker's streamed replies have due in one request. */
export class Deltas {
  readonly #hub: DeliveryMethods;
  readonly #endpoint: string;
  #due: Promise<unknown> | undefined;
  #batch: Batch | undefined;

  constructor(hub: DeliveryMethods, endpoint: string) {
    this.#hub = hub;
    this.#endpoint = endpoint;
  }

  /** Resolves within `DELTA_MS`, and for all streams at once, so that their deltas share a request. */
  due(): Promise<unknown> {
    return (this.#due ??= pause(DELTA_MS).then(() => (this.#due = undefined)));
  }

  /** Resolves with false if the caller must send the delta as a reply. Its offset makes that safe. */
  async add(delta: ReplyDelta, signal: AbortSignal): Promise<boolean> {
    signal.throwIfAborted();
    if (this.#batch === undefined || this.#batch.deltas.length === TURN_BATCH) this.#batch = this.#startBatch();
    const { deltas, report } = this.#batch;
    const index = deltas.push(delta) - 1;
    const response = await new Promise<DeltasReport | undefined>((resolve, reject) => {
      void report.then(resolve).finally(onAbort(signal, () => reject(aborted())));
    });
    const unconfirmed = response?.unconfirmed ?? [{ index }];
    const problem = unconfirmed.find((each) => each.index === index);
    if (isErrorCode(problem?.code)) throw new ConcordError(problem.code, problem.detail);
    return problem === undefined;
  }

  #startBatch(): Batch {
    const deltas: ReplyDelta[] = [];
    const send = async (): Promise<DeltasReport | undefined> => {
      if (this.#batch?.deltas === deltas) this.#batch = undefined;
      // If the whole request fails, as when it is too large, each delta gets its own outcome from its reply.
      return deltas.length === 1 ? undefined : this.#hub.addDeltas(this.#endpoint, { deltas }).catch(() => undefined);
    };
    return { deltas, report: pause(0).then(send) };
  }
}
