import { afterEach, beforeEach, expect, test } from "vitest";
import { residentBytesOf } from "../bench/system.ts";
import { FakeCluster } from "../support/fake-apiserver/index.ts";
import { OperatorProcess } from "../support/operator/process.ts";
import { type ReceivedSpan, SpanReceiver } from "../support/network/span-receiver.ts";

// These tests run the operator in its own process, to check its flags and its memory use.

const ADMIN_PORT = 2379;
const MIB = 2 ** 20;

let fake: FakeCluster;
const operators: OperatorProcess[] = [];

beforeEach(async () => {
  fake = await FakeCluster.open({ port: ADMIN_PORT });
});

afterEach(async () => {
  await Promise.all(operators.splice(0).map((operator) => operator.stop()));
  await fake.close();
});

function start(flags: readonly string[], options?: readonly string[]): OperatorProcess {
  const operator = new OperatorProcess(fake, flags, options);
  operators.push(operator);
  return operator;
}

test("each reconcile has one span, with its requests as children", async () => {
  const receiver = await SpanReceiver.open();
  try {
    const operator = start([`--otlp-endpoint=${receiver.url}`]);
    fake.createCluster("demo");
    await fake.ready();
    // The spans are sent seconds later, so receiving them proves that the operator survived the signal.
    process.kill(operator.pid, "SIGHUP");
    const bootstrap = (): ReceivedSpan | undefined => receiver.spans.find(({ name }) => name === "grantFounding");
    const pass = (): ReceivedSpan | undefined =>
      receiver.spans.find(({ spanId }) => spanId === bootstrap()?.parentSpanId);
    await expect.poll(pass).toMatchObject({
      name: "reconcile concordcluster",
      service: "concord-operator",
      attributes: {
        "concord.namespace": "default",
        "concord.name": "demo",
        "concord.generation": 1,
        "concord.result": "requeue_after",
      },
    });
    const below = receiver.spans.filter(({ parentSpanId }) => parentSpanId === bootstrap()?.spanId);
    const responded = { "http.response.status_code": 200 };
    expect(below).toContainEqual(
      expect.objectContaining({
        name: "member POST",
        attributes: expect.objectContaining({ ...responded, "url.path": "/admin/v1/grant" }) as unknown,
      }),
    );
    expect(below).toContainEqual(
      expect.objectContaining({
        name: "kubernetes GET",
        attributes: expect.objectContaining({
          ...responded,
          "url.path": "/apis/concord.io/v1alpha1/namespaces/default/concordclusters/demo",
        }) as unknown,
      }),
    );
    // Each reconcile is its own trace, and neither watches nor trace exports are traced.
    const roots = receiver.spans.filter(({ parentSpanId }) => parentSpanId === undefined);
    expect(new Set(roots.map(({ traceId }) => traceId)).size).toBe(roots.length);
    expect(roots.filter(({ name }) => !name.startsWith("reconcile "))).toEqual([]);
    expect(receiver.spans.filter(({ attributes }) => attributes["url.path"] === "/v1/traces")).toEqual([]);
  } finally {
    await receiver.close();
  }
});

test("memory use does not grow with unrelated objects", async () => {
  const COUNT = 10_000;
  const data = { value: "x".repeat(8192) };
  let edits = 0;
  /** Returns the memory of a new operator in MiB, once it has filled its caches and noticed an edit. */
  const memory = async (): Promise<number> => {
    // A small young generation keeps uncollected garbage out of the measurement.
    const operator = start([], ["--max-semi-space-size=1"]);
    edits += 1;
    fake.patchCluster("demo", { spec: { progressDeadlineSeconds: 600 + edits } });
    await fake.ready();
    const bytes = residentBytesOf(operator.pid);
    await operator.stop();
    return bytes / MIB;
  };
  fake.createCluster("demo");
  const alone = await memory();
  for (const [resource, kind] of [
    ["/secrets", "Secret"],
    ["/configmaps", "ConfigMap"],
  ] as const) {
    for (let number = 0; number < COUNT; number += 1)
      fake.create(resource, `other-${number}`, { apiVersion: "v1", kind, data });
  }
  // The bound is half the data of one kind, because the memory of such a process varies by several MiB.
  expect((await memory()) - alone).toBeLessThan((0.5 * COUNT * data.value.length) / MIB);
});
