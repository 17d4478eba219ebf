import { createHmac, type KeyObject } from "node:crypto";
import { op, when } from "../../../node/client/store/operations.ts";
import type { KeyValueStore } from "../../../node/client/store/store.ts";
import type { Compare, Operation } from "../../../node/contract/operations.ts";

/**
 * The sources of an opt-out, from weakest to strongest: the channel's setting for marketing offers, any other notice
 * from the channel, one of the account's `optOutWords`, and a request. Release 0.3.0 stored that setting as `channel`
 * even after an opt-out word, so only `offers` is known to be limited to marketing.
 */
const SOURCES = ["offers", "channel", "word", "request"] as const;
export type OptOutSource = (typeof SOURCES)[number];

export const strongerOf = (source: OptOutSource, other: OptOutSource = source): OptOutSource =>
  SOURCES.indexOf(other) > SOURCES.indexOf(source) ? other : source;

export interface OptOut {
  readonly by: OptOutSource;
  /** The time of the person's request, by the channel's clock. Release 0.3.0 kept none. */
  readonly timeMs?: number | undefined;
}

/** The effect of a removal on a person's opt-out. Without `kept`, the opt-out ends. */
export interface OptOutChange {
  /** The hashes of all addresses that the person had, which are removed together. */
  readonly hashes: readonly string[];
  readonly kept?: OptOut | undefined;
}

interface Row extends OptOut, Pick<OptOutChange, "hashes"> {
  /** The time of the removal that created this row. */
  readonly removedMs?: number;
}

/**
 * Keeps the opt-outs of removed people, so that importing a customer list does not resubscribe them. A row identifies
 * an address only by a keyed hash, which differs from the pseudonym in the audit log.
 */
export class KeptOptOuts {
  readonly #store: KeyValueStore;
  readonly #prefix: string;
  readonly #secret: KeyObject;
  /** The changes that are waiting for space in a full store. */
  readonly #unsaved = new Map<string, Row | undefined>();

  constructor(store: KeyValueStore, prefix: string, secret: KeyObject) {
    this.#store = store;
    this.#prefix = prefix;
    this.#secret = secret;
  }

  keeping(addresses: readonly string[], kept: OptOut): OptOutChange {
    return { hashes: addresses.map((address) => this.#hashOf(address)), kept };
  }

  /** Returns the change that ends the opt-outs of these addresses, and of the other addresses of the same people. */
  async ending(addresses: readonly string[]): Promise<OptOutChange> {
    const hashes = new Set(addresses.map((address) => this.#hashOf(address)));
    for (const address of addresses) for (const hash of (await this.read(address))?.hashes ?? []) hashes.add(hash);
    return { hashes: [...hashes] };
  }

  /** Returns the writes of a change. They belong in the transaction that deletes the person's key. */
  writesOf({ hashes, kept }: OptOutChange, removedMs = 0): Operation[] {
    const row = kept && JSON.stringify({ ...kept, hashes, removedMs } satisfies Row);
    return hashes.map((hash) => (row ? op.put(this.#prefix + hash, row) : op.delete(this.#prefix + hash)));
  }

  /** Keeps an opt-out under some of its hashes, except where an equal or stronger one is kept. */
  async add(wanted: readonly string[], hashes: readonly string[], kept: OptOut): Promise<void> {
    for (const key of wanted.map((hash) => this.#prefix + hash)) {
      const old = ((await this.#store.read(key))?.json() as Row | undefined)?.by;
      if (strongerOf(kept.by, old) !== old)
        await this.#store.put(key, JSON.stringify({ ...kept, hashes } satisfies Row));
    }
  }

  /** Applies a change in this process, until `release` reports that the store has it. */
  hold({ hashes, kept }: OptOutChange, removedMs: number): void {
    for (const hash of hashes) this.#unsaved.set(hash, kept && { ...kept, hashes, removedMs });
  }

  release(): void {
    this.#unsaved.clear();
  }

  held(address: string): OptOut | undefined {
    return this.#unsaved.size === 0 ? undefined : this.#unsaved.get(this.#hashOf(address));
  }

  /** Returns the condition that no opt-out is kept for an address. */
  lacks(address: string): Compare {
    return when.missing(this.#prefix + this.#hashOf(address));
  }

  async find(address: string): Promise<OptOutSource | undefined> {
    return (await this.read(address))?.by;
  }

  async read(address: string): Promise<Row | undefined> {
    const hash = this.#hashOf(address);
    if (this.#unsaved.has(hash)) return this.#unsaved.get(hash);
    return (await this.#store.read(this.#prefix + hash))?.json() as Row | undefined;
  }

  async remove(addresses: readonly string[]): Promise<void> {
    const change = await this.ending(addresses);
    for (const hash of change.hashes) this.#unsaved.delete(hash);
    await this.#store.txn({ then: this.writesOf(change) });
  }

  #hashOf(address: string): string {
    return createHmac("sha256", this.#secret).update(address).digest("hex").slice(0, 32);
  }
}
