import { randomUUID } from "node:crypto";
import { deserialize, serialize } from "node:v8";
import { isStoreFull } from "../../../common/errors.ts";
import { ignore } from "../../../common/concurrency.ts";
import { op } from "../../../node/client/store/operations.ts";
import type { Operation } from "../../../node/contract/operations.ts";
import { Concord } from "../../../node/index.ts";
import { targetOfPartial } from "../../../common/objects/file-location.ts";
import { readBytes, writeBytes } from "../../../common/objects/folder-bytes.ts";
import { isMissing } from "../../../common/objects/location.ts";
import { writeAsOwner } from "../../cluster/ownership.ts";
import { decrypt, encrypt } from "../keys/cipher.ts";
import type { Activity, PersonKey } from "../keys/keys.ts";
import { strongerOf } from "../keys/opt-outs.ts";
import type { KeyEraser, Measured, Services } from "../partition/services.ts";
import { removalTargetsOf } from "./removal-targets.ts";
import { Purge } from "./purge.ts";
import { Records, type Removal } from "./records.ts";
import { Repeats } from "./repeats.ts";
import { Revocations } from "./revocations.ts";
import { TenantMarkers } from "./tenant-markers.ts";
import { Withdrawals } from "./withdrawals.ts";
import { addressesOf } from "../partition/activity.ts";
import { notesUnder } from "../people/notes.ts";
import type { Person } from "../partition/person.ts";

/** The folder that holds the writes of erasures that a full store has rejected, until it has space again. */
const DEFERRED = "erasures/";
/** The prefixes of the tasks in the store: those that remove a history, and all others. */
const OF_HISTORY = "erasures/";
const OTHER = "removing/";

type Parts = Pick<Services, "store" | "prefix" | "keys" | "folder" | "cleanup" | "mentions" | "restores" | "logger">;

/** The task of a removal whose key is gone, but whose traces in other histories and in the delivery may remain. */
export interface Erasure {
  /** Undefined for a person whom a restored store does not know, and while the task waits for a repair. */
  readonly name?: string | undefined;
  readonly personId?: string | undefined;
  readonly isExpired: boolean;
  readonly timeMs: number;
  /** The history's links. The linked histories still have their side of each link. */
  readonly links?: PersonKey["profile"]["links"];
  readonly removal: Removal;
  /** Set if the task writes no record, because an older release began it or because it only waits for a repair. */
  readonly skipsRecord?: boolean | undefined;
  /** In a replay, the messages above this number were written after the restore. */
  readonly floor?: number | undefined;
  /** In a replay, the addresses that no other restored history has. */
  readonly addresses?: readonly string[] | undefined;
  /** The damaged files that are left to search, by the pseudonym of their history. */
  readonly damaged?: Readonly<Record<string, readonly string[]>> | undefined;
}

/** The details of a removal that the person's key does not contain. */
export type Request = Pick<Removal, "reason" | keyof Measured | "events" | "unread"> & {
  readonly endsOptOut?: boolean;
};

/** The content of a file in `DEFERRED`. The files of release 0.3.0 have no `removal`. */
interface Deferred {
  readonly pseudonym: string;
  readonly timeMs: number;
  readonly writes: Operation[];
  readonly removal?: Removal;
}

/** Deletes people's keys, and keeps an encrypted task for each removal until all of its steps are done. */
export class Erasures implements KeyEraser {
  readonly revocations: Revocations;
  readonly repeats: Repeats;
  readonly records: Records;
  readonly tenantMarkers: TenantMarkers;
  readonly withdrawals: Withdrawals;
  /** Undefined if this process does not own the store, whose operator then decides when it is compacted. */
  readonly purge: Purge | undefined;
  /** Whether this process knows of an erasure that it has not finished. */
  hasUnfinished = true;
  /** The floor of the last restore after which all erasures that it undid have been replayed. */
  repeatedFloor = 0;
  readonly #parts: Parts;
  /** The names of the deferred files whose keys are being deleted. */
  readonly #deleting = new Set<string>();
  /** The ids of the unfinished removals whose records this process has written. */
  readonly #recorded = new Set<string>();
  /** The pseudonyms whose removals have been deferred. */
  readonly #held = new Set<string>();
  #mayHaveDeferred = true;
  /** The floor of the restore after which the records were last replayed. */
  #replayed: number | undefined;

  constructor(parts: Parts, purge?: Purge) {
    this.#parts = parts;
    this.records = new Records(parts);
    this.tenantMarkers = new TenantMarkers(parts);
    this.withdrawals = new Withdrawals(parts, this.records);
    this.purge = purge;
    this.repeats = new Repeats(parts.keys.derive("repeats"));
    this.revocations = new Revocations(parts.store, `${parts.prefix}revoked/`, parts.keys);
  }

  static async open(parts: Parts, { ownsStore, isNew }: { ownsStore: boolean; isNew: boolean }): Promise<Erasures> {
    const { store, prefix, logger } = parts;
    const isOwn = ownsStore && store instanceof Concord;
    return new Erasures(parts, isOwn ? await Purge.open(store, `${prefix}purged`, isNew, logger) : undefined);
  }

  /** Deletes a person's key, if there is one, which makes the removal final. The same transaction stores its task. */
  async remove(
    person: Person,
    key: PersonKey | undefined,
    name: string | undefined,
    request: Request,
  ): Promise<Erasure> {
    const removal = await this.#describe(person.pseudonym, key, name, request, person.key && person.activity);
    return this.#commit(person, key, taskOf(removal, key, name));
  }

  async deleteMarked(person: Person, key: PersonKey): Promise<void> {
    await this.#commit(person, key, { ...taskOf(await this.#recordOf(key), key), floor: this.#floor });
  }

  /**
   * Replays the removals that a restored store has missed, once per restore. Returns whether it has stored any tasks.
   *
   * @param marked - further keys to delete, because their folders contain an erasure marker
   */
  async replay(marked: readonly PersonKey[] = []): Promise<boolean> {
    const { store, keys, folder, restores } = this.#parts;
    const { floor } = restores;
    if (this.#replayed === floor) return false;
    const withoutRow = await this.records.missed();
    for (const removal of withoutRow) this.repeats.add(removal);
    // Skip deferred removals. Their rows are missing only because their writes are still pending.
    const deferred = new Set(await folder.list(DEFERRED));
    const missed = withoutRow.filter(({ id, personId = id }) => !deferred.has(personId));
    const gone = new Set(missed.map(({ personId }) => personId));
    for (const key of marked) if (!gone.has(key.id)) missed.unshift(await this.#recordOf(key));

    const targets = await removalTargetsOf(keys, this.records, missed);
    for (const removal of missed) {
      const { pseudonym } = removal;
      const key = targets.keys.get(removal.personId);
      // Skip the addresses that belonged to another person at the time of the backup.
      const addresses = removal.addresses.filter((each) => !targets.taken.has(each));
      const erasure = { ...taskOf(removal, key), addresses, floor: this.#floor };
      const deletions = key === undefined ? [] : this.#deletionsOf(pseudonym);
      await this.#deletingData([...deletions, ...this.#writesOf(erasure)], (then) =>
        store.txn({ if: [this.records.isMissed(removal)], then }),
      );
    }
    await this.tenantMarkers.replay();
    this.#replayed = floor;
    return missed.length > 0;
  }

  /** Loads the digests of recent erasures that this process may have missed. */
  async learnRepeats(): Promise<void> {
    for (const removal of await this.records.recent()) this.repeats.add(removal);
  }

  /** Returns the unfinished removals of one pseudonym, or of all. */
  async unfinished(pseudonym = ""): Promise<Erasure[]> {
    const { store, prefix, keys } = this.#parts;
    const found: Erasure[] = [];
    for (const below of [prefix + OF_HISTORY, prefix + OTHER])
      for (const { key, value } of await store.list({ prefix: below + pseudonym })) {
        const json = this.#decrypt(key.slice(below.length), value);
        if (json === undefined) continue;
        const task = JSON.parse(json) as Omit<Erasure, "removal"> & Partial<Erasure>;
        const own = keys.pseudonymOf(task.name ?? "");
        const { personId: id = own, name = "", timeMs } = task;
        const older: Removal = {
          id,
          reason: "erased",
          timeMs,
          pseudonym: own,
          addresses: [own],
          channel: this.#channelOf(name),
        };
        found.push({ skipsRecord: task.removal === undefined, removal: older, ...task });
      }
    return found;
  }

  /**
   * Completes the record of a removal, and deletes its task, which is the last thing that names the person.
   *
   * @param rest - a replacement task, if damaged files remain to be searched
   */
  async finish(erasure: Erasure, removal: Removal, rest?: Erasure): Promise<void> {
    const isRecorded = this.#recorded.has(removal.id) && removal === erasure.removal;
    const writes = rest === undefined ? [] : [this.#put(rest)];
    if (rest === undefined || erasure.personId !== undefined) writes.push(op.delete(this.#rowOf(erasure).join("")));
    if (!isRecorded && erasure.skipsRecord !== true) {
      await this.records.save(removal);
      // The rows are written again, so that other hubs notice the new digests.
      writes.push(...this.records.rowsOf(removal));
    }
    await this.#deletingData(writes, (then) => this.#parts.store.txn({ then }));
    this.#recorded.delete(removal.id);
  }

  /** Moves the deferred writes into the store. Returns false if it is still full. */
  async saveDeferred(): Promise<boolean> {
    if (!this.#mayHaveDeferred) return true;
    this.#mayHaveDeferred = false;
    let isSaved = false;
    try {
      const waiting = [];
      for (const name of await this.#parts.folder.list(DEFERRED))
        waiting.push({ name, ...(await this.#deferred(name)) });
      // A later erasure can end the opt-out that an earlier one keeps.
      waiting.sort((a, b) => (a.deferred?.timeMs ?? 0) - (b.deferred?.timeMs ?? 0));
      const outcomes = [];
      for (const { name, deferred, isDamaged } of waiting)
        outcomes.push(isDamaged || (await this.#saveDeferred(name, deferred)));
      isSaved = outcomes.every(Boolean);
      // The flag is set again if another removal has been deferred meanwhile.
      if (isSaved && !(this.#mayHaveDeferred as boolean)) this.#parts.keys.optOuts.release();
      return isSaved;
    } finally {
      if (!isSaved) this.#mayHaveDeferred = true;
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.withdrawals.saveRest().catch(ignore);
    await this.revocations.close();
    await this.purge?.close();
  }

  /**
   * The floor of the last restore. Without a known restore, it is undefined, and a replay cannot spare newer messages.
   */
  get #floor(): number | undefined {
    return this.#parts.restores.floor === 0 ? undefined : this.#parts.restores.floor;
  }

  /** Returns the record for a key with an erasure marker. Older releases wrote none, so one is created if necessary. */
  async #recordOf(key: PersonKey): Promise<Removal> {
    const pseudonym = this.#parts.keys.pseudonymOf(key.name);
    return (await this.records.find(key.id)) ?? this.#describe(pseudonym, key, key.name, { reason: "erased" });
  }

  async #describe(
    pseudonym: string,
    key: PersonKey | undefined,
    name: string | undefined,
    { endsOptOut = false, ...request }: Request,
    activity: Activity = key?.fileState?.activity ?? { messages: 0 },
  ): Promise<Removal> {
    const { keys } = this.#parts;
    const names = key === undefined ? [name ?? []].flat() : addressesOf({ key, activity });
    let by = key?.profile.optedOut;
    // Replays apply the changes of an opt-out in the order of these times.
    let timeMs = await this.revocations.nextMs(pseudonym);
    if (endsOptOut || by !== undefined)
      for (const each of names) {
        const kept = await keys.optOuts.read(each);
        timeMs = Math.max(timeMs, (kept?.removedMs ?? 0) + 1);
        // Another history with this address may have left a stronger opt-out.
        by &&= strongerOf(by, kept?.by);
      }
    return {
      ...request,
      id: this.records.idOf(key?.id ?? randomUUID()),
      timeMs,
      pseudonym,
      addresses: names.map((each) => keys.pseudonymOf(each)),
      channel: this.#channelOf(names[0] ?? ""),
      hasIds: key?.profile.periods?.some(({ isStable }) => isStable),
      personId: key?.id,
      lastMs: activity.lastMs,
      optOut: endsOptOut
        ? await keys.optOuts.ending(names)
        : by && keys.optOuts.keeping(names, { by, timeMs: key?.profile.optedOutMs }),
    };
  }

  #channelOf(name: string): string {
    return this.#parts.keys.pseudonymOf(this.#parts.keys.tenants.channelOf(name));
  }

  async #commit(person: Person, key: PersonKey | undefined, erasure: Erasure): Promise<Erasure> {
    const { pseudonym, partition } = person;
    const { store, folder } = this.#parts;
    const { removal, timeMs, personId: file = removal.id } = erasure;
    const writes = [...(key ? [await partition.fileStates.retire(person)] : []), ...this.#writesOf(erasure)];
    const deletions = this.#deletionsOf(pseudonym);
    const commit = (operations: Operation[]): Promise<void> =>
      this.#deletingData(operations, (all) => writeAsOwner(store, partition.claim, all)).catch((error: unknown) => {
        // The outcome may be unknown, so the partition's state in memory can no longer be trusted.
        if (!isStoreFull(error)) partition.fail(error);
        throw error;
      });
    // Save the deferred writes of an earlier removal of this name first, to keep the writes in order.
    if (this.#held.delete(pseudonym)) await this.saveDeferred().catch(ignore);
    this.#deleting.add(file);
    try {
      await commit([...deletions, ...writes]);
    } catch (error) {
      if (!isStoreFull(error)) throw error;
      // A full store accepts only deletions, so the rest of the transaction waits in the folder.
      const deferred: Deferred = { pseudonym, timeMs, writes, removal };
      await writeBytes(folder, DEFERRED + file, this.#encrypt(file, serialize(deferred).toString("base64")));
      this.#mayHaveDeferred = true;
      await commit(deletions);
      this.#hold(deferred);
    } finally {
      this.#deleting.delete(file);
      this.hasUnfinished = true;
    }
    this.repeats.add(removal);
    // A full disk must not fail the erasure. The task contains the record, and writes it before it finishes.
    await this.records.save(removal).then(() => this.#recorded.add(removal.id), ignore);
    return erasure;
  }

  /** Returns the deletions of a person's key and of their other entries in the store. */
  #deletionsOf(pseudonym: string): Operation[] {
    const { keys, mentions } = this.#parts;
    return [keys.deletion(pseudonym), mentions.deletion(pseudonym), op.delete(notesUnder(this.#parts, pseudonym))];
  }

  /** Returns the writes that belong in the transaction which deletes a key. */
  #writesOf(erasure: Erasure): Operation[] {
    const { keys, cleanup } = this.#parts;
    const { removal, personId, isExpired, addresses = [] } = erasure;
    const { pseudonym, timeMs, optOut } = removal;
    const revoked = new Map((isExpired ? [] : [pseudonym, ...addresses]).map((each) => [each.slice(0, 8), each]));
    return [
      ...(isExpired && personId === undefined ? [] : [this.#put(erasure)]),
      ...(personId === undefined ? [] : [cleanup.erasure(personId)]),
      ...this.records.rowsOf(removal),
      ...[...revoked.values()].map((each) => this.revocations.put(each, timeMs)),
      ...(optOut === undefined ? [] : keys.optOuts.writesOf(optOut, timeMs)),
    ];
  }

  /** Applies a deferred revocation and opt-out in memory, until the store has space for them. */
  #hold({ pseudonym, timeMs, removal }: Deferred): void {
    this.#held.add(pseudonym);
    if (removal?.reason !== "expired") this.revocations.hold(pseudonym, timeMs);
    if (removal?.optOut !== undefined) this.#parts.keys.optOuts.hold(removal.optOut, timeMs);
  }

  async #deferred(name: string): Promise<{ deferred?: Deferred; isDamaged: boolean }> {
    const { folder, logger } = this.#parts;
    const bytes = await readBytes(folder, DEFERRED + name).catch((error: unknown) => {
      if (!isMissing(error)) throw error;
    });
    const text = bytes && this.#decrypt(name, bytes);
    if (text !== undefined) return { deferred: deserialize(Buffer.from(text, "base64")) as Deferred, isDamaged: false };
    const isDamaged = bytes !== undefined && targetOfPartial(name) === undefined;
    if (isDamaged)
      logger?.error(
        "The rest of an erasure is damaged. The person's key is gone, but their files and mentions may remain. " +
          "Restore the file from a copy, or delete it and the folders with the same id. Then restart",
        { event: "erasure.record_damaged", path: folder.name + DEFERRED + name },
      );
    return { isDamaged };
  }

  async #saveDeferred(personId: string, deferred: Deferred | undefined): Promise<boolean> {
    const { store, keys, folder, cleanup } = this.#parts;
    if (this.#deleting.has(personId.slice(0, 32))) return false;
    // If the key still exists, the erasure was interrupted before it changed anything.
    if (deferred !== undefined && (await keys.find(deferred.pseudonym))?.id !== personId)
      try {
        await store.txn({ then: deferred.writes });
      } catch (error) {
        if (!isStoreFull(error)) throw error;
        this.#hold(deferred);
        if (deferred.removal?.id !== personId) await cleanup.finish(personId);
        return false;
      }
    await folder.location(DEFERRED + personId).remove();
    await folder.sync?.(DEFERRED);
    return true;
  }

  async #deletingData(operations: Operation[], write: (all: Operation[]) => Promise<unknown>): Promise<void> {
    await (this.purge?.after((reminder) => write([...operations, reminder])) ?? write(operations));
  }

  #put(erasure: Erasure): Operation {
    const [below, row] = this.#rowOf(erasure);
    return op.put(below + row, this.#encrypt(row, JSON.stringify(erasure)));
  }

  #rowOf({ personId, removal: { id, pseudonym } }: Erasure): [below: string, row: string] {
    return [this.#parts.prefix + (personId === undefined ? OTHER : OF_HISTORY), `${pseudonym}/${personId ?? id}`];
  }

  #encrypt(purpose: string, text: string): Buffer {
    return encrypt(this.#parts.keys.derive("erasures"), purpose, text);
  }

  #decrypt(purpose: string, bytes: Uint8Array): string | undefined {
    return decrypt(this.#parts.keys.derive("erasures"), purpose, bytes);
  }
}

function taskOf(removal: Removal, key: PersonKey | undefined, name = key?.name): Erasure {
  const { reason, timeMs } = removal;
  return { name, personId: key?.id, isExpired: reason === "expired", timeMs, links: key?.profile.links, removal };
}
