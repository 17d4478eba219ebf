import { ConcordError } from "../../../common/errors.ts";
import { fingerprint, type PageFingerprint, PageSum } from "../../codec/page-hash.ts";
import { invariant } from "../../../common/assert.ts";
import type {
  CheckpointFactory,
  CheckpointMeta,
  CheckpointStore,
  CheckpointWriter,
  LoadedCheckpoint,
  Page,
} from "../checkpoint-store.ts";
import { WriterCalls } from "../writer-calls.ts";

/** Runs a function later. The order in which such functions run is the simulator's choice. */
export type Schedule = (run: () => void) => void;

const DAMAGED = ".damaged";
/** Pages handed out in one batch of a load. */
const LOAD_BATCH_PAGES = 16;

/**
 * The checkpoint directories of one member, in memory: they outlive the stores that are opened on them, as files
 * outlive a process. For tests, the simulator and nodes without a disk.
 *
 * A commit that has not completed may or may not survive a crash; everything before a commit never does.
 */
export class MemoryCheckpoints {
  readonly #schedule: Schedule;
  readonly #directories = new Map<string, Directory>();
  readonly #keepsPages: boolean;
  #process = new Process();

  /** Without `keepsPages`, a checkpoint has only its meta row. */
  constructor(schedule: Schedule, { keepsPages = true } = {}) {
    this.#schedule = schedule;
    this.#keepsPages = keepsPages;
  }

  /** Returns a factory bound to the current simulated process. */
  factory(): CheckpointFactory {
    const process = this.#process;
    return {
      open: (name, done) => this.#later(process, () => this.#open(process, name, done)),
      destroy: (name, done) =>
        this.#later(process, () => {
          if (process.open.has(name)) {
            done(locked(name));
            return;
          }
          this.#directories.delete(name);
          done(undefined);
        }),
      setAside: (name, done) =>
        this.#later(process, () => {
          this.#rename(name, `${name}${DAMAGED}`);
          done(undefined, `${name}${DAMAGED}`);
        }),
      list: () => [...this.#directories.keys()].sort((a, b) => numberOf(a) - numberOf(b)),
    };
  }

  /**
   * Kills the current simulated process: its callbacks never run, and its factories and stores do nothing. With
   * `keepUnfinishedCommits`, in-flight commits reach the disk without being acknowledged.
   */
  crash(options: { readonly keepUnfinishedCommits: boolean }): void {
    this.#process.alive = false;
    for (const directory of this.#directories.values()) {
      if (options.keepUnfinishedCommits) directory.unfinished?.();
      directory.unfinished = undefined;
    }
    this.#process = new Process();
  }

  /** Discards all directories, as if they were moved away. None may be open. */
  setAside(): void {
    invariant(this.#process.open.size === 0, "Cannot move an open checkpoint aside");
    this.#directories.clear();
  }

  /** Page numbers of the last committed checkpoint, ascending. */
  pages(name: string): number[] {
    return [...this.#directory(name).pages.keys()].sort((a, b) => a - b);
  }

  /** Corrupts a page by flipping one bit. */
  flipBit(name: string, page: number, bit: number): void {
    const stored = this.#directory(name).pages.get(page);
    invariant(stored !== undefined && stored.bytes.length > 0, "There is no such page to damage");
    const at = Math.floor(bit / 8) % stored.bytes.length;
    stored.bytes[at] = (stored.bytes[at] ?? 0) ^ (1 << (bit % 8));
  }

  /** Corrupts the checkpoint by dropping a page. */
  losePage(name: string, page: number): void {
    const lost = this.#directory(name).pages.delete(page);
    invariant(lost, "There is no such page to lose");
  }

  /** Corrupts the checkpoint by dropping the meta row. */
  loseMeta(name: string): void {
    this.#directory(name).meta = undefined;
  }

  #rename(from: string, to: string): void {
    const directory = this.#directories.get(from);
    if (directory === undefined) return;
    this.#directories.delete(from);
    this.#directories.set(to, directory);
  }

  #directory(name: string): Directory {
    const directory = this.#directories.get(name);
    invariant(directory !== undefined, "There is no such checkpoint directory");
    return directory;
  }

  #open(process: Process, name: string, done: Parameters<CheckpointFactory["open"]>[1]): void {
    if (process.open.has(name)) {
      done(locked(name), undefined);
      return;
    }
    if (!this.#directories.has(name)) this.#rename(`${name}${DAMAGED}`, name);
    let directory = this.#directories.get(name);
    if (directory === undefined) this.#directories.set(name, (directory = new Directory(this.#keepsPages)));
    process.open.add(name);
    const later = (run: () => void): void => this.#later(process, run);
    done(undefined, new MemoryCheckpointStore(directory, later, () => process.open.delete(name)));
  }

  #later(process: Process, run: () => void): void {
    if (process.alive)
      this.#schedule(() => {
        if (process.alive) run();
      });
  }
}

class Process {
  alive = true;
  readonly open = new Set<string>();
}

interface StoredPage extends PageFingerprint {
  readonly bytes: Uint8Array;
}

/** The simulated on-disk state of one checkpoint. */
class Directory {
  readonly keepsPages: boolean;
  meta: { readonly meta: CheckpointMeta; readonly count: number; readonly hash: bigint } | undefined;
  readonly pages = new Map<number, StoredPage>();
  sum = new PageSum();
  bytes = 0;
  /** Applies the in-flight commit, if there is one. */
  unfinished: (() => void) | undefined;

  constructor(keepsPages: boolean) {
    this.keepsPages = keepsPages;
  }

  replace(number: number, page: StoredPage | undefined): void {
    const old = this.pages.get(number);
    if (old !== undefined) {
      this.sum.subtract(old);
      this.bytes -= old.length;
      this.pages.delete(number);
    }
    if (page === undefined) return;
    this.sum.add(page);
    this.bytes += page.length;
    this.pages.set(number, page);
  }

  check(): LoadedCheckpoint {
    if (this.meta === undefined) {
      if (this.pages.size === 0) return { type: "empty" };
      return { type: "damaged", reason: `The meta row is missing, but there are ${this.pages.size} pages` };
    }
    const { meta, count, hash } = this.meta;
    const sum = new PageSum();
    for (const [number, { bytes, crc }] of this.pages) {
      const found = fingerprint(number, 0, bytes);
      if (found.crc !== crc) return { type: "damaged", reason: `Checksum mismatch in page ${number}` };
      sum.add(found);
    }
    if (this.pages.size !== count)
      return { type: "damaged", reason: `Found ${this.pages.size} pages, but the meta row declares ${count}` };
    if (sum.value !== hash) return { type: "damaged", reason: "The hash of all pages does not match" };
    return { type: "loaded", meta: { snapshot: meta.snapshot, machine: new Uint8Array(meta.machine) } };
  }
}

type Done = (error: Error | undefined) => void;

class MemoryCheckpointStore implements CheckpointStore {
  readonly #directory: Directory;
  readonly #later: Schedule;
  readonly #release: () => void;
  /** Job queue whose head is running. The scheduler may reorder callbacks, but a store's calls must be serial. */
  readonly #jobs: ((finish: () => void) => void)[] = [];
  #writer: WriterCalls | undefined;
  #checked: LoadedCheckpoint | undefined;
  #closed = false;

  constructor(directory: Directory, later: Schedule, release: () => void) {
    this.#directory = directory;
    this.#later = later;
    this.#release = release;
  }

  load(onPages: (pages: readonly Page[]) => void, done: (result: LoadedCheckpoint) => void): void {
    this.#mustBeIdle();
    this.#enqueue((finish) => {
      const pages = [...this.#directory.pages].sort(([a], [b]) => a - b);
      const next = (from: number): void => {
        const batch = pages.slice(from, from + LOAD_BATCH_PAGES);
        if (batch.length === 0) {
          finish();
          done(this.#check());
          return;
        }
        onPages(batch.map(([number, { bytes }]) => ({ number, bytes: new Uint8Array(bytes) })));
        this.#later(() => next(from + batch.length));
      };
      next(0);
    });
  }

  verify(done: (result: LoadedCheckpoint) => void): void {
    this.#mustBeIdle();
    this.#enqueue((finish) => {
      finish();
      done(this.#check());
    });
  }

  begin(): CheckpointWriter {
    this.#mustBeIdle();
    const calls = new WriterCalls();
    this.#writer = calls;
    const changes = new Map<number, StoredPage | undefined>();
    return {
      put: (pages, done) => {
        calls.enter("put");
        const copies = (this.#directory.keepsPages ? pages : []).map(({ number, bytes }) => ({
          ...fingerprint(number, 0, bytes),
          bytes: new Uint8Array(bytes),
        }));
        this.#write(calls, done, () => copies.forEach((page) => changes.set(page.number, page)));
      },
      remove: (numbers, done) => {
        calls.enter("remove");
        const copies = [...numbers];
        this.#write(calls, done, () => copies.forEach((number) => changes.set(number, undefined)));
      },
      commit: (meta, done) => {
        calls.enter("commit");
        this.#commit(calls, changes, meta, done);
      },
      abort: () => {
        if (calls.end()) this.#writer = undefined;
      },
    };
  }

  bytes(): number {
    return this.#checked === undefined ? 0 : this.#directory.bytes;
  }

  usedBytes(): number {
    return this.bytes();
  }

  close(done: Done): void {
    const first = !this.#closed;
    this.#closed = true;
    this.#enqueue((finish) => {
      if (first) this.#release();
      finish();
      done(undefined);
    });
  }

  #write(calls: WriterCalls, done: Done, work: () => void): void {
    const closed = this.#closed;
    this.#enqueue((finish) => {
      const error = closed ? stopped() : this.#writeError();
      if (error === undefined) work();
      calls.leave();
      finish();
      done(error);
    });
  }

  #commit(
    calls: WriterCalls,
    changes: ReadonlyMap<number, StoredPage | undefined>,
    { snapshot, machine }: CheckpointMeta,
    done: Done,
  ): void {
    const directory = this.#directory;
    const meta = { snapshot, machine: new Uint8Array(machine) };
    const closed = this.#closed;
    // A crash may come between the write and its completion.
    directory.unfinished = (): void => {
      if (closed) return;
      for (const [number, page] of changes) directory.replace(number, page);
      directory.meta = { meta, count: directory.pages.size, hash: directory.sum.value };
    };
    this.#enqueue((finish) => {
      const error = closed ? stopped() : this.#writeError();
      if (error === undefined) directory.unfinished?.();
      directory.unfinished = undefined;
      calls.leave();
      if (error === undefined && calls.end()) this.#writer = undefined;
      finish();
      done(error);
    });
  }

  #enqueue(job: (finish: () => void) => void): void {
    this.#jobs.push(job);
    if (this.#jobs.length === 1) this.#runFirst();
  }

  #runFirst(): void {
    this.#later(() =>
      this.#jobs[0]?.(() => {
        this.#jobs.shift();
        if (this.#jobs.length > 0) this.#runFirst();
      }),
    );
  }

  #check(): LoadedCheckpoint {
    this.#checked = this.#directory.check();
    return this.#checked;
  }

  #mustBeIdle(): void {
    invariant(!this.#closed, "Checkpoint store was used after close");
    invariant(this.#writer === undefined, "Checkpoint store was used while a writer is open");
  }

  #writeError(): Error | undefined {
    const { type } = this.#checked ?? this.#check();
    if (type !== "damaged") return undefined;
    return new ConcordError("CONCORD_STORAGE_DAMAGED", "The checkpoint is damaged; it cannot be written to");
  }
}

function numberOf(directory: string): number {
  return Number(/\d+/.exec(directory)?.[0] ?? 0);
}

function stopped(): ConcordError {
  return new ConcordError("CONCORD_STOPPED", "The checkpoint store was closed");
}

function locked(name: string): ConcordError {
  return new ConcordError("CONCORD_DATA_DIR_LOCKED", `Checkpoint "${name}" is already open`);
}
