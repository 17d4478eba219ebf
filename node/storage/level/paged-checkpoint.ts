import { join } from "node:path";
import { scheduler } from "node:timers/promises";
import { ConcordError } from "../../../common/errors.ts";
import { CodecError, NewerFormatError } from "../../codec/bytes.ts";
import type { CheckpointMeta, LoadedCheckpoint, Pace, Page } from "../checkpoint-store.ts";
import { newerData } from "../newer-data.ts";
import { type Change, Database, DamagedFilesError } from "./database.ts";
import { ExistingFiles } from "./existing-files.ts";
import { OpenGuard } from "./guard.ts";
import type { Mutex } from "../../../common/concurrency.ts";
import { PageTable, PageTotals } from "./page-table.ts";
import { PendingWrite } from "./pending-write.ts";
import { META_KEY, metaValue, pageKey, readMetaRow } from "./rows.ts";
import { CheckpointScan, type ObsoleteRow, type Row } from "./scan.ts";
import { Witness } from "./witness.ts";

/** Batch limits: about a millisecond of event loop time, and little data for LevelDB to duplicate in memory. */
const BATCH_BYTES_MAX = 1 << 20;
const BATCH_ROWS_MAX = 200;
const PAGES_PER_ITERATION = 1000;
const UNMAP_BYTES_MIN = 32 << 20;

/**
 * A checkpoint directory: LevelDB under `db` and the `witness` of the last commit. Until the first complete read, it
 * also holds the startup guard's `opening` marker and the `as-found` links.
 *
 * Writes use shadow paging:
 *
 * 1. Pages are written, in bounded batches, to rows of a new generation that is not yet visible.
 * 2. `flush` moves them into synced tables.
 * 3. A synced write of the meta row makes the generation visible.
 * 4. The witness records the generation.
 * 5. Obsolete rows are deleted in bounded batches.
 *
 * A crash before step 3 leaves the previous checkpoint and garbage of a higher generation. A later crash leaves the new
 * checkpoint and garbage of lower generations. Opening finds both kinds, and the next write removes them first.
 *
 * The enclosing store serializes calls.
 */
export class PagedCheckpoint {
  readonly #path: string;
  readonly #groupId: number;
  readonly #database: Database;
  readonly #guard: OpenGuard;
  readonly #witness: Witness;
  readonly #found: ExistingFiles;
  /** Nothing was read since the files were opened. */
  #unread = true;
  #table = new PageTable();
  #totals = new PageTotals();
  #usedBytes = 0;
  #generation = 0;
  #obsolete: ObsoleteRow[] = [];
  /** Whether the rows have been read. The fields above are invalid until then. */
  #known = false;
  /** A write failed: nothing can be relied on until LevelDB has reopened its files. */
  #broken = false;
  #damage: string | undefined;
  /** Set if a newer release wrote the checkpoint. LevelDB is then never opened. */
  #newer: ConcordError | undefined;
  #stopped = false;

  constructor(path: string, options: { readonly groupId: number; readonly jobs: Mutex }) {
    this.#path = path;
    this.#groupId = options.groupId;
    this.#database = new Database(join(path, "db"), options.jobs);
    this.#found = new ExistingFiles(join(path, "db"), join(path, "as-found"));
    this.#guard = new OpenGuard(join(path, "opening"));
    this.#witness = new Witness(join(path, "witness"), options.groupId);
  }

  /** Bytes of all visible pages. */
  get bytes(): number {
    return this.#totals.bytes;
  }

  /** Bytes of LevelDB's tables at the last scan. */
  get usedBytes(): number {
    return this.#usedBytes;
  }

  /**
   * Must be called first. Corruption is reported by reading, not here.
   *
   * @throws ConcordError, see `Database.open`
   */
  async open(): Promise<void> {
    this.#newer = await this.#findNewer();
    if (this.#newer !== undefined) return;
    const reason = await this.#guard.enter();
    if (reason !== undefined) {
      this.#damage = this.#describe(reason);
      return;
    }
    try {
      await this.#found.keep();
      await this.#database.open();
    } catch (error) {
      await this.#guard.leave();
      if (!(error instanceof DamagedFilesError)) throw error;
      this.#damage = this.#describe(error.message);
    }
  }

  /** Reads and verifies all rows and hands out the visible pages. */
  read(onPages: (pages: readonly Page[]) => void): Promise<LoadedCheckpoint> {
    return this.#check(() => this.#scan(onPages));
  }

  /** Reads and verifies all rows from the tables, where the last write's rows are moved first. */
  readBack(pace?: Pace): Promise<LoadedCheckpoint> {
    return this.#check(async () => {
      await this.#attempt(() => this.#database.flush());
      return this.#scan(() => undefined, pace);
    });
  }

  /** Removes the garbage of earlier writes and starts a new one. */
  async begin(): Promise<PendingWrite> {
    if (this.#newer !== undefined) throw this.#newer;
    if (this.#broken && this.#damage === undefined) await this.#attempt(() => this.#reopen());
    if (!this.#known) await this.read(() => undefined);
    if (this.#damage !== undefined)
      throw new ConcordError("CONCORD_STORAGE_DAMAGED", `${this.#damage}; it cannot be written to`);
    await this.#attempt(() => this.#removeObsolete());
    return new PendingWrite(this.#groupId, this.#generation + 1, this.#table, this.#totals);
  }

  put(write: PendingWrite, pages: readonly Page[]): Promise<void> {
    return this.#attempt(() => this.#writeRows(write, pages, (page) => write.put(page)));
  }

  remove(write: PendingWrite, numbers: readonly number[]): Promise<void> {
    return this.#attempt(() => this.#writeRows(write, numbers, (number) => write.remove(number)));
  }

  commit(write: PendingWrite, meta: CheckpointMeta): Promise<void> {
    return this.#attempt(async () => {
      const { generation } = write;
      const value = metaValue(this.#groupId, write.metaRow(meta));
      await this.#database.flush();
      await this.#database.write([{ type: "put", key: META_KEY, value }], { sync: true });
      await this.#witness.write({ generation, index: meta.snapshot.index });
      this.#generation = generation;
      this.#totals = write.totals;
    });
  }

  /** Updates the page table and deletes obsolete rows after a commit. On failure, the next write rescans the rows. */
  async settle(write: PendingWrite): Promise<void> {
    const work = async (): Promise<void> => {
      let pages = 0;
      for (const rows of write.apply()) {
        this.#obsolete.push(...rows);
        pages += 1;
        if (pages % PAGES_PER_ITERATION === 0) await scheduler.yield();
        if (this.#stopped) return;
      }
      await this.#removeObsolete();
    };
    await this.#attempt(work).catch(() => undefined);
  }

  /** Abandons a write. Rows that cannot be deleted now are found by the next scan. */
  async discard(write: PendingWrite): Promise<void> {
    if (this.#broken || this.#stopped) return;
    for (const row of write.rows()) this.#obsolete.push(row);
    await this.#attempt(() => this.#removeObsolete()).catch(() => undefined);
  }

  /** Stops any running cleanup at its next batch. */
  stop(): void {
    this.#stopped = true;
  }

  async close(): Promise<void> {
    await this.#database.close();
    await this.#guard.leave();
  }

  async #check(read: () => Promise<LoadedCheckpoint>): Promise<LoadedCheckpoint> {
    if (this.#newer !== undefined) return { type: "failed", error: this.#newer };
    if (this.#damage !== undefined) return { type: "damaged", reason: this.#damage };
    try {
      if (this.#broken) await this.#reopen();
      const result = await read();
      if (this.#unread) await this.#found.forget();
      this.#unread = false;
      if (this.bytes >= UNMAP_BYTES_MIN) await this.#unmap();
      return result;
    } catch (error) {
      if (ConcordError.is(error)) return { type: "failed", error };
      if (error instanceof NewerFormatError) return { type: "failed", error: this.#newerData(error) };
      if (!(error instanceof CodecError || error instanceof DamagedFilesError)) throw error;
      this.#damage = this.#describe(error.message);
      return { type: "damaged", reason: this.#damage };
    } finally {
      await this.#guard.leave();
    }
  }

  async #scan(onPages: (pages: readonly Page[]) => void, pace?: Pace): Promise<LoadedCheckpoint> {
    const witnessed = await this.#witness.read();
    const value = await this.#database.get(META_KEY);
    const row = value === undefined ? undefined : readMetaRow(this.#groupId, value);
    const generation = row?.generation ?? 0;
    if (witnessed !== undefined && generation < witnessed.generation)
      throw new CodecError(
        `Generation ${witnessed.generation} (index ${witnessed.index}) was committed, but generation ${generation} was found`,
      );
    if (this.#known && generation !== this.#generation)
      throw new CodecError(`Generation ${this.#generation} was committed, but generation ${generation} was found`);
    const table = new PageTable();
    const scan = new CheckpointScan(this.#groupId, row, table);
    await this.#database.scan((rows) => {
      const pages = scan.rows(rows);
      if (pages.length > 0) onPages(pages);
    }, pace);
    const last = scan.end();
    if (last.length > 0) onPages(last);
    this.#usedBytes = await this.#database.tableBytes();
    this.#table = table;
    this.#totals = scan.totals;
    this.#generation = generation;
    this.#obsolete = scan.obsolete;
    this.#known = true;
    return row === undefined ? { type: "empty" } : { type: "loaded", meta: row.meta };
  }

  async #findNewer(): Promise<ConcordError | undefined> {
    try {
      await this.#witness.read();
    } catch (error) {
      if (error instanceof NewerFormatError) return this.#newerData(error);
      // Reading reports damage.
      if (!(error instanceof CodecError)) throw error;
    }
    return undefined;
  }

  #newerData(error: NewerFormatError): ConcordError {
    return newerData(this.#describe(error.message), error);
  }

  /** LevelDB keeps the tables that it has read mapped, and they count as resident memory until it is closed. */
  async #unmap(): Promise<void> {
    try {
      await this.#database.close();
      await this.#database.open();
    } catch {
      // The data was read completely. The next write opens the files again, and reports the failure.
      this.#broken = true;
    }
  }

  async #reopen(): Promise<void> {
    await this.#database.close();
    await this.#database.open();
    this.#known = false;
    this.#broken = false;
  }

  async #writeRows<T>(write: PendingWrite, items: readonly T[], rowOf: (item: T) => Row | undefined): Promise<void> {
    for (let next = 0; next < items.length;) {
      const changes: Change[] = [];
      for (let bytes = 0; next < items.length && changes.length < BATCH_ROWS_MAX && bytes < BATCH_BYTES_MAX;) {
        const row = rowOf(items[next++] as T);
        if (row === undefined) continue;
        changes.push({ type: "put", key: row[0], value: row[1] });
        bytes += row[1].length;
      }
      await this.#database.write(changes, { sync: false });
      write.memory.reset();
    }
  }

  /** Deletes all rows of a page in one batch, so that a tombstone is never removed before the rows it hides. */
  async #removeObsolete(): Promise<void> {
    const rows = this.#obsolete;
    while (rows.length > 0 && !this.#stopped) {
      let start = Math.max(0, rows.length - BATCH_ROWS_MAX);
      while (start > 0 && rows[start]?.number === rows[start - 1]?.number) start -= 1;
      const keys = rows.slice(start).map(({ number, generation }) => pageKey(number, generation));
      await this.#database.write(
        keys.map((key) => ({ type: "del", key })),
        { sync: false },
      );
      rows.length = start;
    }
  }

  async #attempt(work: () => Promise<void>): Promise<void> {
    try {
      await work();
    } catch (error) {
      this.#broken = true;
      if (ConcordError.is(error)) throw error;
      const text = `Cannot write ${this.#describe(error instanceof Error ? error.message : String(error))}`;
      throw new ConcordError("CONCORD_STORAGE_FAILED", text, { cause: error });
    }
  }

  #describe(reason: string): string {
    return `Checkpoint "${this.#path}": ${reason}`;
  }
}
