import { LRUCache } from "lru-cache";
import { mapInParallel, Mutex } from "../../../common/concurrency.ts";
import { op, when } from "../../../node/client/store/operations.ts";
import type { KeyValueStore } from "../../../node/client/store/store.ts";
import { writeAsOwner } from "../../cluster/ownership.ts";
import { digitsOf, toAscii } from "../../../common/text/phone-numbers.ts";
import { decrypt, encrypt, type Engine, type ForPerson, type PersonKey } from "../../history/internal.ts";
import { isName } from "../storable.ts";
import type { ActiveAccount } from "./accounts.ts";

/** The stored entry of an address. It becomes invalid once the person has been erased. */
interface Alias {
  readonly pseudonym: string;
  readonly personId: string;
  /** The address that replaces this one, encrypted with the person's key. */
  readonly movedTo?: string | undefined;
}

const CACHED_ADDRESSES = 50_000;
const PAGE_ROWS = 1000;

export interface Resolved {
  readonly person: string;
  readonly movedTo?: string | undefined;
}

/** Returns the name for a new person who first appears with this address. */
export const personAt = ({ name, connector }: ActiveAccount, address: string): string =>
  `${connector.hasOwnAddresses === true ? name : connector.name}:${address}`;

export const isAddress = (account: ActiveAccount, address: unknown): address is string =>
  isName(address) && isName(personAt(account, address));

/** Returns the part of a name up to its colon, which all people of a channel share. */
export const channelOf = (name: string): string => name.slice(0, name.indexOf(":") + 1);

/**
 * Returns the names of the rows that lead to people whose address is this number written with separators. No message is
 * routed by them. Two are enough to tell that the number fits more than one person.
 *
 * @param number - the channel's prefix and the digits
 */
export const spellingRowsOf = (number: string): string[] => [`spelling 1 ${number}`, `spelling 2 ${number}`];

/** Returns whether a channel keeps this address as it was typed, and it may be a number with separators. */
export const isSpelled = ({ connector }: ActiveAccount, address: string): boolean =>
  connector.address === undefined && !/^\+?\w*$/.test(address) && /[+＋]/.test(address);

/** See `placeholderAliasOf`. Such a name stands for a message, and is not an address. */
const isPlaceholderAlias = (name: string): boolean => name.includes(":placeholder ");

/** Maps each address of a person to their single history. */
export class AddressResolver {
  readonly #engine: Engine;
  readonly #store: KeyValueStore;
  readonly #prefix: string;
  /**
   * Rows by pseudonym. Most addresses have none, and every message would otherwise read the store to find that out.
   * Only the owner of a pseudonym reads and writes its row, so the cache is never stale.
   */
  readonly #rows = new LRUCache<string, Promise<Alias | undefined>>({
    // With `max`, creating and clearing the cache would write arrays of its full size.
    maxSize: CACHED_ADDRESSES,
    sizeCalculation: () => 1,
  });
  readonly #read: ForPerson<undefined, Alias | undefined>;
  readonly #write: ForPerson<Alias, void>;
  readonly #scanning = new Mutex();

  constructor(engine: Engine, store: KeyValueStore, prefix: string) {
    this.#engine = engine;
    this.#store = store;
    this.#prefix = prefix;
    const routing = { isRepeatable: true };
    this.#read = engine.runner.define("alias", (pseudonym) => this.#row(pseudonym), routing);
    this.#write = engine.runner.define("saveAlias", (pseudonym, alias) => this.#put(pseudonym, alias), routing);
  }

  /** Call this when the hub gets a partition, whose rows another hub may have changed. */
  forget(): void {
    this.#rows.clear();
  }

  /** Returns false if the address with this pseudonym can only lead to itself. Only its owner may call this. */
  async mayBeAlias(pseudonym: string): Promise<boolean> {
    return (await this.#row(pseudonym)) !== undefined;
  }

  /** Returns the person of the first address that is known. If none is, the first address names a new person. */
  async resolve(account: ActiveAccount, address: string, aliases: readonly string[] = []): Promise<Resolved> {
    const name = personAt(account, address);
    if (aliases.length === 0) return (await this.alias(name)) ?? { person: name };
    for (const each of [address, ...aliases]) {
      const known = await this.#known(personAt(account, each));
      if (known !== undefined) return each === address ? known : { person: known.person };
    }
    return { person: name };
  }

  /** Maps the addresses of one person to their history. If they belong to several histories, it links those. */
  async link(account: ActiveAccount, person: string, addresses: readonly string[]): Promise<void> {
    const histories = new Set<string>();
    for (const name of new Set(addresses.map((address) => personAt(account, address)))) {
      const known: Resolved | undefined = name === person ? { person } : await this.#known(name);
      if (known === undefined) await this.#reveal(name, person);
      // A number that its person has given up may belong to someone else by now.
      else if (known.movedTo === undefined) histories.add(known.person);
    }
    if (histories.delete(person)) for (const other of histories) await this.#engine.links.linkForChannel(person, other);
    for (const address of addresses)
      if (isSpelled(account, address)) await this.#noteSpelling(account, person, address);
  }

  /**
   * Records that the channel knows the recipient of a message by other addresses. If one of them has a history, later
   * messages go there, because the person's replies do.
   */
  async learn(account: ActiveAccount, person: string, address: string, aliases: readonly string[]): Promise<void> {
    if (isSpelled(account, address)) await this.#noteSpelling(account, person, address);
    const [first, ...others] = aliases.filter((alias) => alias !== address);
    if (first === undefined) return;
    const replying = await this.#known(personAt(account, first));
    if (replying !== undefined && replying.person !== person) {
      await this.#reveal(personAt(account, address), replying.person);
      if (replying.movedTo === undefined) await this.#engine.links.linkForChannel(person, replying.person);
    }
    await this.link(account, replying?.person ?? person, [first, ...others]);
  }

  /** Redirects later messages for an address to another one. Without `to`, it removes the redirect. */
  async move(account: ActiveAccount, person: string, address: string, to?: string): Promise<void> {
    if (to !== undefined) await this.link(account, person, [address, to]);
    await this.#save(personAt(account, address), person, to);
  }

  /** Returns the person to whom a name leads, if the channel has revealed one. */
  async alias(name: string): Promise<Resolved | undefined> {
    const alias = await this.#read(this.#engine.pseudonymOf(name), undefined);
    if (alias === undefined) return undefined;
    const { pseudonym, personId, movedTo } = alias;
    const key = await this.#engine.keyOf(pseudonym);
    if (key?.id !== personId) return undefined;
    return { person: key.name, movedTo: movedTo && decrypt(key.cipher, "address", Buffer.from(movedTo, "base64")) };
  }

  /** Returns the pseudonyms of the addresses that lead to a history, even an erased one. It reads every row. */
  aliasesOf(personId: string): Promise<string[]> {
    return this.#scanning.run(async () => {
      const found: string[] = [];
      for await (const page of this.#pages())
        for (const { pseudonym, text } of page) if (text.includes(personId)) found.push(pseudonym);
      return found;
    });
  }

  /**
   * Removes the rows of an erased person, and revokes the tokens of their addresses. It may be repeated.
   *
   * @param aliases - the result of `aliasesOf`
   */
  async unlink(name: string, personId: string, aliases: readonly string[]): Promise<void> {
    const own = this.#engine.pseudonymOf(name);
    // The name may be an alias of a second history, into which the next owner of the number must not be led.
    const second = await this.alias(name);
    if (second !== undefined && (await this.#keyOf(name)) === undefined) {
      await this.#engine.directory.saveAlias(second.person, { alias: name, isRemoved: true });
      await this.#write(own, { pseudonym: own, personId });
    }
    await mapInParallel([...new Set([own, ...aliases])], async (pseudonym) => {
      // A token may have been issued for an address before it turned out to be an alias.
      if (pseudonym !== own && (await this.#engine.keyOf(pseudonym)) === undefined)
        await this.#store.txn({ then: [this.#engine.revocations.put(pseudonym, Date.now())] });
      const row = await this.#store.read(this.#prefix + pseudonym);
      if (row !== undefined) await this.#removeIfInvalid(pseudonym, row.text());
    });
  }

  /** Removes the rows in this hub's partitions whose person has expired, or was erased without `unlink`. */
  async sweep(signal: AbortSignal): Promise<void> {
    const { hubs } = this.#engine;
    for await (const page of this.#pages()) {
      if (signal.aborted) return;
      const owned = page.filter(({ pseudonym }) => hubs.owns(hubs.partitionOf(pseudonym)));
      await mapInParallel(owned, ({ pseudonym, text }) => this.#removeIfInvalid(pseudonym, text));
    }
  }

  /** Any hub may do this, because an invalid row in the owner's cache means the same as none. */
  async #removeIfInvalid(pseudonym: string, text: string): Promise<void> {
    const alias = JSON.parse(text) as Alias;
    if ((await this.#engine.keyOf(alias.pseudonym))?.id === alias.personId) return;
    const key = this.#prefix + pseudonym;
    await this.#store.txn({ if: [when.value(key, text)], then: [op.delete(key)] });
    this.#rows.delete(pseudonym);
  }

  async *#pages(): AsyncGenerator<{ readonly pseudonym: string; readonly text: string }[]> {
    for (let after: string | undefined = this.#prefix; after !== undefined;) {
      const selection: { from: string; to: string } = { from: `${after}\0`, to: `${this.#prefix}~` };
      const { rows } = await this.#store.page(selection, { limit: PAGE_ROWS });
      yield rows.map((row) => ({ pseudonym: row.key.slice(this.#prefix.length), text: row.text() }));
      after = rows.at(-1)?.key;
    }
  }

  /** Lets `Names` find a person whose channel keeps a number as it was typed, such as `+49 151 23456789`. */
  async #noteSpelling(account: ActiveAccount, person: string, address: string): Promise<void> {
    const digits = digitsOf(toAscii(address));
    if (digits === undefined) return;
    for (const name of spellingRowsOf(personAt(account, digits))) {
      const known = await this.alias(name);
      if (known === undefined) return this.#save(name, person);
      if (known.person === person) return;
    }
  }

  async #known(name: string): Promise<Resolved | undefined> {
    return (await this.alias(name)) ?? ((await this.#keyOf(name)) && { person: name });
  }

  /** The person's entry comes first, because a repeated event finds the alias and does nothing more. */
  async #reveal(name: string, person: string): Promise<void> {
    if (!isPlaceholderAlias(name)) await this.#engine.directory.saveAlias(person, { alias: name });
    await this.#save(name, person);
  }

  async #save(name: string, person: string, to?: string): Promise<void> {
    const key = await this.#keyOf(person);
    if (key === undefined) return;
    const movedTo = to && encrypt(key.cipher, "address", to).toString("base64");
    const alias: Alias = { pseudonym: this.#engine.pseudonymOf(person), personId: key.id, movedTo };
    await this.#write(this.#engine.pseudonymOf(name), alias);
  }

  async #put(pseudonym: string, alias: Alias): Promise<void> {
    const { hubs } = this.#engine;
    const put = op.put(this.#prefix + pseudonym, JSON.stringify(alias));
    await writeAsOwner(this.#store, hubs.claimOf(hubs.partitionOf(pseudonym)), [put]).finally(() =>
      this.#rows.delete(pseudonym),
    );
  }

  #row(pseudonym: string): Promise<Alias | undefined> {
    let row = this.#rows.get(pseudonym);
    if (row === undefined) {
      row = this.#store.read(this.#prefix + pseudonym).then((found) => found && (JSON.parse(found.text()) as Alias));
      row.catch(() => this.#rows.delete(pseudonym));
      this.#rows.set(pseudonym, row);
    }
    return row;
  }

  #keyOf(person: string): Promise<PersonKey | undefined> {
    return this.#engine.keyOf(this.#engine.pseudonymOf(person));
  }
}
