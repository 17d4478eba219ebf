import { setTimeout as delay } from "node:timers/promises";
import type { Ended, ProcessCluster } from "./cluster.ts";
import { type Load, type Outage, type Rounds, runRounds } from "./driver.ts";
import { KeyedLoad, type KeyedResult } from "./keyed-load.ts";
import { type Result, WriteLoad } from "./load.ts";
import { type SteadyClient, SteadyWriter } from "./steady-writers.ts";

/** Writes between two faults. */
const WRITES_BETWEEN = 200;
const REQUESTS_BETWEEN = 3;
/** How long a killed member stays down, at least. */
const WATCH_MS = 1_000;

export interface FaultRound {
  readonly result: Result;
  /** The longest time without an acknowledged write after each fault, in milliseconds. */
  readonly gaps: readonly number[];
  readonly errors: ReadonlyMap<string, number>;
}

export interface TermRound {
  readonly ends: readonly Ended[];
  readonly requests: number;
  readonly failures: readonly string[];
  readonly slowestMs: number;
}

const leaderKills = (load: Load, count: number): Rounds => ({
  count,
  before: () => load.advance(WRITES_BETWEEN),
  whileDown: () => delay(WATCH_MS).then(() => load.advance(WRITES_BETWEEN)),
});

/** Repeatedly kills the leader while clients write. */
export async function killLeaders(cluster: ProcessCluster, count: number, clients: number): Promise<FaultRound> {
  await using load = new WriteLoad(cluster.endpoints, clients, "kill/");
  return await verified(cluster, load, await runRounds(cluster, leaderKills(load, count)));
}

/** Repeatedly kills the leader while clients retry every write, with idempotency keys or sequence numbers. */
export async function keyedWrites(cluster: ProcessCluster, count: number, clients: number): Promise<KeyedResult> {
  await using load = new KeyedLoad(cluster.endpoints, clients, "keyed/");
  await runRounds(cluster, leaderKills(load, count));
  await load.stop();
  await cluster.healthy();
  return await load.verify();
}

/** Repeatedly kills all members at once while clients write. */
export async function blackouts(cluster: ProcessCluster, count: number, clients: number): Promise<FaultRound> {
  await using load = new WriteLoad(cluster.endpoints, clients, "blackout/");
  const advance = (): Promise<void> => load.advance(WRITES_BETWEEN);
  const outages = await runRounds(cluster, { count, victims: () => cluster.members, before: advance, after: advance });
  return await verified(cluster, load, outages);
}

/** Repeatedly stops the leader with SIGTERM while a client makes sequential requests. */
export async function terminateLeaders(
  cluster: ProcessCluster,
  count: number,
  client: SteadyClient,
): Promise<TermRound> {
  await using load = new SteadyWriter(client, "term/");
  const advance = (): Promise<void> => load.advance(REQUESTS_BETWEEN);
  const outages = await runRounds(cluster, { count, signal: "SIGTERM", before: advance, whileDown: advance });
  await cluster.healthy();
  await load.stop();
  const { acknowledged, failures, slowestMs } = load;
  const ends = outages.flatMap((outage) => outage.ends);
  return { ends, requests: acknowledged.size + failures.length, failures, slowestMs };
}

async function verified(cluster: ProcessCluster, load: WriteLoad, outages: readonly Outage[]): Promise<FaultRound> {
  await load.stop();
  await cluster.healthy();
  const gaps = outages.map(({ fromMs, toMs }) => load.widestGap(fromMs, toMs));
  return { result: await load.verify(), gaps, errors: load.errors };
}
