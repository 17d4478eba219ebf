import { subscribe, unsubscribe } from "node:diagnostics_channel";
import { expect, onTestFinished, test } from "vitest";
import { CHANNELS } from "../../node/observability/channels.ts";
import { Http2Client } from "../support/network/http2-client.ts";
import { rawExchange } from "../support/test-server.ts";
import { serverForTest } from "./fixtures.ts";

/** Returns the largest number of requests that were handled in one iteration of the event loop while `work` ran. */
async function largestBatch(work: () => Promise<void>): Promise<number> {
  let [batch, largest] = [0, 0];
  const count = (): void => {
    if (batch === 0) setImmediate(() => (batch = 0));
    batch += 1;
    largest = Math.max(largest, batch);
  };
  subscribe(CHANNELS.started.name, count);
  onTestFinished(() => void unsubscribe(CHANNELS.started.name, count));
  await work();
  return largest;
}

test.each([
  ["gRPC calls", 1200, "POST /grpc.health.v1.Health/Check", Buffer.alloc(5), { "content-type": "application/grpc" }],
  ["HTTP/2 requests", 400, "GET /version", undefined, {}],
])("a burst of %s is spread over several iterations of the event loop", async (_what, count, line, body, headers) => {
  const client = new Http2Client((await serverForTest()).url);
  await client.roundTrip();
  const largest = await largestBatch(async () => {
    const results = await Promise.all(Array.from({ length: count }, async () => client.send(line, body, headers)));
    expect(new Set(results.map(({ status }) => status))).toEqual(new Set([200]));
  });
  expect(largest).toBeGreaterThan(0);
  expect(largest).toBeLessThan(count / 2);
});

test("a burst of pipelined HTTP/1.1 requests is spread too, and keeps its order", async () => {
  const { port } = await serverForTest();
  const numbers = Array.from({ length: 500 }, (_, at) => String(at));
  const head = (at: string): string => `GET /nothing/${at} HTTP/1.1\r\nHost: x\r\nX-Filler: ${"x".repeat(200)}\r\n\r\n`;
  const last = "GET /version HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n";
  const largest = await largestBatch(async () => {
    const text = await rawExchange(port, numbers.map(head).join("") + last);
    expect([...text.matchAll(/\/nothing\/(\d+)/g)].map(([, at]) => at)).toEqual(numbers);
  });
  expect(largest).toBeGreaterThan(0);
  expect(largest).toBeLessThan(200);
});
