import { setTimeout as delay } from "node:timers/promises";
import { EtcdClient } from "../chaos/etcd-client.ts";
import { settle } from "./isolation.ts";
import { fill } from "./measurement.ts";
import { Probe, type Waits } from "./probe.ts";
import type { Subject } from "./subjects.ts";
import { residentBytesOf } from "./system.ts";

const PREFIX = "bench/";
const TIMEOUT_MS = 300_000;
const POLL_MS = 20;
const ATTEMPT_MS = 1_000;

/** One operation on all keys. */
export interface Step {
  readonly name: string;
  readonly seconds: number;
  /** The delays of a client that read one key from the same member during the step. */
  readonly waits?: Waits;
  /** The longest stall of the member's event loop. Only Concord reports it. */
  readonly stallMs?: number | undefined;
}

export interface Filled {
  /** The growth of a member's memory for each key after the first quarter. */
  readonly bytesPerKey: number;
  /** The rest of a member's memory: its heap, its log and its buffers. */
  readonly fixedBytes: number;
  /** All of a member's memory, after all members were killed and restarted. */
  readonly restartedBytes: number;
  readonly steps: readonly Step[];
}

/** Puts all keys, runs every operation that touches all of them, and deletes them. */
export async function workThrough(subject: Subject, keys: number): Promise<Filled> {
  const host = await subject.leader();
  // With a million keys, the first quarter fills the log in memory, and grows the heap to its usual size.
  const firstKeys = Math.floor(keys / 4);
  const steps = [await watched("fill of the first quarter", host, async () => fill(subject, firstKeys))];
  const firstBytes = await settledBytes(subject);
  steps.push(await watched("fill of the rest", host, async () => fill(subject, keys, firstKeys)));
  const filledBytes = await settledBytes(subject);
  const bytesPerKey = (filledBytes - firstBytes) / (keys - firstKeys);
  const client = new EtcdClient(`http://${host}`);
  try {
    steps.push(await watched("full snapshot download", host, async () => client.snapshot()));
    steps.push(await watched("paginated list with counts", host, async () => list(client, keys)));
    steps.push(await watched("hash", host, async () => client.hash(TIMEOUT_MS)));
  } finally {
    client.close();
  }
  steps.push(await restart(subject));
  const leader = await subject.leader();
  const restartedBytes = resident(subject);
  const after = new EtcdClient(`http://${leader}`);
  try {
    steps.push(await watched("delete by prefix", leader, async () => remove(after)));
  } finally {
    after.close();
  }
  return { bytesPerKey, fixedBytes: filledBytes - keys * bytesPerKey, restartedBytes, steps };
}

async function watched(name: string, host: string, work: () => Promise<unknown>): Promise<Step> {
  const probe = await Probe.start(host);
  try {
    await probe.take();
    await stallMs(host);
    const at = performance.now();
    await work();
    const seconds = (performance.now() - at) / 1000;
    return { name, seconds, waits: await probe.take(), stallMs: await stallMs(host) };
  } finally {
    await probe.stop();
  }
}

async function list(client: EtcdClient, keys: number): Promise<void> {
  let seen = 0;
  for await (const { kvs, count } of client.pages(PREFIX, TIMEOUT_MS)) {
    expectCount("remaining keys", count, keys - seen);
    seen += kvs.length;
  }
  expectCount("keys", seen, keys);
}

/** Waits until all keys are gone, because the delete request may time out on the server before that. */
async function remove(client: EtcdClient): Promise<void> {
  await client.deletePrefix(PREFIX, TIMEOUT_MS).catch(() => undefined);
  for (const deadline = performance.now() + TIMEOUT_MS; performance.now() < deadline;) {
    if ((await client.count(PREFIX, TIMEOUT_MS)) === 0) return;
    await delay(POLL_MS);
  }
  throw new Error(`Not everything was deleted within ${TIMEOUT_MS} ms`);
}

/** Kills all members, and measures the time from their restart to the first write. */
export async function restart(subject: Subject): Promise<Step> {
  const at = performance.now();
  await subject.crash();
  const started = performance.now();
  const clients = subject.members.map(({ clientUrl }) => new EtcdClient(clientUrl));
  try {
    for (let attempt = 0; performance.now() - at < TIMEOUT_MS; attempt += 1) {
      const [written] = await Promise.allSettled([clients[attempt % clients.length]?.put("restarted", "", ATTEMPT_MS)]);
      if (written.status === "fulfilled")
        return { name: "restart of all members", seconds: (performance.now() - started) / 1000 };
      await delay(POLL_MS);
    }
    throw new Error(`${subject.name} did not accept a write within ${TIMEOUT_MS} ms`);
  } finally {
    for (const client of clients) client.close();
  }
}

/** Returns the longest event loop stall since the previous call. */
async function stallMs(host: string): Promise<number | undefined> {
  return stallMsIn(await (await fetch(`http://${host}/metrics`)).text());
}

/** Returns undefined for the metrics of etcd, which does not report stalls. */
export function stallMsIn(metrics: string): number | undefined {
  if (!/^concord_/m.test(metrics)) return undefined;
  const seconds = /^concord_event_loop_delay_max_seconds (\S+)$/m.exec(metrics)?.[1];
  if (seconds === undefined) throw new Error("The member does not report concord_event_loop_delay_max_seconds");
  return Number(seconds) * 1000;
}

async function settledBytes(subject: Subject): Promise<number> {
  await settle(subject.pids);
  return resident(subject);
}

/** Returns the average memory of a member. */
function resident({ pids }: Subject): number {
  return pids.reduce((sum, pid) => sum + residentBytesOf(pid), 0) / pids.length;
}

function expectCount(what: string, found: number, expected: number): void {
  if (found !== expected) throw new Error(`${found} ${what}, expected ${expected}`);
}
