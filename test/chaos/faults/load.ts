import type { ServiceError } from "@grpc/grpc-js";
import { connect } from "../../../node/client/connect.ts";
import { ConcordTarget } from "../../../node/verify/concord-target.ts";
import type { History } from "../../../node/verify/history.ts";
import type { Target } from "../../../node/verify/target.ts";
import { runWorkload } from "../../../node/verify/workload.ts";
import { EtcdClient, fateOf } from "../etcd-client.ts";
import type { Cluster } from "./cluster.ts";
import { GrpcTarget } from "./grpc-target.ts";
import { scaled } from "./time.ts";

/** Porcupine's search is exponential in the concurrent calls of a key, so the load is spread over separate folders. */
const RATE_PER_FOLDER = 500;
const CLIENTS_PER_FOLDER = 15;
const TIMEOUT_MS = scaled(3_000);
const SETTLE_MS = scaled(30_000);
/** The signal ends the load, so its duration is only an upper bound. */
const DURATION_MS_MAX = 600_000;

export interface LoadSettings {
  readonly rate: number;
  readonly serializable: boolean;
}

const observed = (target: Target, onSuccess: () => void): Target => ({
  endpoint: target.endpoint,
  lock: target.lock.bind(target),
  watch: target.watch.bind(target),
  async execute(operation) {
    const result = await target.execute(operation);
    onSuccess();
    return result;
  },
});

/**
 * Runs the workload of `concord verify` in each folder until the signal aborts. Each client stays with one member. In
 * Concord's first folder, half of the clients use etcd's API, unless the cluster has spares, which do not serve it.
 *
 * @returns the history of each folder, and the endpoints that did not serve the final reads and watch events
 */
export async function runLoad(
  { members, product, joins }: Cluster,
  { rate, serializable }: LoadSettings,
  signal: AbortSignal,
  onSuccess: () => void,
): Promise<{ readonly histories: readonly History[]; readonly unsettled: readonly string[] }> {
  const isEtcd = product.name === "etcd";
  // etcd does not promise that a write has no effect after one of its errors.
  const hasFailed = (error: ServiceError): boolean =>
    fateOf(error) === "failed" && !(isEtcd && error.details.startsWith("etcdserver"));
  const connections = members.map(({ clientUrl: url }) => ({
    url,
    grpc: new EtcdClient(url),
    session: new ConcordTarget(url, "", async () => connect({ endpoints: [url], timeoutMs: TIMEOUT_MS })),
  }));
  const folders = Math.ceil(rate / RATE_PER_FOLDER);
  const unsettled = new Set<string>();
  const run = async (_: unknown, at: number): Promise<History> => {
    const folder = `faults/${at}/`;
    const options = { folder, timeoutMs: TIMEOUT_MS, hasFailed, serializable };
    const targets = connections.flatMap(({ url, grpc, session }) => [
      ...(isEtcd ? [] : [new ConcordTarget(url, folder, async () => session.client())]),
      ...(isEtcd || (at === 0 && !joins) ? [new GrpcTarget(url, grpc, options)] : []),
    ]);
    const { history, settled } = await runWorkload({
      targets: targets.map((target) => observed(target, onSuccess)),
      durationMs: scaled(DURATION_MS_MAX),
      signal: AbortSignal.any([signal]),
      rate: rate / folders,
      settleMs: SETTLE_MS,
      clients: Math.floor(CLIENTS_PER_FOLDER / targets.length),
    });
    for (const { endpoint } of targets) if (settled.get(endpoint) !== true) unsettled.add(endpoint);
    return history;
  };
  try {
    return { histories: await Promise.all(Array.from({ length: folders }, run)), unsettled: [...unsettled] };
  } finally {
    for (const { grpc } of connections) grpc.close();
    await Promise.all(connections.map(async ({ session }) => session.close()));
  }
}
