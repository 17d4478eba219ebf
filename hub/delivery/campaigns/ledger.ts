import { mapInParallel, Mutex } from "../../../common/concurrency.ts";
import { op, when } from "../../../node/client/store/operations.ts";
import type { Row } from "../../../node/client/store/row.ts";
import type { Operation } from "../../../node/contract/operations.ts";
import { writeAsOwner } from "../../cluster/ownership.ts";
import { type Failure, isLive, type Message, type Person } from "../../history/internal.ts";
import { type Context, type Pointer, rowFor } from "../context.ts";
import type { Backlog, Changed } from "../queue/backlog.ts";
import { paceRows, pagesBelow } from "../queue/rows.ts";

/** How long the rows of failed messages are kept, and campaigns that have no waiting messages or changes. */
export const KEEP_MS = 30 * 86_400_000;
/** The row of a sent message is kept for this long. Later receipts are not counted. */
export const KEEP_SENT_MS = 7 * 86_400_000;
/** A message needs up to three operations, so a transaction stays below the store's limit. */
const TXN_MESSAGES = 128;

type State = "accepted" | "sent" | Failure["reason"];
/** The row of a message: the id of its campaign, how it is counted, and the number and time of that change. */
type Counted = readonly [campaign: string, state: State, changed: number, timeMs: number];

export interface Tally {
  readonly counts: Partial<Record<State, number>>;
  changedMs: number;
}

/** The value of a row in a campaign's list of failed messages. */
export interface Failed extends Pointer {
  readonly pseudonym: string;
  readonly reason: Failure["reason"];
}

/** The newest state of a message, which has not been counted yet. */
interface News extends Pointer {
  readonly pseudonym: string;
  readonly seen?: { readonly name: string; readonly account: string; readonly as: Counted };
  /** The message has been seen waiting, or is too young for its row to have expired. */
  readonly isRecent?: true;
  readonly isDeleted?: true;
}

/**
 * Counts the messages of campaigns. Each message has a row that says how it is counted, and each partition has a tally
 * that changes in the same transaction. A change that is repeated after a crash or a restore thus counts once.
 */
export class Ledger {
  readonly #context: Context;
  readonly #prefix: string;
  readonly #partitions = new WeakMap<Backlog, { readonly news: Map<string, News>; readonly saving: Mutex }>();

  constructor(context: Context) {
    this.#context = context;
    this.#prefix = `${context.prefix}campaign-`;
  }

  failedPrefix(id: string): string {
    return `${this.#prefix}failed/${id}/`;
  }

  /** Returns when a failure was counted, which is at most a checkpoint after it happened unless the hub was down. */
  async failedMsOf({ personId, position }: Pointer): Promise<number> {
    const row = await this.#context.store.read(`${this.#prefix}messages/${personId}/${position}`);
    // The failure may come from a clock that was ahead.
    return Math.min(Date.now(), (row?.json() as Counted | undefined)?.[3] ?? Infinity);
  }

  consume({ pseudonym, personId, change: { type, message } }: Changed): void {
    const { campaigns, backlogs } = this.#context;
    const { campaign: name, account, position, changed } = message;
    if (name === undefined) return;
    if (!isLive(message)) this.#note(backlogs.of(pseudonym), { pseudonym, personId, position, isDeleted: true });
    const state = stateOf(message);
    if (account === undefined || state === undefined || type === "stored") return;
    const isRecent = state === "accepted" || Date.parse(message.time) > Date.now() - KEEP_SENT_MS;
    const seen = { name, account, as: [campaigns.idOf(name), state, changed, Date.now()] } as const;
    this.#note(backlogs.of(pseudonym), { pseudonym, personId, position, seen, ...(isRecent && { isRecent }) });
  }

  /** Counts the changes that have been consumed. This must finish before the feed's position is saved. */
  save(backlog: Backlog): Promise<void> {
    const { news, saving } = this.#of(backlog);
    return saving.run(async () => {
      for (const rest = [...news]; rest.length > 0;) {
        const batch = rest.splice(-TXN_MESSAGES);
        await paceRows(batch.length);
        await this.#count(backlog, new Map(batch), false);
        for (const [key, each] of batch) if (news.get(key) === each) news.delete(key);
      }
    });
  }

  /** Removes the rows of a person who is gone. The feed has caught up. Waiting messages count as cancelled. */
  async forget(backlog: Backlog, pseudonym: string, personId: string): Promise<void> {
    const { news, saving } = this.#of(backlog);
    if (this.#context.campaigns.isEmpty && news.size === 0) return;
    await saving.run(async () => {
      const own = new Map([...news].filter(([, each]) => each.personId === personId));
      for (const { key } of await this.#rowsOf(personId))
        own.set(key, { ...own.get(key), pseudonym, personId, position: positionIn(key) });
      for (const rest = [...own]; rest.length > 0;)
        await this.#count(backlog, new Map(rest.splice(-TXN_MESSAGES)), true);
      for (const key of own.keys()) news.delete(key);
    });
  }

  /** After a restore, finds the messages that were deleted after the backup, of which the feed knows nothing. */
  async findDeleted(person: Person): Promise<void> {
    const { backlogs, campaigns } = this.#context;
    const { pseudonym, key: { id: personId } = {} } = person;
    if (personId === undefined || campaigns.isEmpty) return;
    const backlog = backlogs.of(pseudonym);
    await backlog.feed.caughtUp().then(() => this.save(backlog));
    for (const { key } of await this.#rowsOf(personId)) {
      const news = { pseudonym, personId, position: positionIn(key), isDeleted: true } as const;
      if ((await rowFor(person, news)) === undefined && person.key?.id === personId) this.#note(backlog, news);
    }
  }

  /** Adds up the saved tallies of all partitions. */
  async total(id: string): Promise<Tally> {
    const total: Tally = { counts: {}, changedMs: 0 };
    for (const row of await this.#context.store.list({ prefix: `${this.#prefix}counts/${id}/` })) {
      const { counts, changedMs } = row.json() as Tally;
      for (const [state, count] of Object.entries(counts)) add(total, state as State, count);
      total.changedMs = Math.max(total.changedMs, changedMs);
    }
    return total;
  }

  /** Deletes the old rows of finished messages, which stay in the tallies. */
  async prune(stopping: AbortSignal): Promise<void> {
    for await (const rows of pagesBelow(this.#context.store, `${this.#prefix}messages/`, { limit: TXN_MESSAGES })) {
      if (stopping.aborted) return;
      await mapInParallel(rows, async (row) => {
        const [id, state, , timeMs] = row.json() as Counted;
        if (state === "accepted" || timeMs > Date.now() - (state === "sent" ? KEEP_SENT_MS : KEEP_MS)) return;
        const then = [op.delete(row.key), op.delete(this.#failedKey(id, row.key))];
        await this.#context.store.txn({ if: [when.modRevision(row.key, row.modRevision)], then });
      });
    }
  }

  /** Deletes the tallies of a campaign that no hub counts any more. */
  async remove(id: string): Promise<void> {
    await this.#context.store.delete({ prefix: `${this.#prefix}counts/${id}/` });
  }

  #failedKey(id: string, messageKey: string): string {
    return this.failedPrefix(id) + messageKey.split("/").slice(-2).join("-");
  }

  #of(backlog: Backlog): { readonly news: Map<string, News>; readonly saving: Mutex } {
    return this.#partitions.getOrInsertComputed(backlog, () => ({
      news: new Map<string, News>(),
      saving: new Mutex(),
    }));
  }

  #rowsOf(personId: string): Promise<Row[]> {
    return this.#context.store.list({ prefix: `${this.#prefix}messages/${personId}/` }, { keysOnly: true });
  }

  #note(backlog: Backlog, given: News): void {
    const { news } = this.#of(backlog);
    const key = `${this.#prefix}messages/${given.personId}/${given.position}`;
    const old = news.get(key);
    if ((given.seen?.as[2] ?? Infinity) >= (old?.seen?.as[2] ?? 0)) news.set(key, { ...old, ...given });
  }

  /** Brings the rows of some messages up to date, and changes the tallies by the difference. */
  async #count({ claim }: Backlog, batch: ReadonlyMap<string, News>, isErased: boolean): Promise<void> {
    const { store, campaigns } = this.#context;
    const { replies } = await store.txn({ then: [...batch.keys()].map((key) => op.get({ key })) });
    const writes: Operation[] = [];
    const differences = new Map<string, Tally>();
    for (const [at, [key, news]] of [...batch].entries()) {
      const { pseudonym, personId, position, seen, isRecent = false, isDeleted = isErased } = news;
      const value = replies[at]?.type === "range" ? replies[at].rows[0]?.value : undefined;
      const old = value && (JSON.parse(Buffer.from(value).toString()) as Counted);
      // An old message without a row has been counted, and its row has expired.
      const isNews = seen !== undefined && (old === undefined ? isRecent : seen.as[2] > old[2]);
      const newest = isNews ? seen.as : old;
      if (newest === undefined) continue;
      // A restore can bring back messages without their campaign, and another hub may have just created it.
      if (isNews && old === undefined) await campaigns.use(seen.name, seen.account);
      const [id, reached, changed] = newest;
      const state = isDeleted && reached === "accepted" ? "cancelled" : reached;
      const failedKey = this.#failedKey(id, key);
      if (isErased) writes.push(op.delete(key));
      if (isFailure(old?.[1]) && (isDeleted || !isFailure(state))) writes.push(op.delete(failedKey));
      // A retried message can be held back again before it was counted as waiting. The next retry needs the new time.
      const isUnchanged = state === old?.[1] && !(isNews && state === "held_back");
      if (isUnchanged || campaigns.find(id) === undefined) continue;
      if (!isErased) writes.push(op.put(key, JSON.stringify([id, state, changed, Date.now()] satisfies Counted)));
      if (isFailure(state) && !isDeleted)
        writes.push(op.put(failedKey, JSON.stringify({ pseudonym, personId, position, reason: state })));
      const difference = differences.getOrInsertComputed(id, () => ({ counts: {}, changedMs: Date.now() }));
      add(difference, state, 1);
      if (old !== undefined) add(difference, old[1], -1);
    }
    const unchanged = await mapInParallel([...differences], async ([id, tally]) => {
      const key = `${this.#prefix}counts/${id}/${claim.number}`;
      const row = await store.read(key);
      for (const [state, count] of Object.entries((row?.json() as Tally | undefined)?.counts ?? {}))
        add(tally, state as State, count);
      writes.push(op.put(key, JSON.stringify(tally)));
      // An earlier transaction whose response was lost can still arrive.
      return row === undefined ? when.missing(key) : when.modRevision(key, row.modRevision);
    });
    if (writes.length > 0)
      await writeAsOwner(store, { ...claim, conditions: [...claim.conditions, ...unchanged] }, writes);
  }
}

function stateOf({ status, error, held }: Message): State | undefined {
  if (status === "failed") return error?.reason ?? "channel";
  if (status === "accepted" || (status === "sent" && held === true)) return "accepted";
  return status === "sent" || status === "delivered" || status === "read" ? "sent" : undefined;
}

const isFailure = (state: State | undefined): boolean =>
  state !== undefined && state !== "accepted" && state !== "sent";

const positionIn = (key: string): number => Number(key.slice(key.lastIndexOf("/") + 1));

function add({ counts }: Tally, state: State, count: number): void {
  counts[state] = (counts[state] ?? 0) + count;
}
