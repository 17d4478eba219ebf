import assert from "node:assert/strict";
import { setTimeout as delay } from "node:timers/promises";
import { generate } from "./generator.ts";
import { type Deferred, medianOf } from "./isolation.ts";
import type { Load, LoadResult } from "./load.ts";
import type { Subject } from "./subjects.ts";
import { cpuSecondsOf, machineCpuSeconds } from "./system.ts";
import { Watchers } from "./watchers.ts";

export const MEMBERS = 3;
export const VALUE_BYTES = 256;

export interface Measurement {
  readonly perSecond: number;
  readonly seconds: number;
  /** The part of `seconds` in which the servers finished their deferred work, after the load. */
  readonly deferredSeconds: number;
  readonly p50Ms: number;
  readonly p99Ms: number;
  /** CPU time of all servers per operation. */
  readonly serverUs: number;
  /** Cores used by other work on this machine, rather than by the servers or the generator. */
  readonly otherCores: number;
}

/** Puts every key once, so that gets find them. */
export async function fill(subject: Subject, keys: number, firstKey = 0): Promise<void> {
  const load = { keys, firstKey, valueBytes: VALUE_BYTES, connections: 16, inFlight: 256, warmUpMs: 0, measureMs: 0 };
  const target = { credentials: subject.credentials, host: await subject.leader() };
  const { operations, failed } = await generate({ ...load, ...target, kind: "fill" });
  if (operations !== keys - firstKey)
    throw new Error(`Only ${operations} of ${keys - firstKey} keys were written; ${failed} puts failed`);
}

/** @param helpers - further processes whose CPU time does not count as other work */
export async function measure(
  subject: Subject,
  load: Omit<Load, "host">,
  helpers: readonly number[] = [],
  onBoundary: () => void = () => undefined,
): Promise<Measurement> {
  let servers = 0;
  let foreign = 0;
  const result = await generate(
    { ...load, credentials: subject.credentials, host: await subject.leader() },
    ({ type }, generatorPid) => {
      onBoundary();
      const sign = type === "end" ? 1 : -1;
      const ours = [...subject.pids, ...helpers, generatorPid, process.pid].reduce(
        (sum, pid) => sum + cpuSecondsOf(pid),
        0,
      );
      servers += sign * subject.pids.reduce((sum, pid) => sum + cpuSecondsOf(pid), 0);
      foreign += sign * (machineCpuSeconds() - ours);
    },
  );
  return figuresOf(result, servers, foreign);
}

/** Derives the figures of a round from its result, and from the CPU time of the servers and of other work. */
export function figuresOf(result: LoadResult, serverSeconds: number, otherSeconds: number): Measurement {
  const { operations, failed, seconds, p50Ms, p99Ms } = result;
  if (failed > 0) throw new Error(`${failed} operations failed, and ${operations} succeeded`);
  if (operations === 0) throw new Error("No operation completed");
  const serverUs = (serverSeconds * 1e6) / operations;
  const otherCores = Math.max(0, otherSeconds / seconds);
  return { perSecond: operations / seconds, seconds, deferredSeconds: 0, p50Ms, p99Ms, serverUs, otherCores };
}

/** Charges a round for the work that its servers did after the load. */
export function withDeferred(round: Measurement, deferred: Deferred): Measurement {
  const operations = round.perSecond * round.seconds;
  const seconds = round.seconds + deferred.seconds;
  const serverUs = round.serverUs + (deferred.cpuSeconds * 1e6) / operations;
  return { ...round, perSecond: operations / seconds, seconds, deferredSeconds: deferred.seconds, serverUs };
}

/**
 * Runs puts while `watchers` clients watch every key. The rate counts delivered events, and the latencies are those of
 * the puts.
 */
export async function measureWatches(
  subject: Subject,
  load: Omit<Load, "host" | "kind"> & { readonly watchers: number },
): Promise<Measurement> {
  const host = await subject.leader();
  const watchers = await Watchers.start(host, load.watchers, subject.credentials);
  try {
    // Thousands of watchers keep their process busy, so a count can arrive seconds after it was requested.
    const counts: Promise<{ readonly events: number; readonly atMs: number }>[] = [];
    const puts = await measure(subject, { ...load, kind: "put" }, [watchers.pid], () => {
      counts.push(watchers.take().then(({ total }) => ({ events: total, atMs: performance.now() })));
    });
    const [before = assert.fail(), after = assert.fail()] = await Promise.all(counts);
    const endedAt = performance.now();
    const disconnected = load.watchers - (await sameCount(watchers));
    const catchUp = `the last one caught up after ${((performance.now() - endedAt) / 1000).toFixed(1)} s`;
    if (disconnected > 0 || load.watchers >= REPORTED_WATCHERS)
      console.log(`${subject.name} disconnected ${disconnected} of ${load.watchers} watchers, and ${catchUp}`);
    const perSecond = (1000 * (after.events - before.events)) / (after.atMs - before.atMs);
    return { ...puts, perSecond, serverUs: (puts.serverUs * puts.perSecond) / perSecond };
  } finally {
    await watchers.stop();
  }
}

/** Waits until all connected watchers have received the same number of changes, and returns their number. */
async function sameCount(watchers: Watchers): Promise<number> {
  for (let previous = 0, progressMs = performance.now(); ;) {
    const { total, counts } = await watchers.take();
    if (counts.every((count) => count === counts[0])) return counts.length;
    if (total > previous) [previous, progressMs] = [total, performance.now()];
    else if (performance.now() - progressMs > STALLED_MS)
      throw new Error(`Watchers of the same keys saw ${Math.min(...counts)} to ${Math.max(...counts)} changes`);
    await delay(POLL_MS);
  }
}

/** Thousands of loopback sockets can exhaust the kernel's TCP memory, and a retransmission then takes up to 120 s. */
const STALLED_MS = 150_000;
const POLL_MS = 50;
/** This many watchers fall behind the writers. */
const REPORTED_WATCHERS = 1000;

/** The medians of several rounds, with the lowest and highest rate. */
export interface Median extends Measurement {
  readonly spread: readonly [number, number];
}

/** Takes the median of each figure separately, so that one noisy round does not affect the result. */
export function median(rounds: readonly Measurement[]): Median {
  const of = (figure: (round: Measurement) => number): number => medianOf(rounds.map(figure));
  const rates = rounds.map(({ perSecond }) => perSecond);
  return {
    spread: [Math.min(...rates), Math.max(...rates)],
    perSecond: of((round) => round.perSecond),
    seconds: of((round) => round.seconds),
    deferredSeconds: of((round) => round.deferredSeconds),
    p50Ms: of((round) => round.p50Ms),
    p99Ms: of((round) => round.p99Ms),
    serverUs: of((round) => round.serverUs),
    otherCores: of((round) => round.otherCores),
  };
}
