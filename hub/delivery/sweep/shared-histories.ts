import { op, when } from "../../../node/client/store/operations.ts";
import { mapInParallel } from "../../../common/concurrency.ts";
import {
  attachmentsOf,
  changeIn,
  deletedMessage,
  encrypt,
  type ForPerson,
  isDamaged,
  isLive,
  type Message,
  messageOf,
  type Person,
  type PersonKey,
} from "../../history/internal.ts";
import { personAt } from "../accounts/directory.ts";
import { type Context, rowFor } from "../context.ts";
import { commitStep } from "../progress.ts";
import { type Backlog, type Changed, encodeTask, type Task, tasksBetween } from "../queue/backlog.ts";
import { channelOf, Mentions, type Wanted } from "./mentions.ts";
import { readableBlocks } from "./rows.ts";

const ACCOUNT = "account:";
/** Only a message with one of these fields can name someone other than the owner of its history. */
const MAY_NAME_OTHERS = /"(sender|native|files)":/;

/** The result of searching one history. */
interface Searched {
  readonly changed: number;
  /** The journal may still have earlier versions of its messages. */
  readonly isInJournal: boolean;
}

/**
 * Lists the histories that hold other people's data, which are the group chats of channels and the notices of accounts,
 * and removes an erased person from them. The list names no member, so it needs no erasure itself.
 */
export class SharedHistories {
  readonly #context: Context;
  readonly #prefix: string;
  /** The ids of the histories that this hub has listed since it took their partition. */
  readonly #listed = new WeakMap<Backlog, Set<string>>();
  readonly #searchOne: ForPerson<Wanted, Searched>;

  constructor(context: Context) {
    this.#context = context;
    this.#prefix = `${context.prefix}shared/`;
    this.#searchOne = context.engine.runner.defineUse("searchShared", (person, wanted) => this.#search(person, wanted));
  }

  consume({ pseudonym, personId, change: { message } }: Changed): void {
    const backlog = this.#isShared(message) ? this.#context.backlogs.find(pseudonym) : undefined;
    if (backlog === undefined) return;
    const listed = this.#listed.get(backlog) ?? new Set();
    if (!listed.has(personId)) backlog.put(this.#prefix + personId, pseudonym);
    this.#listed.set(backlog, listed.add(personId));
  }

  async remove(personId: string): Promise<void> {
    await this.#context.store.delete(this.#prefix + personId);
  }

  /** Returns whether an account can have events of the person. The channel of a removed account is unknown. */
  isOnChannel(name: string, wanted: Wanted): boolean {
    const account = this.#context.accounts.find(name);
    return account === undefined || personAt(account, "") === channelOf(wanted.name);
  }

  /** Removes a person from the histories of their channel and from their events. Counts the changed messages. */
  async search(wanted: Wanted): Promise<number> {
    const { engine, store } = this.#context;
    const keys = new Map<string, PersonKey>();
    const partitions = new Set<number>();
    let total = 0;
    await mapInParallel(await store.list({ prefix: this.#prefix }), async (row) => {
      const pseudonym = row.text();
      try {
        const key = await engine.keyOf(pseudonym);
        if (key === undefined || this.#prefix + key.id !== row.key || !this.#mayName(key.name, wanted)) return;
        keys.set(key.id, key);
        const { changed, isInJournal } = await this.#searchOne(pseudonym, wanted);
        total += changed;
        if (isInJournal) partitions.add(engine.hubs.partitionOf(pseudonym));
      } catch (error) {
        // One damaged history must not keep everyone from being erased.
        if (!isDamaged(error)) throw error;
      }
    });
    if (keys.size > 0) await this.#searchFailed(keys, new Mentions(engine, wanted));
    await mapInParallel([...partitions], (partition) => engine.flushPartition(partition));
    return total;
  }

  #isShared({ person, account, direction, address = "", sender = address }: Message): boolean {
    if (account === undefined) return false;
    if (person.startsWith(ACCOUNT) || (direction === "in" && sender !== address)) return true;
    return this.#context.accounts.find(account)?.connector.isGroup?.(address) === true;
  }

  #mayName(holder: string, wanted: Wanted): boolean {
    if (holder.startsWith(ACCOUNT)) return this.isOnChannel(holder.slice(ACCOUNT.length), wanted);
    return channelOf(holder) === channelOf(wanted.name);
  }

  async #search(person: Person, wanted: Wanted): Promise<Searched> {
    const { engine, backlogs, queues } = this.#context;
    const { key, pseudonym } = person;
    if (key === undefined) return { changed: 0, isInJournal: false };
    const [backlog, mentions] = [backlogs.of(pseudonym), new Mentions(engine, wanted)];
    let changed = 0;
    for await (const rows of readableBlocks(person)) {
      const found = new Map<number, "deleted" | "updated">();
      for (const row of rows.filter((each) => isLive(each) && MAY_NAME_OTHERS.test(each.json))) {
        const message = messageOf(row);
        const rest = await mentions.removedFrom(message);
        if (rest !== message) found.set(row.position, rest === undefined ? "deleted" : "updated");
      }
      if (found.size > 0) await engine.runner.write(pseudonym, (locked) => commitAll(locked, key.id, found));
      changed += found.size;
    }
    await backlog.feed.caughtUp();
    for (const queue of queues.names("webhook").map((name) => queues.get(`webhook/${name}`)))
      for (const task of queue.tasksOf(key.id)) {
        const payload = queue.has(task) ? await backlog.payloadOf(task) : undefined;
        const rest = await eventWithout(mentions, key, payload);
        if (rest === payload || !queue.has(task)) continue;
        queues.drop(task);
        if (rest !== undefined) queues.add({ ...task, payload: rest, bytes: rest.length });
      }
    // The journal is trimmed only up to the last checkpoint.
    await backlog.checkpoint();
    return { changed, isInJournal: changed > 0 || person.needs !== undefined };
  }

  /** @param keys - the keys of the searched histories, by id */
  async #searchFailed(keys: ReadonlyMap<string, PersonKey>, mentions: Mentions): Promise<void> {
    const { store, prefix } = this.#context;
    for await (const { key: row, task } of tasksBetween(store, `${prefix}failed-events/`)) {
      const key = keys.get(task.personId);
      const rest = key === undefined ? task.payload : await eventWithout(mentions, key, task.payload);
      if (rest === task.payload) continue;
      const then = [rest === undefined ? op.delete(row) : op.put(row, encodeTask(task, rest))];
      await store.txn({ if: [when.exists(row)], then });
    }
  }
}

/** Does for the payload of an event what `Mentions.removedFrom` does for a message. */
async function eventWithout(mentions: Mentions, key: PersonKey, payload: Task["payload"]): Promise<Task["payload"]> {
  const change = payload && changeIn(key, payload);
  if (change === undefined) return payload;
  const message = await mentions.removedFrom(change.message);
  if (message === change.message) return payload;
  return message && encrypt(key.cipher, "journal", JSON.stringify({ ...change, message }));
}

/** The caller holds the person's lock. */
async function commitAll(
  person: Person,
  personId: string,
  found: ReadonlyMap<number, "deleted" | "updated">,
): Promise<void> {
  for (const [position, type] of found) {
    const row = await rowFor(person, { personId, position });
    if (row === undefined) continue;
    const old = messageOf(row);
    const message = type === "deleted" ? deletedMessage(old, 0) : old;
    delete message.native;
    // WhatsApp's id of a message contains the number of its sender.
    if (type === "deleted") delete message.channelId;
    commitStep(person, row, { type, message }, type === "deleted" ? attachmentsOf(old) : undefined);
  }
}
