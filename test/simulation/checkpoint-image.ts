import type {
  CheckpointFactory,
  CheckpointMeta,
  CheckpointStore,
  CheckpointWriter,
  Page,
} from "../../node/storage/checkpoint-store.ts";

interface Committed {
  readonly meta: CheckpointMeta;
  readonly pages: ReadonlyMap<number, Uint8Array>;
}

/**
 * The committed checkpoints of one disk, by directory. A store cannot be read while its member has it open, so the
 * image follows what the member loads and commits.
 */
export class CheckpointImage {
  readonly #directories: Map<string, Committed>;

  constructor(original?: CheckpointImage) {
    this.#directories = new Map(original === undefined ? [] : original.#directories);
  }

  follow(factory: CheckpointFactory): CheckpointFactory {
    return {
      ...factory,
      open: (directory, done) =>
        factory.open(directory, (error, store) => done(error, store && this.#followStore(directory, store))),
      destroy: (directory, done) =>
        factory.destroy(directory, (error) => {
          if (error === undefined) this.#directories.delete(directory);
          done(error);
        }),
    };
  }

  /** Writes all checkpoints with a factory that completes each call at once. */
  writeTo(factory: CheckpointFactory): void {
    const ignore = (): void => undefined;
    for (const [directory, { meta, pages }] of this.#directories)
      factory.open(directory, (_error, store) => {
        const writer = store?.begin();
        writer?.put(
          Array.from(pages, ([number, bytes]) => ({ number, bytes })),
          ignore,
        );
        writer?.commit(meta, ignore);
        store?.close(ignore);
      });
  }

  clear(): void {
    this.#directories.clear();
  }

  #followStore(directory: string, store: CheckpointStore): CheckpointStore {
    return {
      load: (onPages, done) => {
        const pages = new Map<number, Uint8Array>();
        store.load(
          (batch) => {
            copyPages(batch, pages);
            onPages(batch);
          },
          (result) => {
            if (result.type === "loaded") this.#directories.set(directory, { meta: copyMeta(result.meta), pages });
            else this.#directories.delete(directory);
            done(result);
          },
        );
      },
      verify: (done, pace) => store.verify(done, pace),
      begin: () => this.#followWriter(directory, store.begin()),
      bytes: () => store.bytes(),
      usedBytes: () => store.usedBytes(),
      close: (done) => store.close(done),
    };
  }

  #followWriter(directory: string, writer: CheckpointWriter): CheckpointWriter {
    const pages = new Map(this.#directories.get(directory)?.pages);
    return {
      put: (batch, done) => {
        copyPages(batch, pages);
        writer.put(batch, done);
      },
      remove: (numbers, done) => {
        for (const number of numbers) pages.delete(number);
        writer.remove(numbers, done);
      },
      commit: (meta, done) => {
        const committed = { meta: copyMeta(meta), pages };
        writer.commit(meta, (error) => {
          if (error === undefined) this.#directories.set(directory, committed);
          done(error);
        });
      },
      abort: () => writer.abort(),
    };
  }
}

function copyPages(batch: readonly Page[], pages: Map<number, Uint8Array>): void {
  for (const { number, bytes } of batch) pages.set(number, new Uint8Array(bytes));
}

function copyMeta({ snapshot, machine }: CheckpointMeta): CheckpointMeta {
  return { snapshot, machine: new Uint8Array(machine) };
}
