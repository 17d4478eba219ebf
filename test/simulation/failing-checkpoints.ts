import { ConcordError } from "../../common/errors.ts";
import type { CheckpointFactory, CheckpointStore, CheckpointWriter } from "../../node/storage/checkpoint-store.ts";

interface Failures {
  /** Decides whether the next write fails. */
  readonly fails: () => boolean;
  readonly later: (run: () => void) => void;
}

/** Wraps checkpoints, so that their writes fail with the disk that they share with the log. */
export function failingCheckpoints(factory: CheckpointFactory, failures: Failures): CheckpointFactory {
  return {
    ...factory,
    open: (directory, done) =>
      factory.open(directory, (error, store) => done(error, store && failing(store, failures))),
  };
}

function failing(store: CheckpointStore, { fails, later }: Failures): CheckpointStore {
  const attempt = (write: () => void, done: (error: Error) => void): void => {
    if (fails()) later(() => done(new ConcordError("CONCORD_STORAGE_FAILED", "The checkpoint cannot be written")));
    else write();
  };
  const wrap = (writer: CheckpointWriter): CheckpointWriter => ({
    put: (pages, done) => attempt(() => writer.put(pages, done), done),
    remove: (numbers, done) => attempt(() => writer.remove(numbers, done), done),
    commit: (meta, done) => attempt(() => writer.commit(meta, done), done),
    abort: () => writer.abort(),
  });
  return {
    load: (onPages, done) => store.load(onPages, done),
    verify: (done, pace) => store.verify(done, pace),
    begin: () => wrap(store.begin()),
    bytes: () => store.bytes(),
    usedBytes: () => store.usedBytes(),
    close: (done) => store.close(done),
  };
}
