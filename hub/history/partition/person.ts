import { randomUUID } from "node:crypto";
import { ConcordError } from "../../../common/errors.ts";
import { invariant } from "../../../common/assert.ts";
import type { JournalPoint, JournalSlice } from "../../journal/writer.ts";
import { decrypt, encrypt } from "../keys/cipher.ts";
import type { Activity, FileIndex, FileState, Handling, PersonKey } from "../keys/keys.ts";
import { ignore, Mutex } from "../../../common/concurrency.ts";
import { ERASED, fileAt, fileNamed, resolveFiles, type StoredFile } from "../parquet/layout.ts";
import { applyChange } from "./activity.ts";
import type { Notice, PersonListener } from "./listeners.ts";
import type { Partition } from "./partition.ts";
import type { PersonState } from "./people-in-memory.ts";
import type { Withdrawal } from "./services.ts";
import { type Details, isRecord } from "../model/conversation/details.ts";
import { summaryOfSwitch, type Switch } from "../model/conversation/switch.ts";
import type { Row } from "../model/row.ts";
import {
  type Change,
  contentOf,
  JOURNAL_PURPOSE,
  type JournalRecord,
  type Reported,
  reportedChange,
  rowFrom,
  Tail,
} from "./tail.ts";

const NO_ACTIVITY = { messages: 0, changed: 0 } as const;
const NO_TEXT = { offset: 0, text: "" } as const;

/** The oldest journal entry that a person needs, and when that need began. */
export interface OldestJournalEntry extends JournalPoint {
  readonly newBytes: number;
  readonly timeMs: number;
}

/**
 * One person's history in memory: the list of its files, and the tail that is newer than they are.
 *
 * A change is applied here at once, before it is durable, so that the next change can be checked against it. Code that
 * reveals this state must therefore wait for `settled` first.
 */
export class Person {
  readonly pseudonym: string;
  readonly partition: Partition;
  /** Undefined until the first write. */
  key: PersonKey | undefined;
  /** The array is replaced, never changed, so a reader can tell whether the files changed while it waited. */
  files: readonly StoredFile[] = [];
  /** False while `files` comes from `index`. That is enough for an append, but a read must call `list` first. */
  isListed = true;
  /** It may describe earlier files. */
  index: FileIndex | undefined;
  tail = new Tail(0);
  activity: Activity = { messages: 0 };
  /** The activity as of a durable change, which `FileStates` saves. */
  keptActivity: FileState["activity"];
  /** The folder may have files that are not in `files`, so the next flush must list it. */
  hasLeftovers = false;
  /** The flags of the conversations that a list has filtered, because their rows are spread over all files. */
  flags: Map<string, Pick<Details, "pinned" | "archived">> | undefined;
  readonly followers = new Set<PersonListener>();
  /** Held while a write waits because of backpressure. */
  readonly admitting = new Mutex();
  /** Held while a change is checked and applied. */
  readonly writing = new Mutex();
  /** Held while files are replaced or removed. It is taken before `copying` and `writing`. */
  readonly filing = new Mutex();
  /** Held while a group's changes are copied to its members. */
  readonly copying = new Mutex();
  /** Held while a follower reads stored messages. It is never held together with another of these locks. */
  readonly catchingUp = new Mutex();
  /** Only `PeopleInMemory` changes these two. */
  state: PersonState = "flushed";
  users = 0;
  needs: OldestJournalEntry | undefined;
  lastChangeMs = 0;
  /** The caller of the latest write. Its share of space also pays for what follows, such as statuses and copies. */
  payer: string | undefined;
  /** Present until the records of `withdraw` have been written. The response to a write waits for it. */
  withdrawing: Promise<void> | undefined;
  isLoaded = false;
  /** The records that were in the journal when the partition was opened, until `load` has replayed them. */
  unreplayed: readonly JournalSlice[] | undefined;
  #needsAfterFlush: Person["needs"];
  #snapshotted = 0;
  #waiting = 0;
  /** The last number that an erased history of this name may have used. */
  #floor = 0;
  #durable = Promise.resolve();
  #loading: Promise<void> | undefined;
  #cacheKey: string | undefined;

  constructor(pseudonym: string, partition: Partition) {
    this.pseudonym = pseudonym;
    this.partition = partition;
  }

  /** Resolves when every change so far is durable, and rejects with the journal's error. */
  get durable(): Promise<void> {
    return this.#durable;
  }

  /** The number of changes that no flush has picked up yet. */
  get waiting(): number {
    return this.#waiting;
  }

  /** The number of messages with changes that are only in the journal. Before a replay, each record counts. */
  get waitingMessages(): number {
    return this.unreplayed?.length ?? this.tail.rows.size;
  }

  /** The number of the next change. It skips the numbers that may have been used before an erasure or a restore. */
  get nextChange(): number {
    return Math.max(this.tail.changed, this.#floor, this.partition.services.restores.floor) + 1;
  }

  /** See `MessageSource.cacheKey`. */
  get cacheKey(): string {
    return (this.#cacheKey ??= randomUUID());
  }

  renewCacheKey(): void {
    this.#cacheKey = undefined;
  }

  /** For code that runs only when the person has messages. */
  get existingKey(): PersonKey {
    invariant(this.key !== undefined, "A person with messages must have a key");
    return this.key;
  }

  /** The last change to a position that is in a file. */
  readonly filed = (position: number): number => fileAt(this.files, position)?.changed ?? 0;

  /** Like `durable`, but for readers, for whom the outcome of another caller's write is irrelevant. */
  settled(): Promise<void> {
    const check = (): void => this.partition.checkRunning();
    return this.#durable.then(check, check);
  }

  load(): Promise<void> {
    return (this.#loading ??= this.#load().catch((error: unknown) => {
      this.#loading = undefined;
      throw error;
    }));
  }

  async #load(): Promise<void> {
    const { services, hasCurrentActivities, fileStates } = this.partition;
    // A file that the key entry lacks needs a record in the journal, a restore, or a file state that was not saved.
    const isCurrent = this.unreplayed === undefined && hasCurrentActivities && fileStates.isCertain(this.pseudonym);
    const key = await services.keys.find(this.pseudonym);
    const saved = key?.fileState?.index;
    const index = services.indexesFiles && saved?.era === fileStates.era ? saved : undefined;
    if (key !== undefined && index !== undefined && isCurrent) this.#loadFromIndex(key, index);
    else await this.#loadFromStorage(key);
    if (this.key !== undefined) this.index = index;
    this.#snapshotted = this.tail.changed;
    if (this.activity.stale !== undefined) this.partition.outdated.add(this.pseudonym);
    this.unreplayed = undefined;
    this.isLoaded = true;
  }

  #loadFromIndex(key: PersonKey, index: FileIndex): void {
    this.files = index.files.flatMap((name) => fileNamed(name) ?? []);
    this.isListed = false;
    this.#replay(key);
    this.key = key;
  }

  /** Compares the files of the index with the folder, where a file may be missing, declared lost or left over. */
  async list(): Promise<void> {
    while (!this.isListed) {
      const key = this.existingKey;
      const known = this.files;
      const { services, unconfirmedMerges } = this.partition;
      const isOutdated = (): boolean => this.files !== known || this.isListed;
      const names = await services.files.list(key);
      if (isOutdated()) continue;
      const expected = key.fileState?.files;
      const resolved = resolveFiles(names, unconfirmedMerges.namesOf(this.pseudonym, key.id), expected);
      // A later file is from a running flush, which adopts it when it is durable.
      const files = resolved.files.filter(({ first }) => first <= (known.at(-1)?.last ?? 0));
      for (const { name } of files) if (!names.includes(name)) services.files.reportMissing(key, name);
      this.hasLeftovers ||= files.length !== names.length || resolved.leftovers.length > 0;
      if (files.length !== known.length || files.some(({ name }, at) => name !== known[at]?.name))
        [this.files, this.index] = [files, undefined];
      this.isListed = true;
    }
  }

  async #loadFromStorage(key: PersonKey | undefined): Promise<void> {
    const { files, cleanup, erasures } = this.partition.services;
    const { fileStates } = this.partition;
    const names = key === undefined ? [] : await files.list(key);
    // A flush that was killed may not have synced the folder, and the file state and the journal are about to rely on it.
    if (key !== undefined && names.length > 0 && this.unreplayed !== undefined) await files.sync(key);
    if (key !== undefined && names.includes(ERASED)) {
      // A restore has brought back the key of a person who was removed.
      await erasures.deleteMarked(this, key);
      await cleanup.finish(key.id);
    } else if (key !== undefined) {
      const unconfirmed = this.partition.unconfirmedMerges.namesOf(this.pseudonym, key.id);
      const resolved = resolveFiles(names, unconfirmed, key.fileState?.files);
      this.files = resolved.files;
      for (const { name } of resolved.files) if (!names.includes(name)) files.reportMissing(key, name);
      this.hasLeftovers = resolved.files.length !== names.length || resolved.leftovers.length > 0;
      const switches = this.#replay(key);
      this.key = key;
      for (const record of switches) await this.partition.services.replaySwitch(this, record);
    }
    if (this.tail.changed === 0) this.#floor = await fileStates.floorOf(this.pseudonym);
    // The keys that version 0.2.0 wrote have no file state.
    else if (this.key?.fileState === undefined) fileStates.noteIfRoom(this);
  }

  /** Returns the switches, which the caller must still apply to their rows. */
  #replay(key: PersonKey): Switch[] {
    const switches: Switch[] = [];
    const filed = this.files.reduce((changed, file) => Math.max(changed, file.changed), 0);
    const tail = new Tail(filed, key.fileState?.gaps);
    let { changed: covered, ...activity }: NonNullable<FileState["activity"]> = key.fileState?.activity ?? NO_ACTIVITY;
    for (const { personId, encrypted } of this.unreplayed?.map(contentOf) ?? []) {
      // Records with another id belong to a history that was erased.
      if (personId !== key.id) continue;
      const json = decrypt(key.cipher, JOURNAL_PURPOSE, encrypted);
      if (json === undefined)
        throw new ConcordError(
          "CONCORD_STORAGE_DAMAGED",
          `A journal record of the history ${key.id} cannot be decrypted. Restore the store from a backup`,
        );
      const record = JSON.parse(json) as JournalRecord;
      tail.replay(record, this.filed);
      if (record.type === "copied" && record.handling !== undefined) key.adopt(record.handling);
      if (record.type === "switch") switches.push(record);
      if (record.type === "open" || record.type === "copied" || record.type === "switch") continue;
      const { changed } = record.type === "delta" ? record : record.message;
      if ((record.previous ?? changed - 1) !== covered) continue;
      if (record.type !== "delta") applyChange(activity, record, key);
      covered = changed;
    }
    // The saved activity lacks the changes of a switch, or some that the files have, as after a restore.
    if (covered !== tail.changed) activity = { messages: 0, stale: "all" };
    this.tail = tail;
    this.activity = activity;
    this.keptActivity = activity.stale === "all" ? undefined : key.fileState?.activity;
    return switches;
  }

  /** Marks the current activity for saving, once the changes that it includes are durable. */
  async keepActivity(): Promise<void> {
    const { key, activity, tail } = this;
    const kept = activity.stale === undefined ? { ...activity, changed: tail.changed } : undefined;
    await this.settled();
    if (this.key === key) this.keptActivity = kept;
  }

  /** Throws unless `writing` is locked. A mutex does not know its holder, so another operation's lock also passes. */
  assertWriting(): void {
    invariant(this.writing.isLocked, "A change to a person must be made under the lock `writing`");
  }

  /** Rejects a write unless there is space for it, as `Space.check` does. */
  admit(caller: string, bytes?: number, count?: number): void {
    this.assertWriting();
    this.partition.services.space.check(caller, bytes, count);
    this.payer = caller;
  }

  /** Records that a restore must repeat a change, once the changes so far are durable. */
  withdraw(withdrawal: Withdrawal): void {
    const key = this.existingKey;
    const { withdrawals } = this.partition.services.erasures;
    const save = async (): Promise<void> => {
      // An erasure has removed the history's other records, and needs none.
      if (this.key === key) await withdrawals.save(this.pseudonym, key, withdrawal);
    };
    const saved = this.#durable.then(save, ignore).then(() => {
      if (this.withdrawing === saved) this.withdrawing = undefined;
    });
    this.withdrawing = saved;
  }

  /** Applies a change, hands it to the journal and queues it for the followers. */
  commit(given: Change): Row {
    this.assertWriting();
    const { message, delta, origin, timeMs, copyTo, part } = given;
    const { position, changed } = message;
    invariant(changed === this.nextChange, "A change must have the person's next number");
    const isJump = changed > this.tail.changed + 1;
    const change = isJump ? { ...given, previous: this.tail.changed } : given;
    // The first change to a message after a flush is recorded whole, so that a replay never needs a file.
    const isBaseRecorded = (this.tail.rows.get(position)?.changed ?? 0) > this.#snapshotted;
    const isNextPart = part !== undefined && isBaseRecorded && this.tail.sending.has(position);
    const isCompact = ((delta !== undefined && isBaseRecorded) || isNextPart) && !isJump;
    const row = rowFrom(change);
    if (isCompact)
      this.#retain({ type: "delta", position, changed, delta: delta ?? NO_TEXT, part, origin, timeMs, copyTo });
    else this.#retain(part === undefined ? change : { ...change, isRepeat: true }, row.json);
    if (!isCompact) applyChange(this.activity, change, this.existingKey);
    this.#apply(change, row);
    return row;
  }

  /** Like `commit`, for all changes of a switch, of which the journal gets only the one record. */
  commitSwitch(record: Switch, changes: readonly Change[]): void {
    this.assertWriting();
    invariant(record.changed === this.nextChange, "A switch must have the person's next number");
    this.#retain(record);
    const of = summaryOfSwitch(record);
    for (const change of changes) {
      const row = rowFrom(change);
      // The rows stay in memory until they are flushed, so they count as if the journal had them.
      this.partition.newBytes += row.json.length;
      applyChange(this.activity, change, this.existingKey);
      this.#apply(change, row, { of, isLast: change === changes.at(-1) });
    }
  }

  #apply(change: Change, row: Row, step?: Notice["step"]): void {
    const { type, message, delta, timeMs, part, hasSameBranches } = change;
    this.tail.apply(change, row);
    this.partition.readAhead.drop(this, row.position);
    this.#waiting += 1;
    this.lastChangeMs = timeMs;
    this.partition.changed(this);
    const notice = { type, row, delta, timeMs, isQuiet: part !== undefined, step, hasSameBranches };
    for (const follower of this.followers) follower.notify(notice);
    if (isRecord(message)) this.flags?.delete(message.conversation);
    if (!notice.isQuiet) this.partition.services.broadcast.notify(notice, message.person, this.#durable);
  }

  /** Records a handling, and applies it once it is durable. The caller reports a failure of `durable`. */
  async commitHandling(handling: Handling): Promise<void> {
    this.assertWriting();
    const key = this.existingKey;
    this.#retain({ type: "copied", changed: 0, handling });
    this.partition.changed(this);
    if (!(await this.#durable.then(() => true, ignore))) return;
    key.adopt(handling);
    this.partition.outdated.add(this.pseudonym);
    if (handling.isMoved) this.partition.services.broadcast.notifyHandover(handling, key.name);
  }

  confirmCopies(changed: number): void {
    this.#record(JSON.stringify({ type: "copied", changed } satisfies JournalRecord));
    this.tail.confirmCopies(changed);
  }

  /** Starts a flush. Returns what it must write before `finishFlush` lets the journal forget it. */
  startFlush(): { readonly rows: readonly Row[]; readonly changed: number } {
    invariant(this.filing.isLocked, "A flush must run under the lock `filing`");
    this.#needsAfterFlush = undefined;
    this.#snapshotted = this.tail.changed;
    this.#waiting = 0;
    // Open messages stay in the journal, so that they are interrupted in time even after a restart.
    for (const [position, timeMs] of this.tail.open) this.#retain({ type: "open", position, timeMs });
    return { rows: [...this.tail.rows.values()], changed: this.tail.changed };
  }

  /** Records the rows again that could not be written, so that they do not hold back the journal of other people. */
  async finishFlush(): Promise<void> {
    for (const row of this.tail.rows.values()) if (row.changed <= this.#snapshotted) this.#repeat(row);
    await Promise.all([this.#durable, this.keepActivity()]);
    this.partition.fileStates.note(this);
    this.needs = this.#needsAfterFlush;
    this.partition.flushed(this);
  }

  #repeat({ position, origin, mark, json }: Row): void {
    this.lastChangeMs = Date.now();
    const timeMs = this.tail.open.get(position) ?? this.lastChangeMs;
    this.#retain({ type: "updated", origin, mark, timeMs, isRepeat: true }, json);
  }

  /** Makes this an unknown person again, after the key was deleted. */
  clear(): void {
    if (this.key !== undefined) this.partition.services.broadcast.notifyErased(this.key.name);
    this.key = this.needs = this.#needsAfterFlush = this.#cacheKey = this.payer = this.flags = undefined;
    this.files = [];
    this.isListed = true;
    this.index = undefined;
    this.partition.readAhead.forget(this);
    this.hasLeftovers = false;
    this.#floor = Math.max(this.#floor, this.tail.changed);
    this.tail = new Tail(0);
    this.activity = { messages: 0 };
    this.keptActivity = undefined;
    this.partition.outdated.add(this.pseudonym);
    this.#snapshotted = this.#waiting = 0;
    this.partition.flushed(this);
    for (const follower of this.followers) follower.notifyErased();
  }

  /** @param message - the JSON of the record's message, which is too expensive to serialize twice */
  #retain(record: JournalRecord | Omit<Change, "message">, message?: string): void {
    const json = JSON.stringify({ ...record, message: undefined });
    const { newBytes, writer } = this.partition;
    const before = writer.offset;
    const { at, offset } = this.#record(
      message === undefined ? json : `${json.slice(0, -1)},"message":${message}}`,
      reportedChange(record),
    );
    if (!("isRepeat" in record)) this.partition.newBytes += writer.offset - before;
    this.#needsAfterFlush ??= { at, offset, newBytes, timeMs: Date.now() };
    this.needs ??= this.#needsAfterFlush;
  }

  #record(json: string, event?: Reported): JournalPoint {
    const key = this.existingKey;
    const encrypted = encrypt(key.cipher, JOURNAL_PURPOSE, json);
    const receipt = this.partition.add(this.pseudonym, key, encrypted, event);
    this.partition.services.space.charge(encrypted.length, this.payer);
    this.#durable = receipt.durable;
    return receipt;
  }
}
