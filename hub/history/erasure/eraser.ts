import { ignore, mapInParallel, Mutex } from "../../../common/concurrency.ts";
import { ConcordError } from "../../../common/errors.ts";
import { within } from "../../../common/timers.ts";
import { gathered } from "../../cluster/hubs.ts";
import { isUnreadable } from "../model/partial.ts";
import { isDamaged } from "../parquet/files.ts";
import type { Groups } from "../partition/groups.ts";
import type { LoadedPeople } from "../partition/loaded-people.ts";
import type { Person } from "../partition/person.ts";
import { feedPositionOf } from "../partition/positions.ts";
import { damagedFilesOf, summaryOf, tallyAll } from "../partition/reads.ts";
import type { ForPerson, Runner } from "../partition/runner.ts";
import { type Forgotten, keepMsOf, type Removed } from "../partition/services.ts";
import type { Links } from "../people/links.ts";
import { notesUnder } from "../people/notes.ts";
import type { Erasure, Erasures, Request } from "./erasures.ts";
import type { Flusher } from "../files/flusher.ts";
import { noteSkippedFiles } from "../files/removal.ts";
import { type Removal, withoutDigests } from "./records.ts";
import { Redaction, unreadableFor } from "./redaction.ts";
import { EVENTS_MAX } from "./repeats.ts";

/** How long a request waits for the cleanup of other histories. After that, the cleanup continues in the background. */
const TRACES_WAIT_MS = 15_000;
/** An erasure waits this long for each step that needs other hubs, and then continues without them. */
const OTHER_HUBS_MS = 3000;
const BATCH_ERASURES = 1000;

/** What an erasure has removed. */
export interface Erased {
  /** False if there was no such person. */
  readonly found: boolean;
  /** The number of messages. Those in a damaged file are removed too, but cannot be counted. */
  readonly messages: number;
  /** The number of attachments. */
  readonly files: number;
  /** The person had opted out, so a keyed hash of each address remains. */
  readonly keptOptOut?: true;
}

/**
 * Erases people. It deletes the key, which makes the erasure final, then the files, then mentions in other histories.
 */
export class Eraser {
  readonly erasures: Erasures;
  readonly #people: LoadedPeople;
  readonly #groups: Groups;
  readonly #redaction: Redaction;
  readonly #links: Links;
  /** Returns the names of a history's damaged files. It reads only the given ones again. */
  readonly #damageIn: ForPerson<readonly string[], string[]>;
  readonly #announce: (removal: Removal) => Promise<void>[];
  readonly #finishingAll = new Mutex();
  /** The pseudonyms whose erasure a request is finishing, which the background job leaves alone. */
  readonly #finishing = new Set<string>();
  /** The ids of the removals that are finished except for the delivery's cleanup. */
  readonly #awaitingDelivery = new Set<string>();

  constructor(
    people: LoadedPeople,
    erasures: Erasures,
    runner: Runner,
    flusher: Flusher,
    groups: Groups,
    links: Links,
  ) {
    this.erasures = erasures;
    this.#people = people;
    this.#links = links;
    this.#groups = groups;
    this.#redaction = new Redaction(people, runner, flusher, groups);
    this.#damageIn = runner.defineUse("damageIn", async (person, names) => {
      for (const file of person.files) if (names.includes(file.name)) await unreadableFor(person)(file);
      await noteSkippedFiles(person);
      return damagedFilesOf(person).map(({ name }) => name);
    });
    this.#announce = people.services.hubs.atEach("removal", (removal) => {
      erasures.repeats.add(removal);
      return Promise.resolve();
    });
  }

  async erase(person: Person, name: string, endsOptOut = false): Promise<Erased> {
    const { cleanup, dependents, checkErasable } = this.#people.services;
    checkErasable();
    const measuring = dependents?.extentFor(name).catch(ignore);
    const measured = measuring && (await within(OTHER_HUBS_MS, measuring));
    const request: Request = { reason: "erased", endsOptOut, ...measured };
    let counts: Omit<Erased, "found"> = { messages: 0, files: 0 };
    // New writes wait, because a busy group would otherwise always have copies to finish.
    const erasure = await person.admitting.run(() =>
      person.filing.run(async () => {
        counts = await countsOf(person);
        return this.#deleteWhenCopied(person, name, request);
      }),
    );
    if (endsOptOut) delete (counts as { keptOptOut?: true }).keptOptOut;
    await gathered(this.#announce(erasure.removal), OTHER_HUBS_MS);
    if (erasure.personId !== undefined) {
      await cleanup.finish(erasure.personId);
      await this.#finishSoon(person.pseudonym, [erasure]);
      return { found: true, ...counts };
    }
    // There is no history. This may be the retry of an unfinished erasure, or a person who is only mentioned by others.
    await cleanup.finishAll();
    const earlier = (await this.erasures.unfinished(person.pseudonym)).filter(({ personId }) => personId !== undefined);
    const changed = await this.#finishSoon(person.pseudonym, [...earlier, erasure]);
    if (typeof changed === "number") return { found: changed > 0, ...counts };
    if (earlier.length > 0) return { found: false, ...counts };
    throw new ConcordError(
      "CONCORD_OUTCOME_UNKNOWN",
      "This person has no history, and the search for their messages in groups continues in the background. " +
        `Check the name, and repeat the erasure later${changed === undefined ? "" : `. It has paused: ${changed}`}`,
    );
  }

  /** Removes a person whose messages have all expired. The background job finishes such removals in batches. */
  async removeIfEmpty(person: Person): Promise<void> {
    if (!(await hasNoMessages(person))) return;
    await person.filing.run(() =>
      person.copying.run(() =>
        person.writing.run(async () => {
          if ((await hasNoMessages(person)) && !(await isNeeded(person)))
            await this.#deleteKey(person, undefined, { reason: "expired" });
        }),
      ),
    );
  }

  /** Finishes the removals in this hub's partitions that are pending after a failure, a restore or an expiry. */
  finishAll(): Promise<void> {
    return this.#finishingAll.run(() => this.#finishAll());
  }

  async #finishAll(): Promise<void> {
    const { cleanup, hubs, restores } = this.#people.services;
    const { floor } = restores;
    this.erasures.hasUnfinished = false;
    try {
      if (!(await this.erasures.saveDeferred())) this.erasures.hasUnfinished = true;
      await cleanup.finishAll();
      if (await this.erasures.replay()) await cleanup.finishAll();
      if (this.#people.services.dependents !== undefined) this.#awaitingDelivery.clear();
      const own = [];
      const damage = new Map<string, Promise<string[]>>();
      for (const erasure of await this.erasures.unfinished()) {
        const { id, pseudonym } = erasure.removal;
        if (this.#finishing.has(pseudonym) || this.#awaitingDelivery.has(id)) continue;
        // A hub that has just started has no partitions yet, so it looks again soon.
        if (!hubs.owns(hubs.partitionOf(pseudonym))) this.erasures.hasUnfinished ||= erasure.damaged === undefined;
        else if (await this.#isStillDamaged(erasure, damage)) this.erasures.hasUnfinished = true;
        else own.push(erasure);
      }
      while (own.length > 0) await this.#finish(own.splice(0, BATCH_ERASURES));
      if (this.#awaitingDelivery.size > 0) this.erasures.hasUnfinished = true;
      if (this.erasures.repeatedFloor === floor) return;
      const isReplay = ({ addresses, damaged }: Erasure): boolean => addresses !== undefined && damaged === undefined;
      if ((await this.erasures.unfinished()).some(isReplay)) this.erasures.hasUnfinished = true;
      else this.erasures.repeatedFloor = floor;
    } catch (error) {
      this.erasures.hasUnfinished = true;
      throw error;
    }
  }

  /**
   * Returns whether all files that an erasure is waiting for are still damaged.
   *
   * @param known - caches this round's results, so that each file is read once however many erasures wait for it
   */
  async #isStillDamaged({ damaged }: Erasure, known: Map<string, Promise<string[]>>): Promise<boolean> {
    for (const [pseudonym, names] of Object.entries(damaged ?? {})) {
      const question = [pseudonym, ...names].join();
      const found = await known.getOrInsertComputed(question, () => this.#damageOf(pseudonym, names));
      if (!names.every((name) => found.includes(name))) return false;
    }
    return damaged !== undefined;
  }

  /** Returns the names of a history's damaged files, or `[""]` if the history cannot be loaded. */
  #damageOf(pseudonym: string, names: readonly string[] = []): Promise<string[]> {
    return this.#damageIn(pseudonym, names).catch((error: unknown) => {
      if (!isUnreadable(error)) throw error;
      return [""];
    });
  }

  async #deleteWhenCopied(person: Person, name: string, request: Request): Promise<Erasure> {
    for (;;) {
      // A copy that a group made or repeated after the erasure would bring the person back.
      await this.#groups.finishCopies();
      const result = await person.copying.run(() =>
        // A change that this group has accepted meanwhile must still reach its members.
        person.writing.run(async () => {
          if (person.tail.copies.length > 0) return "again";
          return this.#deleteKey(person, name, {
            ...request,
            ...(await this.erasures.repeats.describe(person).catch(ignore)),
          });
        }),
      );
      if (result !== "again") return result;
    }
  }

  /**
   * Finishes erasures, waiting at most `TRACES_WAIT_MS`. It never rejects, because the person is already gone and the
   * background job retries failed steps.
   *
   * @returns the result of `#finish`, the cause if it has failed, or undefined if it is still running
   */
  #finishSoon(pseudonym: string, batch: readonly Erasure[]): Promise<number | string | undefined> {
    const { logger } = this.#people.services;
    this.#finishing.add(pseudonym);
    const finished = this.#finish(batch)
      .catch((error: unknown) => {
        const detail = (error as Error).message;
        logger?.warn("An erasure will be finished in the background", { event: "erasure.unfinished", detail });
        this.erasures.hasUnfinished = true;
        return detail;
      })
      .finally(() => this.#finishing.delete(pseudonym));
    return within(TRACES_WAIT_MS, finished);
  }

  /** Removes the remaining traces of erased people. Returns the number of messages that the delivery has changed. */
  async #finish(batch: readonly Erasure[]): Promise<number> {
    const { services } = this.#people;
    for (const { personId = "", links = [] } of batch) await this.#links.forget(personId, links);
    const { dependents, hubs, mentions } = services;
    const names = new Map<Erasure, string>();
    for (const erasure of batch) {
      const { pseudonym } = erasure.removal;
      const isSought = erasure.addresses?.includes(pseudonym) ?? true;
      const name = erasure.name ?? (isSought ? await this.#redaction.nameOf(pseudonym) : undefined);
      if (name !== undefined) names.set(erasure, name);
    }
    const mentionedIn = await this.#redaction.run(
      // Members have a copy of each group message, so `lastMs` covers those messages even if the hub's clock is behind.
      [...names].map(([{ timeMs, removal }, name]) => ({ name, timeMs: Math.max(timeMs, removal.lastMs ?? 0) })),
    );
    const histories = await mentions.historiesNaming(
      batch.flatMap((each) => (each.isExpired ? [] : each.removal.pseudonym)),
    );
    let changed = 0;
    const done = [];
    for (const erasure of batch) {
      const found = await dependents?.forget({ ...removedBy(erasure), name: names.get(erasure), mentionedIn });
      changed += found?.changed ?? 0;
      // If a library has opened a hub's data, the delivery's cleanup must wait until that hub starts again.
      const number = hubs.partitionOf(erasure.removal.pseudonym);
      if (dependents !== undefined || (await feedPositionOf(services, number)) === undefined)
        done.push({ erasure, found });
      else this.#awaitingDelivery.add(erasure.removal.id);
    }
    if (done.length === batch.length) await this.#redaction.finish(mentionedIn);
    await mapInParallel(done, ({ erasure, found }) => this.#complete(erasure, found, [...histories.keys()]));
    return changed;
  }

  /** Adds the result of the search to the record. The task ends, unless files were too damaged to be searched. */
  async #complete(erasure: Erasure, found: Forgotten | undefined, histories: readonly string[]): Promise<void> {
    let { removal } = erasure;
    if (found !== undefined && found.events.length + found.damaged.length > 0) {
      const events = [...new Set([...(removal.events ?? []), ...found.events.slice(-EVENTS_MAX)])];
      removal = { ...removal, events, extent: { ...found.extent, ...removal.extent } };
      await gathered(this.#announce(removal), OTHER_HUBS_MS);
    }
    const damaged: Record<string, string[]> = {};
    for (const pseudonym of erasure.isExpired ? [] : new Set([...histories, ...(found?.damaged ?? [])])) {
      const names = await this.#damageOf(pseudonym);
      // A file that has been repaired since the search must be searched all the same.
      if (names.length > 0 || found?.damaged.includes(pseudonym) === true)
        damaged[pseudonym] = names.length > 0 ? names : [""];
    }
    if (Object.keys(damaged).length === 0) return this.erasures.finish(erasure, removal);
    this.#people.services.logger?.error("A damaged file may still name an erased person until it is repaired", {
      event: "erasure.file_skipped",
      detail: Object.values(damaged).flat().join(", "),
    });
    const { timeMs, floor, addresses } = erasure;
    const rest = { isExpired: false, skipsRecord: true, timeMs, floor, addresses, damaged };
    await this.erasures.finish(erasure, removal, { ...rest, removal: withoutDigests(removal) });
    this.erasures.hasUnfinished = true;
  }

  async #deleteKey(person: Person, name: string | undefined, request: Request): Promise<Erasure> {
    const { pseudonym, partition } = person;
    const { keys, files } = partition.services;
    // The store can have a key that is not known here, if the response to its creation was lost.
    const key = person.key ?? (await keys.find(pseudonym));
    const erasure = await partition.changeFiles(() => this.erasures.remove(person, key, key?.name ?? name, request));
    if (key === undefined) return erasure;
    for (const file of person.files) files.forget(key, file.name);
    person.clear();
    return erasure;
  }
}

/** Describes a removal for the delivery: whom to search for, and up to which message. */
function removedBy(erasure: Erasure): Omit<Removed, "name"> {
  const { personId, isExpired, removal, damaged, floor = Number.MAX_SAFE_INTEGER } = erasure;
  const extent = Object.entries(removal.extent ?? {}).map(([id, last]) => [id, Math.min(last, floor)] as const);
  // A restore can bring back a history that was gone when the extent was measured.
  const isComplete = removal.isExtentComplete === true && erasure.floor === undefined;
  return {
    personId,
    isExpired,
    // While the name is known and no restore has intervened, the delivery's own aliases are the better source.
    addresses: erasure.addresses ?? (erasure.name === undefined ? removal.addresses : []),
    channel: removal.channel,
    hasIds: removal.hasIds,
    extent: Object.fromEntries(extent),
    otherwise: damaged === undefined ? floor : 0,
    measuredMs: isComplete ? 0 : removal.extent && removal.timeMs,
  };
}

/** Returns whether a history has no rows, not even of deleted messages. A new one may be waiting for its first upload. */
async function hasNoMessages(person: Person): Promise<boolean> {
  const { key, files, tail, needs, partition } = person;
  if (key === undefined || needs !== undefined || tail.rows.size > 0) return false;
  if (tail.changed === 0) return key.createdMs < Date.now() - keepMsOf(partition.services, key.name);
  try {
    for (const file of files) if (file.isLost || (await summaryOf(person, file)).size.rows > 0) return false;
  } catch (error) {
    if (isDamaged(error)) return false;
    throw error;
  }
  return true;
}

/** Returns whether a note, an attachment, a running upload or a waiting event still needs a person's key. */
async function isNeeded(person: Person): Promise<boolean> {
  const { services, claim } = person.partition;
  const { store, cleanup, attachments, dependents } = services;
  const key = person.existingKey;
  if ((await store.count(notesUnder(services, person.pseudonym))) > 0) return true;
  // Without a running delivery, assume that events are waiting if a hub has ever used this partition.
  const hasEvents = await (dependents?.isWaiting(person) ?? feedPositionOf(services, claim.number).then(Boolean));
  return hasEvents || (await cleanup.hasUploads(key.id)) || (await attachments.ids(key)).length > 0;
}

/** Counts a person's messages and attachments. Unreadable data is skipped, because it must not prevent an erasure. */
async function countsOf(person: Person): Promise<Omit<Erased, "found">> {
  const { key, partition } = person;
  if (key === undefined) return { messages: 0, files: 0 };
  const tallies = await tallyAll(person, ignore);
  const attachments = await partition.services.attachments.ids(key).catch(() => []);
  return {
    messages: [...tallies.values()].reduce((sum, [count]) => sum + count, 0),
    files: attachments.length,
    ...(key.profile.optedOut && { keptOptOut: true }),
  };
}
