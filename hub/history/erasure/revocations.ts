import type { LiveMap } from "../../../node/client/store/live-map.ts";
import { op, when } from "../../../node/client/store/operations.ts";
import type { KeyValueStore } from "../../../node/client/store/store.ts";
import type { PutOperation } from "../../../node/contract/operations.ts";
import { mapInParallel } from "../../../common/concurrency.ts";
import type { Keys } from "../keys/keys.ts";

/** A revocation outlives every token that the hub has issued before it, with a margin for wrong clocks. */
const MARGIN_MS = 12 * 3_600_000;
const KEPT_MS = 7 * 86_400_000 + MARGIN_MS;
/** The length of the pseudonym prefix that a revocation stores. It is too short to identify a phone number. */
const DIGITS = 8;
/** This entry has the time of the newest revocation that has been dropped. */
const DROPPED = "dropped";
/** Starts the entry of a person whose tokens were revoked without an erasure. */
const TOKENS = "tokens/";

/**
 * Remembers for a week when a name was erased, so that older tokens cannot reach its next owner, and when a person's
 * tokens were revoked.
 */
export class Revocations {
  readonly #store: KeyValueStore;
  readonly #prefix: string;
  readonly #keys: Keys;
  /** The revocations that are waiting for space in a full store. */
  readonly #unsaved = new Map<string, number>();
  /** A lower bound on how far a token provider's clock is ahead of `performance.now`. */
  #providerMs = -Infinity;
  #copy: Promise<LiveMap<number> | undefined> | undefined;

  constructor(store: KeyValueStore, prefix: string, keys: Keys) {
    this.#store = store;
    this.#prefix = prefix;
    this.#keys = keys;
  }

  /** Learns the time from a provider's token, so that a revocation covers it even if the hub's clock is behind. */
  noteIssued(issuedMs: number): void {
    if (issuedMs < Date.now() + MARGIN_MS) this.#providerMs = Math.max(this.#providerMs, issuedMs - performance.now());
  }

  /** Returns the time for a new revocation. It is later than the previous one, which the hub's own tokens contain. */
  async nextMs(pseudonym: string): Promise<number> {
    return this.#timeAfter(await this.#lastMs(pseudonym.slice(0, DIGITS), true));
  }

  /** Revokes the tokens that a person has now. */
  async revokeTokens(name: string): Promise<void> {
    const key = this.#prefix + TOKENS + this.#entryOf(name);
    await this.#store.update(key, (row) => String(this.#timeAfter(Number(row?.text() ?? 0))));
  }

  /** Like `lastErasureOf`, for the last call of `revokeTokens`. */
  lastRevocationOf(name: string): (isExact: boolean) => Promise<number> {
    const entry = TOKENS + this.#entryOf(name);
    return (isExact) => this.#read(entry, isExact);
  }

  /** Returns the write that revokes a person's tokens. It belongs in the transaction that deletes the key. */
  put(pseudonym: string, timeMs: number): PutOperation {
    return op.put(this.#prefix + pseudonym.slice(0, DIGITS), String(timeMs));
  }

  /** Returns whether a token is older than a call of `revokeTokens` whose person is no longer known. */
  async mayHaveBeenRevoked(issuedMs: number): Promise<boolean> {
    return issuedMs < (await this.#read(TOKENS + DROPPED, false));
  }

  /** Applies a revocation in this process, until the store has it. */
  hold(pseudonym: string, timeMs: number): void {
    this.#unsaved.set(pseudonym.slice(0, DIGITS), timeMs);
  }

  /**
   * Returns a function that tells when a name was last erased, or 0 if that was not within the last week. With `isExact`
   * it asks the store. Otherwise a copy in memory answers, which is a moment behind.
   */
  lastErasureOf(name: string): (isExact: boolean) => Promise<number> {
    const entry = this.#entryOf(name);
    return (isExact) => this.#lastMs(entry, isExact);
  }

  /**
   * Returns whether a name may have a new owner since `sinceMs`: a later revocation may have expired, and the name has
   * no history that is older than that time.
   */
  async mayHaveChangedOwner(name: string, sinceMs: number): Promise<boolean> {
    if (sinceMs >= (await this.#read(DROPPED, false))) return false;
    return ((await this.#keys.find(this.#keys.pseudonymOf(name)))?.createdMs ?? Infinity) > sinceMs;
  }

  /** Returns short hashes of the id and the aliases of a channel's history, which identify its current owner. */
  async holderOf(name: string): Promise<string[] | undefined> {
    const key = name.includes(":") ? await this.#keys.find(this.#keys.pseudonymOf(name)) : undefined;
    return key && [key.id, ...(key.profile.aliases ?? [])].map((each) => this.#keys.pseudonymOf(each).slice(0, 12));
  }

  async dropExpired(): Promise<void> {
    const beforeMs = Date.now() - KEPT_MS;
    for (const [entry, timeMs] of this.#unsaved) if (timeMs < beforeMs) this.#unsaved.delete(entry);
    const rows = await this.#store.list({ prefix: this.#prefix });
    const expired = rows.filter((row) => !row.key.endsWith(DROPPED) && Number(row.text()) < beforeMs);
    const kinds = Map.groupBy(expired, ({ key }) => (key.startsWith(this.#prefix + TOKENS) ? TOKENS : "") + DROPPED);
    for (const [entry, dropped] of kinds) {
      const newestMs = dropped.reduce((ms, row) => Math.max(ms, Number(row.text())), await this.#read(entry, true));
      await this.#store.put(this.#prefix + entry, String(newestMs));
    }
    await mapInParallel(expired, ({ key, value }) =>
      this.#store.txn({ if: [when.value(key, value)], then: [op.delete(key)] }),
    );
  }

  async close(): Promise<void> {
    (await this.#copy)?.close();
  }

  #entryOf(name: string): string {
    return this.#keys.pseudonymOf(name).slice(0, DIGITS);
  }

  #timeAfter(lastMs: number): number {
    return Math.max(Date.now(), Math.floor(this.#providerMs + performance.now()), lastMs + 1);
  }

  async #lastMs(entry: string, isExact: boolean): Promise<number> {
    return Math.max(this.#unsaved.get(entry) ?? 0, await this.#read(entry, isExact));
  }

  async #read(entry: string, isExact: boolean): Promise<number> {
    const copy = isExact ? undefined : await (this.#copy ??= this.#follow());
    if (copy?.status === "connected") return copy.get(entry) ?? 0;
    return Number((await this.#store.read(this.#prefix + entry))?.text() ?? 0);
  }

  #follow(): Promise<LiveMap<number> | undefined> {
    return this.#store
      .live(this.#prefix, { relativeKeys: true, decode: (row) => Number(row.text()) })
      .catch(() => (this.#copy = undefined));
  }
}
