import { ConcordError, ERROR_TABLE } from "../../contract/errors.ts";
import type { Machine } from "../../machine/machine.ts";
import type { Member } from "./member.ts";
import type { RequestOptions } from "../node-api.ts";

/** Between two looks; all who wait look together. */
const LOOK_MS = 5;
/** No look counts for more, so that a pause of the machine does not use up the time of a write. */
const LOOK_MAX_MS = 500;
/** What is left of the time of a write for its answer, at most half: it has to come before the client gives up. */
const ANSWER_MS = 1_000;

/**
 * Holds back what clients write while their cluster is being founded, as it would wait for a leader. The state machine
 * refuses it until the whole founding list votes.
 */
export class FoundingGate {
  readonly #member: Member;
  #look: Promise<void> | undefined;
  #stopped = false;

  constructor(member: Member) {
    this.#member = member;
  }

  /** Whether this member knows that founding is in progress. False for a member that has no state yet. */
  get isShut(): boolean {
    return this.#member.state === "founding";
  }

  /**
   * Resolves when the founding is complete, as far as this member has heard.
   *
   * @returns for how many ms the process stood still meanwhile
   * @throws ConcordError `CONCORD_FOUNDING` with whom it waits for, `CONCORD_CANCELLED`, `CONCORD_STOPPED`
   */
  async opened(timeoutMs: number, { signal }: RequestOptions): Promise<number> {
    const { environment } = this.#member.options;
    let pausedMs = 0;
    const deadline = environment.now() + timeoutMs - Math.min(ANSWER_MS, timeoutMs / 2);
    for (;;) {
      const { replica } = this.#member;
      if (this.#stopped || replica === undefined || replica.stopped) throw new ConcordError("CONCORD_STOPPED");
      const { machine } = replica;
      if (machine.founding.complete) return pausedMs;
      if (signal?.aborted === true) throw new ConcordError("CONCORD_CANCELLED");
      if (environment.now() >= deadline + pausedMs) throw new ConcordError("CONCORD_FOUNDING", whatIsMissing(machine));
      const lookedAt = environment.now();
      await this.#nextLook();
      pausedMs += Math.max(0, environment.now() - lookedAt - LOOK_MAX_MS);
    }
  }

  /** Nobody waits here any more. */
  stop(): void {
    this.#stopped = true;
  }

  #nextLook(): Promise<void> {
    return (this.#look ??= new Promise((resolve) =>
      this.#member.options.environment.timer(LOOK_MS, () => {
        this.#look = undefined;
        resolve();
      }),
    ));
  }
}

/** Names of those who do not vote yet, for whom the founding waits; none once it is complete. */
export function namesAwaited(machine: Machine): readonly string[] {
  const { complete, awaited } = machine.founding;
  if (complete) return [];
  const learners = machine.members().filter(({ learner }) => learner);
  return [...learners, ...awaited].map(({ name }) => name).sort();
}

function whatIsMissing(machine: Machine): string {
  const missing = namesAwaited(machine);
  const voters = machine.members().filter(({ learner }) => !learner).length;
  const whom = missing.length === 0 ? "" : `, without ${missing.join(", ")}`;
  return `${ERROR_TABLE.CONCORD_FOUNDING.message} (${voters} of ${machine.founding.size}${whom})`;
}
