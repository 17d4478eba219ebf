import { parseArgs } from "node:util";
import { ProcessCluster } from "./cluster.ts";
import { etcdctlPut } from "./request-loop.ts";
import type { KeyedResult } from "./keyed-load.ts";
import { blackouts, type FaultRound, keyedWrites, killLeaders, terminateLeaders, type TermRound } from "./rounds.ts";

// Kills and stops the members of a real cluster while clients write, and reports what the clients saw. The exit status
// is 1 if a figure misses its target.

const GAP_TARGET_MS = 500;
const EXIT_TARGET_MS = 5_000;

const { values } = parseArgs({
  options: {
    kills: { type: "string", default: "20" },
    terms: { type: "string", default: "20" },
    blackouts: { type: "string", default: "5" },
    /** The number of leaders to kill while clients retry every write, half with idempotency keys and half numbered. */
    keyed: { type: "string", default: "5" },
    clients: { type: "string", default: "16" },
    etcdctl: { type: "string", default: "etcdctl" },
    /** Keeps the members' data and logs. */
    keep: { type: "boolean", default: false },
  },
});

const count = (name: "kills" | "terms" | "blackouts" | "keyed" | "clients"): number => {
  const number = Number(values[name]);
  if (Number.isInteger(number) && number >= 0) return number;
  throw new Error(`--${name} is "${values[name]}", expected a non-negative integer`);
};

let missed = 0;

function report(what: string, figure: string, good: boolean): void {
  if (!good) missed += 1;
  process.stdout.write(`${good ? "ok    " : "MISSED"}  ${what}: ${figure}\n`);
}

function reportFaults(what: string, round: FaultRound, gapTargetMs: number): void {
  const { result, gaps } = round;
  const sorted = [...gaps].sort((a, b) => a - b);
  const p50 = Math.round(sorted[Math.floor((sorted.length - 1) / 2)] ?? 0);
  const max = Math.round(sorted.at(-1) ?? 0);
  const { acknowledged, failed, unknown, unknownPresent, lost, resurrected } = result;
  report(
    `${what}, acknowledged writes lost`,
    `${lost.length} of ${acknowledged} ${lost.slice(0, 5).join(" ")}`,
    lost.length === 0,
  );
  report(
    `${what}, failed writes that were applied`,
    `${resurrected.length} of ${failed} ${resurrected.slice(0, 5).join(" ")}`,
    resurrected.length === 0,
  );
  report(`${what}, write gap`, `p50 ${p50} ms, max ${max} ms`, max <= gapTargetMs);
  process.stdout.write(`        unknown writes: ${unknown}, of which ${unknownPresent} were applied\n`);
  for (const [text, times] of round.errors) process.stdout.write(`        ${times} x ${text}\n`);
}

function reportKeyed({ writes, retries, wrong, differing }: KeyedResult): void {
  const what = "kill -9 of the leader, keyed and numbered writes";
  report(
    `${what} not applied exactly once`,
    `${wrong.length} of ${writes} ${wrong.slice(0, 5).join(" ")}`,
    wrong.length === 0,
  );
  report(
    `${what} with differing responses`,
    `${differing.length} ${differing.slice(0, 5).join(" ")}`,
    differing.length === 0,
  );
  process.stdout.write(`        retries: ${retries}\n`);
}

function reportTerms(round: TermRound): void {
  const { ends, failures, requests, slowestMs } = round;
  const longest = Math.round(Math.max(0, ...ends.map(({ afterMs }) => afterMs)));
  const bad = ends.filter(({ status }) => status !== 0).map(({ status, signal }) => status ?? signal);
  report("SIGTERM of the leader, failed requests", `${failures.length} of ${requests}`, failures.length === 0);
  report("SIGTERM of the leader, time to exit", `max ${longest} ms`, longest < EXIT_TARGET_MS);
  report("SIGTERM of the leader, exit status", bad.length === 0 ? "0" : bad.join(", "), bad.length === 0);
  process.stdout.write(`        slowest request: ${Math.round(slowestMs)} ms\n`);
  for (const failure of failures.slice(0, 10)) process.stdout.write(`        ${failure}\n`);
}

const cluster = await ProcessCluster.start();
// Stopping this program must stop its members too.
for (const signal of ["SIGINT", "SIGTERM"] as const)
  process.once(signal, () => void cluster.stop(values.keep).finally(() => process.exit(130)));
/** The data is kept for inspection if the run aborts. */
let keep = true;
try {
  await cluster.healthy();
  if (count("kills") > 0)
    reportFaults("kill -9 of the leader", await killLeaders(cluster, count("kills"), count("clients")), GAP_TARGET_MS);
  if (count("keyed") > 0) reportKeyed(await keyedWrites(cluster, count("keyed"), count("clients")));
  if (count("terms") > 0)
    reportTerms(await terminateLeaders(cluster, count("terms"), etcdctlPut(values.etcdctl, cluster.endpoints)));
  if (count("blackouts") > 0)
    reportFaults(
      "kill -9 of all members",
      await blackouts(cluster, count("blackouts"), count("clients")),
      Number.POSITIVE_INFINITY,
    );
  keep = values.keep;
} finally {
  await cluster.stop(keep);
  if (keep) process.stdout.write(`Data and logs: ${cluster.directory}\n`);
}
process.exitCode = missed === 0 ? 0 : 1;
