import { once } from "node:events";
import { existsSync } from "node:fs";
import { availableParallelism } from "node:os";
import { resolve } from "node:path";
import { parseArgs } from "node:util";
import { isMainThread, parentPort, Worker } from "node:worker_threads";
import { KafkaCluster } from "../../support/kafka.ts";
import { integerOf, rejectFlag, TEXT } from "../chaos/command.ts";
import { play, reportOf, type Result, shrink, stepsOf } from "./search.ts";
import type { Step } from "./step.ts";

// npm run chaos -- hub-shop [--seeds=1-100,417] [--scale=concord|kafka] [--checkout=DIR] [--shrink] [--workers=N]
//   [--without=REGEX] [--wait=SECONDS] [--verbose]
// README.md describes the model.

const { values } = parseArgs({
  options: {
    seeds: { ...TEXT, default: "1-100" },
    scale: TEXT,
    without: { ...TEXT, default: "^$" },
    checkout: { ...TEXT, default: resolve(import.meta.dirname, "../../..") },
    shrink: { type: "boolean", default: false },
    workers: { ...TEXT, default: String(availableParallelism() + 1) },
    wait: { ...TEXT, default: "20" },
    verbose: { type: "boolean", default: false },
  },
});
if (![undefined, "concord", "kafka"].includes(values.scale))
  rejectFlag(`--scale is "${values.scale}". Pass kafka or concord`);
if (!existsSync(resolve(values.checkout, "hub/server.ts")))
  rejectFlag(`--checkout is "${values.checkout}", which has no hub. Pass the root of an installed checkout`);
const waitMs = 1000 * integerOf("wait", values.wait);
const seeds = values.seeds.split(",").flatMap((range) => {
  const [first = 0, last = first] = range.split("-").map((text) => integerOf("seeds", text));
  return Array.from({ length: last - first + 1 }, (_, at) => first + at);
});

interface Order {
  readonly seed: number;
  readonly kafka: string[] | undefined;
}

async function run({ seed, kafka }: Order): Promise<Result> {
  const log = values.verbose ? (line: string) => void process.stderr.write(line) : undefined;
  const deployment = { checkout: resolve(values.checkout), hubs: values.scale === undefined ? 1 : 3, kafka, log };
  const replay = (steps: readonly Step[]) => play(steps, deployment, waitMs);
  const result = await replay(stepsOf(seed).filter(({ event }) => !new RegExp(values.without).test(event)));
  return result.violation !== undefined && values.shrink
    ? { ...(await shrink(result, replay)), counts: result.counts }
    : result;
}

/** Runs the seeds in several threads, because each run replaces the clock of its own. */
async function search(): Promise<void> {
  await using cluster = values.scale === "kafka" ? await KafkaCluster.start() : undefined;
  const [total, counts, failures] = [seeds.length, new Map<string, number>(), new Map<string, number[]>()];
  const work = async (): Promise<void> => {
    const env = { ...process.env, _CONCORD_SMALL_LOG: "1" };
    const worker = new Worker(import.meta.filename, { argv: process.argv.slice(2), env });
    while (seeds.length > 0 && worker.threadId >= 0) {
      const seed = seeds.shift()!;
      worker.postMessage({ seed, kafka: cluster?.addresses } satisfies Order);
      const [result] = (await once(worker, "message").catch(async (error: unknown) => {
        await worker.terminate();
        const violation = { rule: "the hub crashes", message: String((error as Error).stack) };
        return [{ violation, story: [], steps: [], counts: {} }];
      })) as [Result];
      for (const [event, count] of Object.entries(result.counts)) counts.set(event, (counts.get(event) ?? 0) + count);
      const { rule } = result.violation ?? {};
      if (rule !== undefined) failures.set(rule, [...(failures.get(rule) ?? []), seed]);
      if (rule !== undefined || values.verbose) console.log(`Seed ${seed}: ${reportOf(result)}\n`);
    }
    await worker.terminate();
    if (seeds.length > 0) await work();
  };
  await Promise.all(Array.from({ length: Math.min(total, integerOf("workers", values.workers)) }, work));

  for (const [event, count] of [...counts].sort(([, a], [, b]) => b - a))
    console.log(`${String(count).padStart(7)}  ${event}`);
  console.log(`\n${total} seeds, ${[...failures.values()].flat().length} with a violation`);
  for (const [rule, failed] of failures) console.log(`${rule}: ${failed.sort((a, b) => a - b).join(",")}`);
  if (failures.size > 0) process.exitCode = 1;
}

if (isMainThread) await search();
else parentPort!.on("message", (order: Order) => void run(order).then((result) => parentPort!.postMessage(result)));
