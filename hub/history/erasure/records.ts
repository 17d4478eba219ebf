import { createHmac, type KeyObject } from "node:crypto";
import { mapInParallel } from "../../../common/concurrency.ts";
import { targetOfPartial } from "../../../common/objects/file-location.ts";
import { readBytes, writeBytes } from "../../../common/objects/folder-bytes.ts";
import { isMissing } from "../../../common/objects/location.ts";
import { decrypt, encrypt } from "../keys/cipher.ts";
import type { OptOutChange } from "../keys/opt-outs.ts";
import { REMOVALS } from "../parquet/layout.ts";
import type { Extent, Services } from "../partition/services.ts";

/** What an erasure or the retention has removed, and what must outlast it. It has only pseudonyms and keyed hashes. */
export interface Removal {
  readonly id: string;
  readonly reason: "erased" | "expired";
  /** It is later than that of any earlier erasure of the name, even if the clock was set back. */
  readonly timeMs: number;
  readonly pseudonym: string;
  /** The pseudonyms of all of the person's addresses, and that of the prefix which they share. */
  readonly addresses: readonly string[];
  readonly channel?: string | undefined;
  /** The id of the history. Someone who has written only in group chats has none. */
  readonly personId?: string | undefined;
  readonly optOut?: OptOutChange | undefined;
  readonly extent?: Extent | undefined;
  /** The digests of the newest messages from channels. See `Repeats`. */
  readonly events?: readonly string[] | undefined;
  /** The times of the first and the last message, if a damaged file has hidden some of the digests. */
  readonly unread?: readonly [fromMs: number, toMs: number] | undefined;
}

/** Marks the records that only explain a marker, so that a start need not read them. */
const PASSIVE = ".expired";

/** Returns whether a store that has missed this removal lacks more than the marker tells. */
export const needsReplay = ({ reason, optOut }: Removal): boolean => reason === "erased" || optOut !== undefined;

/** The encrypted records of removals. They are in the history's folder, so they survive a restore of the store. */
export class Records {
  readonly #parts: Pick<Services, "folder" | "logger">;
  readonly #key: KeyObject;
  readonly #naming: KeyObject;

  constructor(parts: Pick<Services, "folder" | "keys" | "logger">) {
    this.#parts = parts;
    this.#key = parts.keys.derive("removals");
    this.#naming = parts.keys.derive("removal ids");
  }

  idOf(personId: string): string {
    return createHmac("sha256", this.#naming).update(personId).digest("hex").slice(0, 32);
  }

  save(removal: Removal): Promise<void> {
    const name = removal.id + (needsReplay(removal) ? "" : PASSIVE);
    return writeBytes(this.#parts.folder, REMOVALS + name, encrypt(this.#key, name, JSON.stringify(removal)));
  }

  /** Returns the record of a history. The markers of releases 0.2.0 and 0.3.0 have none. */
  async find(personId: string): Promise<Removal | undefined> {
    const id = this.idOf(personId);
    return (await this.read([id, id + PASSIVE]))[0];
  }

  /** Returns the ids of the records that need a replay. */
  async ids(): Promise<string[]> {
    const names = await this.#parts.folder.list(REMOVALS);
    return names.filter((name) => !name.endsWith(PASSIVE) && targetOfPartial(name) === undefined);
  }

  /** Returns those of these records that exist and are intact, oldest first. */
  async read(names: readonly string[]): Promise<Removal[]> {
    const { folder, logger } = this.#parts;
    const found = await mapInParallel(names, async (name) => {
      const bytes = await readBytes(folder, REMOVALS + name).catch((error: unknown) => {
        if (!isMissing(error)) throw error;
      });
      const json = bytes && decrypt(this.#key, name, bytes);
      if (bytes !== undefined && json === undefined)
        logger?.error("The record of a removal is damaged, so only its marker applies. Copy it from a backup", {
          event: "erasure.record_damaged",
          path: folder.name + REMOVALS + name,
        });
      return json === undefined ? [] : [JSON.parse(json) as Removal];
    });
    return found.flat().sort((a, b) => a.timeMs - b.timeMs);
  }
}
