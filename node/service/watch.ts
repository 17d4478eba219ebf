import type { NodeApi, Watch, WatchBatch, WatchRequest } from "../runtime/node-api.ts";
import type { Authorizer } from "./access/authorizer.ts";
import type { Guard, Guards } from "./access/guards.ts";
import type { Principal } from "./principal.ts";

/**
 * etcd's clients never retry a rejected watch, and they wait for locks with watches. So one that starts at a revision,
 * as after a reconnect, waits for its user's rate limit.
 */
const RESUME_DELAY_MS_MAX = 10_000;

export class WatchService {
  readonly #node: NodeApi;
  readonly #authorizer: Authorizer;
  readonly #guards: Guards;

  constructor(node: NodeApi, authorizer: Authorizer, guards: Guards) {
    this.#node = node;
    this.#authorizer = authorizer;
    this.#guards = guards;
  }

  /**
   * The APIs call this before `open`, which cannot wait and so might deny based on outdated permissions.
   *
   * @returns a promise only if this member has to catch up, or the rate limit delays the watch.
   * @throws ConcordError as `Authorizer.authorize`
   */
  admit(principal: Principal, request: WatchRequest): Promise<unknown> | undefined {
    const isResumedByEtcdClient = principal.door === "etcd" && request.startRevision > 0;
    const rate = { delayMsMax: isResumedByEtcdClient ? RESUME_DELAY_MS_MAX : 0 };
    const admitted = this.#authorizer.authorize(principal, [{ type: "read", range: request }], rate);
    return admitted instanceof Promise ? admitted : undefined;
  }

  /**
   * If the principal loses its permission, the watch is woken, and `take` and `next` throw the denial.
   *
   * @throws ConcordError if the principal may not read the whole range, or this member holds no state.
   */
  open(principal: Principal, request: WatchRequest, onWake?: () => void): Watch {
    const accesses = [{ type: "read", range: request }] as const;
    const watch = new GuardedWatch(
      (wake) => this.#guards.add(principal, accesses, wake),
      (wake) => this.#node.watch(request, wake),
      onWake,
    );
    this.#authorizer.audit.looked(principal, "watch", accesses);
    return watch;
  }
}

/** Delivers no change that was applied after its permission was revoked. */
class GuardedWatch implements Watch {
  readonly #guard: Guard;
  readonly #watch: Watch;
  /** Resumes a pending `next`. */
  #wake: (() => void) | undefined;

  constructor(guard: (wake: () => void) => Guard, open: (wake: () => void) => Watch, onWake?: () => void) {
    const wake = (): void => {
      this.#wake?.();
      onWake?.();
    };
    this.#guard = guard(wake);
    try {
      this.#watch = open(wake);
    } catch (error) {
      this.#guard.release();
      throw error;
    }
  }

  get startedAt(): number {
    return this.#watch.startedAt;
  }

  get deliveredRevision(): number {
    return this.#watch.deliveredRevision;
  }

  /** Releases the guard, because nobody cancels a watch that has ended by itself. */
  get end(): Watch["end"] {
    const { end } = this.#watch;
    if (end !== undefined) this.#guard.release();
    return end;
  }

  take(): WatchBatch | undefined {
    this.#guard.check();
    return this.#watch.take();
  }

  async next(): Promise<WatchBatch | undefined> {
    for (;;) {
      const batch = this.take();
      if (batch !== undefined || this.end !== undefined) return batch;
      await new Promise<void>((resolve) => (this.#wake = resolve));
    }
  }

  callWhenSeen(): void {
    this.#watch.callWhenSeen();
  }

  cancel(): void {
    this.#guard.release();
    this.#watch.cancel();
    this.#wake?.();
  }
}
