import { ignore, mapInParallel } from "../../../common/concurrency.ts";
import { ConcordError, invalidArgument } from "../../../common/errors.ts";
import type { PersonKey, StoredLink } from "../keys/keys.ts";
import type { LinkedScope } from "../model/backend.ts";
import { checkedName } from "../model/input.ts";
import { LIMITS } from "../model/limits.ts";
import { leaveOut, type MissingPerson } from "../model/partial.ts";
import { ignoreDamage } from "../parquet/files.ts";
import type { LoadedPeople } from "../partition/loaded-people.ts";
import type { Person } from "../partition/person.ts";
import { feedPositionOf } from "../partition/positions.ts";
import type { ForPerson, Runner } from "../partition/runner.ts";

// A link is stored as two halves, one in the key entry of each history. It is valid only while both exist (ADR 49).

/** One history. A later history of the same name has another `id`. */
export interface Member {
  readonly name: string;
  readonly pseudonym: string;
  readonly id: string;
}

/** The histories that an export or an erasure reaches beside the named one. */
export interface Scope {
  /** Nearest first. */
  readonly covered: readonly Member[];
  /** The names of the linked histories that it leaves out. */
  readonly others: readonly string[];
  /** False for a person's token, which must not read what the application has noted about them. */
  readonly hasAttributes: boolean;
}

interface Entry extends Member {
  readonly links: readonly StoredLink[];
}

interface HalfChange {
  /** The id of the history that has the half. Any history matches if it is absent. */
  readonly id?: string;
  readonly otherId: string;
  /** Absent to delete the half. */
  readonly half?: StoredLink | undefined;
}

const halfOf = ({ links }: Entry, { id }: Pick<Member, "id">): StoredLink | undefined =>
  links.find((half) => half.id === id);
const holds = (half: StoredLink | undefined): boolean => half?.isRemoved === false;
const isMarked = (a: Entry, b: Entry): boolean => (halfOf(a, b)?.by ?? halfOf(b, a)?.by) !== undefined;
const memberOf = ({ name, pseudonym, id }: Entry): Member => ({ name, pseudonym, id });
const entryOf = (pseudonym: string, key: PersonKey | undefined): Entry | undefined =>
  key && { name: key.name, pseudonym, id: key.id, links: key.profile.links ?? [] };

/** Links the histories of one human. It works at any hub, and must not be called under a person's lock. */
export class Links {
  readonly #people: LoadedPeople;
  readonly #read: ForPerson<undefined, Entry | undefined>;
  readonly #write: ForPerson<HalfChange, void>;

  constructor(people: LoadedPeople, runner: Runner) {
    this.#people = people;
    // Loading a person removes a key that a restore has brought back after an erasure.
    this.#read = runner.defineUse("links", ({ pseudonym, key }) => entryOf(pseudonym, key));
    this.#write = runner.defineUse("saveLink", (person, change: HalfChange) =>
      person.writing.run(() => saveHalf(person, change)),
    );
  }

  async link(name: string, other: string): Promise<void> {
    this.#people.services.keys.tenants.checkTogether(name, [other]);
    await this.#join(...(await this.#pair(name, other)), "request");
  }

  /**
   * Links two histories that a channel has identified as one person. It does nothing if a request has unlinked them, or
   * if the link is rejected.
   *
   * @param isProven - whether the channel's ids prove that they are one person, rather than two users of one number
   */
  async linkForChannel(name: string, other: string, isProven: boolean): Promise<void> {
    try {
      const [first, second] = await this.#pair(name, other);
      const halves = [halfOf(first, second), halfOf(second, first)];
      const isMade = halves.every(holds) && (!isProven || isMarked(first, second));
      if (isMade || halves.some((half) => half?.isRemoved === true)) return;
      await this.#join(first, second, isProven ? "id" : undefined);
    } catch (error) {
      // A message must be stored and sent even if its link cannot be. The channel's next event tries again.
      if (!ConcordError.is(error)) throw error;
    }
  }

  /** Removes the link between two histories. It succeeds if they are not linked at all. */
  async unlink(name: string, other: string): Promise<void> {
    const [first, second] = await this.#pair(name, other);
    if (!holds(halfOf(first, second)) && !holds(halfOf(second, first))) {
      if (!(await this.#groupOf(first)).some(({ id }) => id === second.id)) return;
      const message = "These histories are linked only through others. Remove the links that connect them";
      throw new ConcordError("CONCORD_CONDITION_FAILED", message);
    }
    await this.#saveHalf(first, second, { isRemoved: true });
    await this.#saveHalf(second, first, { isRemoved: true });
  }

  /** Loads a history at its owner, and returns it unless it does not exist. */
  load(name: string): Promise<Member | undefined> {
    return this.#read(this.#pseudonymOf(name), undefined);
  }

  /** Returns the rest of a history's group, as far as the caller may read it. */
  async readable(name: string, may: LinkedScope["may"] = () => true): Promise<Member[]> {
    return (await this.groupOf(name, may, [])).filter((member) => member.name !== name);
  }

  /**
   * Like `readable`, but it starts with the named history. It is empty if there is none.
   *
   * @param missing - collects the histories whose keys cannot be decrypted. Without it, they fail the call
   */
  async groupOf(name: string, may?: LinkedScope["may"], missing?: MissingPerson[]): Promise<Member[]> {
    const damaged = new Map<string, unknown>();
    const group = await this.#groupOf(await this.#find(this.#pseudonymOf(name), damaged), damaged);
    for (const error of damaged.values()) leaveOut(missing, undefined, error);
    return group.filter((entry, at) => at === 0 || may?.(entry.name) !== false).map(memberOf);
  }

  /**
   * Returns the histories that an export or an erasure covers. Unconfirmed links are followed only if `linked` is true.
   */
  async scopeOf(
    name: string,
    linked: boolean | undefined,
    { may, isByPerson = false }: LinkedScope = {},
  ): Promise<Scope> {
    const first = isByPerson ? undefined : await this.#find(this.#pseudonymOf(name));
    const group = (await this.#groupOf(first)).slice(1);
    const reached =
      linked === undefined && group.length > 0 ? (await this.#groupOf(first, undefined, true)).slice(1) : group;
    const covered = reached.filter((entry) => linked !== false && (may?.(entry.name) ?? true));
    const others = group.filter((entry) => !covered.some(({ id }) => id === entry.id));
    return { covered: covered.map(memberOf), others: others.map((entry) => entry.name), hasAttributes: !isByPerson };
  }

  /** Returns whether a member's name still stands for the same history. */
  async exists({ pseudonym, id }: Member): Promise<boolean> {
    return (await this.#people.keyOf(pseudonym))?.id === id;
  }

  /** Deletes the halves that lead to an erased history. It may be repeated. */
  async forget(erasedId: string, links: readonly StoredLink[]): Promise<void> {
    await mapInParallel(links, ({ pseudonym }) => this.#write(pseudonym, { otherId: erasedId }));
  }

  async #join(first: Entry, second: Entry, by: StoredLink["by"]): Promise<void> {
    await this.#checkSize([first, second]);
    await this.#saveHalf(first, second, { isRemoved: false, by });
    await this.#saveHalf(second, first, { isRemoved: false, by });
    try {
      // An erasure or another link may have run between the check and the writes.
      const now = await this.#pair(first.name, second.name);
      if (now[0].id !== first.id || now[1].id !== second.id)
        throw new ConcordError("CONCORD_NOT_FOUND", "One of the histories was erased while they were linked");
      await this.#checkSize(now);
    } catch (error) {
      await this.#saveHalf(first, second, halfOf(first, second)).catch(ignore);
      await this.#saveHalf(second, first, halfOf(second, first)).catch(ignore);
      throw error;
    }
  }

  async #checkSize([first, second]: readonly [Entry, Entry]): Promise<void> {
    const groups = await Promise.all([this.#groupOf(first), this.#groupOf(second)]);
    const { size } = new Set(groups.flat().map(({ id }) => id));
    if (size <= LIMITS.linkedHistories) return;
    const message = `The link would join ${size} histories, expected at most ${LIMITS.linkedHistories}. Remove another link`;
    throw new ConcordError("CONCORD_CONDITION_FAILED", message);
  }

  /** Saves one side of a link. Deletes it if `state` is undefined. */
  #saveHalf(own: Member, { pseudonym, id }: Member, state?: Pick<StoredLink, "isRemoved" | "by">): Promise<void> {
    const half = state && { ...state, pseudonym, id };
    return this.#write(own.pseudonym, { id: own.id, otherId: id, half });
  }

  async #pair(name: string, other: string): Promise<[Entry, Entry]> {
    if (name === other) throw invalidArgument("Both names stand for the same history. Name another one");
    const require = async (each: string, which: string): Promise<Entry> => {
      const entry = await this.#read(this.#pseudonymOf(each), undefined);
      if (entry !== undefined) return entry;
      throw new ConcordError("CONCORD_NOT_FOUND", `The ${which} person has no history. Check the name or the number`);
    };
    return [await require(name, "first"), await require(other, "second")];
  }

  /** Returns an entry and all that its links reach, nearest first. */
  async #groupOf(first: Entry | undefined, damaged?: Map<string, unknown>, confirmedOnly = false): Promise<Entry[]> {
    if (first === undefined) return [];
    const { tenants } = this.#people.services.keys;
    const group = new Map([[first.id, first]]);
    for (const entry of group.values()) {
      const halves = entry.links.filter((half) => holds(half) && !group.has(half.id));
      for (const other of await mapInParallel(halves, ({ pseudonym }) => this.#find(pseudonym, damaged))) {
        if (other === undefined || !holds(halfOf(entry, other)) || !holds(halfOf(other, entry))) continue;
        // A link can be older than the tenant that has adopted one of its people.
        if (tenants.of(other.name) !== tenants.of(first.name)) continue;
        if (!confirmedOnly || (await this.#isConfirmed(entry, other))) group.set(other.id, other);
      }
    }
    return [...group.values()];
  }

  /**
   * Returns whether a link is confirmed. The hub links automatically only within a channel, so any other link without
   * `by` was requested under release 0.3.0.
   */
  async #isConfirmed(a: Entry, b: Entry): Promise<boolean> {
    const { services } = this.#people;
    const channel = services.keys.tenants.channelOf(a.name);
    if (isMarked(a, b) || channel === "" || channel !== services.keys.tenants.channelOf(b.name)) return true;
    if (services.dependents !== undefined) return !services.dependents.channels().includes(channel);
    // A library does not know the channels, so in a hub's data it must assume that any prefix is a channel's.
    return (await feedPositionOf(services, services.hubs.partitionOf(a.pseudonym))) === undefined;
  }

  /**
   * Returns a history's entry. If the history cannot be loaded, its stored key is used, so that it blocks no others.
   */
  async #find(pseudonym: string, damaged?: Map<string, unknown>): Promise<Entry | undefined> {
    const key = await this.#people.keyOf(pseudonym).catch((error: unknown): undefined => {
      ignoreDamage(error);
      damaged?.set(pseudonym, error);
    });
    const stored = entryOf(pseudonym, key);
    if (stored === undefined || stored.links.length === 0) return stored;
    return this.#read(pseudonym, undefined).catch(() => stored);
  }

  #pseudonymOf(name: string): string {
    return this.#people.services.keys.pseudonymOf(checkedName("person", name));
  }
}

async function saveHalf(person: Person, { id, otherId, half }: HalfChange): Promise<void> {
  const { key } = person;
  if (key === undefined || key.id !== (id ?? key.id)) return;
  const old = key.profile.links ?? [];
  const same = old.find((each) => each.id === otherId);
  if (same?.isRemoved === half?.isRemoved && same?.by === half?.by) return;
  const all = [...old.filter((each) => each.id !== otherId), ...(half === undefined ? [] : [half])];
  // The records of removed links would otherwise let an entry grow without bound.
  const dropped = all.filter((each) => !holds(each)).slice(0, -LIMITS.linkedHistories);
  const links = all.filter((each) => !dropped.includes(each));
  await person.partition.fileStates.saveProfile(person, {
    ...key.profile,
    links: links.length > 0 ? links : undefined,
  });
}
