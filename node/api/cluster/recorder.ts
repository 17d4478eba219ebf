import { type ClusterEvent, EVENTS_MAX } from "../../contract/cluster/events.ts";
import { type BackupReads, type Load, STEP_MS, STEPS_MAX } from "../../contract/cluster/status.ts";
import type { MemberHealth } from "../../contract/health/health.ts";
import { CHANNELS } from "../../observability/channels.ts";
import { listen } from "../../observability/listen.ts";
import type { NodeApi, NodeInfo } from "../../runtime/node-api.ts";
import { Contacts } from "./contacts.ts";
import { Cursors, Journal } from "./journal.ts";
import type { MemberStep, Report } from "./report.ts";
import { Sampler } from "./sampler.ts";

type Size = Pick<MemberStep, "databaseBytes">;

/** Polling interval, which limits the time resolution of changes without an event, such as a lost connection. */
const POLL_MS = 1_000;
/** A normal election is faster than this, so only its result is recorded. */
const LEADERLESS_MS = 2_000;
const MEMBERSHIP = { addLearner: "memberAdded", promote: "memberPromoted", remove: "memberRemoved" } as const;
const PROBLEMS = [
  {
    fact: "slowDiskSince",
    begins: "diskSlow",
    ends: "diskRecovered",
    shows: ({ syncP99Ms = 0 }: MemberStep) => syncP99Ms > 25,
  },
  {
    fact: "overloadedSince",
    begins: "overloaded",
    ends: "overloadEnded",
    shows: ({ loopDelayP99Ms }: MemberStep) => loopDelayP99Ms > 100,
  },
] as const;

/** The number of recent steps in which to look for a sustained problem. They span five minutes. */
const LASTING_STEPS = 30;
/** A problem is sustained if it appears in this share of the steps, and ends below `OVER_SHARE`. */
const LASTING_SHARE = 0.8;
const OVER_SHARE = 0.2;
/** The number of steps required to forecast growth over days. They span half an hour. */
const GROWTH_STEPS_MIN = 180;
const FORECAST_MS_MAX = 30 * 86_400_000;

type Problem = (typeof PROBLEMS)[number]["fact"];
type Happening = Omit<ClusterEvent, "atMs" | "seenBy"> & { readonly atMs?: number };

/** Records this member's events and load since it started. It generates no network traffic. */
export class Recorder {
  readonly startedAtMs: number;
  readonly contacts = new Contacts();
  readonly #node: NodeApi;
  readonly #backups: () => BackupReads;
  readonly #cursors = new Cursors();
  readonly #events = new Journal<ClusterEvent>(this.#cursors, EVENTS_MAX);
  readonly #steps = new Journal<MemberStep>(this.#cursors, STEPS_MAX);
  readonly #sampler: Sampler;
  readonly #timer: NodeJS.Timeout;
  readonly #ends: readonly (() => void)[];
  readonly #problems = new Map<Problem, number>();
  /** State at the last poll. It still has the name of a member that was removed since. */
  #seen: NodeInfo;
  #stateSinceMs: number;
  #leaderless: { readonly sinceMs: number; isReported: boolean } | undefined;
  /** Until it has caught up, this member replays old entries, which must not be recorded as events. */
  #hasCaughtUp = false;
  #ledTerm = 0;
  #lastBackupMs = 0;
  /** The size in each step, without the history that may be compacted early. */
  #lastingSizes: readonly Size[] = [];
  #fullInMs: number | undefined;

  constructor(node: NodeApi, backups: () => BackupReads, startedAtMs: number = Date.now()) {
    const { handle } = node;
    this.startedAtMs = this.#stateSinceMs = startedAtMs;
    this.#node = node;
    this.#backups = backups;
    this.#seen = node.info();
    this.#sampler = new Sampler(node, Date.now());
    if (this.#seen.leaderId === "") this.#leaderless = { sinceMs: Date.now(), isReported: true };
    this.noteOwn({ type: "memberStarted", atMs: startedAtMs });
    this.#ends = [
      listen(CHANNELS.peer, handle, (ping) => this.contacts.pinged(ping.memberId, ping.durationMs, Date.now())),
      listen(CHANNELS.leader, handle, ({ leaderId, term }) => this.#leaderChanged(leaderId, term)),
      listen(CHANNELS.membership, handle, ({ change, memberId, name, reason }) => {
        // A member may come and go between two polls, so its name is taken from the event.
        this.#applied(MEMBERSHIP[change], memberId, {
          ...(name !== "" && { member: name }),
          ...(reason && { reason }),
        });
      }),
      listen(CHANNELS.alarm, handle, ({ action, memberId }) =>
        this.#applied(action === "set" ? "alarmRaised" : "alarmCleared", memberId),
      ),
      listen(CHANNELS.compaction, handle, ({ revision }) => {
        if (this.#hasCaughtUp) this.#note({ type: "compacted", revision });
      }),
      listen(CHANNELS.certificate, handle, () => this.noteOwn({ type: "certificateReloaded" })),
    ];
    this.#timer = setInterval(() => this.look(), POLL_MS).unref();
  }

  get load(): Load {
    return this.#sampler.load;
  }

  /** Trends that the health findings depend on. */
  get trends(): Pick<MemberHealth, Problem | "fullInMs"> {
    const problems = [...this.#problems].map(([fact, sinceMs]) => [fact, new Date(sinceMs).toISOString()] as const);
    return { ...Object.fromEntries(problems), ...(this.#fullInMs === undefined ? {} : { fullInMs: this.#fullInMs }) };
  }

  /**
   * Returns the recorder's part of a report.
   *
   * @param since - the cursor from an earlier report
   */
  recall(since: string): Omit<Report, "clusterId" | "term" | "health" | "details"> {
    const position = this.#cursors.positionOf(since);
    return {
      stateSinceMs: this.#stateSinceMs,
      ...(this.#leaderless && { noLeaderSinceMs: this.#leaderless.sinceMs }),
      silences: this.contacts.silences,
      cursor: this.#cursors.current,
      events: this.#events.after(position),
      steps: this.#steps.after(position),
    };
  }

  /** Records an event about this member. */
  noteOwn(happening: Happening): void {
    this.#note({ ...happening, member: this.#seen.memberName });
  }

  /** Records changes since the last call. */
  look(): NodeInfo {
    const nowMs = Date.now();
    const info = this.#node.info();
    if (info.state !== this.#seen.state) this.#stateSinceMs = nowMs;
    // A member that joins again under a new ID first replays the entries that it has missed.
    if (info.memberId !== this.#seen.memberId) this.#hasCaughtUp = false;
    this.#seen = info;
    this.#hasCaughtUp ||= info.leaderId !== "" && info.appliedIndex >= info.commitIndex;
    for (const { id, answers, atMs } of this.contacts.look(info, nowMs))
      this.#note({ type: answers ? "beganResponding" : "stoppedResponding", member: this.#nameOf(id), atMs });
    if (this.#leaderless?.isReported === false && nowMs - this.#leaderless.sinceMs >= LEADERLESS_MS) {
      this.#leaderless.isReported = true;
      this.#note({ type: "leaderLost", atMs: this.#leaderless.sinceMs });
    }
    const { full } = this.#backups();
    if (full !== undefined && full.atMs !== this.#lastBackupMs) {
      this.#lastBackupMs = full.atMs;
      this.noteOwn({ type: "backupRead", ...full });
    }
    const step = this.#sampler.look(nowMs, info.databaseBytes);
    if (step !== undefined) this.#stepEnded(step, nowMs);
    return info;
  }

  close(): void {
    clearInterval(this.#timer);
    for (const end of this.#ends) end();
    this.#sampler.close();
  }

  #stepEnded(step: MemberStep, nowMs: number): void {
    // While a member is catching up, its data size is not the size of the store.
    if (!this.#hasCaughtUp && this.#seen.leaderId !== "") return;
    this.#steps.add(step);
    const steps = this.#steps.after();
    const { reclaimableBytes, quotaBytes } = this.#seen;
    const size = { databaseBytes: step.databaseBytes - reclaimableBytes };
    this.#lastingSizes = [...this.#lastingSizes, size].slice(-steps.length);
    this.#fullInMs = fullInMs(this.#lastingSizes, quotaBytes);
    for (const { fact, begins, ends, shows } of PROBLEMS) {
      const before = this.#problems.get(fact);
      const sinceMs = lastingSince(steps, shows, before);
      if (sinceMs === undefined) this.#problems.delete(fact);
      else this.#problems.set(fact, sinceMs);
      if (before === undefined && sinceMs !== undefined) this.noteOwn({ type: begins, atMs: sinceMs });
      if (before !== undefined && sinceMs === undefined) {
        const atMs = steps.findLast(shows)?.atMs ?? nowMs;
        this.noteOwn({ type: ends, atMs, durationMs: atMs - before });
      }
    }
  }

  #leaderChanged(leaderId: string, term: number): void {
    if (leaderId === "") {
      this.#leaderless ??= { sinceMs: Date.now(), isReported: false };
      return;
    }
    this.#leaderless = undefined;
    if (term === this.#ledTerm) return;
    this.#ledTerm = term;
    // The leader that a starting member discovers may have been elected weeks ago.
    if (this.#hasCaughtUp || leaderId === this.#seen.memberId)
      this.#noteLater((nameOf) => ({ type: "leaderChanged", member: nameOf(leaderId), term }));
  }

  #applied(type: ClusterEvent["type"], memberId: string, known: Partial<Happening> = {}): void {
    if (this.#hasCaughtUp) this.#noteLater((nameOf) => ({ type, member: nameOf(memberId), ...known }));
  }

  /** Channels publish in the middle of a replica loop iteration, so the state must be read afterwards. */
  #noteLater(happening: (nameOf: (id: string) => string) => Happening): void {
    queueMicrotask(() => {
      const before = this.#seen;
      const now = this.#node.info();
      this.#note(happening((id) => this.#nameOf(id, [...now.members, ...before.members])));
    });
  }

  /** A member that was added before it ran has no name yet. */
  #nameOf(id: string, members = this.#seen.members): string {
    return members.find((member) => member.id === id && member.name !== "")?.name ?? id;
  }

  #note(happening: Happening): void {
    this.#events.add({ atMs: Date.now(), seenBy: this.#seen.memberName, ...happening });
  }
}

/** Trends derived from a member's last hour of steps. */

/**
 * Returns when a sustained problem began, or undefined if there is none.
 *
 * @param sinceMs - the result for the previous step
 */
export function lastingSince(
  steps: readonly MemberStep[],
  hasProblem: (step: MemberStep) => boolean,
  sinceMs: number | undefined,
): number | undefined {
  const affected = steps.slice(-LASTING_STEPS).filter(hasProblem);
  if (sinceMs !== undefined) return affected.length < OVER_SHARE * LASTING_STEPS ? undefined : sinceMs;
  const lasts = steps.length >= LASTING_STEPS && affected.length >= LASTING_SHARE * LASTING_STEPS;
  return lasts ? affected[0]?.atMs : undefined;
}

/**
 * Estimates the time until the data reaches the quota; undefined if that is over a month. Compaction makes the size
 * fluctuate, so the minimum of the first half of the steps is compared with that of the second.
 */
export function fullInMs(steps: readonly Size[], quotaBytes: number): number | undefined {
  const last = steps.at(-1);
  if (last === undefined || steps.length < GROWTH_STEPS_MIN) return undefined;
  const half = Math.floor(steps.length / 2);
  const lowest = (part: readonly Size[]): number => Math.min(...part.map((step) => step.databaseBytes));
  const bytesPerMs = (lowest(steps.slice(half)) - lowest(steps.slice(0, half))) / (half * STEP_MS);
  if (bytesPerMs <= 0) return undefined;
  const leftMs = Math.round(Math.max(0, quotaBytes - last.databaseBytes) / bytesPerMs);
  return leftMs > FORECAST_MS_MAX ? undefined : leftMs;
}
