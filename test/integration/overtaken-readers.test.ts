import { randomBytes } from "node:crypto";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { fileLocation } from "../../common/objects/file-location.ts";
import { verifySnapshotFile } from "../../node/backup/snapshot-file.ts";
import { Concord } from "../../node/index.ts";
import { ConcordNode } from "../../node/runtime/node.ts";
import { scan } from "../../node/transfer/read-keys.ts";
import { temporaryFolder } from "../support/folder.ts";

// In these tests, a burst of writes has the history compacted early while something reads an older revision.

const QUOTA_BYTES = 2_000_000;
const KEYS = 1_200;
const VALUE = randomBytes(30_000);

let store: Concord;

beforeEach(async () => {
  store = await Concord.open({ memory: true, quotaBytes: QUOTA_BYTES });
  await Promise.all(Array.from({ length: KEYS }, (_, at) => store.put(`rows/${at}`, "1".repeat(500))));
});

afterEach(async () => {
  vi.restoreAllMocks();
  await store.close();
});

/** Writes more than the quota, and waits until the store is within it again. */
async function burst(): Promise<void> {
  for (let bytes = 0; bytes < QUOTA_BYTES; bytes += VALUE.length) await store.put("hot", VALUE);
  await expect.poll(() => store.status().databaseBytes).toBeLessThan(QUOTA_BYTES);
}

/** Runs a burst before each query that continues at an earlier revision, and returns the spy that does so. */
function overtakePages() {
  const query = Reflect.get(ConcordNode.prototype, "query");
  return vi.spyOn(ConcordNode.prototype, "query").mockImplementation(async function (this: ConcordNode, ...request) {
    if (request[0].revision > 0) await burst();
    return query.apply(this, request);
  });
}

test("a backup whose reader has stalled is complete, and does not keep the store above its quota", async () => {
  const snapshot = vi.spyOn(ConcordNode.prototype, "snapshot");
  const path = join(temporaryFolder(), "backup");
  await store.backup(path);
  const { revision } = store.status();
  const chunks: Uint8Array[] = [];
  for await (const chunk of (snapshot.mock.contexts[0] as ConcordNode).snapshot())
    if (chunks.push(chunk) === 1) await burst();
  writeFileSync(path, Buffer.concat(chunks));
  expect(await verifySnapshotFile(fileLocation(path))).toMatchObject({ revision, keys: KEYS });
});

test("a watcher that has stopped reading does not keep the store above its quota", async () => {
  const changes = store.watch({ prefix: "" }, { fromRevision: 2 });
  await changes.next();
  await burst();
  await expect(Array.fromAsync(changes)).rejects.toMatchObject({ code: "CONCORD_COMPACTED" });
});

test("a live map loads, and an export completes, although each further page is overtaken", async () => {
  const query = overtakePages();
  using map = await store.live("rows/");
  expect(map.size).toBe(KEYS);
  expect((await scan(store, [{ prefix: "rows/" }], {})).rows).toHaveLength(KEYS);
  expect(query.mock.settledResults.filter(({ type }) => type === "rejected")).toHaveLength(2);
});
