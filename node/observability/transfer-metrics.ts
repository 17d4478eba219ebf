import type { Registry } from "prom-client";
import { CHANNELS } from "./channels.ts";
import type { NodeHandle } from "./events.ts";
import { listen } from "./listen.ts";
import { forgetFormerPeers, type PeerSnapshot } from "./peer-metrics.ts";
import { addSeries } from "../../common/observability/series.ts";
import { addTallies, Tally } from "../../common/observability/tally.ts";

/** From 0.1 to 51.2 s, as in etcd. */
const BUCKETS = Array.from({ length: 10 }, (_, at) => 0.1 * 2 ** at);

interface Transfers {
  /** Start of the current transfer, from `performance.now()`. */
  began: number | undefined;
  done: number;
  failed: number;
  readonly durations: Tally;
}

/**
 * etcd's metrics for snapshot transfers between members. A sender does not learn why a receiver stops fetching, so only
 * receivers count failures.
 *
 * @param peerName - formats a member id as etcd does
 * @returns A function that stops counting.
 */
export function addTransferMetrics(
  registers: readonly Registry[],
  node: NodeHandle,
  peerName: (memberId: string) => string,
  peers: () => readonly PeerSnapshot[],
): () => void {
  const sent = new Map<string, Transfers>();
  const received = new Map<string, Transfers>();
  for (const [name, help, label, all] of [
    ["send", "sent to the peer", "To", sent],
    ["receive", "received from the peer", "From", received],
  ] as const) {
    const counter = (what: string, meaning: string, value: (transfers: Transfers) => number): void =>
      addSeries(
        registers,
        { name: `etcd_network_snapshot_${name}_${what}`, help: meaning, type: "counter", labelNames: [label] },
        () => [...all].map(([id, transfers]) => ({ labels: { [label]: peerName(id) }, value: value(transfers) })),
      );
    counter("success", `Snapshots ${help}`, ({ done }) => done);
    if (label === "From")
      counter("failures", "Snapshot transfers from the peer that were abandoned", ({ failed }) => failed);
    addTallies(
      registers,
      {
        name: `etcd_network_snapshot_${name}_total_duration_seconds`,
        help: `Duration of snapshots ${help}`,
        labelNames: [label],
      },
      () => [...all].map(([id, { durations }]) => [{ [label]: peerName(id) }, durations]),
    );
  }
  return listen(CHANNELS.snapshot, node, ({ step, memberId }) => {
    if (step === "taken") return;
    const all = step === "sending" || step === "sent" ? sent : received;
    if (!all.has(memberId)) forgetFormerPeers(all, peers());
    const transfers = all.getOrInsertComputed(memberId, () => ({
      began: undefined,
      done: 0,
      failed: 0,
      durations: new Tally(BUCKETS),
    }));
    if (step === "sending" || step === "receiving") {
      transfers.began = performance.now();
      return;
    }
    if (step === "failed") transfers.failed += 1;
    else {
      transfers.done += 1;
      if (transfers.began !== undefined) transfers.durations.add(performance.now() - transfers.began);
    }
    transfers.began = undefined;
  });
}
