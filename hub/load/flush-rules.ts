// Decides when a person's changes are flushed, and when a write waits for flushes. Nobody leaves memory before
// their flush, so the limit on waiting people grows with the memory, up to a maximum that keeps a restart short.
//
// The pressure of a partition is the fraction of its limits that it uses. Its levels are in `PRESSURE`.

const MIB = 1024 * 1024;

export const PRESSURE = {
  /** The oldest changes are flushed early. */
  flush: 1,
  /** Bulk writes and those of busy people wait, which leaves room for others. */
  throttle: 1.5,
  /** All writes wait, except those of bystanders. */
  wait: 2,
  /** The writes of bystanders wait too. */
  stop: 8,
} as const;

/** The amounts at which all partitions of a hub together have a pressure of 1. */
export interface Limits {
  readonly people: number;
  readonly journalBytes: number;
  /** This much of the journal that a partition finds when it opens does not count. */
  readonly recoveredBytes: number;
}

/**
 * A hub needs `otherBytes` for everything else, and may let one person wait for each further `bytes`. That leaves room
 * for the higher pressures and for garbage, in a heap that V8 limits to half of the memory.
 */
const PEOPLE = { min: 3072, max: 75_000, otherBytes: 416 * MIB, bytes: 64 * 1024 } as const;
/** This many people fit into a small heap if the machine has the memory, so the heap lowers the limit no further. */
const USUAL_PEOPLE = 16_000;

/**
 * Returns the limits of a hub with this much memory. The maximums bound what a restart must read.
 *
 * @param heapBytes - V8's limit, which a flag can set far below half of the memory
 */
export const limitsFor = (memoryBytes: number, heapBytes: number): Limits => ({
  people: Math.min(
    PEOPLE.max,
    Math.max(USUAL_PEOPLE, Math.floor((2 * heapBytes - PEOPLE.otherBytes) / PEOPLE.bytes)),
    Math.max(PEOPLE.min, Math.floor((memoryBytes - PEOPLE.otherBytes) / PEOPLE.bytes)),
  ),
  journalBytes: Math.min(192 * MIB, memoryBytes / 16),
  recoveredBytes: Math.min(256 * MIB, memoryBytes / 8),
});

/** The part of a partition's journal that is still needed. */
export interface JournalUse {
  readonly bytes: number;
  /** The part of `bytes` that was written before the partition was opened. */
  readonly recoveredBytes: number;
  /** The part of `bytes` that repeats no earlier record, as a fraction of the space that the store has for it. */
  readonly shareOfSpace: number;
}

/** Recovered entries are being flushed already, and their former owner may have had higher limits. */
export function journalPressure(use: JournalUse, limits: Limits, partitions: number): number {
  const bytes = use.bytes - Math.min(use.recoveredBytes, limits.recoveredBytes / partitions);
  return Math.max(bytes / limits.journalBytes, use.shareOfSpace) * partitions;
}

/** @param mayReject - the pressure decides on a rejection, for which a small hub keeps the usual limit */
export const peoplePressure = (people: number, limits: Limits, partitions: number, mayReject = false): number =>
  (people * partitions) / (mayReject ? Math.max(limits.people, USUAL_PEOPLE) : limits.people);

/** A person with this many changes is flushed, so that their tail stays small. */
const CHANGES_MAX = 1000;
/** A flush would delay the next writes of a lone writer, so it waits for a pause, or for this many changes. */
const LONE_WRITER = { pauseMs: 100, changes: 10_000 } as const;
const OLDEST_CHANGE_MS = 15 * 60_000;
/** The oldest changes are due earlier by this much for each waiting person, so that the last flush is still in time. */
const FLUSH_MS = 3;
/** A failed flush or copy is repeated after this time. */
export const RETRY_MS = 1000;

/** @param isAlone - the write is small, its caller waits for the sync, and no other work is running */
export const isDueAfterWrite = (changes: number, isAlone: boolean): boolean =>
  changes >= (isAlone ? LONE_WRITER.changes : CHANGES_MAX);

/** The facts about one person's records in the journal. */
export interface Unflushed {
  /** The time since the oldest record that is still needed. */
  readonly ageMs: number;
  /** The time since the last change. */
  readonly idleMs: number;
  readonly changes: number;
  readonly messages: number;
  /** Some changes of a group have not been copied to its members. */
  readonly hasCopies: boolean;
  /** An open message has lost its writer. */
  readonly hasAbandoned: boolean;
}

/**
 * Returns whether a person needs a flush now. Somebody waits for the result of an `urgent` one.
 *
 * @param waitingPeople - the people of the whole hub who need journal entries
 */
export function flushNeed(person: Unflushed, flushAfterMs: number, waitingPeople: number): "urgent" | "due" | "none" {
  const { ageMs, idleMs } = person;
  if (person.hasAbandoned || (person.hasCopies && idleMs >= RETRY_MS)) return "urgent";
  const isOld = ageMs >= Math.max(OLDEST_CHANGE_MS - FLUSH_MS * waitingPeople, flushAfterMs);
  const isIdle = person.messages > 0 && idleMs >= flushAfterMs;
  const isLarge = person.changes >= CHANGES_MAX && idleMs >= LONE_WRITER.pauseMs;
  return isOld || isIdle || isLarge ? "due" : "none";
}

/** A person with this many unflushed bytes is busy. */
export const BUSY_BYTES = 4096;
/** With more waiting people, nobody counts as a bystander, because finding the largest tail would take too long. */
export const BYSTANDERS_MAX = 1000;

/** A bystander has written little to a partition that one other person has filled. */
export const isBystander = (ownBytes: number, largestBytes: number, journalBytes: number): boolean =>
  largestBytes > journalBytes / 4 && ownBytes < journalBytes / 64;

export interface Write {
  /** The pressure that the write adds to. */
  readonly pressure: number;
  readonly isBulk: boolean;
  readonly isBusy: boolean;
  /** The flush that would lower the pressure has failed. */
  readonly isFlushFailing: boolean;
  /** It is a function because it reads all tails of the partition. */
  readonly isBystander: () => boolean;
}

export function admission(write: Write): "accept" | "wait" | "reject" {
  const { pressure, isBulk, isBusy, isFlushFailing } = write;
  if (pressure < PRESSURE.throttle) return "accept";
  // Waiting for a flush that fails would only delay the write.
  if (isFlushFailing) return pressure < PRESSURE.wait ? "accept" : "reject";
  if (isBulk) return "wait";
  if (pressure < PRESSURE.wait && !isBusy) return "accept";
  return pressure < PRESSURE.stop && write.isBystander() ? "accept" : "wait";
}
