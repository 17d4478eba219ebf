import { afterAll, beforeAll, expect, test, vi } from "vitest";
import { jsonLogger } from "../../common/observability/log.ts";
import { etcdClient } from "../support/test-server.ts";
import { ServerCluster } from "../support/server-cluster.ts";
import { type ReceivedSpan, SpanReceiver } from "../support/network/span-receiver.ts";

// These tests check the traces that real members send to an OTLP/HTTP receiver.

const tracestate = "ot=th:8,vendor=a";
const CLIENT_SPAN = "00f067aa0ba902b7";

let receiver: SpanReceiver;
let cluster: ServerCluster;
const lines: Record<string, unknown>[] = [];
let traces = 0;

beforeAll(async () => {
  receiver = await SpanReceiver.open();
  vi.stubEnv("OTEL_BSP_SCHEDULE_DELAY", "100");
  const stream = { write: (line: string) => void lines.push(JSON.parse(line) as Record<string, unknown>) };
  cluster = await ServerCluster.start(jsonLogger({ level: "warn", stream }), [
    `--otlp-endpoint=${receiver.url}`,
    "--distributed-tracing-service-name=store",
    "--warning-unary-request-duration=1ms",
  ]);
});

afterAll(async () => {
  await cluster.stop();
  await receiver.close();
  vi.unstubAllEnvs();
});

/** Returns a new trace context that is marked as sampled. */
function newTrace(): { readonly traceId: string; readonly traceparent: string } {
  traces += 1;
  const traceId = traces.toString(16).padStart(32, "0");
  return { traceId, traceparent: `00-${traceId}-${CLIENT_SPAN}-01` };
}

async function traceOf(traceId: string, count: number): Promise<ReceivedSpan[]> {
  const found = (): ReceivedSpan[] => receiver.spans.filter((span) => span.traceId === traceId);
  await expect.poll(() => found().length).toBeGreaterThanOrEqual(count);
  return found();
}

function expectOneWrite(found: readonly ReceivedSpan[], api: string): void {
  const [requestSpan, ...extraRequestSpans] = found.filter((span) => span.parentSpanId === CLIENT_SPAN);
  expect(requestSpan).toMatchObject({ name: api, service: "store" });
  const local = found.filter(({ instance }) => instance === requestSpan?.instance);
  expect(local.map(({ traceState }) => traceState)).toEqual(local.map(() => tracestate));
  expect(extraRequestSpans).toEqual([]);
  const below = found.filter((span) => span.parentSpanId === requestSpan?.spanId);
  expect(below.map(({ name }) => name).toSorted()).toEqual(["apply", "apply", "apply", "raft"]);
  const applies = below.filter(({ name }) => name === "apply");
  expect(applies.map(({ instance }) => instance).toSorted()).toEqual(["a", "b", "c"]);
  const raft = below.find(({ name }) => name === "raft");
  const own = applies.find(({ instance }) => instance === raft?.instance);
  expect(BigInt(own?.startTimeUnixNano ?? 0)).toBeGreaterThanOrEqual(BigInt(raft?.startTimeUnixNano ?? 0));
  for (const { startTimeUnixNano, endTimeUnixNano } of found)
    expect(BigInt(endTimeUnixNano)).toBeGreaterThanOrEqual(BigInt(startTimeUnixNano));
}

test("one trace spans the request, Raft and the apply on every member, whichever API and member received it", async () => {
  for (const url of cluster.urls) {
    const grpc = newTrace();
    const client = etcdClient(url.slice("http://".length));
    const put = { key: Buffer.from("k"), value: Buffer.from("v") };
    await client.call("KV", "Put", put, { traceparent: grpc.traceparent, tracestate });
    client.close();
    const rest = newTrace();
    const headers = { traceparent: rest.traceparent, tracestate };
    expect((await fetch(`${url}/api/v1/kv/k`, { method: "PUT", body: "v", headers })).ok).toBe(true);
    const gateway = newTrace();
    const body = JSON.stringify({ key: "aw==", value: "dg==" });
    const response = await fetch(`${url}/v3/kv/put`, {
      method: "POST",
      body,
      headers: { traceparent: gateway.traceparent, tracestate },
    });
    expect(response.ok).toBe(true);
    expectOneWrite(await traceOf(grpc.traceId, 5), "etcdserverpb.KV/Put");
    expectOneWrite(await traceOf(rest.traceId, 5), "http kv");
    expectOneWrite(await traceOf(gateway.traceId, 5), "etcdserverpb.KV/Put");
  }
});

test("a request that is unsampled or has no trace context creates no span", async () => {
  const [url = ""] = cluster.urls;
  const { traceId, traceparent } = newTrace();
  const put = async (headers: Record<string, string>): Promise<void> => {
    expect((await fetch(`${url}/api/v1/kv/k`, { method: "PUT", body: "v", headers })).ok).toBe(true);
  };
  await put({ traceparent: traceparent.replace(/01$/, "00") });
  await put({ traceparent: "00-nonsense" });
  await put({});
  const marker = newTrace();
  await put({ traceparent: marker.traceparent });
  await traceOf(marker.traceId, 5);
  expect(receiver.spans.filter((span) => span.traceId === traceId)).toEqual([]);
  expect(receiver.spans.filter((span) => span.parentSpanId === undefined)).toEqual([]);
});

test("the log entry for a slow request includes its trace", async () => {
  const [url = ""] = cluster.urls;
  const { traceId, traceparent } = newTrace();
  await expect
    .poll(async () => {
      await fetch(`${url}/api/v1/kv/k`, { method: "PUT", body: "v", headers: { traceparent } });
      return lines.find((line) => line["trace_id"] === traceId);
    })
    .toMatchObject({ level: "warn", message: "Slow request", door: "http", operation: "kv", status: 200 });
});
