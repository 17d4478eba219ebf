import { parseArgs } from "node:util";
import { ProcessCluster } from "./cluster.ts";
import { leasesThroughKills, type LeaseRound } from "./lease-rounds.ts";

// Renews some leases and abandons others while leaders are killed, and reports when each expired. The exit status is 1
// if a lease expired early or a figure misses its target.

/** This covers one leader tick, the commit of the expiry, and its delivery to the client. */
const BEYOND_LEADERLESS_TARGET_MS = 250;

const { values } = parseArgs({
  options: {
    leases: { type: "string", default: "1000" },
    kills: { type: "string", default: "20" },
    /** Keeps the members' data and logs. */
    keep: { type: "boolean", default: false },
  },
});

const count = (name: "leases" | "kills"): number => {
  const number = Number(values[name]);
  if (Number.isInteger(number) && number > 0) return number;
  throw new Error(`--${name} is "${values[name]}", expected a positive integer`);
};

let missed = 0;

function print(what: string, figure: string, good: boolean): void {
  if (!good) missed += 1;
  process.stdout.write(`${good ? "ok    " : "MISSED"}  ${what}: ${figure}\n`);
}

function quantiles(figures: readonly number[]): { readonly text: string; readonly p99: number } {
  const sorted = figures.toSorted((a, b) => a - b);
  const at = (part: number): number => sorted[Math.ceil(sorted.length * part) - 1] ?? 0;
  const [p50, p99, max] = [at(0.5), at(0.99), at(1)].map(Math.round) as [number, number, number];
  return { text: `p50 ${p50} ms, p99 ${p99} ms, max ${max} ms`, p99 };
}

function report({ kept, keptEnded, early, left, endless, gaps }: LeaseRound): void {
  const of = kept.map(({ api, leases, renewals }) => `${leases} over ${api} with ${renewals} renewals`).join(", ");
  print("leases that expired early", `${early.length} ${early.slice(0, 5).join("; ")}`, early.length === 0);
  print("renewed leases that expired", `${keptEnded.length} of ${of}`, keptEnded.length === 0);
  print(
    "abandoned leases that never expired",
    `${endless.length} of ${left.length + endless.length}`,
    endless.length === 0,
  );
  const lateness = quantiles(left.map(({ lateMs }) => lateMs));
  const beyond = quantiles(left.map(({ beyondLeaderlessMs }) => beyondLeaderlessMs));
  process.stdout.write(`        time without a leader: ${quantiles(gaps).text}\n`);
  process.stdout.write(`        expiry delay of abandoned leases: ${lateness.text}\n`);
  print("expiry delay beyond the time without a leader", beyond.text, beyond.p99 <= BEYOND_LEADERLESS_TARGET_MS);
}

const cluster = await ProcessCluster.start();
try {
  report(await leasesThroughKills(cluster, count("leases"), count("kills")));
} finally {
  await cluster.stop(values.keep);
  if (values.keep) process.stdout.write(`Data and logs: ${cluster.directory}\n`);
}
process.exitCode = missed === 0 ? 0 : 1;
