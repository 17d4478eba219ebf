import { Value } from "typebox/value";
import { ClusterEvent, EVENTS_MAX } from "../../contract/cluster/events.ts";
import { type ClusterHistory, type ClusterStep, STEPS_MAX } from "../../contract/cluster/status.ts";
import { Cursors, Journal } from "./journal.ts";
import type { MemberStep, Report } from "./report.ts";
import { rounded } from "./sampler.ts";

/** Members notice a lost connection up to 10 s apart. */
const SAME_EVENT_MS = 15_000;

interface ReceivedEvent {
  readonly atMs: number;
  readonly event: ClusterEvent;
  /** Members that reported the event. A second report from the same member is a separate event. */
  readonly witnesses: Set<string>;
}

interface Steps {
  readonly atMs: number;
  readonly byMember: ReadonlyMap<string, MemberStep>;
}

/** Merges the events and steps of all members into one history. */
export class History {
  readonly #cursors = new Cursors();
  readonly #events = new Journal<ReceivedEvent>(this.#cursors, EVENTS_MAX);
  readonly #steps = new Journal<Steps>(this.#cursors, STEPS_MAX);

  add(member: string, { events, steps }: Pick<Report, "events" | "steps">): void {
    for (const event of events) if (Value.Check(ClusterEvent, event)) this.#addEvent(event);
    for (const step of steps) {
      const { atMs } = step;
      this.#steps.update(atMs, (known) => ({ atMs, byMember: new Map(known?.byMember).set(member, step) }));
    }
  }

  /** Cursors that get the same response have the same position. */
  positionOf(cursor: string): number | undefined {
    return this.#cursors.positionOf(cursor);
  }

  after(position: number | undefined): ClusterHistory {
    return {
      cursor: this.#cursors.current,
      isComplete: position === undefined,
      events: this.#events.after(position).map(({ event }) => event),
      steps: this.#steps.after(position).map(sumOf),
    };
  }

  #addEvent(event: ClusterEvent): void {
    const { atMs, seenBy } = event;
    const known = this.#events.after().find((heard) => !heard.witnesses.has(seenBy) && isSame(heard.event, event));
    if (known === undefined) this.#events.add({ atMs, event, witnesses: new Set([seenBy]) });
    else known.witnesses.add(seenBy);
  }
}

function isSame(a: ClusterEvent, b: ClusterEvent): boolean {
  if (a.type !== b.type || a.member !== b.member || a.term !== b.term || a.revision !== b.revision) return false;
  return a.term !== undefined || a.revision !== undefined || Math.abs(a.atMs - b.atMs) < SAME_EVENT_MS;
}

function sumOf({ atMs, byMember }: Steps): ClusterStep {
  const steps = [...byMember.values()];
  const writeP99s = steps.flatMap(({ writeP99Ms }) => writeP99Ms ?? []);
  return {
    atMs,
    writesPerSecond: rounded(steps.reduce((sum, step) => sum + step.writesPerSecond, 0)),
    readsPerSecond: rounded(steps.reduce((sum, step) => sum + step.readsPerSecond, 0)),
    ...(writeP99s.length === 0 ? {} : { writeP99Ms: Math.max(...writeP99s) }),
    databaseBytes: Math.max(...steps.map(({ databaseBytes }) => databaseBytes)),
    members: [...byMember].map(([name, { syncP99Ms, loopDelayP99Ms }]) => ({
      name,
      ...(syncP99Ms === undefined ? {} : { syncP99Ms }),
      loopDelayP99Ms,
    })),
  };
}
