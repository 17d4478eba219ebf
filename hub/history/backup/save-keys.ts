import { invariant } from "../../../common/assert.ts";
import { mapInParallel } from "../../../common/concurrency.ts";
import { ConcordError } from "../../../common/errors.ts";
import type { Folder } from "../../../common/objects/location.ts";
import { despiteCompaction } from "../../../node/client/store/pages.ts";
import { Concord } from "../../../node/index.ts";
import { ConcordJournal } from "../../journal/concord-journal.ts";
import { type Identity, readIdentity } from "../keys/identity.ts";
import { type Entry, rowsBelow, rowsDespiteCompaction } from "../moving/copy.ts";
import { prefixOf } from "../moving/journal.ts";
import { feedPositionOf, partitionName, putFeedPosition, putStart, startOf } from "../partition/positions.ts";
import type { Services } from "../partition/services.ts";
import { type SavedFile, SNAPSHOT, writeKeys } from "./layout.ts";

/** Returns the end of a partition's durable entries, as its owner knows it. */
export type JournalEnd = (number: number) => Promise<number>;

/** Saves the store's part of a history, and returns the files that it has written. */
export async function saveKeys(services: Services, target: Folder, endOf: JournalEnd): Promise<SavedFile[]> {
  const { store, prefix } = services;
  const identity = await readIdentity(store, prefix);
  invariant(identity !== undefined, "An open history must have an identity");
  // The positions are read first. An older position only repeats changes, but a newer one would skip some.
  const journal = identity.kafka === undefined ? undefined : await journalAsKeys(services, identity, endOf);
  if (store instanceof Concord) {
    await services.erasures.purge?.compactErased();
    const { bytes, sha256 } = await store.backup(target.name + SNAPSHOT);
    return [{ path: SNAPSHOT, bytes, sha256 }, ...(journal === undefined ? [] : [await writeKeys(target, journal())])];
  }
  let attempts = 0;
  async function* all(): AsyncGenerator<Entry> {
    // The watch receives all writes of the hubs, so the first attempt does without it.
    yield* (attempts += 1) === 1 ? rowsBelow(store, prefix) : rowsDespiteCompaction(store, prefix);
    yield* journal?.() ?? [];
  }
  try {
    return [await despiteCompaction(() => writeKeys(target, all()))];
  } catch (cause) {
    if (!ConcordError.is(cause) || cause.code !== "CONCORD_COMPACTED") throw cause;
    const message =
      "The cluster kept compacting its newest changes while the backup read the hub's keys. " +
      "Raise its --auto-compaction-retention or its quota";
    throw new ConcordError("CONCORD_UNHEALTHY", message, { cause });
  }
}

/**
 * Converts a Kafka journal to the keys of a next-generation journal in the store, so that a restore needs no topic. The
 * entries keep their numbers, so the positions stay valid.
 */
async function journalAsKeys(
  services: Services,
  identity: Identity,
  endOf: JournalEnd,
): Promise<() => AsyncGenerator<Entry>> {
  const { store, prefix } = services;
  const generation = (identity.generation ?? 0) + 1;
  const journalPrefix = prefixOf(prefix, generation);
  const journal = new ConcordJournal(store, `${journalPrefix}journal/`);
  const next = { store, journalPrefix, journal };
  const positions = await mapInParallel([...Array(identity.partitions).keys()], async (number) => ({
    number,
    start: await startOf(services, number),
    feed: await feedPositionOf(services, number),
  }));
  return async function* () {
    for (const { number, start, feed } of positions) {
      const name = partitionName(number);
      const end = await endOf(number);
      if (start < end)
        for await (const { at, entry } of services.journal.read(name, start, new AbortController().signal)) {
          if (at < end) yield { key: journal.entryKey(name, at), value: entry };
          if (at >= end - 1) break;
        }
      yield { key: journal.endKey(name), value: Buffer.from(String(end)) };
      for (const { key, value } of [
        putStart(next, number, start),
        ...(feed ? [putFeedPosition(next, number, feed)] : []),
      ])
        yield { key: Buffer.from(key).toString(), value };
    }
    const moved: Identity = { ...identity, generation, kafka: undefined };
    yield { key: `${prefix}identity`, value: Buffer.from(JSON.stringify(moved)) };
  };
}
