import { LRUCache } from "lru-cache";
import { readBytes, writeBytes } from "../../../common/objects/folder-bytes.ts";
import { type Folder, isMissing } from "../../../common/objects/location.ts";
import { ConcordError } from "../../../common/errors.ts";
import { afterPolling } from "../../../common/event-loop.ts";
import type { PersonKey } from "../keys/keys.ts";
import { CallerQueues } from "../../load/caller-queues.ts";
import { fitted, MEMORY_BYTES } from "../../load/memory.ts";
import { footerBytes } from "./footer.ts";
import { ParquetFile, readSummary } from "./format.ts";
import { messagesFolder, type StoredFile } from "./layout.ts";
import type { Period } from "./select.ts";
import { BLOCK_ROWS, Summary } from "./summary.ts";
import { Watchdog } from "./watchdog.ts";

const CACHE_BYTES = 64 * 1024 * 1024;
/** The largest file must fit, or every block of it would be read again. */
const CACHE_BYTES_MIN = 24 * 1024 * 1024;
/** This falls with the square of the memory, so that the late receipts of a campaign do not fill a small hub. */
const CACHED_FILES = fitted(fitted(32_768));
/** The memory that is reserved for each file being loaded, because its size is unknown until it has been read. */
const MEMORY_PER_LOAD_BYTES = 64 * 1024 * 1024;
/** Most footers are shorter, so one request is enough. */
const FOOTER_GUESS_BYTES = 128 * 1024;

export const isDamaged = (error: unknown): boolean =>
  ConcordError.is(error) && error.code === "CONCORD_STORAGE_DAMAGED";

export function ignoreDamage(error: unknown): undefined {
  if (!isDamaged(error)) throw error;
}

/** Reads and writes people's Parquet files. The rows under a name never change, so the caches cannot be stale. */
export class ParquetFiles {
  /** The paths of the files that were missing, or whose last read found damage. */
  readonly damaged = new Set<string>();
  readonly #folder: Folder;
  readonly #watchdog: Watchdog;
  readonly #loads = new CallerQueues(MEMORY_BYTES);
  readonly #summaries = new Cache<Summary>((summary) => summary.memoryBytes);
  readonly #contents = new Cache<ParquetFile>(({ summary: { size } }) => 10_000 + 2 * size.bytes + 200 * size.rows);
  /** The small files that a read of their footer has just returned whole. A read of their rows often follows at once. */
  readonly #undecoded = new Map<string, Buffer>();

  constructor(folder: Folder) {
    this.#folder = folder;
    this.#watchdog = new Watchdog(folder.name);
  }

  list({ id }: PersonKey): Promise<readonly string[]> {
    return this.#watchdog.watch(() => this.#folder.list(messagesFolder(id)));
  }

  async summary(key: PersonKey, file: StoredFile): Promise<Summary> {
    if (file.isLost) return Summary.EMPTY;
    const path = pathOf(key, file.name);
    const readEnd = async (bytes: number): Promise<Buffer> =>
      Buffer.from(await this.#watchdog.watch(() => this.#folder.readEnd(path, bytes)));
    return this.#summaries.get(path, () =>
      this.#checked(path, async () => {
        // A conversion can replace the file between two reads, so each one is checked for the whole footer.
        for (let bytes = FOOTER_GUESS_BYTES; ;) {
          const end = await readEnd(bytes);
          if (end.length < bytes) {
            // The bytes of a damaged file are not kept, because they would hide its repair.
            const summary = readSummary(end, file.name, key.cipher);
            this.#undecoded.set(path, end);
            void afterPolling().then(() => this.#undecoded.delete(path));
            return summary;
          }
          if (footerBytes(end) <= bytes) return readSummary(end, file.name, key.cipher);
          bytes = footerBytes(end);
        }
      }).catch(async (error: unknown) => {
        if (!ConcordError.is(error) || error.code !== "CONCORD_DATA_NEWER") throw error;
        // An unknown format number may be corruption, so verify the checksum.
        return (await this.content(key, file)).summary;
      }),
    );
  }

  cachedSummary(key: PersonKey, { name }: StoredFile): Summary | undefined {
    return this.#summaries.peek(pathOf(key, name));
  }

  content(key: PersonKey, { name }: StoredFile): Promise<ParquetFile> {
    const path = pathOf(key, name);
    return this.#contents.get(path, async () => {
      const known = this.#undecoded.get(path);
      const read = async (): Promise<ParquetFile> =>
        new ParquetFile(
          known ?? (await this.#watchdog.watch((progress) => readBytes(this.#folder, path, progress))),
          name,
          key.cipher,
          (cause) => this.#errorOf(path, cause),
        );
      await this.#loads.enter("", MEMORY_PER_LOAD_BYTES);
      const file = await this.#checked(path, read).finally(() => this.#loads.leave("", MEMORY_PER_LOAD_BYTES));
      this.damaged.delete(path);
      return file;
    });
  }

  /** Reads the file from storage again, because the cache would hide damage that has happened since. */
  verified(key: PersonKey, file: StoredFile): Promise<ParquetFile> {
    this.#uncache(pathOf(key, file.name));
    return this.content(key, file);
  }

  /**
   * Reads a file without checking or caching it. For a large file outside the period, it reads only the footer and
   * returns undefined.
   */
  uncached(key: PersonKey, { name }: StoredFile, period: Period): Promise<Uint8Array | undefined> {
    const path = pathOf(key, name);
    const read = async (progress: () => void): Promise<Uint8Array | undefined> => {
      const bytes = await this.#folder.readEnd(path, FOOTER_GUESS_BYTES);
      if (bytes.length < FOOTER_GUESS_BYTES) return bytes;
      return isOutside(Buffer.from(bytes), name, key, period) ? undefined : readBytes(this.#folder, path, progress);
    };
    return this.#checked(path, () => this.#watchdog.watch(read));
  }

  /**
   * Returns the path of a small local file, so that a worker thread can read it directly, which is several times
   * cheaper.
   */
  localPath(key: PersonKey, { name, first, last }: StoredFile): string | undefined {
    return this.#folder.isLocal === true && last - first < BLOCK_ROWS
      ? this.#folder.name + pathOf(key, name)
      : undefined;
  }

  /** Records damage that the caller has found in a file. Returns the error for the reader. */
  damage(key: PersonKey, name: string, cause: Error): unknown {
    return this.#errorOf(pathOf(key, name), cause);
  }

  reportMissing(key: PersonKey, name: string): void {
    this.damaged.add(pathOf(key, name));
  }

  isKnownDamaged(key: PersonKey, { name }: StoredFile): boolean {
    return this.damaged.has(pathOf(key, name));
  }

  write(key: PersonKey, { name }: StoredFile, bytes: Uint8Array): Promise<void> {
    return writeBytes(this.#folder, pathOf(key, name), bytes);
  }

  async remove(key: PersonKey, name: string): Promise<void> {
    await this.#folder.location(pathOf(key, name)).remove();
    this.forget(key, name);
  }

  /** Syncs the directory of a person's files, so that its current entries survive a power cut. */
  async sync({ id }: PersonKey): Promise<void> {
    await this.#folder.sync?.(messagesFolder(id));
  }

  forget(key: PersonKey, name: string): void {
    this.#uncache(pathOf(key, name));
    this.damaged.delete(pathOf(key, name));
  }

  #uncache(path: string): void {
    this.#undecoded.delete(path);
    this.#summaries.delete(path);
    this.#contents.delete(path);
  }

  async #checked<Result>(path: string, read: () => Promise<Result>): Promise<Result> {
    try {
      return await read();
    } catch (cause) {
      throw this.#errorOf(path, cause);
    }
  }

  /** Records a file as damaged, unless the cause lies elsewhere. Returns the error for the reader. */
  #errorOf(path: string, cause: unknown): unknown {
    if (ConcordError.is(cause) && !isMissing(cause)) return cause;
    // A file is also missing when a flush has just replaced it. The reader then tries its successor.
    if (!isMissing(cause)) this.damaged.add(path);
    const problem = isMissing(cause) ? "is missing" : `is damaged: ${(cause as Error).message}`;
    return new ConcordError(
      "CONCORD_STORAGE_DAMAGED",
      `The file "${this.#folder.name}${path}" ${problem}. Restore it from a backup, or see "Damaged files" in docs/hub/storage.md`,
      { cause },
    );
  }
}

const pathOf = ({ id }: PersonKey, name: string): string => messagesFolder(id) + name;

/**
 * Returns whether a file has no messages in a period. It uses the authenticated summary, because corrupt Parquet
 * statistics would silently hide messages.
 */
function isOutside(end: Buffer, name: string, { cipher }: PersonKey, { sinceMs, untilMs }: Period): boolean {
  try {
    const { oldestMs, newestMs } = readSummary(end, name, cipher);
    return newestMs < sinceMs || oldestMs >= untilMs;
  } catch {
    // The footer is longer than `end`, or damaged. Reading the whole file will show which.
    return false;
  }
}

/** Keeps recently used values within a size, and loads each value once however many callers wait for it. */
class Cache<Value extends object> {
  readonly #values: LRUCache<string, Value>;
  readonly #loading = new Map<string, Promise<Value>>();

  constructor(bytesOf: (value: Value) => number) {
    const maxSize = Math.max(fitted(CACHE_BYTES), CACHE_BYTES_MIN);
    // The option `max` would allocate all slots at once.
    const bytesMin = Math.ceil(maxSize / CACHED_FILES);
    this.#values = new LRUCache({ maxSize, sizeCalculation: (value) => Math.max(bytesOf(value), bytesMin) });
  }

  async get(key: string, load: () => Promise<Value>): Promise<Value> {
    const known = this.#values.get(key) ?? this.#loading.get(key);
    if (known !== undefined) return known;
    const loading = load();
    this.#loading.set(key, loading);
    try {
      const value = await loading;
      this.#values.set(key, value);
      return value;
    } finally {
      this.#loading.delete(key);
    }
  }

  peek(key: string): Value | undefined {
    return this.#values.peek(key);
  }

  delete(key: string): void {
    this.#values.delete(key);
  }
}
