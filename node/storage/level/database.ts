import { readdir } from "node:fs/promises";
import { scheduler } from "node:timers/promises";
import type * as classic from "classic-level";
import { ConcordError } from "../../../common/errors.ts";
import { requireInstalled } from "../../../common/package.ts";
import type { Pace } from "../checkpoint-store.ts";
import type { Mutex } from "../../../common/concurrency.ts";
import { settleManifest } from "./manifest.ts";
import type { Row } from "./scan.ts";

type Level = classic.ClassicLevel<Uint8Array, Uint8Array>;
export type Change = classic.BatchOperation<Level, Uint8Array, Uint8Array>;

/** Limits on the rows read by one job: about a millisecond of event loop time. */
const SCAN_BYTES = 256 << 10;
const SCAN_ROWS = 512;
/** The keys of all rows lie between these two. */
const BEFORE_KEYS = Uint8Array.of(0);
const BEYOND_KEYS = Uint8Array.of(0xff);
/** Every option is explicit, so that a changed default cannot alter the on-disk layout. */
const OPEN_OPTIONS = {
  createIfMissing: true,
  errorIfExists: false,
  compression: true,
  // Each row is read once at startup, and a cache would only mask what is on disk.
  cacheSize: 64 << 10,
  writeBufferSize: 4 << 20,
  blockSize: 16 << 10,
  blockRestartInterval: 16,
  maxOpenFiles: 256,
  maxFileSize: 8 << 20,
  multithreading: false,
} as const;

/** LevelDB's files are corrupt or unreadable. */
export class DamagedFilesError extends Error {
  constructor(message: string, options?: ErrorOptions) {
    super(message, options);
    this.name = "DamagedFilesError";
  }
}

/**
 * Wraps one LevelDB directory and its quirks (observed with classic-level 3.0.0, which is LevelDB 1.20 without
 * `paranoid_checks` and `verify_checksums`):
 *
 * - A corrupt block is returned as if it were intact, so callers verify every row.
 * - A corrupt log silently loses its tail, so callers check the row count.
 * - Some corruption aborts the process. See `OpenGuard`.
 * - A synced write makes earlier writes durable only within the same log file. After a log switch, the older file is
 *   not synced until its table is written. Call `flush` before a write that commits earlier ones.
 * - A power cut can leave a list of files that is torn or outdated. See `settleManifest`.
 * - After a failed write, the state is unreliable until the directory is reopened.
 */
export class Database {
  readonly #path: string;
  readonly #jobs: Mutex;
  #level: Level | undefined;

  constructor(path: string, jobs: Mutex) {
    this.#path = path;
    this.#jobs = jobs;
  }

  /**
   * @throws DamagedFilesError when LevelDB cannot parse the files; ConcordError when they are locked, the disk is
   * full, or permissions are missing.
   */
  async open(): Promise<void> {
    await this.#checkFiles();
    const { ClassicLevel } = requireInstalled("classic-level") as typeof classic;
    const level: Level = new ClassicLevel(this.#path, { keyEncoding: "view", valueEncoding: "view" });
    try {
      await this.#jobs.run(() => level.open(OPEN_OPTIONS));
    } catch (error) {
      throw openError(this.#path, error);
    }
    this.#level = level;
  }

  async close(): Promise<void> {
    const level = this.#level;
    this.#level = undefined;
    if (level !== undefined) await this.#jobs.run(() => level.close());
  }

  get(key: Uint8Array): Promise<Uint8Array | undefined> {
    return this.#read(async () => {
      const value = await this.#opened.get(key, { fillCache: false });
      return value === undefined ? undefined : plain(value);
    });
  }

  /** Visits all rows in key order, in slices, letting other jobs run in between. */
  async scan(visit: (rows: readonly Row[]) => void, pace?: Pace): Promise<void> {
    const iterator = this.#opened.iterator({ fillCache: false, highWaterMarkBytes: SCAN_BYTES });
    const read = (): Promise<[Uint8Array, Uint8Array][]> => this.#read(() => iterator.nextv(SCAN_ROWS));
    try {
      for (let rows = await read(); rows.length > 0;) {
        const slice = rows.map(([key, value]): Row => [plain(key), plain(value)]);
        // LevelDB's thread reads and decompresses the next slice while this one is visited.
        [rows] = await Promise.all([read(), scheduler.yield().then(() => visit(slice))]);
        if (pace === undefined) continue;
        const bytes = slice.reduce((sum, [, value]) => sum + value.length, 0);
        await new Promise<void>((resolve) => pace(bytes, resolve));
      }
    } finally {
      await iterator.close();
    }
  }

  /** Returns the size of all tables, which keep deleted rows until LevelDB merges them. */
  tableBytes(): Promise<number> {
    return this.#read(() => this.#opened.approximateSize(BEFORE_KEYS, BEYOND_KEYS));
  }

  /** Writes all changes or none. With `sync` they are durable afterwards: see the class. */
  write(changes: Change[], options: { readonly sync: boolean }): Promise<void> {
    // A chained batch is a little faster, but keeps its copy of the rows until a full garbage collection.
    return this.#jobs.run(() => this.#opened.batch(changes, options));
  }

  /** Moves everything written so far from LevelDB's log into tables, which are synced. */
  async flush(): Promise<void> {
    // Compaction first flushes the memtable, and a range past the last key leaves nothing else to do.
    await this.#jobs.run(() => this.#opened.compactRange(BEYOND_KEYS, BEYOND_KEYS));
    // Compaction does not report errors, but every write after a failure fails. The lowest key is used because a table
    // spanning from the meta row to the highest key would be merged with all pages.
    await this.write([{ type: "del", key: BEFORE_KEYS }], { sync: false });
  }

  get #opened(): Level {
    if (this.#level === undefined) throw new DamagedFilesError("The checkpoint's files are not open");
    return this.#level;
  }

  async #read<T>(job: () => Promise<T>): Promise<T> {
    try {
      return await this.#jobs.run(job);
    } catch (error) {
      throw new DamagedFilesError(`LevelDB cannot read its files: ${textOf(error)}`, { cause: error });
    }
  }

  /** LevelDB creates a new store if CURRENT is missing, even when other files exist. */
  async #checkFiles(): Promise<void> {
    const names = await readdir(this.#path).catch((error: unknown): string[] => {
      if ((error as NodeJS.ErrnoException).code === "ENOENT") return [];
      throw error;
    });
    const data = names.find((name) => /\.(?:ldb|sst|log)$/.test(name));
    if (data !== undefined && !names.includes("CURRENT"))
      throw new DamagedFilesError(`The CURRENT file is missing, although ${data} exists`);
    await settleManifest(this.#path, names).catch((error: unknown) => {
      // LevelDB runs into the same unreadable file, and `openError` classifies that.
      if ((error as NodeJS.ErrnoException).syscall !== "read") throw error;
    });
  }
}

/** Converts a Buffer to a plain Uint8Array, because callers expect `slice` to copy. */
function plain(bytes: Uint8Array): Uint8Array {
  return new Uint8Array(bytes.buffer, bytes.byteOffset, bytes.byteLength);
}

function openError(path: string, error: unknown): Error {
  const cause = (error as Error).cause ?? error;
  const code = (cause as { readonly code?: string }).code;
  if (code === "LEVEL_LOCKED")
    return new ConcordError("CONCORD_DATA_DIR_LOCKED", `Checkpoint "${path}" is in use by another process`, { cause });
  const machine = /No space left|Disk quota|Permission denied|Read-only file system|Too many open files/;
  if (machine.test(textOf(cause)))
    return new ConcordError("CONCORD_STORAGE_FAILED", `Cannot open checkpoint "${path}": ${textOf(cause)}`, { cause });
  return new DamagedFilesError(`LevelDB cannot open its files: ${textOf(cause)}`, { cause });
}

function textOf(error: unknown): string {
  const text = error instanceof Error ? error.message : String(error);
  return error instanceof Error && error.cause !== undefined ? `${text}: ${textOf(error.cause)}` : text;
}
