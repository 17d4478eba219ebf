import { randomBytes, randomUUID } from "node:crypto";
import { once } from "node:events";
import { existsSync, mkdirSync, readFileSync, rmdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { parseArgs } from "node:util";
import { isMainThread, parentPort, Worker, workerData } from "node:worker_threads";
import { ProcessCluster } from "../chaos/cluster.ts";
import { type Api, APIS, joined, list, nested, post, type Result } from "../support/expensive-requests.ts";
import { sender, sendGrpc, times, txn, withWrite } from "../support/expensive-requests.ts";
import { get, put } from "../support/session-tester.ts";

/**
 * Sends the most expensive requests of each API to the leader of three members, four at a time, while another client
 * writes and reads. With `--cgroup DIRECTORY`, each member runs in a new memory cgroup of 512 MiB below that one.
 * The exit status is 1 if a figure misses its goal.
 */
const AT_ONCE = 4;
const WAIT_MS_MAX = 250;
const MEMORY_BYTES = 512 * 2 ** 20;
const KEYS = 50_000;
const VALUE_BYTES = 1_400_000;

interface EtcdResponse {
  readonly header: { readonly revision: string; readonly raft_term: string };
}

type Case = (api: Api, url: string) => (() => Promise<Result>) | undefined;

const CASES: Readonly<Record<string, Case>> = {
  "1.4 MB of tiny reads": (api, url) => {
    const widths = api === "gRPC" ? [21, 21, 21, 21] : [36, 36, 36];
    return api === "session"
      ? sender(
          api,
          url,
          nested([90, 90], () => get("k")),
          28,
        )
      : sender(
          api,
          url,
          nested(widths, () => get("k")),
        );
  },
  "most puts": (api, url) => {
    const widths = { gRPC: [25, 25, 25], gateway: [25, 25, 25], REST: [25, 25, 25], session: [90, 90] }[api];
    return sender(
      api,
      url,
      nested(widths, (at) => put(`many/${at}`, "v")),
    );
  },
  "4,096 reads of 1.4 MB": (api, url) =>
    sender(
      api,
      url,
      nested([64, 64], () => get("large")),
    ),
  "a write with 4,096 such reads": (api, url) => sender(api, url, withWrite(nested([63, 64], () => get("large")))),
  "largest response": (api, url) =>
    sender(
      api,
      url,
      nested([47], () => get("large")),
    ),
  "largest response of a write": (api, url) => sender(api, url, withWrite(nested([47], () => get("large")))),
  "most keys": (api, url) =>
    sender(
      api,
      url,
      nested(api === "REST" ? [200] : [4], () => list("small/")),
    ),
  "a write with most keys": (api, url) =>
    sender(api, url, withWrite(nested(api === "REST" ? [118] : [2], () => list("small/")))),
  "a write with most sorting": (api, url) =>
    sender(api, url, withWrite(nested([6], () => list("small/", { sortTarget: "value", limit: 1 })))),
  "100 reads of 1.4 MB at once": (api, url) => sender(api, url, txn([get("large")]), 100),
  "100 gzip messages of 2 MB": (api, url) => {
    const unknownFields = Buffer.alloc(2_000_000, Buffer.of(0x78, 0));
    return api === "gRPC"
      ? () => sendGrpc(url, "/etcdserverpb.KV/Range", unknownFields, { copies: 100, gzip: true })
      : undefined;
  },
  "a stream of 500,000 messages": (api, url) =>
    api === "gateway" ? () => post(`${url}/v3/watch`, Buffer.from("{}".repeat(500_000))) : undefined,
};

/** Each of these gets a new cluster, because a member keeps the memory that its values took. */
const STORING_CASES: Readonly<Record<string, Case>> = {
  "25 puts of 1 MB to one key": (api, url) => {
    const send = sender(api, url, txn([put("many/one", randomBytes(1_000_000))]));
    // The puts are sequential, so that none is rejected and the history reaches 100 MB.
    return async () => {
      const results: Result[] = [];
      while (results.length < 25) results.push(await send());
      return joined(results);
    };
  },
  "25 puts of 1 MB at once": (api, url) => {
    const value = randomBytes(1_000_000);
    const clients = times(AT_ONCE, () => times(25, () => sender(api, url, txn([put(`many/${randomUUID()}`, value)]))));
    return async () => joined(await Promise.all(clients.pop()!.map((send) => send())));
  },
};

if (isMainThread) await main();
else {
  // The load has a thread of its own, so that encoding and decoding it do not delay the client that is measured.
  const { name, api, url } = workerData as { name: string; api: Api; url: string };
  const send = (CASES[name] ?? STORING_CASES[name]!)(api, url);
  parentPort!.postMessage(send !== undefined);
  if (send !== undefined) parentPort!.postMessage(joined(await Promise.all(times(AT_ONCE, send))));
}

async function main(): Promise<void> {
  const { values } = parseArgs({ options: { cgroup: { type: "string" }, only: { type: "string", default: "" } } });
  const only = new RegExp(values.only);
  const groups = [Object.keys(CASES), ...Object.keys(STORING_CASES).map((name) => [name])];
  for (const api of APIS)
    for (const group of groups) {
      const names = group.filter((name) => only.test(`${api} ${name}`));
      if (names.length > 0) await measureAll(api, names, values.cgroup);
    }
}

async function measureAll(api: Api, names: readonly string[], cgroup: string | undefined): Promise<void> {
  const cluster = await ProcessCluster.start(3);
  const groups: string[] = [];
  try {
    await cluster.healthy();
    if (cgroup !== undefined) await confine(cluster, cgroup, groups);
    await fill((await cluster.leader()).clientUrl);
    for (const name of names) await measure(cluster, api, name);
  } finally {
    await cluster.stop();
    for (const group of groups) rmdirSync(group);
  }
}

/** Node.js sizes its heap by the limit that it finds at startup, so each member is restarted inside its group. */
async function confine(cluster: ProcessCluster, parent: string, groups: string[]): Promise<void> {
  for (const member of cluster.members) {
    const group = join(parent, `concord-${process.pid}-${member.name}`);
    mkdirSync(group);
    groups.push(group);
    const limit = ["memory.max", "memory.limit_in_bytes"].find((file) => existsSync(join(group, file)));
    writeFileSync(join(group, limit ?? "memory.max"), String(MEMORY_BYTES));
    await cluster.end(member, "SIGTERM");
    writeFileSync(join(group, "cgroup.procs"), String(process.pid));
    cluster.run(member);
    writeFileSync(join(parent, "cgroup.procs"), String(process.pid));
    await cluster.healthy();
  }
}

async function fill(url: string): Promise<void> {
  const small = (at: number) => put(`small/${at}`, randomBytes(16));
  const requests = [
    txn([put("large", randomBytes(VALUE_BYTES))]),
    ...times(KEYS / 500, (at) => nested([500], small, at * 500)),
  ];
  for (const request of requests) {
    const { outcome } = await sender("REST", url, request)();
    if (outcome !== "ok") throw new Error(`Cannot fill the store: ${outcome}`);
  }
}

async function measure(cluster: ProcessCluster, api: Api, name: string): Promise<void> {
  const url = (await cluster.leader()).clientUrl;
  const pids = cluster.members.map((member) => cluster.processOf(member).pid ?? 0);
  const before = await etcd(url, "maintenance/status");
  const worker = new Worker(new URL(import.meta.url), { workerData: { name, api, url } });
  let result: Result | undefined;
  worker.on("message", (message: Result | boolean) => typeof message === "object" && (result = message));
  const [applies] = (await once(worker, "message")) as [boolean];
  if (!applies) return;
  for (const pid of pids) writeFileSync(`/proc/${pid}/clear_refs`, "5");
  let waitMs = 0;
  for (let round = 0; result === undefined; round += 1) {
    const from = performance.now();
    const response = await fetch(`${url}/api/v1/kv/other`, round % 2 === 0 ? { method: "PUT", body: "1" } : {});
    await response.arrayBuffer();
    waitMs = Math.max(waitMs, response.ok ? performance.now() - from : Infinity);
    await delay(2);
  }
  await worker.terminate();
  const peak = Math.max(...pids.map(peakBytesOf));
  const after = await etcd(url, "maintenance/status");
  const elections = Number(after.header.raft_term) - Number(before.header.raft_term);
  const isMissed = waitMs > WAIT_MS_MAX || peak > MEMORY_BYTES || elections > 0;
  if (isMissed) process.exitCode = 1;
  const figures = `${waitMs.toFixed(0).padStart(4)} ms ${(peak / 2 ** 20).toFixed(0).padStart(4)} MiB  ${elections} elections`;
  const outcome = result.outcome === "ok" ? `ok, ${(result.bytes / 1e6).toFixed(0)} MB` : result.outcome.slice(0, 70);
  console.log(`${api.padEnd(8)}${name.padEnd(31)}${figures}  ${isMissed ? "MISSED " : ""}${outcome}`);
  // The history of one case must not raise the limits or the memory of the next.
  await etcd(url, "kv/deleterange", { key: btoa("many/"), range_end: btoa("many0") });
  await etcd(url, "kv/compaction", { revision: (await etcd(url, "maintenance/status")).header.revision });
  await delay(500);
}

async function etcd(url: string, path: string, body = {}): Promise<EtcdResponse> {
  const response = await fetch(`${url}/v3/${path}`, { method: "POST", body: JSON.stringify(body) });
  return (await response.json()) as EtcdResponse;
}

function peakBytesOf(pid: number): number {
  return 1024 * Number(/^VmHWM:\s+(\d+) kB$/m.exec(readFileSync(`/proc/${pid}/status`, "latin1"))?.[1]);
}
