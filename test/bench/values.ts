import { setTimeout as delay } from "node:timers/promises";
import { connect } from "../../node/client/connect.ts";
import type { PutOperation } from "../../node/contract/operations.ts";
import { ValueCompression } from "../../node/runtime/value-compression.ts";
import { Prng } from "../support/prng.ts";
import { put } from "../model/machine-fixture.ts";
import { GrpcConnection } from "./grpc-connection.ts";
import { startConcord } from "./subjects.ts";
import { cpuSecondsOf } from "./system.ts";

// Measures the savings and costs of value compression: in this process, and in a three-member cluster on disk that is
// listed over gRPC, as kube-apiserver does. Compressed and plain runs alternate.

const SIZES = [1, 4, 10, 16, 32, 64].map((kibibytes) => kibibytes * 1024);
const MEMBERS = 3;
const ROWS = 500;
/** Maximum total size of the values of one size. Each list returns all of them. */
const CLUSTER_BYTES_MAX = 16 * 1024 * 1024;
const IN_FLIGHT = 8;
const ROUNDS = 5;
const LISTS = 10;
const QUIET_MS = 500;
const QUIET_CPU_SECONDS = 0.05;

const random = new Prng(1);
const print = (text: string): void => void process.stdout.write(`${text}\n`);
const bytes = (count: number): string => (count < 1024 ? `${count} B` : `${Math.round(count / 1024)} KiB`).padStart(8);
const median = (values: readonly number[]): number => values.toSorted((a, b) => a - b)[values.length >> 1] ?? 0;

/** Builds a value of this length that resembles a Kubernetes object: names, digests and much repetition. */
function objectOf(length: number): Buffer {
  const hex = (digits: number): string => Buffer.from(random.bytes(digits / 2)).toString("hex");
  const name = `web-${hex(10)}`;
  const containers = [];
  let text = "";
  while (text.length < length) {
    const image = `registry.example.com/team/app-${random.below(100)}@sha256:${hex(64)}`;
    const env = [{ name: `SETTING_${random.below(1000)}`, value: hex(8) }];
    const resources = { limits: { cpu: "500m", memory: "128Mi" }, requests: { cpu: "100m", memory: "64Mi" } };
    containers.push({ name: `c${containers.length}`, image, env, resources, imagePullPolicy: "IfNotPresent" });
    const metadata = { name, namespace: "default", uid: hex(32), labels: { app: "web", hash: hex(10) } };
    text = JSON.stringify({ kind: "Pod", apiVersion: "v1", metadata, spec: { containers } });
  }
  return Buffer.from(text.slice(0, length));
}

/** Returns the CPU time of this thread and the elapsed time per call, in microseconds. */
async function timed(count: number, one: (at: number) => unknown): Promise<{ cpu: number; wall: number }> {
  const rounds = [];
  for (let round = 0; round < ROUNDS; round += 1) {
    const [at, cpu] = [performance.now(), process.threadCpuUsage()];
    for (let each = 0; each < count; each += 1) await one(each);
    const { user, system } = process.threadCpuUsage(cpu);
    rounds.push({ cpu: (user + system) / count, wall: ((performance.now() - at) * 1000) / count });
  }
  return { cpu: median(rounds.map(({ cpu }) => cpu)), wall: median(rounds.map(({ wall }) => wall)) };
}

print("   value    stored    write: CPU, elapsed         read: CPU, elapsed");
const compression = new ValueCompression({ compressValuesOver: 0 });
for (const size of SIZES) {
  const values = Array.from({ length: 100 }, () => objectOf(size));
  const count = Math.max(20, Math.min(1000, Math.floor(2 ** 24 / size)));
  const packed: PutOperation[] = [];
  const write = await timed(count, async (at) => {
    packed[at % 100] = (await compression.pack(put("k", values[at % 100]!), true)) as PutOperation;
  });
  const rows = packed.map(({ key, value }) => {
    const revisions = { createRevision: 2, modRevision: 2, version: 1, lease: 0n };
    return { type: "put", previous: { key, value, ...revisions, compressed: true } } as const;
  });
  const read = await timed(count, (at) => compression.plain(rows[at % rows.length]!));
  const kept = median(packed.map(({ value }) => value.length));
  const us = ({ cpu, wall }: typeof read): string => `${cpu.toFixed(0)}, ${wall.toFixed(0)} us`.padStart(20);
  print(`${bytes(size)}  ${bytes(kept)}   ${us(write)}       ${us(read)}`);
}

const cluster = await startConcord(MEMBERS);
try {
  const host = await cluster.leader();
  const leaderPid = cluster.pids[cluster.members.findIndex(({ clientUrl }) => new URL(clientUrl).host === host)]!;
  const client = await connect({ endpoints: [`http://${host}`] });
  const grpc = await GrpcConnection.open(host, "/etcdserverpb.KV/Range");

  /** Returns the latency of each put in milliseconds. */
  const putAll = async (prefix: string, values: readonly Buffer[], compress: boolean): Promise<number[]> => {
    const times: number[] = [];
    let next = 0;
    const writer = async (): Promise<void> => {
      for (let at = next++; at < values.length; at = next++) {
        const began = performance.now();
        await client.put(`${prefix}/${at}`, values[at]!, { compress });
        times.push(performance.now() - began);
      }
    };
    await Promise.all(Array.from({ length: IN_FLIGHT }, writer));
    return times;
  };

  /** Returns the latency of a list and the leader's CPU time for it. */
  const list = async (prefix: string, bytesMin: number): Promise<{ ms: number; cpuMs: number }> => {
    const [from, to] = [Buffer.from(`${prefix}/`), Buffer.from(`${prefix}0`)];
    const message = Buffer.concat([Buffer.of(0x0a, from.length), from, Buffer.of(0x12, to.length), to]);
    const [began, cpu] = [performance.now(), cpuSecondsOf(leaderPid)];
    for (let count = 0; count < LISTS; count += 1) {
      const response = await new Promise<{ readonly bytes: number }>((done) => grpc.call(message, done));
      if (response.bytes < bytesMin)
        throw new Error(`A list has ${response.bytes} bytes, expected at least ${bytesMin}`);
    }
    const cpuMs = ((cpuSecondsOf(leaderPid) - cpu) * 1000) / LISTS;
    return { ms: (performance.now() - began) / LISTS, cpuMs };
  };

  /** Background work from the writes, such as checkpoints, must not count against the lists. */
  const quiet = async (): Promise<void> => {
    for (let before = 0, now = cpuSecondsOf(leaderPid); now - before > QUIET_CPU_SECONDS;) {
      await delay(QUIET_MS);
      [before, now] = [now, cpuSecondsOf(leaderPid)];
    }
  };

  print("\nplain / compressed   put                 list                leader CPU per list");
  for (const size of SIZES) {
    const values = Array.from({ length: Math.min(ROWS, Math.floor(CLUSTER_BYTES_MAX / size)) }, () => objectOf(size));
    const kinds = [false, true].map((compress) => ({ compress, prefix: `${size}/${compress}` }));
    const puts = kinds.map((): number[] => []);
    const lists = kinds.map((): { ms: number; cpuMs: number }[] => []);
    for (let round = 0; round < ROUNDS; round += 1)
      for (const [at, { prefix, compress }] of kinds.entries())
        puts[at]!.push(...(await putAll(prefix, values, compress)));
    await quiet();
    for (let round = 0; round < ROUNDS; round += 1)
      for (const [at, { prefix }] of kinds.entries()) lists[at]!.push(await list(prefix, values.length * size));
    const both = (figures: readonly (readonly number[])[]): string =>
      `${figures.map((each) => median(each).toFixed(1)).join(" / ")} ms`.padEnd(18);
    const [times, cpu] = [
      lists.map((each) => each.map(({ ms }) => ms)),
      lists.map((each) => each.map(({ cpuMs }) => cpuMs)),
    ];
    print(`${bytes(size)} x ${values.length}       ${both(puts)}  ${both(times)}  ${both(cpu)}`);
  }
  grpc.close();
  await client.close();
} finally {
  await cluster.stop();
}
