import { Counter, type Registry } from "prom-client";
import { CHANNELS } from "./channels.ts";
import type { ApiRequest, NodeHandle, RequestFinished } from "./events.ts";
import { addGrpcMetrics, type GrpcTraffic } from "./grpc-metrics.ts";
import { listen } from "./listen.ts";
import { addTallies, DURATION_BUCKETS, Tally } from "../../common/observability/tally.ts";

/** Request statistics for one operation of one API. */
export interface Operation {
  readonly door: ApiRequest["door"];
  readonly name: string;
  /** Empty unless the operation is a gRPC method. */
  readonly service: string;
  started: number;
  readonly finished: Map<number, number>;
  readonly durations: Tally;
}

/**
 * Counts requests under Concord's metric names, and etcd's methods also under those of Go gRPC servers.
 *
 * @returns A function that stops counting.
 */
export function addRequestMetrics(
  registers: Registry[],
  node: NodeHandle,
  traffic: () => readonly GrpcTraffic[],
): () => void {
  const operations: Operation[] = [];
  // A few operations share a name. This is looked up twice per request, so it avoids building a composite key.
  const byName = new Map<string, Operation[]>();
  const operationOf = ({ door, service, operation }: ApiRequest): Operation => {
    const sameName = byName.get(operation) ?? [];
    for (const known of sameName) if (known.door === door && known.service === service) return known;
    const durations = new Tally(DURATION_BUCKETS);
    const made = { door, name: operation, service, started: 0, finished: new Map<number, number>(), durations };
    operations.push(made);
    byName.set(operation, [...sameName, made]);
    return made;
  };
  new Counter({
    name: "concord_requests_total",
    help: "Completed requests, by API (door), operation and status (gRPC code or HTTP status)",
    labelNames: ["door", "operation", "status"],
    registers,
    collect() {
      this.reset();
      for (const { door, name, finished } of operations)
        for (const [status, count] of finished) this.inc({ door, operation: name, status: String(status) }, count);
    },
  });
  addTallies(
    registers,
    {
      name: "concord_request_duration_seconds",
      help: "Duration of requests",
      labelNames: ["door", "operation"],
    },
    () => operations.map(({ door, name, durations }) => [{ door, operation: name }, durations]),
  );
  addGrpcMetrics(registers, () => operations, traffic);
  const ends = [
    listen(CHANNELS.started, node, (request) => (operationOf(request).started += 1)),
    listen(CHANNELS.finished, node, ({ request, status, durationMs }: RequestFinished) => {
      const { finished, durations } = operationOf(request);
      finished.set(status, (finished.get(status) ?? 0) + 1);
      durations.add(durationMs);
    }),
  ];
  return () => {
    for (const end of ends) end();
  };
}
