import { setTimeout as delay } from "node:timers/promises";
import type { LocalMember } from "../../node/cli/local-cluster.ts";
import { until } from "../support/wait.ts";
import { PATIENCE_MS, type ProcessCluster } from "./cluster.ts";
import { runRounds } from "./driver.ts";
import { EmbeddedMember } from "./embedded-member.ts";
import { EtcdClient } from "./etcd-client.ts";
import { SessionApi } from "./session-api.ts";
import { GatewayApi, GrpcApi, RestApi, type WatchApi } from "./watch-apis.ts";
import { WatchHistory } from "./watch-history.ts";
import { WatchWriters } from "./watch-writers.ts";
import { Watcher, type WatchResult } from "./watcher.ts";

const WRITERS = 8;
const COMPACT_TIMEOUT_MS = 5_000;
/** How long a killed member stays down. */
const AWAY_MS = 300;
/** The numbers of rounds between kills of the embedded member, and between compactions of the whole history. */
const EMBEDDED_EVERY = 3;
const COMPACT_ALL_EVERY = 2;
/** The other compactions keep this many revisions, which is sometimes less than the slow readers' lag. */
const KEPT_REVISIONS = 1_500;

export interface WatchRound {
  /** The numbers of changes and of txns that were written. */
  readonly events: number;
  readonly revisions: number;
  readonly readers: readonly { readonly api: string; readonly slow: boolean; readonly result: WatchResult }[];
}

/**
 * Runs a fast and a slow watcher on every API while writers make `events` changes. Members are killed `kills` times,
 * every second time the leader, and history is compacted, also while watches are disconnected.
 */
export async function watchThroughFaults(cluster: ProcessCluster, events: number, kills: number): Promise<WatchRound> {
  await cluster.healthy();
  const embedded = await EmbeddedMember.join(cluster);
  const { endpoints } = cluster;
  const server: WatchApi[] = [
    new GrpcApi(endpoints),
    new GatewayApi(endpoints),
    new RestApi(endpoints),
    new SessionApi(endpoints),
    embedded,
  ];
  const history = new WatchHistory(WRITERS);
  const newest = (): number => history.newest;
  const readers = server.flatMap((api, attempt) =>
    [false, true].map((slow) => {
      const options = slow ? { attempt, newest } : { attempt };
      return { api: api.name, slow, watcher: new Watcher(api, endpoints, options) };
    }),
  );
  const quick = readers.filter(({ slow }) => !slow).map(({ watcher }) => watcher);
  const position = (): number => Math.min(...quick.map((watcher) => watcher.position));
  const writers = new WatchWriters(endpoints, history, WRITERS, position);
  const eventsAt = (rounds: number): number => Math.ceil((events * rounds) / kills);
  try {
    await runRounds(cluster, {
      count: kills,
      victims: (leader, round) => [victimOf(cluster, leader, round)],
      before: (round) => {
        writers.allow(eventsAt(round + 1));
        return writers.reached(eventsAt(round + 0.5));
      },
      whileDown: async (round) => {
        const withEmbedded = round % EMBEDDED_EVERY === 1;
        if (withEmbedded) await embedded.kill();
        await delay(AWAY_MS);
        if (withEmbedded) embedded.run();
      },
      after: async (round) => {
        await compact(endpoints, round % COMPACT_ALL_EVERY === 0 ? history.newest : history.newest - KEPT_REVISIONS);
        await cluster.healthy();
        await writers.reached(eventsAt(round + 1));
      },
    });
    writers.allow(events);
    await writers.reached(events);
    await writers.stop();
    for (const { watcher } of readers) watcher.hurry();
    const haveCaughtUp = (): boolean => readers.every(({ watcher }) => watcher.position >= history.newest);
    // A watcher that has not caught up is reported as having gaps.
    await until(haveCaughtUp, { timeoutMs: PATIENCE_MS }).catch(() => undefined);
    return {
      events: history.events,
      revisions: history.revisions().length,
      readers: readers.map(({ api, slow, watcher }) => ({ api, slow, result: watcher.result(history) })),
    };
  } finally {
    await writers.stop();
    for (const { watcher } of readers) watcher.stop();
    await embedded.kill();
    await cluster.killAll();
    await Promise.all(readers.map(async ({ watcher }) => watcher.ended()));
  }
}

function victimOf({ members }: ProcessCluster, leader: LocalMember, round: number): LocalMember {
  const others = members.filter((member) => member !== leader);
  return round % 2 === 0 ? leader : (others[round % others.length] ?? leader);
}

/** Compacts at the first member that succeeds. Errors, such as for an already compacted revision, are ignored. */
async function compact(endpoints: readonly string[], revision: number): Promise<void> {
  if (revision <= 1) return;
  for (const endpoint of endpoints) {
    using client = new EtcdClient(endpoint);
    try {
      await client.compact(revision, COMPACT_TIMEOUT_MS);
      return;
    } catch {
      // The loop tries the next member.
    }
  }
}
