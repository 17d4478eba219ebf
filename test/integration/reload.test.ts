import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { beforeEach, afterEach, expect, test } from "vitest";
import { AdminClient } from "../../node/client/admin-client.ts";
import { loadConfiguration } from "../../node/config/load.ts";
import { ConfigurationSource } from "../../node/config/source.ts";
import { SILENT_LOGGER } from "../support/silent-logger.ts";
import { NodeServer } from "../../node/server.ts";
import { freeUrl } from "../support/free-port.ts";
import { etcdClient, type EtcdTestClient } from "../support/test-server.ts";
import { RestKv } from "../support/rest-kv.ts";
import { SessionTester } from "../support/session-tester.ts";
import { temporaryFolder } from "../support/folder.ts";

// These tests change the configuration file of a running member.

const FIRST = "max-request-bytes: 1024\nmax-txn-ops: 1\nmax-sessions: 1\nquota-backend-bytes: 100000000\n";
let directory: string;
let url: string;
let source: ConfigurationSource;
let server: NodeServer;
let etcd: EtcdTestClient;

const change = (text: string): void => {
  writeFileSync(join(directory, "concord.yaml"), text);
  source.check();
};
const metric = async (name: string): Promise<string | undefined> =>
  new RegExp(`^${name} (.*)$`, "m").exec(await (await fetch(`${url}/metrics`)).text())?.[1];

beforeEach(async () => {
  directory = temporaryFolder();
  url = await freeUrl();
  writeFileSync(join(directory, "concord.yaml"), FIRST);
  const flags = [
    `--config-file=${join(directory, "concord.yaml")}`,
    `--data-dir=${join(directory, "data")}`,
    `--listen-client-urls=${url}`,
    `--listen-peer-urls=${await freeUrl()}`,
  ];
  source = new ConfigurationSource(() => loadConfiguration(flags, {}));
  server = new NodeServer(source, SILENT_LOGGER);
  await server.start();
  await server.ready();
  etcd = etcdClient(new URL(url).host);
});

afterEach(async () => {
  etcd.close();
  await server.stop();
});

test("a reload changes the limits of every API, and the quota", async () => {
  await using kv = new RestKv(url);
  const large = "x".repeat(2_000);
  const put = { request_put: { key: Buffer.from("k"), value: Buffer.from("v") } };
  const other = { request_put: { key: Buffer.from("l"), value: Buffer.from("v") } };
  const txn = (): Promise<unknown> => etcd.call("KV", "Txn", { success: [put, other] });
  const session = await SessionTester.connect(url);
  await expect(kv.put("k", large)).rejects.toMatchObject({ code: "CONCORD_REQUEST_TOO_LARGE" });
  await expect(txn()).rejects.toMatchObject({ details: "etcdserver: too many operations in txn request" });
  await expect(SessionTester.connect(url)).rejects.toThrow("429");

  change("max-request-bytes: 4096\nmax-txn-ops: 2\nmax-sessions: 2\nquota-backend-bytes: 200000000\n");
  await kv.put("k", large);
  await txn();
  const second = await SessionTester.connect(url);
  expect(await etcd.call("Maintenance", "Status", {})).toMatchObject({ dbSizeQuota: "200000000" });
  expect(await metric("concord_store_quota_bytes")).toBe("200000000");
  await Promise.all([session.close(), second.close()]);
});

test("the status has the hash of the active configuration, and a metric reports a file that was not applied", async () => {
  await using admin = new AdminClient(url);
  const hash = async (): Promise<string | undefined> => (await admin.status()).configHash;
  const first = await hash();
  expect(first).toMatch(/^[0-9a-f]{64}$/);
  change("max-txn-ops: none\n");
  expect([await hash(), await metric("concord_config_rejected")]).toEqual([first, "1"]);
  change(`${FIRST}log-level: warn\n`);
  expect([await hash(), await metric("concord_config_rejected")]).toEqual([source.configuration.configFile?.hash, "0"]);
  expect(await hash()).not.toBe(first);
});
