import { mapInParallel } from "../../../common/concurrency.ts";
import { within } from "../../../common/timers.ts";
import { isLive } from "../model/row.ts";
import { isDamaged } from "../parquet/files.ts";
import type { Groups } from "../partition/groups.ts";
import type { LoadedPeople } from "../partition/loaded-people.ts";
import type { Person } from "../partition/person.ts";
import { feedPositionOf } from "../partition/positions.ts";
import { summaryOf } from "../partition/reads.ts";
import type { Runner } from "../partition/runner.ts";
import type { Links } from "../people/links.ts";
import type { Erasure, Erasures } from "./erasures.ts";
import type { Flusher } from "../files/flusher.ts";
import { Redaction } from "./redaction.ts";

/** A request waits this long for the traces in other histories. If they take longer, they go in the background. */
const TRACES_WAIT_MS = 15_000;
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

/** Removes whole people: first the key, which makes it final, then the files, and then what others have about them. */
export class Eraser {
  readonly erasures: Erasures;
  readonly #people: LoadedPeople;
  readonly #groups: Groups;
  readonly #redaction: Redaction;
  readonly #links: Links;
  /** The names whose erasure a request is finishing, which the background job leaves alone. */
  readonly #finishing = new Set<string>();
  /** The ids of the histories whose erasure lacks only the delivery's part. */
  readonly #awaitingDelivery = new Set<string | undefined>();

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
  }

  /** @param name - is undefined if a hub of release 0.2.0 has passed the request on */
  async erase(person: Person, name: string | undefined): Promise<Erased> {
    const { cleanup } = this.#people.services;
    let counts: Omit<Erased, "found"> = { messages: 0, files: 0 };
    // New writes wait, because a busy group would otherwise always have copies to finish.
    const erasure = await person.admitting.run(() =>
      person.filing.run(async () => {
        counts = await countsOf(person);
        return this.#deleteWhenCopied(person);
      }),
    );
    if (erasure?.personId !== undefined) {
      await cleanup.finish(erasure.personId);
      await this.#finishSoon([erasure]);
      return { found: true, ...counts };
    }
    // This may be the retry of an erasure that could not finish, or someone whom only other histories name.
    await this.erasures.revoke(person.pseudonym);
    await cleanup.finishAll();
    const unfinished = await this.erasures.unfinished(person.pseudonym);
    if (unfinished.length === 0 && name !== undefined)
      unfinished.push({ name, personId: undefined, isExpired: false, timeMs: Date.now() });
    return { found: (await this.#finishSoon(unfinished)) > 0, ...counts };
  }

  /** Removes a person whose messages have all expired. The background job finishes such removals in batches. */
  async removeIfEmpty(person: Person): Promise<void> {
    if (!(await hasNoMessages(person))) return;
    await person.filing.run(() =>
      person.copying.run(() =>
        person.writing.run(async () => {
          if ((await hasNoMessages(person)) && !(await isNeeded(person))) await deleteKey(this.erasures, person, true);
        }),
      ),
    );
  }

  /** Finishes the erasures in this hub's partitions that a failure, a restore or the retention has left. */
  async finishAll(): Promise<void> {
    const { cleanup, hubs, keys } = this.#people.services;
    this.erasures.hasUnfinished = false;
    try {
      if (!(await this.erasures.saveDeferred())) this.erasures.hasUnfinished = true;
      await cleanup.finishAll();
      if (this.#people.services.dependents !== undefined) this.#awaitingDelivery.clear();
      const own = (await this.erasures.unfinished()).filter(
        ({ name, personId }) =>
          !this.#finishing.has(name) &&
          !this.#awaitingDelivery.has(personId) &&
          hubs.owns(hubs.partitionOf(keys.pseudonymOf(name))),
      );
      while (own.length > 0) await this.#finish(own.splice(0, BATCH_ERASURES));
      if (this.#awaitingDelivery.size > 0) this.erasures.hasUnfinished = true;
    } catch (error) {
      this.erasures.hasUnfinished = true;
      throw error;
    }
  }

  async #deleteWhenCopied(person: Person): Promise<Erasure | undefined> {
    for (;;) {
      // A copy that a group made or repeated after the erasure would bring the person back.
      await this.#groups.finishCopies();
      const result = await person.copying.run(() =>
        // A change that this group has accepted meanwhile must still reach its members.
        person.writing.run(async () =>
          person.tail.copies.length > 0 ? "again" : deleteKey(this.erasures, person, false),
        ),
      );
      if (result !== "again") return result;
    }
  }

  /** Never rejects, because the person is gone, and the background job repeats what fails here. */
  async #finishSoon(batch: readonly Erasure[]): Promise<number> {
    const { logger } = this.#people.services;
    const name = batch[0]?.name;
    if (name === undefined) return 0;
    this.#finishing.add(name);
    const finished = this.#finish(batch)
      .catch((error: unknown) => {
        const detail = (error as Error).message;
        logger?.warn("An erasure will be finished in the background", { event: "erasure.unfinished", detail });
        this.erasures.hasUnfinished = true;
        return 0;
      })
      .finally(() => this.#finishing.delete(name));
    return (await within(TRACES_WAIT_MS, finished)) ?? 0;
  }

  /** Returns the number of messages that the delivery has changed in other histories. */
  async #finish(batch: readonly Erasure[]): Promise<number> {
    const { services } = this.#people;
    for (const { personId = "", links = [] } of batch) await this.#links.forget(personId, links);
    const mentionedIn = await this.#redaction.run(batch);
    const { dependents, hubs, keys } = services;
    let changed = 0;
    const done = [];
    for (const erasure of batch) {
      const { name, personId, isExpired } = erasure;
      changed += (await dependents?.forget({ name, personId, isExpired, mentionedIn })) ?? 0;
      // A library on the data of a hub leaves the delivery's part to the next start of that hub.
      const number = hubs.partitionOf(keys.pseudonymOf(name));
      if (dependents !== undefined || (await feedPositionOf(services, number)) === undefined) done.push(erasure);
      else this.#awaitingDelivery.add(personId);
    }
    if (done.length === batch.length) await this.#redaction.finish(mentionedIn);
    const hasRemoved = changed + mentionedIn.length > 0;
    await mapInParallel(
      done,
      async (each) => (hasRemoved || each.personId !== undefined) && this.erasures.finish(each),
    );
    return changed;
  }
}

async function deleteKey(erasures: Erasures, person: Person, isExpired: boolean): Promise<Erasure | undefined> {
  const { pseudonym, partition } = person;
  const { keys, files } = partition.services;
  // The store can have a key that is not known here, if the response to its creation was lost.
  const key = person.key ?? (await keys.find(pseudonym));
  if (key === undefined) return undefined;
  const erasure = await partition.changeFiles(() => erasures.deleteKey(person, key, isExpired));
  for (const { name } of person.files) files.forget(key, name);
  person.clear();
  return erasure;
}

/** Returns whether a history has no rows, not even of deleted messages. A new one may be waiting for its first upload. */
async function hasNoMessages(person: Person): Promise<boolean> {
  const { key, files, tail, needs, partition } = person;
  if (key === undefined || needs !== undefined || tail.rows.size > 0) return false;
  if (tail.changed === 0) return key.createdMs < Date.now() - partition.services.settings.keepHistoryMs;
  try {
    for (const file of files) if (file.isLost || (await summaryOf(person, file)).size.rows > 0) return false;
  } catch (error) {
    if (isDamaged(error)) return false;
    throw error;
  }
  return true;
}

/** Returns whether an attachment, a running upload or a waiting event still needs a person's key. */
async function isNeeded(person: Person): Promise<boolean> {
  const { services, claim } = person.partition;
  const { cleanup, attachments, dependents } = services;
  const key = person.existingKey;
  // Without a running delivery, nobody can tell whether events of a hub are waiting.
  const hasEvents = await (dependents?.isWaiting(person) ?? feedPositionOf(services, claim.number).then(Boolean));
  return hasEvents || (await cleanup.hasUploads(key.id)) || (await attachments.ids(key)).length > 0;
}

/** Counts what a person has. Whatever cannot be read counts as nothing, because it must not prevent an erasure. */
async function countsOf(person: Person): Promise<Omit<Erased, "found">> {
  const { key, files, tail, partition } = person;
  if (key === undefined) return { messages: 0, files: 0 };
  let messages = 0;
  for (const summary of await mapInParallel(files, (file) => summaryOf(person, file).catch(() => undefined)))
    for (const [count] of summary?.conversations.values() ?? []) messages += count;
  const lastFiled = files.at(-1)?.last ?? 0;
  for (const row of tail.rows.values()) messages += Number(isLive(row)) - Number(row.position <= lastFiled);
  const attachments = await partition.services.attachments.ids(key).catch(() => []);
  return {
    messages: Math.max(0, messages),
    files: attachments.length,
    ...(key.profile.optedOut && { keptOptOut: true }),
  };
}
