import { IncomingMessage } from "node:http";
import { Socket } from "node:net";
import { afterEach, expect, onTestFinished, test, vi } from "vitest";
import { Observer } from "../../hub/api/observability/observer.ts";
import { OPERATIONS } from "../../hub/history/telemetry.ts";
import { jsonLogger } from "../../node/observability/log.ts";
import { startTestHub } from "../support/hub.ts";
import { SpanReceiver } from "../support/span-receiver.ts";
import { textOf } from "../tools/documents.ts";
import { securedHub } from "./secured-hub.ts";

afterEach(() => vi.unstubAllEnvs());

test("a request has one log line, one event and one span, which continues the caller's trace", async () => {
  const receiver = await SpanReceiver.open();
  const events: unknown[] = [];
  const collect = (event: unknown) => events.push(event);
  OPERATIONS.subscribe(collect);
  onTestFinished(() => {
    OPERATIONS.unsubscribe(collect);
    return receiver.close();
  });
  vi.stubEnv("OTEL_EXPORTER_OTLP_ENDPOINT", receiver.url);
  vi.stubEnv("OTEL_BSP_SCHEDULE_DELAY", "10");
  await using hub = await securedHub({ flushAfter: 20 });
  const [traceId, parentSpanId] = ["ab".repeat(16), "cd".repeat(8)];
  const headers = { "x-request-id": "order-17", traceparent: `00-${traceId}-${parentSpanId}-01` };
  const messages = [{ text: "a" }, { text: "b" }];
  await hub.call(hub.root, "GET /v1/people", undefined, { traceparent: `00-${traceId}-${parentSpanId}-00` });
  await hub.call(hub.root, "POST /v1/people/ann/messages", { messages }, headers);
  await expect.poll(() => receiver.spans.map(({ name }) => name)).toContain("flush");

  const route = "/v1/people/{person}/messages";
  const request = { operation: "append", requestId: "order-17", route, status: 201, rows: 2 };
  const numbers = { durationMs: expect.any(Number) as number, bytes: expect.any(Number) as number };
  expect(hub.log.filter(({ requestId }) => requestId === "order-17")).toMatchObject([
    { ...request, ...numbers, trace_id: traceId },
  ]);
  expect(events).toContainEqual({ ...request, ...numbers, method: "POST" });
  expect(receiver.spans.filter((span) => span.traceId === traceId)).toMatchObject([
    { name: `POST ${route}`, parentSpanId, service: "concord-hub", attributes: { "http.response.status_code": 201 } },
  ]);
  for (let count = 0; count < 17; count++) {
    await hub.call(hub.root, "POST /v1/people/ann/messages", { text: "a" });
    await hub.call(hub.root, "POST /v1/flush");
  }
  await expect.poll(() => receiver.spans.map(({ name }) => name)).toContain("merge");
  const flush = receiver.spans.find(({ name }) => name === "flush")!;
  expect(flush.attributes["concord.rows"]).toBe(2);
  expect(Math.abs(Number(flush.startTimeUnixNano) / 1e6 - Date.now())).toBeLessThan(3_600_000);
});

test("metrics count requests, background work and followers, with labels that callers cannot choose", async () => {
  await using hub = await securedHub({ flushAfter: 20 });
  const metrics = async () => (await hub.call(undefined, "GET /metrics")).text;
  // fetch closes a response that is garbage collected, so this one must stay in use.
  const stream = await fetch(`${hub.url}/v1/people/ann/events?token=${await hub.personToken("ann")}`);
  await hub.call(hub.root, "POST /v1/people/ann/messages", { text: "a" });
  for (const path of ["/a", "/b"]) await hub.call(undefined, `GET ${path}`);
  await expect.poll(metrics).toContain('concord_hub_background_operations_total{operation="flush",code="OK"} 1');
  expect((await metrics()).split("\n")).toEqual(
    expect.arrayContaining([
      'concord_hub_requests_total{operation="append",status="201"} 1',
      'concord_hub_requests_total{operation="unknown",status="404"} 2',
      'concord_hub_request_duration_seconds_count{operation="append"} 1',
      "concord_hub_followers 1",
    ]),
  );
  await stream.body?.cancel();
  await expect.poll(() => hub.log).toContainEqual(expect.objectContaining({ operation: "follow", rows: 1 }));
  const text = await metrics();
  expect(text).not.toContain('duration_seconds_count{operation="follow"}');
  const names = [...text.matchAll(/^# TYPE (concord_hub_\w+)/gm)].map(([, name]) => name!);
  const documented = textOf("docs/hub/monitoring.md").match(/concord_hub_\w+/g) ?? [];
  expect(new Set(documented.map((name) => name.replace(/_bucket$/, "")))).toEqual(new Set(names));
});

test("a bug is logged with its stack frames, and without its message", async () => {
  const lines: string[] = [];
  const logger = jsonLogger({ level: "info", stream: { write: (line) => lines.push(line) } });
  await using hub = await startTestHub();
  const observer = await Observer.open({ ...hub, logger, audit: hub.access.audit });
  observer.begin(new IncomingMessage(new Socket())).end(500, new TypeError("Cannot read secret\n    at secret"));
  await observer.close();
  expect(JSON.parse(lines.join())).toMatchObject({ level: "error", code: "CONCORD_INTERNAL", errorType: "TypeError" });
  expect(lines.join()).toContain("observability.test.ts");
  expect(lines.join()).not.toContain("Cannot read secret");
  expect(lines.join()).not.toContain("at secret");
});
