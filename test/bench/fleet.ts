import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import { FakeCluster } from "../support/fake-apiserver/index.ts";
import { OperatorProcess } from "../support/operator/process.ts";
import { until } from "../support/wait.ts";
import { positiveInteger, report } from "./command-line.ts";
import { cpuSecondsOf, residentBytesOf } from "./system.ts";

/**
 * Measures one operator with many three-member clusters: `node test/bench/fleet.ts --clusters 100`. The API server and
 * the members are fakes in this process, and the operator has a process of its own. The exit status is 1 if a figure
 * exceeds its limit.
 */
const { values } = parseArgs({ options: { clusters: { type: "string", default: "100" } } });
const COUNT = positiveInteger(values, "clusters");
const ADMIN_PORT = 2379;
const STEADY_MS = 60_000;
/** The image's option, and the heap that V8 derives from the chart's 512 MiB. On a large machine it would take more. */
const V8_OPTIONS = ["--max-semi-space-size=16", "--max-old-space-size=256"];
const MEMORY_BYTES_MAX = 256 << 20;
const START_MS_MAX = 60_000;

const fake = await FakeCluster.open({ port: ADMIN_PORT });
const startOperator = (): OperatorProcess => new OperatorProcess(fake, [], V8_OPTIONS);

const names = Array.from({ length: COUNT }, (_, at) => `c${at}`);
const requests = () => fake.server.requests.length;

async function untilAll(what: string, holds: (name: string) => boolean): Promise<number> {
  const startedAt = performance.now();
  await until(() => names.every(holds), { what, timeoutMs: 900_000, intervalMs: 20 });
  return performance.now() - startedAt;
}

let operator = startOperator();
try {
  for (const name of names) fake.createCluster(name);
  const createdMs = await untilAll("all clusters to be Ready", (name) => fake.isReady(name));
  report(`${COUNT} new clusters Ready`, `${(createdMs / 1000).toFixed(1)} s`);
  report("requests per new cluster", (requests() / COUNT).toFixed(0));
  await operator.stop();

  // Every cluster is edited while the operator is down, so the new one has to reconcile them all.
  for (const name of names) fake.patchCluster(name, { spec: { progressDeadlineSeconds: 601 } });
  const before = requests();
  operator = startOperator();
  const coldMs = await untilAll("all clusters to be reconciled", (name) => fake.isReady(name));
  report("cold start, until all are reconciled", `${(coldMs / 1000).toFixed(1)} s`, coldMs <= START_MS_MAX);
  report("cold start, requests per cluster", ((requests() - before) / COUNT).toFixed(0));
  await sleep(STEADY_MS / 2);
  const [seen, written, cpu] = [requests(), fake.server.storage.version, cpuSecondsOf(operator.pid)];
  await sleep(STEADY_MS);
  const bytes = residentBytesOf(operator.pid);
  report("memory", `${(bytes / 2 ** 20).toFixed(0)} MiB`, bytes <= MEMORY_BYTES_MAX);
  report("idle, requests per second per cluster", ((requests() - seen) / COUNT / (STEADY_MS / 1000)).toFixed(2));
  report("idle, writes per minute", String(fake.server.storage.version - written));
  report("idle, CPU", `${(((cpuSecondsOf(operator.pid) - cpu) / STEADY_MS) * 100_000).toFixed(1)} %`);
} finally {
  await operator.stop();
  await fake.close();
}
