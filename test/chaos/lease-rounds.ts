import { randomInt } from "node:crypto";
import { setTimeout as delay } from "node:timers/promises";
import { until } from "../support/wait.ts";
import { PATIENCE_MS, type ProcessCluster } from "./cluster.ts";
import { runRounds } from "./driver.ts";
import { EtcdClient } from "./etcd-client.ts";
import { GrpcKeeper, type LeaseKeeper, RestKeeper } from "./lease-keepers.ts";
import { earlyMs, LeaseLedger, type LedgerLease } from "./lease-ledger.ts";
import { WriteLoad } from "./load.ts";
import { GrpcApi } from "./watch-apis.ts";

const PREFIX = "leased/";
const KEPT_TTL_SECONDS = 10;
const KEEP_PERIOD_MS = 3_000;
/** Each keeper has one stream, or one set of connections. */
const LEASES_PER_KEEPER = 50;
/**
 * These leases are granted before each kill and never renewed. Some expire before the next election, and some after.
 */
const LEFT_PER_ROUND = 30;
const LEFT_TTL_SECONDS = [2, 3, 4] as const;
const WRITERS = 2;
const REQUEST_TIMEOUT_MS = 60_000;
/** The gRPC status for a lease that does not exist. */
const NOT_FOUND = 5;
const UNAVAILABLE = 14;
const WRITES_BETWEEN = 50;
const PAUSE_CUT_MS = 20;

export interface LeftLease {
  /** Time from the guaranteed expiry to the first report that the lease's key was deleted. */
  readonly lateMs: number;
  /** The part of `lateMs` that exceeds the time without a leader during the lease's life. */
  readonly beyondLeaderlessMs: number;
}

export interface LeaseRound {
  readonly kept: readonly { readonly api: string; readonly leases: number; readonly renewals: number }[];
  /** Leases that expired although they were renewed. */
  readonly keptEnded: readonly string[];
  /** Leases that expired before their guaranteed time. */
  readonly early: readonly string[];
  readonly left: readonly LeftLease[];
  /** Leases that were not renewed and still existed long after their TTL. */
  readonly endless: readonly string[];
  /** The longest time without an acknowledged write after each kill, in milliseconds. */
  readonly gaps: readonly number[];
}

interface Leaderless {
  readonly fromMs: number;
  readonly forMs: number;
}

/** Renews `leases` over gRPC and REST, and lets others expire, while the leader is killed `kills` times. */
export async function leasesThroughKills(cluster: ProcessCluster, leases: number, kills: number): Promise<LeaseRound> {
  await cluster.healthy();
  const { endpoints } = cluster;
  const ledger = new LeaseLedger();
  const watching = new AbortController();
  // Every member is watched, so that an expiry is noticed promptly whichever one is killed.
  const watches = endpoints.map(async (_, attempt) => watchEnds(endpoints, attempt, ledger, watching.signal));
  const kept = await grantAll(
    cluster,
    ledger,
    Array.from({ length: leases }, () => KEPT_TTL_SECONDS),
  );
  const keepers = keepersOf(kept, endpoints, ledger);
  const load = new WriteLoad(endpoints, WRITERS, "written/");
  const left: LedgerLease[] = [];
  const ttls = Array.from({ length: LEFT_PER_ROUND }, (_, at) => LEFT_TTL_SECONDS[at % LEFT_TTL_SECONDS.length] ?? 2);
  const haveEnded = (): boolean => left.every(({ endedMs }) => endedMs !== undefined);
  const outages = await runRounds(cluster, {
    count: kills,
    before: async () => {
      left.push(...(await grantAll(cluster, ledger, ttls)));
      // The kill falls at a random point in the life of those leases.
      await delay(randomInt(2_000));
    },
    whileDown: () => load.advance(WRITES_BETWEEN),
    // A lease that has not ended by then is reported as endless.
    after: () => until(haveEnded, { timeoutMs: PATIENCE_MS }).catch(() => undefined),
  }).finally(async () => {
    await Promise.all([load, ...keepers].map((each) => each.stop()));
    watching.abort();
    await cluster.killAll();
    await Promise.all(watches);
  });
  const leaderless = outages.map(({ fromMs, restartMs }) => ({ fromMs, forMs: load.widestGap(fromMs, restartMs) }));
  return roundOf(kept, left, keepers, leaderless);
}

function roundOf(
  kept: readonly LedgerLease[],
  left: readonly LedgerLease[],
  keepers: readonly LeaseKeeper[],
  leaderless: readonly Leaderless[],
): LeaseRound {
  const early = [...kept, ...left].filter((lease) => earlyMs(lease) > 0);
  return {
    kept: [...new Set(keepers.map(({ api }) => api))].map((api) => {
      const own = keepers.filter((keeper) => keeper.api === api);
      const renewals = own.reduce((sum, keeper) => sum + keeper.done, 0);
      return { api, leases: own.length * LEASES_PER_KEEPER, renewals };
    }),
    keptEnded: kept.filter(({ endedMs }) => endedMs !== undefined).map(({ key }) => key),
    early: early.map((lease) => `${lease.key} by ${earlyMs(lease).toFixed(1)} ms`),
    left: left.flatMap((lease) => (lease.endedMs === undefined ? [] : [latenessOf(lease, lease.endedMs, leaderless)])),
    endless: left.filter(({ endedMs }) => endedMs === undefined).map(({ key }) => key),
    gaps: leaderless.map(({ forMs }) => forMs),
  };
}

function latenessOf(lease: LedgerLease, endedMs: number, leaderless: readonly Leaderless[]): LeftLease {
  const lateMs = endedMs - lease.promisedUntilMs;
  const within = leaderless.filter(({ fromMs }) => fromMs >= lease.grantSentMs && fromMs <= endedMs);
  return { lateMs, beyondLeaderlessMs: lateMs - within.reduce((sum, { forMs }) => sum + forMs, 0) };
}

/** Grants leases and attaches a key to each. It omits those that expire first, as they can on a busy machine. */
async function grantAll(cluster: ProcessCluster, ledger: LeaseLedger, ttls: readonly number[]): Promise<LedgerLease[]> {
  using client = new EtcdClient((await cluster.leader()).clientUrl);
  const granted = await Promise.all(
    ttls.map(async (ttlSeconds) =>
      throughElections(async () => {
        const id = BigInt(randomInt(1, 2 ** 47));
        const key = PREFIX + id.toString(16);
        const grantSentMs = performance.now();
        const lease = {
          id,
          key,
          ttlSeconds: await client.grantLease(id, ttlSeconds, REQUEST_TIMEOUT_MS),
          grantSentMs,
        };
        const known = ledger.add(lease);
        try {
          await client.txn([{ put: key, value: "", lease: id }], REQUEST_TIMEOUT_MS);
        } catch (error) {
          const isOver = performance.now() - grantSentMs >= lease.ttlSeconds * 1000;
          if (!isOver || (error as { readonly code?: unknown }).code !== NOT_FOUND) throw error;
          return undefined;
        }
        return known;
      }),
    ),
  );
  return granted.filter((lease) => lease !== undefined);
}

/** A busy machine causes elections even without a kill. The attempt then starts again with a new lease. */
async function throughElections<T>(attempt: () => Promise<T>): Promise<T> {
  const deadline = performance.now() + PATIENCE_MS;
  for (;;) {
    try {
      return await attempt();
    } catch (error) {
      if ((error as { readonly code?: unknown }).code !== UNAVAILABLE || performance.now() > deadline) throw error;
      await delay(PAUSE_CUT_MS);
    }
  }
}

function keepersOf(kept: readonly LedgerLease[], endpoints: readonly string[], ledger: LeaseLedger): LeaseKeeper[] {
  const keepers: LeaseKeeper[] = [];
  for (let from = 0; from < kept.length; from += LEASES_PER_KEEPER) {
    const leases = kept.slice(from, from + LEASES_PER_KEEPER);
    const options = { endpoints, leases, ledger, periodMs: KEEP_PERIOD_MS, attempt: keepers.length };
    keepers.push(keepers.length % 2 === 0 ? new GrpcKeeper(options) : new RestKeeper(options));
  }
  return keepers;
}

/** Records every deletion that one member reports, until the signal aborts. */
async function watchEnds(
  endpoints: readonly string[],
  attempt: number,
  ledger: LeaseLedger,
  signal: AbortSignal,
): Promise<void> {
  const api = new GrpcApi(endpoints, PREFIX);
  for (let from = 1; !signal.aborted;) {
    try {
      for await (const message of api.open(from, attempt)) {
        const atMs = performance.now();
        if (message.type !== "changes") continue;
        for (const { key, value } of message.events) if (value === undefined) ledger.ended(key, atMs);
        from = (message.events.at(-1)?.revision ?? 0) + 1;
      }
    } catch {
      await delay(PAUSE_CUT_MS);
    }
  }
}
