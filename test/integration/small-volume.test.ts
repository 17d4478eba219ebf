import { join } from "node:path";
import { afterEach, beforeEach, expect, test } from "vitest";
import { loadConfiguration } from "../../node/config/load.ts";
import { ConfigurationSource } from "../../node/config/source.ts";
import { SILENT_LOGGER } from "../support/silent-logger.ts";
import { NodeServer } from "../../node/server.ts";
import { freeUrl } from "../support/free-port.ts";
import { RestKv } from "../support/rest-kv.ts";
import { temporaryFolder } from "../support/folder.ts";

// These tests run a member without a configured quota on a small disk.

const MIB = 1 << 20;
let directory: string;
let url: string;
let diskBytes: number;
let source: ConfigurationSource;
let server: NodeServer;

beforeEach(async () => {
  directory = temporaryFolder();
  url = await freeUrl();
  diskBytes = 36 * MIB;
  const flags = [
    `--data-dir=${join(directory, "data")}`,
    `--listen-client-urls=${url}`,
    `--listen-peer-urls=${await freeUrl()}`,
    "--compress-values-over=0",
  ];
  source = new ConfigurationSource(() => loadConfiguration(flags, {}, { diskBytes: () => diskBytes }));
  server = new NodeServer(source, SILENT_LOGGER);
  await server.start();
  await server.ready();
});

afterEach(() => server.stop());

async function fill(kv: RestKv): Promise<number> {
  for (let at = 0; at < 100; at += 1) {
    const rejected = await kv.put(`fill/${at}`, "x".repeat(200_000)).then(
      () => undefined,
      (error: unknown) => error,
    );
    if (rejected === undefined) continue;
    expect(rejected).toMatchObject({ code: "CONCORD_NO_SPACE" });
    return at;
  }
  throw new Error("Everything was taken");
}

const takesWrites = (kv: RestKv): Promise<void> =>
  expect
    .poll(() =>
      kv.put("again", "1").then(
        () => true,
        () => false,
      ),
    )
    .toBe(true);

test("a member rejects writes before its disk is full, and accepts them again once the disk has grown", async () => {
  await using kv = new RestKv(url);
  expect(await fill(kv)).toBeGreaterThan(3);
  expect((await kv.get("fill/1")).valueText?.length).toBe(200_000);
  diskBytes = 72 * MIB;
  source.check();
  await takesWrites(kv);
  expect(source.configuration.quotaBackendBytes).toBeGreaterThan(11 * MIB);
});

test("a member accepts writes again once keys are deleted and the history is compacted", async () => {
  await using kv = new RestKv(url);
  const filled = await fill(kv);
  for (let at = 0; at < filled; at += 1) await kv.delete(`fill/${at}`);
  const { revision } = (await (await fetch(`${url}/api/v1/status`)).json()) as { revision: number };
  const compacted = await fetch(`${url}/v3/kv/compaction`, { method: "POST", body: JSON.stringify({ revision }) });
  expect(compacted.status).toBe(200);
  await takesWrites(kv);
});
