import { mapInParallel, Mutex } from "../../../common/concurrency.ts";
import { within } from "../../cluster/within.ts";
import type { Activity, PersonKey } from "../keys/keys.ts";
import { isStoreFull } from "../model/telemetry.ts";
import { personTurn } from "../model/turns.ts";
import { isDamaged } from "../parquet/files.ts";
import { addressesOf, repairActivity } from "../partition/activity.ts";
import type { Partition } from "../partition/partition.ts";
import type { Services } from "../partition/services.ts";
import { waitOf } from "./info.ts";
import { searchTextOf } from "./search.ts";

/** The lane in which the directory's long jobs wait for their turns on the event loop. */
export const LANE = "directory";
const BATCH_PEOPLE = 64;

/** The part of a person's entry that stays in memory, which is enough to find and order them. */
export interface Card {
  readonly pseudonym: string;
  readonly name: string;
  readonly changed: number;
  /** The result of `searchTextOf`. */
  readonly words: string;
  /** The time of `lastActive`, or `NEVER_MS`. */
  readonly activeMs: number;
  readonly isWaiting: boolean;
  readonly isOptedOut: boolean;
  /** The range of the times of all live messages. Without messages, it is empty. */
  readonly firstMs: number;
  readonly lastMs: number;
  readonly messages: number;
}

/** This lies before every time that a message can have. */
const NEVER_MS = -Number.MAX_SAFE_INTEGER;

/** The cards of all people of one partition. It is loaded from their key entries, and passes to a successor. */
export class Roster {
  readonly cards = new Map<string, Card>();
  /** The people whose saved activity is missing or may be older than their files. */
  readonly unchecked = new Set<string>();
  readonly #updating = new Mutex();
  readonly #checking = new Mutex();
  #loading: Promise<void> | undefined;
  /** False if an activity was repaired but could not be saved. */
  #mayConfirm = true;

  /** Returns the roster when it includes every acknowledged write, apart from those of `unchecked` people. */
  static async of(partition: Partition): Promise<Roster> {
    const roster = (partition.roster ??= new Roster());
    await (roster.#loading ??= load(partition, roster).catch((error: unknown) => {
      roster.#loading = undefined;
      throw error;
    }));
    await roster.#updating.run(async () => {
      const outdated = [...partition.outdated];
      while (outdated.length > 0) await roster.#refresh(partition, outdated.splice(-BATCH_PEOPLE));
    });
    partition.checkRunning();
    return roster;
  }

  /** Compares the activities of the unchecked people with their files, and saves those that it had to repair. */
  async check(partition: Partition, signal?: AbortSignal): Promise<void> {
    // The lock is free between the batches, so a caller that is told to stop does not wait for another one.
    while (this.unchecked.size > 0) {
      signal?.throwIfAborted();
      await this.#checking.run(async () => {
        await this.#refresh(partition, firstOf(this.unchecked));
        await partition.marking.saveUnlessFull();
      });
    }
    if (partition.hasCurrentActivities || !this.#mayConfirm) return;
    // An empty partition has nothing to check after a restart either.
    if (this.cards.size === 0) partition.hasCurrentActivities = true;
    else
      await partition.confirmActivities().catch((error: unknown) => {
        if (!isStoreFull(error)) throw error;
      });
  }

  put(pseudonym: string, key: PersonKey, activity: Activity, changed: number): void {
    const { author, active, firstMs = Infinity, lastMs = -Infinity, messages } = activity;
    const { displayName, optedOut } = key.profile;
    this.cards.set(pseudonym, {
      pseudonym,
      name: key.name,
      changed,
      words: searchTextOf([displayName, author?.name, author?.username, ...addressesOf({ key, activity })]),
      activeMs: active?.timeMs ?? NEVER_MS,
      isWaiting: waitOf(key, activity) !== undefined,
      isOptedOut: optedOut !== undefined,
      firstMs,
      lastMs,
      messages,
    });
  }

  async #refresh(partition: Partition, pseudonyms: readonly string[]): Promise<void> {
    await personTurn(LANE);
    await mapInParallel(pseudonyms, async (pseudonym) => {
      const person = partition.acquire(pseudonym);
      try {
        if (!person.isLoaded) await person.load();
        while (person.activity.stale !== undefined) await repairActivity(person);
        if (person.key === undefined) this.cards.delete(pseudonym);
        else
          this.put(this.cards.get(pseudonym)?.pseudonym ?? pseudonym, person.key, person.activity, person.tail.changed);
        // The flush of a person who has changes in the journal saves their activity.
        if (person.needs === undefined && !partition.marking.noteIfRoom(person)) this.#mayConfirm = false;
      } catch (error) {
        // The person's own requests report the damage, which must not keep everybody else from being listed.
        if (!isDamaged(error)) throw error;
      } finally {
        partition.release(person);
      }
      partition.outdated.delete(pseudonym);
      this.unchecked.delete(pseudonym);
    });
  }
}

function firstOf(pseudonyms: ReadonlySet<string>): string[] {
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
  const scans = SCANS.get(services) ?? { running: new Mutex() };
  SCANS.set(services, scans);
  const targets = scans.next?.targets ?? new Map<number, Target>();
  const scan = async (): Promise<void> => {
    await new Promise(setImmediate);
    scans.next = undefined;
    for await (const page of services.keys.entries()) {
      for (const { pseudonym, open } of page) {
        const target = targets.get(services.hubs.partitionOf(pseudonym));
        if (target !== undefined) loadCard(target, pseudonym, open);
      }
      await personTurn(LANE);
    }
  };
  targets.set(claim.number, { roster, isCurrent: hasCurrentActivities });
  return (scans.next ??= { targets, done: scans.running.run(scan) }).done;
}

function loadCard({ roster, isCurrent }: Target, sliced: string, open: () => PersonKey): void {
  // A slice would keep the whole key of the store in memory.
  const pseudonym = Buffer.from(sliced, "hex").toString("hex");
  try {
    const key = open();
    const activity = key.marks?.activity;
    roster.put(pseudonym, key, activity ?? { messages: 0 }, activity?.changed ?? 0);
    if (activity === undefined || !isCurrent) roster.unchecked.add(pseudonym);
  } catch (error) {
    if (!isDamaged(error)) throw error;
  }
}

/**
 * Returns the cards of a partition's people. They include every acknowledged write, and nothing that is not durable.
 *
 * @param waitMs - bounds the wait for the unchecked people, whose cards may then lack their activity
 */
export async function cardsOf(partition: Partition, waitMs?: number, signal?: AbortSignal): Promise<Card[]> {
  const roster = await Roster.of(partition);
  if (roster.unchecked.size > 0) {
    const stop = waitMs === undefined ? undefined : new AbortController();
    const checked = roster.check(partition, stop?.signal ?? signal);
    await (waitMs === undefined ? checked : within(waitMs, checked).finally(() => stop?.abort()));
  }
  const cards = [...roster.cards.values()];
  await partition.writer.durable.catch(() => undefined);
  partition.checkRunning();
  return cards;
}
