import { isStoreFull } from "../../../common/errors.ts";
import { ignore, mapInParallel, Mutex } from "../../../common/concurrency.ts";
import { within } from "../../../common/timers.ts";
import type { Claim } from "../../cluster/ownership.ts";
import type { PersonKey } from "../keys/keys.ts";
import type { Tenants } from "../keys/tenants.ts";
import { headsOf, type NameScope } from "../model/name-scope.ts";
import { isUnreadable, missingPerson, type MissingPerson } from "../model/partial.ts";
import { personSlice } from "../../load/time-slices.ts";
import { ignoreDamage, isDamaged } from "../parquet/files.ts";
import { completeActivity, repairActivity } from "./activity-repair.ts";
import type { Partition } from "../partition/partition.ts";
import type { Person } from "../partition/person.ts";
import type { Services } from "../partition/services.ts";
import { Cards } from "./cards.ts";

/** The flow in which the directory's long jobs wait for their time slices. */
export const FLOW = "directory";
const BATCH_PEOPLE = 64;
const QUIET_MS = 1000;

/** A roster belongs to the claim, so it passes from a failed partition to its successor. */
const ROSTERS = new WeakMap<Claim, Roster>();

/** The cards of all people of one partition. It is loaded from their key entries. */
export class Roster {
  readonly cards = new Cards();
  /** The people whose saved activity is missing or may be older than their files. */
  readonly unchecked = new Set<string>();
  /** The people whose card is absent, outdated or incomplete because they cannot be read, by pseudonym. */
  readonly missing = new Map<string, MissingPerson>();
  readonly #updating = new Mutex();
  readonly #checking = new Mutex();
  #loading: Promise<void> | undefined;
  /** False if an activity was repaired but could not be saved. */
  #mayConfirm = true;

  /**
   * Returns the roster when it includes every acknowledged write, apart from those of `unchecked` people.
   *
   * @param mayPostpone - leaves out repairs of histories that are still changing. A long deletion would otherwise have
   * its history read again every second
   */
  static async of(partition: Partition, mayPostpone = false): Promise<Roster> {
    const roster = ROSTERS.getOrInsertComputed(partition.claim, () => new Roster());
    await (roster.#loading ??= load(partition, roster).catch((error: unknown) => {
      roster.#loading = undefined;
      throw error;
    }));
    await roster.#updating.run(async () => {
      const outdated = [...partition.outdated].filter((each) => !mayPostpone || !isUnsettled(partition.peek(each)));
      while (outdated.length > 0) await roster.#refresh(partition, outdated.splice(-BATCH_PEOPLE));
    });
    partition.checkRunning();
    return roster;
  }

  /** Compares the activities of the unchecked people with their files, and saves those that it had to repair. */
  async check(partition: Partition, signal: AbortSignal): Promise<void> {
    // Release the lock between batches, so that an aborted caller does not wait for another caller's whole check.
    while (this.unchecked.size > 0) {
      signal.throwIfAborted();
      await this.#checking.run(async () => {
        await this.#refresh(partition, firstOf(this.unchecked));
        await partition.fileStates.saveUnlessFull();
      });
    }
    if (partition.hasCurrentActivities || !this.#mayConfirm) return;
    // An empty partition has nothing to check after a restart either.
    if (this.cards.all.length === 0) partition.hasCurrentActivities = true;
    else
      await partition.confirmActivities().catch((error: unknown) => {
        if (!isStoreFull(error)) throw error;
      });
  }

  /** Tries some of the missing people again, because their files may have been repaired. */
  retry(partition: Partition): Promise<void> {
    return this.#updating.run(() => this.#refresh(partition, firstOf(this.missing.keys())));
  }

  async #refresh(partition: Partition, pseudonyms: readonly string[]): Promise<void> {
    await personSlice(FLOW);
    await mapInParallel(pseudonyms, async (pseudonym) => {
      const person = partition.acquire(pseudonym);
      let missing: MissingPerson | undefined;
      try {
        if (!person.isLoaded) await person.load();
        await completeActivity(person).catch((error: unknown) => {
          if (!isUnreadable(error)) throw error;
          missing = missingPerson(person.key?.name, error);
        });
        while (person.activity.stale !== undefined) await repairActivity(person);
        if (person.key === undefined) this.cards.delete(pseudonym);
        else this.cards.put(pseudonym, person.key, person.activity, person.tail.changed);
        // The flush of a person who has changes in the journal saves their activity.
        if (person.needs === undefined && !partition.fileStates.noteIfRoom(person)) this.#mayConfirm = false;
      } catch (error) {
        if (!isUnreadable(error)) throw error;
        // The failure may pass, so the next owner must check this person again.
        if (!isDamaged(error)) this.#mayConfirm = false;
        missing = missingPerson((await partition.services.keys.find(pseudonym).catch(ignoreDamage))?.name, error);
      } finally {
        partition.release(person);
      }
      // A person who fails again moves to the end, so that `retry` eventually reaches everyone.
      this.missing.delete(pseudonym);
      if (missing !== undefined) this.missing.set(pseudonym, missing);
      partition.outdated.delete(pseudonym);
      this.unchecked.delete(pseudonym);
    });
  }
}

const isUnsettled = (person: Person | undefined): boolean =>
  person?.activity.stale !== undefined && Date.now() - person.lastChangeMs < QUIET_MS;

function firstOf(pseudonyms: Iterable<string>): string[] {
  const batch: string[] = [];
  for (const pseudonym of pseudonyms) if (batch.push(pseudonym) === BATCH_PEOPLE) break;
  return batch;
}

interface Target {
  readonly roster: Roster;
  readonly isCurrent: boolean;
}

interface Scan {
  readonly targets: Map<number, Target>;
  readonly done: Promise<void>;
}

/** The entries of all partitions are mixed in the store, so the rosters that wait to be loaded share one scan. */
const SCANS = new WeakMap<Services, { readonly running: Mutex; next?: Scan | undefined }>();

function load({ services, claim, hasCurrentActivities }: Partition, roster: Roster): Promise<void> {
  const scans = SCANS.getOrInsertComputed(services, () => ({ running: new Mutex() }));
  const targets = scans.next?.targets ?? new Map<number, Target>();
  const scan = async (): Promise<void> => {
    await new Promise(setImmediate);
    scans.next = undefined;
    for await (const page of services.keys.entries()) {
      for (const { pseudonym, open } of page) {
        const target = targets.get(services.hubs.partitionOf(pseudonym));
        if (target !== undefined) loadCard(target, pseudonym, open);
      }
      await personSlice(FLOW);
    }
  };
  targets.set(claim.number, { roster, isCurrent: hasCurrentActivities });
  return (scans.next ??= { targets, done: scans.running.run(scan) }).done;
}

function loadCard({ roster, isCurrent }: Target, pseudonym: string, open: () => PersonKey): void {
  try {
    const key = open();
    const activity = key.fileState?.activity;
    roster.cards.put(pseudonym, key, activity ?? { messages: 0 }, activity?.changed ?? 0);
    if (activity === undefined || activity.unread !== undefined || !isCurrent) roster.unchecked.add(pseudonym);
  } catch (error) {
    ignoreDamage(error);
    roster.unchecked.add(pseudonym);
  }
}

/** Which people a request reads. */
export interface Reading {
  readonly scope?: NameScope | undefined;
  /** Bounds the wait for the unchecked people, whose cards may then lack their activity. */
  readonly waitMs?: number | undefined;
}

/** The part of a roster that is within a scope. */
export interface Visible {
  readonly cards: Cards;
  /** The rows that may be read. It is undefined for all of them. */
  readonly rows: readonly number[] | undefined;
  readonly missing: MissingPerson[];
  /** The entries of some people are still being built. */
  readonly isIncomplete: boolean;
}

function visibleIn({ cards, missing, unchecked }: Roster, tenants: Tenants, scope: NameScope | undefined): Visible {
  const all = { cards, rows: undefined, missing: [...missing.values()], isIncomplete: unchecked.size > 0 };
  if (scope === undefined) return all;
  const heads = headsOf(scope);
  const rows = heads === undefined ? [...cards.all.keys()] : cards.rowsWith(heads);
  return {
    ...all,
    rows: rows.filter((row) => tenants.isIn(scope, cards.all[row]?.name ?? "")),
    // A key that cannot be decrypted has no name, so it may be anybody's.
    missing: all.missing.filter(({ person }) => person === undefined || tenants.isIn(scope, person)),
  };
}

/**
 * Reads the cards of a partition's people. They include every acknowledged write, and nothing that is not durable.
 * Every list, search and query across people finds its people here, so this is where a scope is enforced.
 */
export async function readCards<Result>(
  partition: Partition,
  { scope, waitMs }: Reading,
  read: (visible: Visible) => Result,
): Promise<Result> {
  const roster = await Roster.of(partition);
  if (roster.missing.size > 0) await roster.retry(partition);
  if (roster.unchecked.size > 0) {
    const stop = new AbortController();
    const checked = roster.check(partition, stop.signal);
    await (waitMs === undefined ? checked : within(waitMs, checked).finally(() => stop.abort()));
  }
  await personSlice(FLOW);
  const result = read(visibleIn(roster, partition.services.keys.tenants, scope));
  await partition.writer.durable.catch(ignore);
  partition.checkRunning();
  return result;
}
