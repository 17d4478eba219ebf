import { ConcordError } from "../../../common/errors.ts";
import { invariant } from "../../../common/assert.ts";
import type { CheckpointStore, CheckpointWriter, LoadedCheckpoint, Pace, Page } from "../checkpoint-store.ts";
import { WriterCalls } from "../writer-calls.ts";
import { Mutex } from "../../../common/concurrency.ts";
import type { PagedCheckpoint } from "./paged-checkpoint.ts";
import type { PendingWrite } from "./pending-write.ts";

type Done = (error: Error | undefined) => void;

/** Adapts PagedCheckpoint's promises to CheckpointStore's callbacks and serializes the calls. */
export class LevelCheckpointStore implements CheckpointStore {
  readonly #checkpoint: PagedCheckpoint;
  readonly #onClosed: () => void;
  readonly #calls = new Mutex();
  #writer: WriterCalls | undefined;
  #closed = false;

  /** @param checkpoint must already be open */
  constructor(checkpoint: PagedCheckpoint, onClosed: () => void) {
    this.#checkpoint = checkpoint;
    this.#onClosed = onClosed;
  }

  load(onPages: (pages: readonly Page[]) => void, done: (result: LoadedCheckpoint) => void): void {
    this.#mustBeIdle();
    void this.#calls.run(() => this.#checkpoint.read(onPages)).then(done);
  }

  verify(done: (result: LoadedCheckpoint) => void, pace?: Pace): void {
    this.#mustBeIdle();
    void this.#calls.run(() => this.#checkpoint.readBack(pace)).then(done);
  }

  begin(): CheckpointWriter {
    this.#mustBeIdle();
    const calls = new WriterCalls();
    this.#writer = calls;
    return new LevelCheckpointWriter(this.#checkpoint, this.#calls, calls, {
      closed: () => this.#closed,
      ended: () => (this.#writer = undefined),
    });
  }

  bytes(): number {
    return this.#checkpoint.bytes;
  }

  usedBytes(): number {
    return this.#checkpoint.usedBytes;
  }

  close(done: Done): void {
    const first = !this.#closed;
    this.#closed = true;
    this.#checkpoint.stop();
    const closing = async (): Promise<void> => {
      await this.#checkpoint.close();
      if (first) this.#onClosed();
    };
    complete(this.#calls.run(closing), done);
  }

  #mustBeIdle(): void {
    invariant(!this.#closed, "Checkpoint store was used after close");
    invariant(this.#writer === undefined, "Checkpoint store was used while a writer is open");
  }
}

class LevelCheckpointWriter implements CheckpointWriter {
  readonly #checkpoint: PagedCheckpoint;
  readonly #queue: Mutex;
  readonly #calls: WriterCalls;
  readonly #store: { closed(): boolean; ended(): void };
  #write: PendingWrite | undefined;
  #failure: Error | undefined;

  constructor(
    checkpoint: PagedCheckpoint,
    queue: Mutex,
    calls: WriterCalls,
    store: { closed(): boolean; ended(): void },
  ) {
    this.#checkpoint = checkpoint;
    this.#queue = queue;
    this.#calls = calls;
    this.#store = store;
  }

  put(pages: readonly Page[], done: Done): void {
    this.#calls.enter("put");
    this.#run((write) => this.#checkpoint.put(write, pages), done);
  }

  remove(numbers: readonly number[], done: Done): void {
    this.#calls.enter("remove");
    this.#run((write) => this.#checkpoint.remove(write, numbers), done);
  }

  commit(...[meta, done]: Parameters<CheckpointWriter["commit"]>): void {
    this.#calls.enter("commit");
    this.#run(
      async (write) => {
        await this.#checkpoint.commit(write, meta);
        // Cleanup runs before the next call. The caller need not wait for it, and the next write retries if it fails.
        void this.#queue.run(() => this.#checkpoint.settle(write));
      },
      (error) => {
        if (error === undefined && this.#calls.end()) this.#store.ended();
        done(error);
      },
    );
  }

  abort(): void {
    if (!this.#calls.end()) return;
    this.#store.ended();
    void this.#queue.run(async () => {
      if (this.#write !== undefined) await this.#checkpoint.discard(this.#write);
    });
  }

  #run(work: (write: PendingWrite) => Promise<void>, done: Done): void {
    const closed = this.#store.closed();
    const attempt = async (): Promise<void> => {
      if (closed) throw new ConcordError("CONCORD_STOPPED", "The checkpoint store was closed");
      if (this.#failure !== undefined) throw this.#failure;
      try {
        this.#write ??= await this.#checkpoint.begin();
        await work(this.#write);
      } catch (error) {
        this.#failure = error as Error;
        throw error;
      }
    };
    complete(this.#queue.run(attempt), (error) => {
      this.#calls.leave();
      done(error);
    });
  }
}

function complete(result: Promise<void>, done: Done): void {
  void result.then(
    () => done(undefined),
    (error: unknown) => done(error as Error),
  );
}
