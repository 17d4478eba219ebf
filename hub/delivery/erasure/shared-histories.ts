import { ignore, mapInParallel } from "../../../common/concurrency.ts";
import {
  attachmentsOf,
  damagedFilesOf,
  deletedMessage,
  type Forgotten,
  type ForPerson,
  isLive,
  isUnreadable,
  type Measured,
  type Message,
  messageOf,
  type Person,
  type PersonKey,
} from "../../history/internal.ts";
import { NOTICES, personAt } from "../accounts/address-resolver.ts";
import { type Context, rowFor } from "../context.ts";
import { commitStep } from "../progress.ts";
import type { Backlog, Changed } from "../queue/backlog.ts";
import { editFailed, editWaiting } from "./events.ts";
import { extentKeyOf, lastErasedIn, Mentions, type Wanted } from "./mentions.ts";
import { readableBlocks } from "../restore/rows.ts";
import { unscanned } from "../restore/restore-scan.ts";

/** Only a message with one of these fields can name someone other than the owner of its history. */
const MAY_NAME_OTHERS = /"(sender|native|files|contacts)":/;

/** An extent must fit into a row of the store. */
const EXTENT_MAX = 5000;

/** The result of searching one history. */
interface Searched {
  readonly changed: number;
  /** The journal may still have earlier versions of its messages. */
  readonly isInJournal: boolean;
  /** The digests of the deleted messages. */
  readonly events?: readonly string[];
  /** Present if a file is damaged. It is the last position that a later search must cover. */
  readonly damagedUpTo?: number | undefined;
}

/**
 * Tracks the histories that contain other people's data, and removes an erased person from them. These are group chats
 * on channels, account notices and people's separate chats. The list names no members, so it needs no erasure itself.
 */
export class SharedHistories {
  readonly #context: Context;
  readonly #prefix: string;
  /** The pseudonyms of the histories that this hub has listed since it took their partition, by their id. */
  readonly #listed = new WeakMap<Backlog, Map<string, string>>();
  readonly #searchOne: ForPerson<Wanted, Searched>;
  readonly #lastChange: ForPerson<undefined, number>;

  constructor(context: Context) {
    this.#context = context;
    this.#prefix = `${context.prefix}shared/`;
    this.#searchOne = context.engine.runner.defineUse("searchShared", (person, wanted) => this.#search(person, wanted));
    this.#lastChange = context.engine.runner.defineRead("lastNumber", (person) => person.nextChange - 1);
  }

  consume({ pseudonym, personId, change: { message } }: Changed): void {
    const backlog = this.#isShared(message) ? this.#context.backlogs.find(pseudonym) : undefined;
    if (backlog === undefined) return;
    const listed = this.#listed.getOrInsertComputed(backlog, () => new Map());
    if (!listed.has(personId)) backlog.put(this.#prefix + personId, pseudonym);
    listed.set(personId, pseudonym);
  }

  /** Returns the pseudonyms of a partition's histories whose rows may still be waiting for a checkpoint. */
  listedIn(backlog: Backlog): string[] {
    return [...(this.#listed.get(backlog)?.values() ?? [])];
  }

  async remove(personId: string): Promise<void> {
    await this.#context.store.delete(this.#prefix + personId);
  }

  /** Returns whether an account can have events of the person. The channel of a removed account is unknown. */
  isOnChannel(name: string, wanted: Wanted): boolean {
    const account = this.#context.accounts.find(name);
    const { tenants } = this.#context.engine;
    if (account === undefined) return tenants.of(name) === tenants.of(wanted.name);
    return personAt(account, "") === tenants.channelOf(wanted.name);
  }

  /**
   * Returns the last change number of each relevant history. One that cannot be read is omitted, and is later searched
   * in full.
   *
   * @param unsaved - the results of `listedIn` for all partitions, if they are known
   */
  async extentFor(name: string, unsaved: readonly string[] | undefined): Promise<Measured> {
    const { engine, store } = this.#context;
    const extent: Record<string, number> = {};
    const rows = await store.list({ prefix: this.#prefix });
    const pseudonyms = [...new Set([...rows.map((row) => row.text()), ...(unsaved ?? [])])];
    let isComplete = unsaved !== undefined && pseudonyms.length <= EXTENT_MAX;
    const measure = async (pseudonym: string): Promise<void> => {
      const key = await engine.keyOf(pseudonym);
      if (key !== undefined && this.#mayName(key.name, { name, aliases: [] }))
        extent[extentKeyOf(key)] = await this.#lastChange(pseudonym, undefined);
    };
    await mapInParallel(pseudonyms.slice(0, EXTENT_MAX), (each) => measure(each).catch(() => (isComplete = false)));
    isComplete &&= (await unscanned(this.#context)).length === 0;
    return { extent, ...(isComplete && { isExtentComplete: true }) };
  }

  /** Removes a person from the histories of their channel and from their events. */
  async search(wanted: Wanted): Promise<Forgotten> {
    const { engine, store } = this.#context;
    const keys: PersonKey[] = [];
    const partitions = new Set<number>();
    const mentions = new Mentions(engine, wanted);
    const events: string[] = [];
    const damaged: string[] = [];
    const extent: Record<string, number> = {};
    let total = 0;
    // Each of these may be a group chat that is not listed yet, so the search must be repeated after its repair.
    for (const pseudonym of await unscanned(this.#context)) {
      const key = await engine.keyOf(pseudonym).catch(ignore);
      if (key === undefined || !this.#mayName(key.name, wanted) || lastErasedIn(key, wanted) === 0) continue;
      damaged.push(pseudonym);
      extent[extentKeyOf(key)] = wanted.otherwise ?? 0;
    }
    await mapInParallel(await store.list({ prefix: this.#prefix }), async (row) => {
      const pseudonym = row.text();
      try {
        const key = await engine.keyOf(pseudonym);
        if (key === undefined || this.#prefix + key.id !== row.key || !this.#mayName(key.name, wanted)) return;
        if (lastErasedIn(key, wanted) === 0) return;
        if (mentions.isAddress(this.#ownerOf(key.name))) {
          // The chat of a person whose name is unknown has a record of its own.
          if (wanted.name === engine.tenants.channelOf(wanted.name)) return;
          await engine.erase(key.name, { linked: false });
          total += 1;
          return;
        }
        keys.push(key);
        const { changed, isInJournal, damagedUpTo, ...found } = await this.#searchOne(pseudonym, wanted);
        events.push(...(found.events ?? []));
        if (damagedUpTo !== undefined) {
          damaged.push(pseudonym);
          extent[extentKeyOf(key)] = damagedUpTo;
        }
        total += changed;
        if (isInJournal) partitions.add(engine.hubs.partitionOf(pseudonym));
      } catch (error) {
        // One damaged history must not keep everyone from being erased.
        if (!isUnreadable(error)) throw error;
        damaged.push(pseudonym);
        extent[extentKeyOf({ id: row.key.slice(this.#prefix.length) })] = wanted.otherwise ?? 0;
      }
    });
    await editFailed(this.#context, keys, (...args) => mentions.removedFrom(...args));
    await mapInParallel([...partitions], (partition) => engine.flushPartition(partition));
    return { changed: total, events, damaged, extent };
  }

  #isShared({ person, account, direction, address = "", sender = address, quote }: Message): boolean {
    if (account === undefined) return false;
    // A reply can quote a message from another chat.
    if ((quote?.sender ?? address) !== address) return true;
    if (this.#accountOf(person) !== undefined || (direction === "in" && sender !== address)) return true;
    const connector = this.#context.accounts.find(account)?.connector;
    return connector?.isGroup?.(address) === true || connector?.ownerOf?.(address) !== undefined;
  }

  /** Returns the address of the person whose separate chat a history is. Its account may have been removed. */
  #ownerOf(history: string): string | undefined {
    const { accounts, engine } = this.#context;
    const tenant = engine.tenants.of(history);
    const channel = engine.tenants.channelOf(history);
    const name = channel.slice(0, -1);
    const connector = accounts.connectors.find((each) => tenant + each.name === name) ?? accounts.find(name)?.connector;
    return connector?.ownerOf?.(history.slice(channel.length));
  }

  /** Returns the account whose notices a history holds, if it is such a history. */
  #accountOf(history: string): string | undefined {
    const tenant = this.#context.engine.tenants.of(history);
    return history.startsWith(tenant + NOTICES) ? tenant + history.slice((tenant + NOTICES).length) : undefined;
  }

  #mayName(history: string, wanted: Wanted): boolean {
    const { tenants } = this.#context.engine;
    const account = this.#accountOf(history);
    if (account !== undefined) return this.isOnChannel(account, wanted);
    return tenants.channelOf(history) === tenants.channelOf(wanted.name);
  }

  async #search(person: Person, wanted: Wanted): Promise<Searched> {
    const { engine } = this.#context;
    const { key, pseudonym } = person;
    if (key === undefined) return { changed: 0, isInJournal: false };
    const mentions = new Mentions(engine, wanted);
    const events: string[] = [];
    const upTo = person.tail.changed;
    let changed = 0;
    for await (const rows of readableBlocks(person)) {
      const found = new Map<number, Message | undefined>();
      for (const row of rows.filter((each) => isLive(each) && MAY_NAME_OTHERS.test(each.json))) {
        const message = messageOf(row);
        const rest = await mentions.removedFrom(message, key);
        if (rest !== message) found.set(row.position, rest);
        if (rest === undefined) events.push(...engine.erasures.repeats.digestOf(message));
      }
      if (found.size > 0) await engine.runner.write(pseudonym, (locked) => commitAll(locked, key.id, found));
      changed += found.size;
    }
    // This also saves the feed's position, without which the journal cannot be trimmed.
    await editWaiting(this.#context, pseudonym, key, (...args) => mentions.removedFrom(...args));
    const damagedUpTo = damagedFilesOf(person).length > 0 ? upTo : undefined;
    return { changed, isInJournal: changed > 0 || person.needs !== undefined, events, damagedUpTo };
  }
}

/** @param found - what remains of the message at each position. The message may have changed since it was read. */
async function commitAll(
  person: Person,
  personId: string,
  found: ReadonlyMap<number, Message | undefined>,
): Promise<void> {
  person.assertWriting();
  for (const [position, rest] of found) {
    const type = rest === undefined ? "deleted" : "updated";
    const row = await rowFor(person, { personId, position });
    if (row === undefined) continue;
    const old = messageOf(row);
    const message = type === "deleted" ? deletedMessage(old, 0) : old;
    if (rest?.native === undefined) delete message.native;
    if (rest?.quote === undefined) delete message.quote;
    if (rest?.contacts === undefined) delete message.contacts;
    // WhatsApp's id of a message contains the number of its sender.
    if (type === "deleted") delete message.channelId;
    commitStep(person, row, { type, message }, type === "deleted" ? attachmentsOf(old) : undefined);
  }
}
