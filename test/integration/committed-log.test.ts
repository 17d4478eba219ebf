import type { Readable } from "node:stream";
import { afterEach, beforeEach, expect, test } from "vitest";
import { AdminClient } from "../../node/client/admin-client.ts";
import { connect } from "../../node/client/connect.ts";
import { decodeEntry } from "../../node/codec/entry-data.ts";
import { type LogMark, type LogRecord, LogStreamDecoder } from "../../node/codec/log-stream.ts";
import { CHANNELS } from "../../node/observability/channels.ts";
import type { Checkpointed } from "../../node/observability/events.ts";
import { SILENT_LOGGER } from "../support/silent-logger.ts";
import { ServerCluster } from "../support/server-cluster.ts";

let cluster: ServerCluster;
let admin: AdminClient;

beforeEach(async () => {
  cluster = await ServerCluster.start(SILENT_LOGGER, ["--snapshot-count=1000", "--shutdown-timeout=1h"]);
  admin = new AdminClient(cluster.urls[0]!);
});

afterEach(async () => {
  await admin.close();
  await cluster.stop();
});

/** Reads records until `isExpected` accepts a mark. */
async function readUntil(stream: Readable, isExpected: (mark: LogMark) => boolean): Promise<readonly LogRecord[]> {
  const decoder = new LogStreamDecoder();
  const records: LogRecord[] = [];
  for await (const chunk of stream as AsyncIterable<Buffer>) {
    records.push(...decoder.push(chunk));
    const last = records.at(-1);
    if (last?.type === "mark" && isExpected(last.mark)) return records;
  }
  throw new Error("The log ended");
}

test("any member streams the log after an entry, reports the cluster's progress, and keeps streaming", async () => {
  await using store = await connect({ endpoints: cluster.urls });
  const { appliedIndex: after } = await admin.status();
  const { revision } = await store.put("a", "1");
  const stream = await admin.log(after);
  const requestedAt = Date.now();
  const reading = readUntil(stream, (mark) => mark.revision > revision && mark.wallTimeMs > requestedAt + 500);
  await store.put("b", "2");
  const records = await reading;
  const entries = records.flatMap((record) => (record.type === "entries" ? record.entries : []));
  expect(entries.map(({ index }) => index)).toEqual(entries.map((_, at) => after + 1 + at));
  const commands = entries.filter(({ data }) => data.length > 0).map(({ data }) => decodeEntry(data).command);
  const keys = commands.flatMap((command) => (command.type === "put" ? Buffer.from(command.key).toString() : []));
  expect(keys).toEqual(["a", "b"]);
});

test("a shutdown does not wait for the end of a stream that follows the log", async () => {
  const stream = await admin.log((await admin.status()).appliedIndex);
  stream.on("error", () => undefined).resume();
  await cluster.servers[0]!.drain();
  expect(stream.destroyed).toBe(false);
});

test("a member retains the entries that its last reader may have lost, while others discard them after a checkpoint", async () => {
  await using store = await connect({ endpoints: cluster.urls });
  await using other = new AdminClient(cluster.urls[1]!);
  const { appliedIndex: after } = await admin.status();
  const { revision: lost } = await store.put("sent", "and lost");
  await readUntil(await admin.log(after), (mark) => mark.revision >= lost);
  const checkpoints = new Map<string, number>();
  const listener = (event: unknown): void => {
    const { node, index, step } = event as Checkpointed;
    if (step === "written") checkpoints.set(node.name, index);
  };
  CHANNELS.checkpoint.subscribe(listener);
  try {
    const value = Buffer.alloc(250);
    for (let at = 0; at < 7_000; at += 500) {
      await Promise.all(Array.from({ length: 500 }, (_, more) => store.put(`k${at + more}`, value)));
      // The reader reconnects after every batch, so that it is in time however slow the machine is.
      (await admin.log(after)).on("error", () => undefined).destroy();
    }
    // The checkpoint need not cover the last write: a stall can trigger it early, leaving too little log for another.
    const done = () => ["a", "b"].every((name) => (checkpoints.get(name) ?? 0) >= after + 2_000);
    await expect.poll(done).toBe(true);
  } finally {
    CHANNELS.checkpoint.unsubscribe(listener);
  }
  await expect(other.log(after)).rejects.toMatchObject({ code: "CONCORD_COMPACTED" });
  const { revision } = await admin.status();
  const records = await readUntil(await admin.log(after), (mark) => mark.revision === revision);
  expect(records.flatMap((record) => (record.type === "entries" ? record.entries : [])).length).toBeGreaterThan(6_999);
});
