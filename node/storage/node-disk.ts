import {
  close,
  closeSync,
  constants,
  existsSync,
  fdatasync,
  fdatasyncSync,
  fstatSync,
  fsync,
  fsyncSync,
  mkdirSync,
  open,
  openSync,
  readdirSync,
  readFileSync,
  rename,
  renameSync,
  rmSync,
  unlink,
  write,
  writeSync,
} from "node:fs";
import { dirname } from "node:path";
import type { Disk, DiskFile } from "./disk.ts";

type Done = (error: Error | undefined) => void;

/** Fake timers do not wait for the thread pool, so writes are synchronous while a test controls the time. */
interface Clock {
  readonly isFaked: boolean;
  defer(callback: () => void): void;
}

/** The real file system. Slow operations at run time go through the thread pool. */
export class NodeDisk implements Disk {
  readonly #clock: Clock | undefined;

  constructor(clock?: Clock) {
    this.#clock = clock;
  }

  list(directory: string): string[] {
    try {
      return readdirSync(directory).sort();
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code === "ENOENT") return [];
      throw error;
    }
  }

  exists(path: string): boolean {
    return existsSync(path);
  }

  readFile(path: string): Uint8Array {
    // Return a plain Uint8Array, because a Buffer's `slice` does not copy.
    const { buffer, byteOffset, length } = readFileSync(path);
    return new Uint8Array(buffer, byteOffset, length);
  }

  makeDirectory(path: string): void {
    const topmost = mkdirSync(path, { recursive: true, mode: 0o700 });
    // Sync every ancestor to make the whole path durable. A killed process may have left any of them unsynced.
    for (let named = path; named !== dirname(named); named = dirname(named)) {
      try {
        this.syncDirectory(dirname(named));
      } catch (error) {
        // A directory that was there before may be unreadable, or on a file system without syncs.
        if (topmost !== undefined && named.length >= topmost.length) throw error;
      }
    }
  }

  writeFileDurably(path: string, bytes: Uint8Array): void {
    const descriptor = openSync(path, "w", 0o600);
    try {
      writeFully(descriptor, bytes, 0);
      fsyncSync(descriptor);
    } finally {
      closeSync(descriptor);
    }
    this.syncDirectory(dirname(path));
  }

  renameDurably(from: string, to: string): void {
    renameSync(from, to);
    for (const directory of new Set([dirname(from), dirname(to)])) this.syncDirectory(directory);
  }

  remove(path: string): void {
    rmSync(path, { recursive: true });
  }

  syncDirectory(path: string): void {
    const descriptor = openSync(path, "r");
    try {
      fsyncSync(descriptor);
    } finally {
      closeSync(descriptor);
    }
  }

  open(path: string): DiskFile {
    return new NodeDiskFile(path, this.#clock);
  }

  renameAndSync(from: string, to: string, done: Done): void {
    rename(from, to, (error) => {
      const directories = new Set([dirname(from), dirname(to)]);
      if (error === null) syncDirectories([...directories], done);
      else done(error);
    });
  }

  removeAndSync(path: string, done: Done): void {
    unlink(path, (error) => {
      if (error === null) syncDirectories([dirname(path)], done);
      else done(error);
    });
  }
}

class NodeDiskFile implements DiskFile {
  readonly path: string;
  readonly #clock: Clock | undefined;
  readonly #descriptor: number;
  /** A write to this descriptor returns when it is durable, which takes one trip to the thread pool instead of two. */
  #syncingDescriptor: number | undefined;
  /** Bytes of `writeSync` or of an earlier process may be unsynced, and the syncing descriptor would not cover them. */
  #isDirty = true;

  constructor(path: string, clock: Clock | undefined) {
    this.path = path;
    this.#clock = clock;
    try {
      this.#descriptor = openSync(path, "r+");
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== "ENOENT") throw error;
      this.#descriptor = openSync(path, "wx+", 0o600);
    }
    try {
      // Elsewhere O_DSYNC is weaker than the sync of Node.js: on macOS, for example, it leaves data in the drive's
      // cache.
      if (process.platform === "linux")
        this.#syncingDescriptor = openSync(path, constants.O_WRONLY | constants.O_DSYNC);
    } catch (error) {
      closeSync(this.#descriptor);
      throw error;
    }
  }

  size(): number {
    return fstatSync(this.#descriptor).size;
  }

  writeSync(bytes: Uint8Array, position: number): void {
    this.#isDirty = true;
    writeFully(this.#descriptor, bytes, position);
  }

  syncSync(): void {
    fdatasyncSync(this.#descriptor);
    this.#isDirty = false;
  }

  writeAndSync(bytes: readonly Uint8Array[], position: number, done: Done): void {
    if (this.#clock?.isFaked === true) {
      const error = this.#writeBlocking(bytes, position);
      this.#clock.defer(() => done(error));
      return;
    }
    if (this.#syncingDescriptor !== undefined && !this.#isDirty) {
      writeAll(this.#syncingDescriptor, bytes, position, done);
      return;
    }
    this.#isDirty = false;
    writeAll(this.#descriptor, bytes, position, (error) => {
      if (error === undefined) fdatasync(this.#descriptor, (failure) => done(failure ?? undefined));
      else done(error);
    });
  }

  #writeBlocking(bytes: readonly Uint8Array[], position: number): Error | undefined {
    try {
      this.writeSync(Buffer.concat(bytes), position);
      this.syncSync();
      return undefined;
    } catch (error) {
      return error as Error;
    }
  }

  close(): void {
    if (this.#syncingDescriptor !== undefined) closeSync(this.#syncingDescriptor);
    closeSync(this.#descriptor);
  }
}

/** A write may take fewer bytes than it was given, so this continues until all chunks are written. */
function writeAll(descriptor: number, chunks: readonly Uint8Array[], position: number, done: Done): void {
  const [bytes = new Uint8Array(0), ...rest] = chunks;
  write(descriptor, bytes, 0, bytes.length, position, (error, written) => {
    if (error !== null) done(error);
    else if (written === bytes.length && rest.length === 0) done(undefined);
    else if (written === bytes.length) writeAll(descriptor, rest, position + written, done);
    else if (written === 0) done(new Error(`The disk wrote 0 of ${bytes.length} bytes at position ${position}`));
    else writeAll(descriptor, [bytes.subarray(written), ...rest], position + written, done);
  });
}

function writeFully(descriptor: number, bytes: Uint8Array, position: number): void {
  for (let at = 0; at < bytes.length;) {
    const written = writeSync(descriptor, bytes, at, bytes.length - at, position + at);
    if (written === 0) throw new Error(`The disk wrote 0 of ${bytes.length - at} bytes at position ${position + at}`);
    at += written;
  }
}

function syncDirectories(paths: readonly string[], done: Done): void {
  const [path, ...rest] = paths;
  if (path === undefined) {
    done(undefined);
    return;
  }
  open(path, "r", (openError, descriptor) => {
    if (openError !== null) {
      done(openError);
      return;
    }
    fsync(descriptor, (error) => {
      close(descriptor, () => {
        if (error === null) syncDirectories(rest, done);
        else done(error);
      });
    });
  });
}
