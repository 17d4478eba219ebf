import { createHmac, type KeyObject } from "node:crypto";
import { mapInParallel } from "../../../common/concurrency.ts";
import { targetOfPartial } from "../../../common/objects/file-location.ts";
import { readBytes, writeBytes } from "../../../common/objects/folder-bytes.ts";
import { isMissing } from "../../../common/objects/location.ts";
import { op, when } from "../../../node/client/store/operations.ts";
import type { Compare, Operation } from "../../../node/contract/operations.ts";
import { decrypt, encrypt } from "../keys/cipher.ts";
import type { OptOutChange } from "../keys/opt-outs.ts";
import { REMOVALS } from "../parquet/layout.ts";
import type { Measured, Services } from "../partition/services.ts";

/** The record of an erasure or expiry, with the data that must outlast it. It has only pseudonyms and keyed hashes. */
export interface Removal extends Partial<Measured> {
  readonly id: string;
  readonly reason: "erased" | "expired";
  /** The time of the removal. It is later than any earlier erasure of the name, even if the clock was set back. */
  readonly timeMs: number;
  readonly pseudonym: string;
  /** The pseudonyms of all of the person's addresses, and that of the prefix which they share. */
  readonly addresses: readonly string[];
  readonly channel?: string | undefined;
  /** One of the addresses is a stable id, so a group member with another id is someone else. */
  readonly hasIds?: boolean | undefined;
  /** The id of the history. Someone who has written only in group chats has none. */
  readonly personId?: string | undefined;
  readonly optOut?: OptOutChange | undefined;
  /** The latest time of a message in the history, which can be ahead of the hub's clock. */
  readonly lastMs?: number | undefined;
  /** The digests of the newest messages from channels, until `REPEATED_MS` have passed. See `Repeats`. */
  readonly events?: readonly string[] | undefined;
  /**
   * The period of the messages that have no digest, because there are too many or their file is damaged. For received
   * messages it can end earlier, because the hub's own messages have the time of a clock that may be fast.
   */
  readonly unread?: readonly [fromMs: number, toMs: number, receivedMs?: number] | undefined;
}

/** How long a channel may redeliver an event. Meta does so for a week, which is the longest of all channels. */
export const REPEATED_MS = 8 * 86_400_000;

/** The folders of the records. Those that need no replay are kept separately, so that startup need not list them. */
export const ACTIVE = `${REMOVALS}active/`;
const EXPIRED = `${REMOVALS}expired/`;

/** Returns whether a restored store that has missed this removal needs its record, and not only the erasure marker. */
const needsReplay = ({ reason, optOut }: Removal): boolean => reason === "erased" || optOut !== undefined;

export const withoutDigests = (removal: Removal): Removal => ({ ...removal, events: undefined, unread: undefined });

/**
 * The encrypted records of removals. They are in the history's folder, so they survive a restore of the store. The store
 * has a row for each record that it has applied, and another while the record has digests.
 */
export class Records {
  readonly #parts: Pick<Services, "store" | "folder" | "logger">;
  readonly #applied: string;
  readonly #recent: string;
  readonly #key: KeyObject;
  readonly #naming: KeyObject;
  /** The revisions of the rows whose records `recent` has returned, by their id. */
  #returned = new Map<string, number>();

  constructor(parts: Pick<Services, "store" | "prefix" | "folder" | "keys" | "logger">) {
    this.#parts = parts;
    this.#applied = `${parts.prefix}removed/`;
    this.#recent = `${parts.prefix}recently-removed/`;
    this.#key = parts.keys.derive("removals");
    this.#naming = parts.keys.derive("removal ids");
  }

  idOf(personId: string): string {
    return createHmac("sha256", this.#naming).update(personId).digest("hex").slice(0, 32);
  }

  save(removal: Removal): Promise<void> {
    return this.write((needsReplay(removal) ? ACTIVE : EXPIRED) + removal.id, removal);
  }

  write(path: string, record: object): Promise<void> {
    return writeBytes(this.#parts.folder, path, encrypt(this.#key, path, JSON.stringify(record)));
  }

  /** Returns the writes with which the store notes that it has applied a record. */
  rowsOf(removal: Removal): Operation[] {
    return [
      ...(needsReplay(removal) ? [op.put(this.#applied + removal.id, "")] : []),
      ...(removal.reason === "erased" ? [op.put(this.#recent + removal.id, String(removal.timeMs))] : []),
    ];
  }

  isMissed({ id }: Removal): Compare {
    return when.missing(this.#applied + id);
  }

  /** Returns the record of a history. The markers of releases 0.2.0 and 0.3.0 have none. */
  async find(personId: string): Promise<Removal | undefined> {
    const id = this.idOf(personId);
    return (await this.#read([ACTIVE + id, EXPIRED + id]))[0];
  }

  /** Returns the records that need a replay, because the store has no row for them. */
  async missed(): Promise<Removal[]> {
    const { store, folder } = this.#parts;
    const ids = new Set((await folder.list(ACTIVE)).filter((name) => targetOfPartial(name) === undefined));
    for (const { key } of await store.list({ prefix: this.#applied }, { keysOnly: true }))
      ids.delete(key.slice(this.#applied.length));
    return this.#read([...ids].map((id) => ACTIVE + id));
  }

  /** Returns the records that may have digests, and that are new or have changed since the last call. */
  async recent(): Promise<Removal[]> {
    const rows = await this.#parts.store.list({ prefix: this.#recent }, { keysOnly: true });
    const revisions = new Map(rows.map(({ key, modRevision }) => [key.slice(this.#recent.length), modRevision]));
    const changed = new Set([...revisions.keys()].filter((id) => revisions.get(id) !== this.#returned.get(id)));
    const found = await this.#read([...changed].map((id) => ACTIVE + id));
    // A row is written before its record, so the next call looks for the missing records again.
    for (const { id } of found) changed.delete(id);
    this.#returned = new Map([...revisions].filter(([id]) => !changed.has(id)));
    return found;
  }

  /**
   * Removes digests once no channel can redeliver their events, because anyone with the key file could use them to
   * confirm a guess.
   */
  async dropOldDigests(): Promise<void> {
    const { store } = this.#parts;
    for (const row of await store.list({ prefix: this.#recent })) {
      if (Number(row.text()) > Date.now() - REPEATED_MS) continue;
      const [removal] = await this.#read([ACTIVE + row.key.slice(this.#recent.length)]);
      if (removal?.events !== undefined) await this.save(withoutDigests(removal));
      await store.txn({ if: [when.modRevision(row.key, row.modRevision)], then: [op.delete(row.key)] });
    }
  }

  /** Returns those of these records that exist and are intact, oldest first. */
  async #read(paths: readonly string[]): Promise<Removal[]> {
    return (await this.read<Removal>(paths)).sort((a, b) => a.timeMs - b.timeMs);
  }

  async read<Content>(paths: readonly string[]): Promise<Content[]> {
    const { folder, logger } = this.#parts;
    const found = await mapInParallel(paths, async (path) => {
      const bytes = await readBytes(folder, path).catch((error: unknown) => {
        if (!isMissing(error)) throw error;
      });
      const json = bytes && decrypt(this.#key, path, bytes);
      if (bytes !== undefined && json === undefined)
        logger?.error("The record of a removal is damaged, so only its marker applies. Copy it from a backup", {
          event: "erasure.record_damaged",
          path: folder.name + path,
        });
      return json === undefined ? [] : [JSON.parse(json) as Content];
    });
    return found.flatMap((each) => each);
  }
}
