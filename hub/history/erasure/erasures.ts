import { deserialize, serialize } from "node:v8";
import { op } from "../../../node/client/store/operations.ts";
import type { Operation } from "../../../node/contract/operations.ts";
import { Concord } from "../../../node/index.ts";
import { targetOfPartial } from "../../../common/objects/file-location.ts";
import { readBytes, writeBytes } from "../../../common/objects/folder-bytes.ts";
import { isMissing } from "../../../common/objects/location.ts";
import { writeAsOwner } from "../../cluster/ownership.ts";
import { decrypt, encrypt } from "../keys/cipher.ts";
import type { Activity, PersonKey } from "../keys/keys.ts";
import type { KeyEraser, Removed, Services } from "../partition/services.ts";
import { Purge } from "./purge.ts";
import { Revocations } from "./revocations.ts";
import { isStoreFull } from "../model/telemetry.ts";
import { addressesOf } from "../partition/activity.ts";
import type { Person } from "../partition/person.ts";

/** While the store is full, this folder has the writes of each erasure that the store could not take. */
const DEFERRED = "erasures/";

type Parts = Pick<Services, "store" | "prefix" | "keys" | "folder" | "cleanup" | "logger">;

/** An erasure whose key is gone, but whose traces in other histories and in the delivery may remain. */
export interface Erasure extends Pick<Removed, "name" | "personId" | "isExpired"> {
  readonly timeMs: number;
  /** The links that the history had. The other histories still have their halves. */
  readonly links?: PersonKey["profile"]["links"];
}

interface Deferred {
  readonly pseudonym: string;
  readonly timeMs: number;
  readonly writes: Operation[];
}

/** Deletes people's keys, and keeps an encrypted record of each erasure until all of its steps are done. */
export class Erasures implements KeyEraser {
  readonly revocations: Revocations;
  /** Undefined if the store belongs to somebody else, who decides when it is compacted. */
  readonly purge: Purge | undefined;
  /** Whether this process knows of an erasure that it has not finished. */
  hasUnfinished = true;
  readonly #parts: Parts;
  readonly #prefix: string;
  /** The ids of the histories whose keys are being deleted. */
  readonly #deleting = new Set<string>();
  #mayHaveDeferred = true;

  constructor(parts: Parts, purge?: Purge) {
    this.#parts = parts;
    this.#prefix = `${parts.prefix}erasures/`;
    this.purge = purge;
    this.revocations = new Revocations(parts.store, `${parts.prefix}revoked/`, parts.keys);
  }

  static async open(parts: Parts, { ownsStore, isNew }: { ownsStore: boolean; isNew: boolean }): Promise<Erasures> {
    const { store, prefix, logger } = parts;
    const isOwn = ownsStore && store instanceof Concord;
    return new Erasures(parts, isOwn ? await Purge.open(store, `${prefix}purged`, isNew, logger) : undefined);
  }

  /** Deletes a person's key, which makes the erasure final. The same transaction records all that is left to do. */
  async deleteKey(person: Person, key: PersonKey, isExpired: boolean): Promise<Erasure> {
    const { pseudonym, partition } = person;
    const { store, keys, folder } = this.#parts;
    const erasure = { name: key.name, personId: key.id, isExpired, timeMs: Date.now(), links: key.profile.links };
    const writes = [
      await partition.fileStates.retire(person),
      ...this.writesOf(erasure, key, person.key && person.activity),
    ];
    const deletions = [keys.deletion(pseudonym), partition.services.mentions.deletion(pseudonym)];
    const commit = (operations: Operation[]): Promise<void> =>
      this.#deletingData(operations, (all) => writeAsOwner(store, partition.claim, all)).catch((error: unknown) => {
        // The memory of the partition cannot tell whether the key still exists.
        if (!isStoreFull(error)) partition.fail(error);
        throw error;
      });
    this.#deleting.add(key.id);
    try {
      await commit([...deletions, ...writes]);
    } catch (error) {
      if (!isStoreFull(error)) throw error;
      // A full store accepts only deletions, so the rest of the transaction waits in the folder.
      const deferred: Deferred = { pseudonym, timeMs: erasure.timeMs, writes };
      await writeBytes(folder, DEFERRED + key.id, this.#encrypt(key.id, serialize(deferred).toString("base64")));
      this.#mayHaveDeferred = true;
      await commit(deletions);
      this.revocations.hold(pseudonym, erasure.timeMs);
    } finally {
      this.#deleting.delete(key.id);
      this.hasUnfinished = true;
    }
    return erasure;
  }

  /** Returns the writes that make a history finish an erasure once the person's key is deleted, and keep an opt-out. */
  writesOf(
    erasure: Erasure,
    key: PersonKey,
    activity: Activity = key.fileState?.activity ?? { messages: 0 },
  ): Operation[] {
    const { keys, cleanup } = this.#parts;
    const pseudonym = keys.pseudonymOf(erasure.name);
    const row = this.#rowOf(erasure);
    const record = op.put(this.#prefix + row, this.#encrypt(row, JSON.stringify(erasure)));
    const { optedOut } = key.profile;
    const kept = optedOut === undefined ? [] : keys.optOuts.put(addressesOf({ key, activity }), optedOut);
    return [cleanup.erasure(key.id), this.revocations.put(pseudonym, erasure.timeMs), record, ...kept];
  }

  /** Revokes the tokens of a name that has no history. */
  async revoke(pseudonym: string): Promise<void> {
    await this.#parts.store.txn({ then: [this.revocations.put(pseudonym, Date.now())] }).catch((error: unknown) => {
      if (!isStoreFull(error)) throw error;
      this.revocations.hold(pseudonym, Date.now());
    });
  }

  /** Returns the unfinished erasures of one pseudonym, or of all. */
  async unfinished(pseudonym = ""): Promise<Erasure[]> {
    const rows = await this.#parts.store.list({ prefix: this.#prefix + pseudonym });
    return rows.flatMap(({ key, value }) => {
      const json = this.#decrypt(key.slice(this.#prefix.length), value);
      return json === undefined ? [] : [JSON.parse(json) as Erasure];
    });
  }

  /** Deletes the record of an erasure, which is the last thing that names the person. */
  async finish(erasure: Erasure): Promise<void> {
    await this.#deletingData([op.delete(this.#prefix + this.#rowOf(erasure))], (then) =>
      this.#parts.store.txn({ then }),
    );
  }

  /** Moves the deferred writes into the store. Returns false if it is still full. */
  async saveDeferred(): Promise<boolean> {
    if (!this.#mayHaveDeferred) return true;
    this.#mayHaveDeferred = false;
    let isSaved = false;
    try {
      const outcomes = [];
      for (const name of await this.#parts.folder.list(DEFERRED)) outcomes.push(await this.#saveDeferred(name));
      return (isSaved = outcomes.every(Boolean));
    } finally {
      if (!isSaved) this.#mayHaveDeferred = true;
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.revocations.close();
    await this.purge?.close();
  }

  async #saveDeferred(personId: string): Promise<boolean> {
    const { store, keys, folder, cleanup, logger } = this.#parts;
    if (this.#deleting.has(personId.slice(0, 32))) return false;
    const bytes = await readBytes(folder, DEFERRED + personId).catch((error: unknown) => {
      if (!isMissing(error)) throw error;
    });
    const text = bytes && this.#decrypt(personId, bytes);
    if (bytes !== undefined && text === undefined && targetOfPartial(personId) === undefined) {
      logger?.error(
        "The rest of an erasure is damaged. The person's key is gone, but their files and mentions may remain. " +
          "Restore the file from a copy and restart, or delete it and the folders with the same id",
        { event: "erasure.record_damaged", path: folder.name + DEFERRED + personId },
      );
      return true;
    }
    const deferred = text === undefined ? undefined : (deserialize(Buffer.from(text, "base64")) as Deferred);
    // If the key still exists, the erasure was interrupted before it changed anything.
    if (deferred !== undefined && (await keys.find(deferred.pseudonym))?.id !== personId)
      try {
        await store.txn({ then: deferred.writes });
      } catch (error) {
        if (!isStoreFull(error)) throw error;
        this.revocations.hold(deferred.pseudonym, deferred.timeMs);
        await cleanup.finish(personId);
        return false;
      }
    await folder.location(DEFERRED + personId).remove();
    await folder.sync?.(DEFERRED);
    return true;
  }

  async #deletingData(operations: Operation[], write: (all: Operation[]) => Promise<unknown>): Promise<void> {
    await (this.purge?.after((reminder) => write([...operations, reminder])) ?? write(operations));
  }

  #rowOf({ name, personId = "" }: Erasure): string {
    return `${this.#parts.keys.pseudonymOf(name)}/${personId}`;
  }

  #encrypt(purpose: string, text: string): Buffer {
    return encrypt(this.#parts.keys.derive("erasures"), purpose, text);
  }

  #decrypt(purpose: string, bytes: Uint8Array): string | undefined {
    return decrypt(this.#parts.keys.derive("erasures"), purpose, bytes);
  }
}
