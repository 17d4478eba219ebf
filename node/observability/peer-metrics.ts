import { Counter, Gauge, type Registry } from "prom-client";

/** Transport counters for one peer since it was added. Byte counts cover payloads only. */
export interface PeerSnapshot {
  /** 16 hex digits. */
  readonly memberId: string;
  readonly connected: boolean;
  readonly bufferedBytes: number;
  readonly connections: number;
  readonly disconnections: number;
  readonly sentFrames: number;
  readonly sentBytes: number;
  readonly receivedFrames: number;
  readonly receivedBytes: number;
  /** Counts by reason, which is a fixed set. */
  readonly droppedFrames: Readonly<Record<string, number>>;
}

/** Deletes the entries of former peers, so that the map does not grow with each replaced member. */
export function forgetFormerPeers(byMember: Map<string, unknown>, peers: readonly PeerSnapshot[]): void {
  for (const id of byMember.keys()) if (!peers.some(({ memberId }) => memberId === id)) byMember.delete(id);
}

type Row = readonly [name: string, help: string, value: (peer: PeerSnapshot) => number];

const GAUGES: readonly Row[] = [
  ["concord_peer_connected", "1 if messages can be sent to the peer", (peer) => Number(peer.connected)],
  ["concord_peer_buffered_bytes", "Bytes buffered for sending to the peer", (peer) => peer.bufferedBytes],
];

const COUNTERS: readonly Row[] = [
  ["concord_peer_connections_total", "Connections established with the peer, by either side", (p) => p.connections],
  ["concord_peer_sent_frames_total", "Frames sent to the peer", (peer) => peer.sentFrames],
  ["concord_peer_sent_bytes_total", "Bytes of frames sent to the peer", (peer) => peer.sentBytes],
  ["concord_peer_received_frames_total", "Frames received from the peer", (peer) => peer.receivedFrames],
  ["concord_peer_received_bytes_total", "Bytes of frames received from the peer", (peer) => peer.receivedBytes],
];

/** Adds traffic metrics with one series per peer. A removed peer's series disappear. */
export function addPeerMetrics(registers: Registry[], peers: () => readonly PeerSnapshot[]): void {
  for (const [name, help, value] of GAUGES) {
    new Gauge({
      name,
      help,
      labelNames: ["peer"],
      registers,
      collect() {
        this.reset();
        for (const peer of peers()) this.set({ peer: peer.memberId }, value(peer));
      },
    });
  }
  for (const [name, help, value] of COUNTERS) {
    new Counter({
      name,
      help,
      labelNames: ["peer"],
      registers,
      collect() {
        this.reset();
        for (const peer of peers()) this.inc({ peer: peer.memberId }, value(peer));
      },
    });
  }
  new Counter({
    name: "concord_peer_dropped_frames_total",
    help: "Frames dropped before they were sent: disconnected, full (the send buffer) or tooLarge",
    labelNames: ["peer", "reason"],
    registers,
    collect() {
      this.reset();
      for (const { memberId, droppedFrames } of peers()) {
        for (const [reason, count] of Object.entries(droppedFrames)) this.inc({ peer: memberId, reason }, count);
      }
    },
  });
}
