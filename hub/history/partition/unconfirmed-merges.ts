import { op } from "../../../node/client/store/operations.ts";
import type { KeyValueStore } from "../../../node/client/store/store.ts";
import type { Hubs } from "../../cluster/hubs.ts";
import { type Claim, writeAsOwner } from "../../cluster/ownership.ts";
import type { PersonKey } from "../keys/keys.ts";

interface Storage {
  readonly store: KeyValueStore;
  readonly prefix: string;
  readonly hubs: Hubs;
}

/** The person whose files are merged. */
interface Owner {
  readonly pseudonym: string;
  readonly existingKey: PersonKey;
  readonly partition: { fail(cause: unknown): void };
}

/**
 * Records each merge in the store while its file is being written. The file of an unconfirmed merge can appear at any
 * later time, for example when a paused hub continues, and it would then hide newer files. Its entry is therefore kept
 * permanently, and `resolveFiles` ignores a file of that name.
 */
export class UnconfirmedMerges {
  readonly #storage: Storage;
  readonly #claim: Claim;
  /** The names of the files of unconfirmed merges, by pseudonym. */
  readonly #unconfirmed = new Map<string, string[]>();

  private constructor(storage: Storage, claim: Claim) {
    this.#storage = storage;
    this.#claim = claim;
  }

  static async open(storage: Storage, claim: Claim): Promise<UnconfirmedMerges> {
    const merges = new UnconfirmedMerges(storage, claim);
    const prefix = `${storage.prefix}merges/`;
    for (const { key } of await storage.store.list({ prefix }, { keysOnly: true })) {
      const [pseudonym = "", ...path] = key.slice(prefix.length).split("/");
      if (storage.hubs.partitionOf(pseudonym) === claim.number) merges.#add(pseudonym, path.join("/"));
    }
    return merges;
  }

  /** Returns the file names of the unconfirmed merges in one history. */
  namesOf(pseudonym: string, personId: string): string[] {
    const paths = this.#unconfirmed.get(pseudonym) ?? [];
    return paths.flatMap((path) => (path.startsWith(`${personId}/`) ? path.slice(personId.length + 1) : []));
  }

  /** Writes the file of a merge. Its inputs may be removed only after this has resolved. */
  async record({ pseudonym, existingKey, partition }: Owner, name: string, write: () => Promise<void>): Promise<void> {
    const { store, prefix } = this.#storage;
    const path = `${existingKey.id}/${name}`;
    const key = `${prefix}merges/${pseudonym}/${path}`;
    await writeAsOwner(store, this.#claim, [op.put(key, "")]);
    await write().catch((error: unknown) => {
      this.#add(pseudonym, path);
      throw error;
    });
    await writeAsOwner(store, this.#claim, [op.delete(key)]).catch((error: unknown) => {
      partition.fail(error);
      throw error;
    });
  }

  #add(pseudonym: string, path: string): void {
    this.#unconfirmed.set(pseudonym, [...(this.#unconfirmed.get(pseudonym) ?? []), path]);
  }
}
