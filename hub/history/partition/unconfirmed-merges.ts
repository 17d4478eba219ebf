import { op } from "../../../node/client/store/operations.ts";
import { type Claim, writeAsOwner } from "../../cluster/ownership.ts";
import type { Person } from "./person.ts";
import type { Services } from "./services.ts";

/**
 * Records each merge in the store while its file is being written. The file of an unconfirmed merge can appear at any
 * later time, for example when a paused hub continues, and it would then hide newer files. Its entry is therefore kept
 * permanently, and `resolveFiles` ignores a file of that name.
 */
export class UnconfirmedMerges {
  readonly #services: Services;
  readonly #claim: Claim;
  /** The names of the files of unconfirmed merges, by pseudonym. */
  readonly #unconfirmed = new Map<string, string[]>();

  private constructor(services: Services, claim: Claim) {
    this.#services = services;
    this.#claim = claim;
  }

  static async open(services: Services, claim: Claim): Promise<UnconfirmedMerges> {
    const merges = new UnconfirmedMerges(services, claim);
    const prefix = `${services.prefix}merges/`;
    for (const { key } of await services.store.list({ prefix }, { keysOnly: true })) {
      const [pseudonym = "", ...path] = key.slice(prefix.length).split("/");
      if (services.hubs.partitionOf(pseudonym) === claim.number) merges.#add(pseudonym, path.join("/"));
    }
    return merges;
  }

  /** Returns the file names of the unconfirmed merges in one history. */
  namesOf(pseudonym: string, personId: string): string[] {
    const paths = this.#unconfirmed.get(pseudonym) ?? [];
    return paths.flatMap((path) => (path.startsWith(`${personId}/`) ? path.slice(personId.length + 1) : []));
  }

  /** Writes the file of a merge. Its inputs may be removed only after this has resolved. */
  async record({ pseudonym, existingKey, partition }: Person, name: string, write: () => Promise<void>): Promise<void> {
    const { store, prefix } = this.#services;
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
