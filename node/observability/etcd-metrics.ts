import { Counter, type Registry } from "prom-client";
import { CHANNELS } from "./channels.ts";
import type { NodeHandle } from "./events.ts";
import { listen } from "./listen.ts";
import type { NodeSnapshot } from "./metrics.ts";
import { forgetFormerPeers, type PeerSnapshot } from "./peer-metrics.ts";
import { addSeries, type Labels, type SeriesDescription } from "../../common/observability/series.ts";
import { addTallies, Tally } from "../../common/observability/tally.ts";
import { addTransferMetrics } from "./transfer-metrics.ts";

/** A member's activity counters, and its number of lagging watches. */
export type Activity = Readonly<
  Record<
    | "puts"
    | "deletes"
    | "ranges"
    | "txns"
    | "slowApplies"
    | "lateHeartbeats"
    | "repeatedReads"
    | "unconfirmedReads"
    | "removedVersions"
    | "laggingWatches"
    | "watchedEvents",
    number
  >
>;

type Row = readonly [name: string, help: string, value: (now: NodeSnapshot) => number];

/**
 * The etcd metrics that alerts and dashboards use and that have an equivalent here. As in etcd, the two proposal totals
 * are gauges: the commit index and the applied index.
 */
const GAUGES: readonly Row[] = [
  ["etcd_server_has_leader", "Same as concord_raft_has_leader", (now) => Number(now.hasLeader)],
  ["etcd_server_is_leader", "Same as concord_raft_is_leader", (now) => Number(now.isLeader)],
  ["etcd_server_is_learner", "Same as concord_raft_is_learner", (now) => Number(now.isLearner)],
  ["etcd_server_proposals_committed_total", "Same as concord_raft_commit_index", (now) => now.commitIndex],
  ["etcd_server_proposals_applied_total", "Same as concord_raft_applied_index", (now) => now.appliedIndex],
  ["etcd_server_proposals_pending", "Same as concord_writes_pending", (now) => now.pendingWrites],
  ["etcd_server_quota_backend_bytes", "Same as concord_store_quota_bytes", (now) => now.quotaBytes],
  ["etcd_mvcc_db_total_size_in_bytes", "Same as concord_store_bytes", (now) => now.databaseBytes],
  ["etcd_mvcc_db_total_size_in_use_in_bytes", "Same as concord_store_in_use_bytes", (now) => now.databaseBytesInUse],
  ["etcd_debugging_mvcc_keys_total", "Same as concord_store_keys", (now) => now.keys],
  ["etcd_debugging_mvcc_current_revision", "Same as concord_store_revision", (now) => now.revision],
  ["etcd_debugging_mvcc_compact_revision", "Same as concord_store_compact_revision", (now) => now.compactRevision],
  ["etcd_debugging_mvcc_watcher_total", "Same as concord_watches_open", (now) => now.watches],
  ["etcd_debugging_mvcc_watch_stream_total", "Open watch streams over gRPC", (now) => now.watchStreams],
  [
    "etcd_debugging_mvcc_slow_watcher_total",
    "Watches that have not yet caught up",
    (now) => now.activity.laggingWatches,
  ],
];

const COUNTERS: readonly Row[] = [
  [
    "etcd_mvcc_put_total",
    "Puts that this member has applied, including those in transactions",
    (now) => now.activity.puts,
  ],
  [
    "etcd_mvcc_delete_total",
    "Deletes that this member has applied, including those in transactions",
    (now) => now.activity.deletes,
  ],
  ["etcd_mvcc_range_total", "Reads on this member, including those in transactions", (now) => now.activity.ranges],
  ["etcd_mvcc_txn_total", "Transactions on this member with more than one operation", (now) => now.activity.txns],
  ["etcd_debugging_mvcc_events_total", "Changes sent to watches", (now) => now.activity.watchedEvents],
  [
    "etcd_debugging_mvcc_db_compaction_keys_total",
    "Versions removed by compactions",
    (now) => now.activity.removedVersions,
  ],
  ["etcd_server_slow_apply_total", "Writes that took longer than 100 ms to apply", (now) => now.activity.slowApplies],
  [
    "etcd_server_heartbeat_send_failures_total",
    "Heartbeats that this member, as leader, sent after more than twice the heartbeat interval",
    (now) => now.activity.lateHeartbeats,
  ],
  [
    "etcd_server_slow_read_indexes_total",
    "Linearizable reads that the leader did not confirm on the first attempt",
    (now) => now.activity.repeatedReads,
  ],
  [
    "etcd_server_read_indexes_failed_total",
    "Linearizable reads that were not confirmed in time",
    (now) => now.activity.unconfirmedReads,
  ],
  [
    "etcd_server_health_success",
    "Requests to /health that found this member healthy",
    (now) => now.healthChecks.passed,
  ],
  [
    "etcd_server_health_failures",
    "Requests to /health that found this member unhealthy",
    (now) => now.healthChecks.failed,
  ],
];

/** Info metrics, which have the value 1 and carry their data in labels. */
const INFO: readonly [
  name: string,
  help: string,
  labels: readonly string[],
  (now: NodeSnapshot) => readonly Labels[],
][] = [
  [
    "etcd_server_version",
    "Version of the etcd API that this member implements",
    ["server_version"],
    ({ etcdVersion }) => [{ server_version: etcdVersion }],
  ],
  [
    "etcd_cluster_version",
    "Version of the etcd API, without the patch level",
    ["cluster_version"],
    ({ etcdVersion }) => [{ cluster_version: etcdVersion.slice(0, etcdVersion.lastIndexOf(".")) }],
  ],
  ["etcd_server_id", "Id of this member", ["server_id"], ({ memberId }) => [{ server_id: etcdId(memberId) }]],
  [
    "etcd_debugging_server_alarms",
    "Active alarms, by member",
    ["server_id", "alarm_type"],
    ({ alarmedMembers }) => alarmedMembers.map((id) => ({ server_id: etcdId(id), alarm_type: "NOSPACE" })),
  ],
];

const PEER_COUNTERS: readonly [
  name: string,
  help: string,
  label: "To" | "From",
  value: (peer: PeerSnapshot) => number,
][] = [
  ["etcd_network_peer_sent_bytes_total", "Same as concord_peer_sent_bytes_total", "To", (peer) => peer.sentBytes],
  [
    "etcd_network_peer_received_bytes_total",
    "Same as concord_peer_received_bytes_total",
    "From",
    (p) => p.receivedBytes,
  ],
  [
    "etcd_network_peer_sent_failures_total",
    "Same as concord_peer_dropped_frames_total, for all reasons",
    "To",
    ({ droppedFrames }) => Object.values(droppedFrames).reduce((sum, count) => sum + count, 0),
  ],
];

/** Metrics labelled with this member and a peer. */
const PAIRS: readonly [
  name: string,
  type: SeriesDescription["type"],
  help: string,
  value: (peer: PeerSnapshot) => number,
][] = [
  ["etcd_network_known_peers", "gauge", "1 for every other member", () => 1],
  ["etcd_network_active_peers", "gauge", "Same as concord_peer_connected", (peer) => Number(peer.connected)],
  [
    "etcd_network_disconnected_peers_total",
    "counter",
    "Number of times that the last connection to the peer closed",
    (peer) => peer.disconnections,
  ],
];

/** Formats a member id as etcd and etcdctl do: hex without leading zeros. */
function etcdId(memberId: string): string {
  return memberId.replace(/^0+(?=.)/, "");
}

/** Returns exponential bucket bounds with a factor of 2, as in etcd. */
const doubling = (first: number, count: number): number[] => Array.from({ length: count }, (_, at) => first * 2 ** at);
const DISK_BUCKETS = doubling(0.001, 14);
const NETWORK_BUCKETS = doubling(0.0001, 16);

/**
 * Exports metrics under etcd's names, so that monitoring built for etcd keeps working.
 *
 * @returns A function that stops collecting.
 */
export function addEtcdMetrics(
  registers: Registry[],
  node: NodeHandle,
  snapshot: () => NodeSnapshot,
  peers: () => readonly PeerSnapshot[],
): () => void {
  for (const [type, rows] of [["gauge", GAUGES] as const, ["counter", COUNTERS] as const])
    for (const [name, help, value] of rows)
      addSeries(registers, { name, help, type }, () => [{ value: value(snapshot()) }]);
  for (const [name, help, labelNames, info] of INFO)
    addSeries(registers, { name, help, type: "gauge", labelNames }, () =>
      info(snapshot()).map((labels) => ({ labels, value: 1 })),
    );
  for (const [name, help, label, value] of PEER_COUNTERS)
    addSeries(registers, { name, help, type: "counter", labelNames: [label] }, () =>
      peers().map((peer) => ({ labels: { [label]: etcdId(peer.memberId) }, value: value(peer) })),
    );
  for (const [name, type, help, value] of PAIRS)
    addSeries(registers, { name, help, type, labelNames: ["Local", "Remote"] }, () => {
      const Local = etcdId(snapshot().memberId);
      return peers().map((peer) => ({ labels: { Local, Remote: etcdId(peer.memberId) }, value: value(peer) }));
    });
  const ends = [
    ...countConsensus(registers, node),
    countExpiredLeases(registers, node, snapshot),
    timeCompactions(registers, node),
    ...timeDisk(registers, node),
    timePeers(registers, node, peers),
    addTransferMetrics(registers, node, etcdId, peers),
  ];
  return () => {
    for (const end of ends) end();
  };
}

function countConsensus(registers: Registry[], node: NodeHandle): (() => void)[] {
  const leaderChanges = new Counter({
    name: "etcd_server_leader_changes_seen_total",
    help: "Leader changes seen by this member, including its own elections",
    registers,
  });
  const failed = new Counter({
    name: "etcd_server_proposals_failed_total",
    help: "Writes that failed or have an unknown outcome, excluding those that the store rejected",
    registers,
  });
  return [
    listen(CHANNELS.leader, node, ({ leaderId }) => {
      if (leaderId !== "") leaderChanges.inc();
    }),
    listen(CHANNELS.answered, node, ({ reason }) => {
      if (reason.startsWith("CONCORD_")) failed.inc();
    }),
  ];
}

/** Only the leader counts expired leases, as in etcd. */
function countExpiredLeases(registers: Registry[], node: NodeHandle, snapshot: () => NodeSnapshot): () => void {
  const expired = new Counter({
    name: "etcd_debugging_server_lease_expired_total",
    help: "Leases that expired while this member was the leader",
    registers,
  });
  let isLeader: boolean | undefined;
  const ends = [
    listen(CHANNELS.role, node, ({ role }) => (isLeader = role === "leader")),
    listen(CHANNELS.expiry, node, ({ kind }) => {
      if (kind !== "lease") return;
      // The member may have become the leader before this subscription.
      isLeader ??= snapshot().isLeader;
      if (isLeader) expired.inc();
    }),
  ];
  return () => {
    for (const end of ends) end();
  };
}

function timeCompactions(registers: Registry[], node: NodeHandle): () => void {
  let last = 0;
  const name = "etcd_debugging_mvcc_db_compaction_last";
  const help = "Unix time of the last compaction since this member started; 0 if there was none";
  addSeries(registers, { name, help, type: "gauge" }, () => [{ value: last }]);
  return listen(CHANNELS.compaction, node, () => (last = Math.floor(Date.now() / 1000)));
}

function timeDisk(registers: Registry[], node: NodeHandle): (() => void)[] {
  const syncs = new Tally(DISK_BUCKETS);
  const commits = new Tally(DISK_BUCKETS);
  const checkpoints = new Tally(DISK_BUCKETS);
  let written = 0;
  const histograms: readonly [name: string, help: string, tally: Tally][] = [
    [
      "concord_log_sync_seconds",
      "Duration of a log write, including fdatasync; every client write waits for it",
      syncs,
    ],
    ["concord_checkpoint_commit_seconds", "Duration of a checkpoint's final, atomic write", commits],
    ["etcd_disk_wal_fsync_duration_seconds", "Same as concord_log_sync_seconds", syncs],
    ["etcd_disk_backend_commit_duration_seconds", "Same as concord_checkpoint_commit_seconds", commits],
    ["etcd_debugging_snap_save_total_duration_seconds", "Duration of a complete checkpoint", checkpoints],
  ];
  for (const [name, help, tally] of histograms)
    addTallies(registers, { name, help, labelNames: [] }, () => [[{}, tally]]);
  const bytes = { name: "etcd_disk_wal_write_bytes_total", help: "Bytes written to the log", type: "gauge" } as const;
  addSeries(registers, bytes, () => [{ value: written }]);
  return [
    listen(CHANNELS.synced, node, ({ durationMs, bytes: more }) => {
      syncs.add(durationMs);
      written += more;
    }),
    listen(CHANNELS.checkpoint, node, ({ step, commitMs, durationMs }) => {
      if (step !== "written") return;
      commits.add(commitMs);
      checkpoints.add(durationMs);
    }),
  ];
}

function timePeers(registers: Registry[], node: NodeHandle, peers: () => readonly PeerSnapshot[]): () => void {
  const roundTrips = new Map<string, Tally>();
  addTallies(
    registers,
    {
      name: "etcd_network_peer_round_trip_time_seconds",
      help: "Round-trip time of pings on each peer connection",
      labelNames: ["To"],
    },
    () => {
      forgetFormerPeers(roundTrips, peers());
      return [...roundTrips].map(([id, tally]) => [{ To: etcdId(id) }, tally]);
    },
  );
  return listen(CHANNELS.peer, node, ({ memberId, durationMs }) => {
    if (!roundTrips.has(memberId)) forgetFormerPeers(roundTrips, peers());
    const known = roundTrips.getOrInsertComputed(memberId, () => new Tally(NETWORK_BUCKETS));
    known.add(durationMs);
  });
}
