import { EventEmitter, once } from "node:events";
import { readdirSync, rmSync, statSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setInterval } from "node:timers/promises";
import { parseArgs } from "node:util";
import { EtcdClient } from "../chaos/etcd-client.ts";
import { Child } from "../support/child.ts";
import { quantile, sum } from "../support/quantile.ts";
import { positive, positiveInteger, statusLabel } from "./command-line.ts";
import { generate } from "./generator.ts";
import { fill, MEMBERS, VALUE_BYTES } from "./measurement.ts";
import { type Panel, plot } from "./plot.ts";
import { startConcord } from "./subjects.ts";
import { residentBytesOf } from "./system.ts";

// Runs random puts against three members while the history is compacted and the leader serves backups. The exit status
// is 1 if the throughput of any second is below a quarter of the median.

/** The shares of the median for the slowest second. The limit is half of what version 0.5.0 reaches. */
const SHARE = { target: 0.7, limit: 0.25 };
const WARM_UP_MS = 5_000;
/** Each compaction keeps the history since the previous one. */
const COMPACT_EVERY_MS = 10_000;
const TIMEOUT_MS = 30_000;
const MIB = 1 << 20;

const { values } = parseArgs({
  options: {
    minutes: { type: "string", default: "30" },
    keys: { type: "string", default: "1000000" },
    "backup-every-seconds": { type: "string", default: "180" },
    /** Real backups go to another device. On the members' disk, the sync of a backup would stall their logs. */
    "backup-directory": { type: "string", default: "/dev/shm" },
    /** The SVG file for the plot. */
    plot: { type: "string", default: join(tmpdir(), "steady.svg") },
    /** Prints the figures of every second as well. */
    verbose: { type: "boolean", default: false },
  },
});
const keys = positiveInteger(values, "keys");
const measureMs = 60_000 * positive(values, "minutes");
const backupEveryMs = 1000 * positive(values, "backup-every-seconds");

const backupFile = join(values["backup-directory"], `concord-steady-${process.pid}`);
const subject = await startConcord(MEMBERS);
/** The mean memory and disk use of the members, in MiB, for each second. */
const samples: { readonly memory: number; readonly disk: number }[] = [];
const backupSeconds: number[] = [];
try {
  const load = { keys, valueBytes: VALUE_BYTES, connections: 16, inFlight: 256, warmUpMs: WARM_UP_MS, measureMs };
  await fill(subject, keys);
  const host = await subject.leader();
  const ended = new AbortController();
  const boundaries = new EventEmitter();
  const begun = once(boundaries, "begin");
  const [{ perSecond, failed, p99Ms }] = await Promise.all([
    generate({ ...load, kind: "put", host }, ({ type }) => boundaries.emit(type)).finally(() => ended.abort()),
    compactRegularly(host, ended.signal),
    begun.then(() => repeat(1000, ended.signal, sample)),
    begun.then(() => repeat(backupEveryMs, ended.signal, () => backUp(host))),
  ]);
  if (failed > 0) throw new Error(`${failed} puts failed. See the members' logs`);
  report(perSecond, p99Ms);
} finally {
  await subject.stop();
  rmSync(backupFile, { force: true });
}

async function repeat(periodMs: number, signal: AbortSignal, work: () => unknown): Promise<void> {
  try {
    for await (const run of setInterval(periodMs, work, { signal })) await run();
  } catch (error) {
    if ((error as Error).name !== "AbortError") throw error;
  }
}

async function compactRegularly(host: string, signal: AbortSignal): Promise<void> {
  const client = new EtcdClient(`http://${host}`);
  try {
    const currentRevision = async (): Promise<number> => Number(await client.put("compacted", "", TIMEOUT_MS));
    let revision = await currentRevision();
    await repeat(COMPACT_EVERY_MS, signal, async () => {
      await client.compact(revision, TIMEOUT_MS);
      revision = await currentRevision();
    });
  } finally {
    client.close();
  }
}

async function backUp(host: string): Promise<void> {
  const startedMs = performance.now();
  await Child.concord(["snapshot", "save", backupFile, `--endpoints=http://${host}`]).output();
  backupSeconds.push((performance.now() - startedMs) / 1000);
  rmSync(backupFile);
}

function sample(): void {
  const mean = (bytes: readonly number[]): number => sum(bytes) / bytes.length / MIB;
  samples.push({
    memory: mean(subject.pids.map(residentBytesOf)),
    disk: mean(subject.members.map(({ dataDir }) => bytesIn(dataDir))),
  });
}

/** A member removes files and directories while they are counted. */
function bytesIn(path: string): number {
  try {
    const stats = statSync(path);
    return stats.isDirectory() ? sum(readdirSync(path).map((name) => bytesIn(join(path, name)))) : stats.size;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== "ENOENT") throw error;
    return 0;
  }
}

function report(perSecond: readonly number[], p99Ms: number): void {
  const [worst, median] = [Math.min(...perSecond), quantile(perSecond, 0.5)];
  const slow = perSecond.filter((count) => count < SHARE.target * median).length;
  if (values.verbose)
    for (const [second, { memory, disk }] of samples.entries())
      console.log(`${second + 1} s: ${perSecond[second] ?? 0} puts, ${memory.toFixed(0)} MiB, ${disk.toFixed(0)} MiB`);
  console.log(`${keys} keys, ${perSecond.length} s: median ${median} puts per second, p99 ${p99Ms.toFixed(1)} ms`);
  const label = statusLabel(worst >= SHARE.limit * median, slow === 0);
  console.log(`worst second: ${worst}, ${((100 * worst) / median).toFixed(0)} % of the median (${label})`);
  console.log(`seconds below ${100 * SHARE.target} % of the median: ${slow}`);
  console.log(`${backupSeconds.length} backups, the longest took ${Math.max(0, ...backupSeconds).toFixed(0)} s`);
  for (const what of ["memory", "disk"] as const) {
    const third = (at: number) => samples.slice((at * samples.length) / 3, ((at + 1) * samples.length) / 3);
    const peaks = [0, 1, 2].map((at) => Math.max(0, ...third(at).map((each) => each[what])).toFixed(0));
    console.log(`peak ${what} use of a member in each third of the run: ${peaks.join(", ")} MiB`);
  }
  const throughput = {
    puts: perSecond,
    [`${100 * SHARE.target} % of the median`]: perSecond.map(() => SHARE.target * median),
  };
  const use = { "resident memory": samples.map(({ memory }) => memory), disk: samples.map(({ disk }) => disk) };
  writeFileSync(
    values.plot,
    plot([panel("Throughput", "puts per second", throughput), panel("One member", "MiB", use)]),
  );
  console.log(`The plot is in ${values.plot}`);
}

function panel(title: string, unit: string, lines: Record<string, readonly number[]>): Panel {
  const series = Object.entries(lines).map(([name, figures]) => ({
    name,
    points: figures.map((figure, second) => [(second + 1) / 60, figure] as const),
  }));
  return { title, x: { label: "minutes" }, y: { label: unit }, series };
}
