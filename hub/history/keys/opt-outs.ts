import { createHmac, type KeyObject } from "node:crypto";
import { op, when } from "../../../node/client/store/operations.ts";
import type { KeyValueStore } from "../../../node/client/store/store.ts";
import type { Compare, PutOperation } from "../../../node/contract/operations.ts";

/** The source of an opt-out: the channel's notice, one of the account's `optOutWords`, or a request. */
export type OptOutSource = "channel" | "word" | "request";

interface Row {
  readonly by: OptOutSource;
  /** The hashes of all addresses that the person had, which are removed together. */
  readonly hashes: readonly string[];
}

/**
 * Remembers the opt-outs of people whose history is gone, so that the next customer list does not reach them. A row has
 * only a keyed hash of an address, which differs from the pseudonym in the audit log.
 */
export class KeptOptOuts {
  readonly #store: KeyValueStore;
  readonly #prefix: string;
  readonly #secret: KeyObject;

  constructor(store: KeyValueStore, prefix: string, secret: KeyObject) {
    this.#store = store;
    this.#prefix = prefix;
    this.#secret = secret;
  }

  /** Returns the writes that keep an opt-out. They belong in the transaction that deletes the person's key. */
  put(addresses: readonly string[], by: OptOutSource): PutOperation[] {
    const hashes = [...new Set(addresses)].map((address) => this.#hashOf(address));
    return hashes.map((hash) => op.put(this.#prefix + hash, JSON.stringify({ by, hashes } satisfies Row)));
  }

  /** Returns the condition that no opt-out is kept for an address. */
  lacks(address: string): Compare {
    return when.missing(this.#prefix + this.#hashOf(address));
  }

  async find(address: string): Promise<OptOutSource | undefined> {
    return (await this.#read(address))?.by;
  }

  /** Removes the opt-outs of these addresses, and of the other addresses of the same people. */
  async remove(addresses: readonly string[]): Promise<void> {
    for (const address of addresses) {
      const row = await this.#read(address);
      if (row !== undefined) await this.#store.txn({ then: row.hashes.map((hash) => op.delete(this.#prefix + hash)) });
    }
  }

  async #read(address: string): Promise<Row | undefined> {
    return (await this.#store.read(this.#prefix + this.#hashOf(address)))?.json() as Row | undefined;
  }

  #hashOf(address: string): string {
    return createHmac("sha256", this.#secret).update(address).digest("hex").slice(0, 32);
  }
}
