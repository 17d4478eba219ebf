import { execFileSync } from "node:child_process";
import { tmpdir } from "node:os";
import { setTimeout as delay } from "node:timers/promises";
import { sum } from "../support/quantile.ts";
import { childPids, cpuSecondsOf } from "./system.ts";

// Every comparison uses these functions, so that a system pays for all of its own work and for none of another's.

/** This is longer than the pause in writes after which Concord begins a checkpoint. */
const IDLE_SECONDS = 3;
/** Three idle members stay well below this, even when the kernel rounds their times up. */
const IDLE_CORES_MAX = 0.25;
const SAMPLE_SECONDS = 0.25;
const BUSY_SECONDS_MAX = 300;

/**
 * Runs one system at a time, and returns the results of each system's rounds. The order is reversed in every other
 * round, so that a change in the machine's speed does not favor the first system.
 *
 * @param run - starts a system, measures it, and stops all of its processes
 */
export async function oneAtATime<System, Result>(
  systems: readonly System[],
  rounds: number,
  run: (system: System) => Promise<Result>,
): Promise<Map<System, Result[]>> {
  const results = new Map(systems.map((system) => [system, [] as Result[]]));
  const unrelated = childPids();
  for (let round = 0; round < rounds; round += 1)
    for (const system of round % 2 === 0 ? systems : systems.toReversed()) {
      // The kernel would otherwise write the previous system's files during this turn.
      execFileSync("sync", ["-f", tmpdir()]);
      results.get(system)?.push(await run(system));
      const left = childPids().filter((pid) => !unrelated.includes(pid));
      if (left.length > 0) throw new Error(`Processes still run after their system's turn: ${left.join(", ")}`);
    }
  return results;
}

/** Returns the median of a figure's rounds, which lies between the middle two of an even number. */
export function medianOf(values: readonly number[]): number {
  const sorted = values.toSorted((a, b) => a - b);
  const middle = sorted.length / 2;
  return ((sorted[Math.ceil(middle) - 1] ?? NaN) + (sorted[Math.floor(middle)] ?? NaN)) / 2;
}

/** The work that a system does after its load has ended, such as a checkpoint or a compaction. */
export interface Deferred {
  /** The time for which the system was busy. Its wait before it begins the work does not count. */
  readonly seconds: number;
  readonly cpuSeconds: number;
}

/** Waits until the processes are idle, and returns the work that they did until then. */
export function settle(pids: readonly number[]): Promise<Deferred> {
  return workUntilIdle(async () => {
    const before = sum(pids.map(cpuSecondsOf));
    await delay(1000 * SAMPLE_SECONDS);
    return sum(pids.map(cpuSecondsOf)) - before;
  });
}

/** @param sample - waits for a quarter of a second, and returns the CPU seconds that were used in it */
export async function workUntilIdle(sample: () => Promise<number>): Promise<Deferred> {
  const busy: number[] = [];
  for (let idleSeconds = 0; idleSeconds < IDLE_SECONDS;) {
    const used = await sample();
    const isIdle = used < IDLE_CORES_MAX * SAMPLE_SECONDS;
    if (!isIdle) busy.push(used);
    if (busy.length * SAMPLE_SECONDS > BUSY_SECONDS_MAX)
      throw new Error("The system does not become idle without load");
    idleSeconds = isIdle ? idleSeconds + SAMPLE_SECONDS : 0;
  }
  return { seconds: sum(busy.map((used) => Math.min(used, SAMPLE_SECONDS))), cpuSeconds: sum(busy) };
}
