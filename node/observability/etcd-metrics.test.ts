import { expect, test } from "vitest";
import { SNAPSHOT } from "../../test/support/node-snapshot.ts";
import { CHANNELS } from "./channels.ts";
import type { ApiRequest } from "./events.ts";
import { NodeMetrics } from "./metrics.ts";
import type { PeerSnapshot } from "./peer-metrics.ts";

const PEER: PeerSnapshot = {
  memberId: "00000000000000b2",
  connected: true,
  bufferedBytes: 0,
  connections: 1,
  disconnections: 2,
  sentFrames: 10,
  sentBytes: 1000,
  receivedFrames: 20,
  receivedBytes: 2000,
  droppedFrames: { disconnected: 3, full: 1, tooLarge: 0 },
};

async function linesAfter(act: (node: { name: string }) => void): Promise<string[]> {
  const node = { name: "a" };
  const metrics = new NodeMetrics(
    node,
    () => SNAPSHOT,
    () => [PEER],
  );
  act(node);
  // A second scrape must not count anything twice.
  await metrics.text();
  const { text } = await metrics.text();
  metrics.close();
  return text.split("\n");
}

const requestAt = (node: { name: string }, door: ApiRequest["door"], operation: string): ApiRequest => ({
  node,
  door,
  service: operation === "Watch" ? "etcdserverpb.Watch" : "etcdserverpb.KV",
  operation,
  kind: operation === "Watch" ? "bidiStream" : "unary",
  traceparent: undefined,
  trace: undefined,
});

test("counts calls as Go's gRPC servers do, including gateway calls", async () => {
  const lines = await linesAfter((node) => {
    for (const api of ["etcd", "gateway", "http"] as const) {
      const request = requestAt(node, api, "Put");
      const known = api === "http" ? { ...request, service: "" } : request;
      CHANNELS.started.publish(known);
      CHANNELS.finished.publish({ node, request: known, status: api === "etcd" ? 14 : 0, durationMs: 4 });
    }
    CHANNELS.started.publish(requestAt(node, "etcd", "Watch"));
    // Another node in this process.
    const other = { name: "a" };
    CHANNELS.finished.publish({ node: other, request: requestAt(other, "etcd", "Put"), status: 0, durationMs: 4 });
  });
  const put = 'grpc_type="unary",grpc_service="etcdserverpb.KV",grpc_method="Put"';
  const watch = 'grpc_type="bidi_stream",grpc_service="etcdserverpb.Watch",grpc_method="Watch"';
  for (const line of [
    `grpc_server_handled_total{${put},grpc_code="NotFound"} 0`,
    `grpc_server_msg_received_total{${put}} 4`,
    `grpc_server_msg_sent_total{${watch}} 7`,
    "etcd_network_client_grpc_received_bytes_total 410",
    "etcd_network_client_grpc_sent_bytes_total 730",
    `grpc_server_started_total{${put}} 2`,
    `grpc_server_started_total{${watch}} 1`,
    `grpc_server_handled_total{${put},grpc_code="OK"} 1`,
    `grpc_server_handled_total{${put},grpc_code="Unavailable"} 1`,
    `grpc_server_handling_seconds_bucket{le="0.0025",${put}} 0`,
    `grpc_server_handling_seconds_bucket{le="0.005",${put}} 2`,
    `grpc_server_handling_seconds_bucket{le="+Inf",${put}} 2`,
    `grpc_server_handling_seconds_sum{${put}} 0.008`,
    `grpc_server_handling_seconds_count{${put}} 2`,
    'concord_requests_total{door="etcd",operation="Put",status="14"} 1',
    'concord_requests_total{door="gateway",operation="Put",status="0"} 1',
    'concord_requests_total{door="http",operation="Put",status="0"} 1',
  ])
    expect(lines).toContain(line);
});

test("derives leader, failed write, disk and network metrics from the node's events", async () => {
  const lines = await linesAfter((node) => {
    const responded = { node, operation: "put", durationMs: 1, request: undefined };
    CHANNELS.leader.publish({ node, leaderId: "", previous: "b2", term: 2 });
    CHANNELS.leader.publish({ node, leaderId: "a1", previous: "", term: 3 });
    CHANNELS.answered.publish({ ...responded, outcome: "ok", reason: "" });
    CHANNELS.answered.publish({ ...responded, outcome: "failed", reason: "leaseNotFound" });
    CHANNELS.answered.publish({ ...responded, outcome: "unknown", reason: "CONCORD_OUTCOME_UNKNOWN" });
    for (const durationMs of [0.5, 3, 9000]) CHANNELS.synced.publish({ node, bytes: 512, durationMs });
    const checkpoint = { node, index: 7, durationMs: 500 };
    CHANNELS.checkpoint.publish({ ...checkpoint, step: "written", commitMs: 5 });
    CHANNELS.checkpoint.publish({ ...checkpoint, step: "failed", commitMs: 0 });
    CHANNELS.peer.publish({ node, memberId: PEER.memberId, durationMs: 0.3 });
    // A removed peer's series disappear.
    CHANNELS.peer.publish({ node, memberId: "00000000000000c3", durationMs: 1 });
  });
  for (const line of [
    "etcd_server_leader_changes_seen_total 1",
    "etcd_server_proposals_failed_total 1",
    'concord_writes_not_done_total{reason="leaseNotFound"} 1',
    'concord_writes_not_done_total{reason="CONCORD_OUTCOME_UNKNOWN"} 1',
    'etcd_disk_wal_fsync_duration_seconds_bucket{le="0.001"} 1',
    'etcd_disk_wal_fsync_duration_seconds_bucket{le="0.004"} 2',
    'etcd_disk_wal_fsync_duration_seconds_bucket{le="8.192"} 2',
    "etcd_disk_wal_fsync_duration_seconds_count 3",
    "etcd_disk_backend_commit_duration_seconds_sum 0.005",
    "etcd_disk_backend_commit_duration_seconds_count 1",
    `etcd_network_peer_round_trip_time_seconds_count{To="b2"} 1`,
    `etcd_network_peer_sent_failures_total{To="b2"} 4`,
    `etcd_network_peer_received_bytes_total{From="b2"} 2000`,
    "etcd_disk_wal_write_bytes_total 1536",
    "etcd_debugging_snap_save_total_duration_seconds_sum 0.5",
    "etcd_server_proposals_pending 3",
    "concord_writes_pending 3",
    "concord_store_rows_with_end 1",
  ])
    expect(lines).toContain(line);
  expect(lines.join()).not.toContain("00000000000000c3");
});

test("exposes members, versions and alarms as labels, with ids in etcd's format", async () => {
  const lines = await linesAfter(() => undefined);
  for (const line of [
    'etcd_server_version{server_version="3.6.0"} 1',
    'etcd_cluster_version{cluster_version="3.6"} 1',
    'etcd_server_id{server_id="a1"} 1',
    'etcd_debugging_server_alarms{server_id="b2",alarm_type="NOSPACE"} 1',
    'etcd_network_known_peers{Local="a1",Remote="b2"} 1',
    'etcd_network_active_peers{Local="a1",Remote="b2"} 1',
    'etcd_network_disconnected_peers_total{Local="a1",Remote="b2"} 2',
    "etcd_mvcc_put_total 21",
    "etcd_debugging_mvcc_slow_watcher_total 30",
    "etcd_server_health_failures 9",
  ])
    expect(lines).toContain(line);
});

test("counts expired leases on the leader, and snapshot transfers by peer", async () => {
  const lines = await linesAfter((node) => {
    const expired = { node, kind: "lease", leaseId: "1", deleted: 2, revision: 3 } as const;
    // The snapshot reports this member as the leader.
    CHANNELS.expiry.publish(expired);
    CHANNELS.expiry.publish({ ...expired, kind: "row", leaseId: "" });
    CHANNELS.role.publish({ node, role: "follower", previous: "leader", term: 4 });
    CHANNELS.expiry.publish(expired);
    CHANNELS.compaction.publish({ node, revision: 3 });
    const steps = ["sending", "sending", "sent", "receiving", "failed", "receiving", "received"] as const;
    for (const step of steps) CHANNELS.snapshot.publish({ node, step, memberId: PEER.memberId, index: 1 });
    CHANNELS.snapshot.publish({ node, step: "taken", memberId: "", index: 1 });
  });
  for (const line of [
    "etcd_debugging_server_lease_expired_total 1",
    'etcd_network_snapshot_send_success{To="b2"} 1',
    'etcd_network_snapshot_send_total_duration_seconds_count{To="b2"} 1',
    'etcd_network_snapshot_receive_success{From="b2"} 1',
    'etcd_network_snapshot_receive_failures{From="b2"} 1',
  ])
    expect(lines).toContain(line);
  const compacted = lines.find((line) => line.startsWith("etcd_debugging_mvcc_db_compaction_last "));
  expect(Number(compacted?.split(" ")[1])).toBeGreaterThan(1.7e9);
});

test("counts a thousand departures, but keeps no series for each of those members", async () => {
  const lines = await linesAfter((node) => {
    for (let index = 0; index < 1000; index += 1) {
      const memberId = (0x1000 + index).toString(16).padStart(16, "0");
      const removal = { change: "remove", name: "r", reason: "silent", voters: 3, learners: 0 } as const;
      CHANNELS.snapshot.publish({ node, step: "sent", memberId, index });
      CHANNELS.membership.publish({ node, index, memberId, ...removal });
    }
  });
  expect(lines).toContain('concord_cluster_changes_total{change="remove",reason="silent"} 1000');
  expect(lines.filter((line) => line.startsWith("etcd_network_snapshot_send_success{"))).toHaveLength(1);
});
