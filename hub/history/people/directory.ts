import { mapInParallel } from "../../../common/concurrency.ts";
import { ConcordError, invalidArgument } from "../../../common/errors.ts";
import type { AtOwner } from "../../cluster/hubs.ts";
import type { Profile } from "../keys/keys.ts";
import { checked, checkedName } from "../model/input.ts";
import { LIMITS } from "../model/limits.ts";
import { isListed, isUnreadable, leaveOut, missingField, type MissingPerson } from "../model/partial.ts";
import { isLive, messageOf, withRole } from "../model/row.ts";
import { type Page, PeopleOptions, type PersonInfo, PersonPatch } from "../model/schema.ts";
import { personSlice } from "../../load/time-slices.ts";
import { ignoreDamage } from "../parquet/files.ts";
import { ADDRESSES_MAX } from "../partition/activity.ts";
import { DEFAULT_LIMIT } from "../partition/pages.ts";
import type { LoadedPeople } from "../partition/loaded-people.ts";
import type { Person } from "../partition/person.ts";
import { rowAt } from "../partition/reads.ts";
import type { ForPerson, Runner } from "../partition/runner.ts";
import { keyForWriting } from "../partition/writes.ts";
import { completeActivity, repairActivity } from "./activity-repair.ts";
import { changeHandling, checkSeen, saveHandling } from "./handling.ts";
import { infoFrom, infoOf } from "./info.ts";
import type { Links } from "./links.ts";
import { inheritOptOut, optIn, optOut } from "./opt-outs.ts";
import { FLOW, type Reading, Roster } from "./roster.ts";
import { cursorOf, type Found, orderOf, placeIn, type Query, select } from "./selection.ts";

/** The size limit of a person's attributes, chosen so that a list of 1,000 people fits into one page. */
export const ATTRIBUTES_BYTES = 4096;

const UNBUILT: MissingPerson = {
  code: "CONCORD_TIMEOUT",
  message: "The directory is still being built, so the list may lack people. Try again later",
};

/** The limits of a caller who does not own the history. */
export interface Viewer extends Reading {
  /** A list without a search, a filter or `sort` also has the names of the people outside `scope`. */
  readonly knowsAllNames?: boolean;
}

interface Wanted {
  readonly last?: boolean | undefined;
  /** Asks for `missing`. */
  readonly isForList?: true;
}

/** A person's description. `missing` lists the person if part of their history cannot be read. */
type Described = PersonInfo & { missing?: MissingPerson[] };

/** `name` is present if the person is created when needed. */
type Update = PersonPatch & { readonly name?: string | undefined };

interface AliasChange {
  readonly alias: string;
  readonly isRemoved?: boolean;
}

/** Lists, describes and changes people. Every method works at any hub. */
export class PeopleDirectory {
  /** Runs under the person's lock when a human takes over. The delivery sets it, to end the turns of bots. */
  onTakeover: ((personId: string, lease: string | undefined) => void) | undefined;
  readonly #people: LoadedPeople;
  readonly #links: Links;
  readonly #select: AtOwner<Query, Found>;
  readonly #describe: ForPerson<Wanted | undefined, Described[]>;
  readonly #update: ForPerson<Update, void>;
  readonly #saveAlias: ForPerson<AliasChange, void>;

  constructor(people: LoadedPeople, runner: Runner, links: Links) {
    const routing = { isRepeatable: true };
    this.#people = people;
    this.#links = links;
    this.#select = people.services.hubs.atOwner(
      "selectPeople",
      async (query: Query) => select(await people.running(query.partition), query),
      routing,
    );
    this.#describe = runner.define(
      "describe",
      async (pseudonym, wanted: Wanted | undefined) =>
        (wanted?.last === true ? undefined : await this.#saved(pseudonym)) ??
        runner.read(pseudonym, (person) => describe(person, wanted)),
      routing,
    );
    this.#update = runner.define(
      "updatePerson",
      async (pseudonym, patch: Update) => {
        // The other conversations' waits decide whether the person is handed back.
        if (patch.conversation !== undefined) await runner.read(pseudonym, repairActivity);
        await runner.write(pseudonym, (person) => this.#apply(person, patch));
      },
      routing,
    );
    this.#saveAlias = runner.defineWrite("saveAddress", saveAlias, routing);
  }

  /**
   * Returns a page of people. Without a search, a filter or `sort`, it lists everyone in pseudonym order. A person who
   * cannot be read does not fail the list.
   */
  async list(given: PeopleOptions, viewer: Viewer = {}): Promise<Page<PersonInfo>> {
    const options = checked("options", PeopleOptions, given);
    const { last, cursor, limit = DEFAULT_LIMIT, ...query } = options;
    const { search, sort } = query;
    if (search !== undefined && search.length > LIMITS.nameBytes)
      throw invalidArgument(`search has ${search.length} characters, expected at most ${LIMITS.nameBytes}`);
    const after = placeIn(cursor, sort);
    const missing: MissingPerson[] = [];
    const { keys } = this.#people.services;
    const { scope, waitMs, knowsAllNames = scope === undefined } = viewer;
    const places =
      knowsAllNames && Object.values<unknown>(query).every((value) => value === undefined)
        ? (await keys.pseudonyms(cursor ?? "", limit + 1)).map((pseudonym) => ({ pseudonym }))
        : await this.#gather({ ...query, after, limit: limit + 1, scope, waitMs }, missing);
    const items: PersonInfo[] = [];
    let count = 0;
    let bytes = 0;
    // Pages with `last` can be large, so read them in smaller batches.
    const step = last === true ? DEFAULT_LIMIT : limit;
    while (count < Math.min(limit, places.length) && bytes < LIMITS.pageBytes) {
      const batch = places.slice(count, Math.min(limit, count + step));
      count += batch.length;
      for (const info of await mapInParallel(batch, ({ pseudonym }) => this.#itemOf(pseudonym, last, missing))) {
        if (info === undefined) continue;
        items.push(
          scope === undefined || keys.tenants.isIn(scope, info.name)
            ? info
            : { name: info.name, changed: info.changed },
        );
        if (info.last !== undefined) bytes += JSON.stringify(info.last).length;
      }
    }
    const end = count < places.length ? places[count - 1] : undefined;
    return { items, ...(end && { cursor: cursorOf(end, sort) }), ...missingField(missing) };
  }

  async find(pseudonym: string, wanted: Wanted = {}): Promise<Described | undefined> {
    const [info] = await this.#describe(pseudonym, wanted);
    // The owner returns an empty `linked` to signal that the person has links, which are resolved here.
    if (info?.linked !== undefined) info.linked = (await this.#links.readable(info.name)).map(({ name }) => name);
    else if (info?.addresses !== undefined) info.linked = [];
    return info;
  }

  async get(pseudonym: string): Promise<PersonInfo> {
    const info = await this.find(pseudonym);
    if (info === undefined) throw unknownPerson();
    return info;
  }

  /** Applies a patch to a person. `name` is needed if the patch has `create`. */
  async update(pseudonym: string, given: unknown, name?: string): Promise<PersonInfo> {
    const patch = checkedPersonPatch(given);
    await this.#update(pseudonym, patch.create === true ? { ...patch, name } : patch);
    return this.get(pseudonym);
  }

  /** Records or removes another name under which a channel knows a person. */
  async saveAlias(name: string, change: AliasChange): Promise<void> {
    await this.#saveAlias(this.#people.services.keys.pseudonymOf(name), change);
  }

  /** Loads and updates this hub's rosters, and builds the entries that are missing. */
  async maintain(signal: AbortSignal): Promise<void> {
    const running = this.#people.partitions.filter(({ isRunning }) => isRunning);
    const outcomes = await Promise.allSettled(running.map((partition) => Roster.of(partition, true)));
    for (const [at, partition] of running.entries()) {
      const outcome = outcomes[at];
      try {
        if (outcome?.status === "rejected") throw outcome.reason;
        await outcome?.value.check(partition, signal);
      } catch (error) {
        // The successor of a partition that has moved or failed continues the work.
        if (partition.isRunning) throw error;
      }
    }
  }

  async #gather(query: Omit<Query, "partition">, missing: MissingPerson[]): Promise<Found["places"]> {
    const { hubs } = this.#people.services;
    const found = await Promise.all(
      Array.from({ length: hubs.ownership.partitions }, (_, partition) =>
        this.#select(partition, { ...query, partition }),
      ),
    );
    if (found.some(({ isIncomplete }) => isIncomplete)) missing.push(UNBUILT);
    missing.push(...found.flatMap((part) => part.missing ?? []));
    return found
      .flatMap(({ places }) => places)
      .sort(orderOf(query.sort))
      .slice(0, query.limit);
  }

  async #itemOf(pseudonym: string, last: Wanted["last"], missing: MissingPerson[]): Promise<PersonInfo | undefined> {
    await personSlice(FLOW, "short");
    try {
      const info = await this.find(pseudonym, { last, isForList: true });
      if (info?.missing !== undefined && !isListed(missing, info.name)) missing.push(...info.missing);
      delete info?.missing;
      return info;
    } catch (error) {
      const key = isUnreadable(error) ? await this.#people.keyOf(pseudonym).catch(ignoreDamage) : undefined;
      leaveOut(missing, key?.name, error);
      // Keep the person in the list, so that a client that reads them gets the error instead of assuming an erasure.
      return key && { name: key.name, changed: 0, historyId: key.id };
    }
  }

  /** Describes a person from their key entry alone, if that is known to be current. */
  async #saved(pseudonym: string): Promise<PersonInfo[] | undefined> {
    const { hubs, keys } = this.#people.services;
    const partition = this.#people.ifRunning(hubs.partitionOf(pseudonym));
    if (partition?.hasCurrentActivities !== true || partition.peek(pseudonym) !== undefined) return undefined;
    if (partition.outdated.has(pseudonym)) return undefined;
    const key = await keys.find(pseudonym);
    const activity = key?.fileState?.activity;
    if (key === undefined || activity === undefined || activity.unread !== undefined) return undefined;
    return [marked(infoFrom(key, activity, activity.changed), key.profile)];
  }

  async #apply(person: Person, patch: Update): Promise<void> {
    const { name, displayName, attributes, optedOut, handledBy, seen, lease } = patch;
    const key = name === undefined ? person.key : await keyForWriting(person, name);
    if (key === undefined) throw unknownPerson();
    if (seen !== undefined) await checkSeen(person, seen, patch.conversation);
    if (optedOut !== undefined) await (optedOut ? optOut(person, "request") : optIn(person));
    const old = key.profile;
    const profile: Profile = {
      ...old,
      ...(displayName !== undefined && { displayName: displayName ?? undefined }),
      ...(attributes !== undefined && { attributes: attributes ?? undefined }),
    };
    if (JSON.stringify(profile) !== JSON.stringify(old)) await person.partition.fileStates.saveProfile(person, profile);
    await changeHandling(person, patch);
    // Replies need the lock that is held here, so no bot's reply is stored after a takeover.
    if (handledBy === "human" && key.profile.handledBy === "human") this.onTakeover?.(key.id, lease);
    await saveHandling(person);
  }
}

const marked = (info: PersonInfo, { links }: Profile): PersonInfo => (links ? { ...info, linked: [] } : info);

async function describe(person: Person, wanted?: Wanted): Promise<Described[]> {
  const missing: MissingPerson[] = [];
  const leave = (error: unknown): undefined => leaveOut(missing, person.key?.name, error);
  await completeActivity(person).catch(leave);
  const info = await infoOf(person);
  const { key, activity } = person;
  if (info === undefined || key === undefined) return [];
  if (wanted?.last === true && activity.active !== undefined) {
    const row = await rowAt(person, activity.active.position).catch(leave);
    if (row !== undefined && isLive(row)) info.last = withRole(messageOf(row));
  }
  return [{ ...marked(info, key.profile), ...(wanted?.isForList && missingField(missing)) }];
}

async function saveAlias(person: Person, { alias, isRemoved = false }: AliasChange): Promise<void> {
  if (person.key === undefined) return;
  // The address may be that of a history which was erased after an opt-out.
  if (!isRemoved) await inheritOptOut(person, alias);
  const { profile } = person.key;
  const { aliases: old = [] } = profile;
  const aliases = isRemoved ? old.filter((each) => each !== alias) : [...old, alias].slice(-ADDRESSES_MAX);
  if (old.includes(alias) === isRemoved) await person.partition.fileStates.saveProfile(person, { ...profile, aliases });
}

function checkedPersonPatch(given: unknown): PersonPatch {
  const patch = checked("patch", PersonPatch, given);
  const { lease: _, seen: _seen, ...changes } = patch;
  if (Object.keys(changes).length === 0)
    throw invalidArgument("patch is empty, expected displayName, attributes, optedOut, handledBy or done");
  for (const field of ["heldBy", "reason"])
    if (field in patch && patch.handledBy !== "human")
      throw invalidArgument(`patch.${field} describes a handover. Add "handledBy": "human", or leave it out`);
  if (patch.conversation !== undefined && patch.done !== true)
    throw invalidArgument('patch.conversation says what is done. Add "done": true, or leave it out');
  if (patch.heldBy?.trim() === "") patch.heldBy = null;
  if (typeof patch.heldBy === "string") checkedName("patch.heldBy", patch.heldBy);
  if (patch.displayName?.trim() === "") patch.displayName = null;
  if (typeof patch.displayName === "string") checkedName("patch.displayName", patch.displayName);
  const bytes = Buffer.byteLength(JSON.stringify(patch.attributes ?? {}));
  if (bytes > ATTRIBUTES_BYTES)
    throw new ConcordError(
      "CONCORD_REQUEST_TOO_LARGE",
      `patch.attributes has ${bytes} bytes, expected at most ${ATTRIBUTES_BYTES}. Store an id of your own record instead`,
    );
  return patch;
}

const unknownPerson = (): ConcordError =>
  new ConcordError("CONCORD_NOT_FOUND", "There is no such person. Check the name or the number");
