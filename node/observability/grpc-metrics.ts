import type { Registry } from "prom-client";
import type { RequestKind } from "./events.ts";
import type { Operation } from "./request-metrics.ts";
import { addSeries, type Labels } from "../../common/observability/series.ts";
import { addTallies, DURATION_BUCKETS, Tally } from "../../common/observability/tally.ts";

/** gRPC traffic counters for one method. Byte counts cover messages only. */
export interface GrpcTraffic {
  /** Fully qualified, such as `etcdserverpb.KV`. */
  readonly service: string;
  readonly name: string;
  readonly kind: RequestKind;
  readonly receivedMessages: number;
  readonly receivedBytes: number;
  readonly sentMessages: number;
  readonly sentBytes: number;
}

/** Names of gRPC's codes as Go writes them, by number. */
export const GRPC_CODES = [
  "OK",
  "Canceled",
  "Unknown",
  "InvalidArgument",
  "DeadlineExceeded",
  "NotFound",
  "AlreadyExists",
  "PermissionDenied",
  "ResourceExhausted",
  "FailedPrecondition",
  "Aborted",
  "OutOfRange",
  "Unimplemented",
  "Internal",
  "Unavailable",
  "DataLoss",
  "Unauthenticated",
] as const;

const GRPC_TYPES: Readonly<Record<RequestKind, string>> = {
  unary: "unary",
  serverStream: "server_stream",
  bidiStream: "bidi_stream",
};

const LABEL_NAMES = ["grpc_type", "grpc_service", "grpc_method"] as const;

/** Cached per method, because there are hundreds of series and a scrape blocks the event loop. */
interface MethodLabels {
  readonly method: Labels;
  /** Indexed by status code. */
  readonly codes: readonly Labels[];
}

/**
 * The standard metrics of Go gRPC servers. As in Go, every method has its series from the start, so that rates include
 * the first call and counters can be subtracted. etcd's gateway calls its gRPC server, so gateway requests count as
 * calls here too, but not as messages.
 */
export function addGrpcMetrics(
  registers: readonly Registry[],
  operations: () => readonly Operation[],
  traffic: () => readonly GrpcTraffic[],
): void {
  const known = new WeakMap<GrpcTraffic, MethodLabels>();
  const labelsOf = (method: GrpcTraffic): MethodLabels => known.getOrInsertComputed(method, methodLabels);
  const counter = (name: string, help: string, value: (method: GrpcTraffic) => number): void =>
    addSeries(registers, { name, help, type: "counter", labelNames: LABEL_NAMES }, () =>
      traffic().map((method) => ({ sharedLabels: labelsOf(method).method, value: value(method) })),
    );
  const operationsOf = (method: GrpcTraffic): readonly Operation[] =>
    operations().filter(({ service, name }) => service === method.service && name === method.name);
  counter("grpc_server_started_total", "Started etcd API calls, over gRPC or the JSON gateway", (method) =>
    sum(operationsOf(method), ({ started }) => started),
  );
  addSeries(
    registers,
    {
      name: "grpc_server_handled_total",
      help: "Completed etcd API calls, by code",
      type: "counter",
      labelNames: [...LABEL_NAMES, "grpc_code"],
    },
    () =>
      traffic().flatMap((method) => {
        const server = operationsOf(method);
        return labelsOf(method).codes.map((sharedLabels, code) => ({
          sharedLabels,
          value: sum(server, ({ finished }) => finished.get(code) ?? 0),
        }));
      }),
  );
  counter("grpc_server_msg_received_total", "Messages received from gRPC clients", (method) => method.receivedMessages);
  counter("grpc_server_msg_sent_total", "Messages sent to gRPC clients", (method) => method.sentMessages);
  addTallies(
    registers,
    {
      name: "grpc_server_handling_seconds",
      help: "Duration of etcd API calls, over gRPC or the JSON gateway",
      labelNames: LABEL_NAMES,
    },
    () =>
      traffic().flatMap((method) => {
        const server = operationsOf(method);
        if (server.length === 0) return [];
        const tally = new Tally(DURATION_BUCKETS);
        for (const { durations } of server) tally.merge(durations);
        return [[labelsOf(method).method, tally] as const];
      }),
  );
  for (const [name, help, bytes] of [
    ["received", "Bytes of messages received from gRPC clients", (method: GrpcTraffic) => method.receivedBytes],
    ["sent", "Bytes of messages sent to gRPC clients", (method: GrpcTraffic) => method.sentBytes],
  ] as const)
    addSeries(registers, { name: `etcd_network_client_grpc_${name}_bytes_total`, help, type: "counter" }, () => [
      { value: sum(traffic(), bytes) },
    ]);
}

function methodLabels({ kind, service, name }: GrpcTraffic): MethodLabels {
  const method = { grpc_type: GRPC_TYPES[kind], grpc_service: service, grpc_method: name };
  return { method, codes: GRPC_CODES.map((grpc_code) => ({ ...method, grpc_code })) };
}

function sum<T>(all: readonly T[], value: (each: T) => number): number {
  return all.reduce((total, each) => total + value(each), 0);
}
