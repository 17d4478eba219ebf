import { appendFileSync } from "node:fs";
import { availableParallelism, tmpdir } from "node:os";
import { fileURLToPath } from "node:url";
import { parseArgs } from "node:util";
import { etcdBinary } from "./etcd-binary.ts";
import { fill, measure, measureWatches, type Median, median, type Measurement } from "./measurement.ts";
import { PROTECTIONS, startSecured } from "./secured.ts";
import { startConcord, startEtcd, type Subject } from "./subjects.ts";
import { fdatasyncMs } from "./system.ts";

// Measures Concord, and beside it etcd when there is one: three members each, same machine, same disk, fsync on, the same
// load in turns. Absolute figures belong to the machine and its other work; ratios and CPU per operation travel better.

const KINDS = ["put", "get", "watch"] as const;
const FULL = {
  connections: 16,
  inFlight: [64, 256],
  watchers: 100,
  writers: [1, 16, 64],
  keys: 20_000,
  warmUpMs: 1_000,
  rounds: 3,
  seconds: 4,
};
const SIZES = {
  full: FULL,
  // The differences are small, so the time goes into more rounds of fewer loads.
  security: { ...FULL, inFlight: [64], writers: [16], warmUpMs: 500, rounds: 7, seconds: 1.5 },
  small: {
    connections: 4,
    inFlight: [16],
    watchers: 10,
    writers: [4],
    keys: 500,
    warmUpMs: 200,
    rounds: 1,
    seconds: 0.5,
  },
};
const MEMBERS = 3;
const VALUE_BYTES = 256;
const FILL_IN_FLIGHT = 64;
const RESULTS = fileURLToPath(new URL("./results.jsonl", import.meta.url));

const { values } = parseArgs({
  options: {
    /** Path of an etcd binary. Default: the one on the PATH, if any; "none" measures Concord alone. */
    etcd: { type: "string" },
    /** Compares puts and gets with auth, TLS, audit and all three to those of a plain cluster, instead of to etcd's. */
    security: { type: "boolean", default: false },
    rounds: { type: "string" },
    seconds: { type: "string" },
    small: { type: "boolean", default: false },
    record: { type: "boolean", default: false },
    /** Loads to run, such as put,get. `watch`: changes that reach clients, by the number of puts under way. */
    kinds: { type: "string" },
    /** Directory for CPU profiles of Concord's members. */
    profile: { type: "string" },
  },
});

await main();

async function main(): Promise<void> {
  const size = values.small ? SIZES.small : values.security ? SIZES.security : SIZES.full;
  const rounds = positive("rounds", size.rounds);
  const measureMs = positive("seconds", size.seconds) * 1000;
  const wanted = values.kinds ?? (values.security ? "put,get" : KINDS.join(","));
  const kinds = KINDS.filter((kind) => wanted.split(",").includes(kind));
  if (kinds.length === 0) throw new Error(`--kinds is "${wanted}", expected some of ${KINDS.join(",")}`);
  const etcd = etcdBinary(values.etcd ?? (values.security ? "none" : undefined));
  const syncMs = fdatasyncMs(tmpdir());
  const subjects: Subject[] = [];
  try {
    if (values.profile !== undefined) process.env["NODE_OPTIONS"] = `--cpu-prof --cpu-prof-dir=${values.profile}`;
    subjects.push(await startConcord(MEMBERS));
    if (values.security) for (const name of PROTECTIONS) subjects.push(await startSecured(MEMBERS, name));
    delete process.env["NODE_OPTIONS"];
    if (etcd !== undefined) subjects.push(await startEtcd(etcd, MEMBERS));
    const shared = { ...size, valueBytes: VALUE_BYTES, measureMs };
    for (const subject of subjects) await fill(subject, { ...shared, inFlight: FILL_IN_FLIGHT });
    const rows: object[] = [];
    for (const kind of kinds) {
      for (const inFlight of kind === "watch" ? size.writers : size.inFlight) {
        const found = await alternate(subjects, rounds, async (subject, own) =>
          kind === "watch"
            ? measureWatches(subject, { ...shared, inFlight }, own)
            : measure(subject, { ...shared, kind, inFlight }, own),
        );
        const load = `${kind} ${inFlight}`;
        rows.push({ load, ...Object.fromEntries(found) });
        printRow(load, found, rows.length === 1);
      }
    }
    const setting = `${size.connections} connections, ${VALUE_BYTES}-B values, ${size.keys} keys, medians of ${rounds} x ${measureMs / 1000} s`;
    print(`${setting}; fdatasync p50 ${syncMs.toFixed(3)} ms; ${availableParallelism()} CPUs\n`);
    if (values.record) record({ setting, fdatasyncMs: syncMs, cpus: availableParallelism(), rows });
  } finally {
    await Promise.all(subjects.map(async (subject) => subject.stop()));
  }
}

/** A B A B: what disturbs the machine for a while then disturbs both. */
async function alternate(
  subjects: readonly Subject[],
  rounds: number,
  measureOne: (subject: Subject, own: readonly number[]) => Promise<Measurement>,
): Promise<Map<string, Median>> {
  const own = subjects.flatMap(({ pids }) => pids);
  const measured = new Map<string, Measurement[]>(subjects.map(({ name }) => [name, []]));
  for (let round = 0; round < rounds; round += 1)
    for (const subject of subjects) measured.get(subject.name)?.push(await measureOne(subject, own));
  return new Map([...measured].map(([name, each]) => [name, median(each)]));
}

function printRow(load: string, row: ReadonlyMap<string, Median>, first: boolean): void {
  if (first) {
    const heads = ["/s", "least", "most", "p50 ms", "p99 ms", "server us", "foreign"]
      .map((head) => head.padStart(10))
      .join("");
    print(`${"load".padEnd(9)}${"".padEnd(8)}${heads}\n`);
  }
  for (const [name, found] of row) {
    const figures = [
      Math.round(found.perSecond).toString(),
      ...found.spread.map((rate) => Math.round(rate).toString()),
      found.p50Ms.toFixed(2),
      found.p99Ms.toFixed(2),
      found.serverUs.toFixed(1),
      found.foreignCores.toFixed(2),
    ];
    print(`${load.padEnd(9)}${name.padEnd(8)}${figures.map((figure) => figure.padStart(10)).join("")}\n`);
  }
  const plain = row.get("concord");
  for (const [name, found] of row) {
    if (plain === undefined || found === plain) continue;
    const ratios =
      name === "etcd" ? `Concord / etcd: ${compared(plain, found)}` : `${name} / plain: ${compared(found, plain)}`;
    print(`${load.padEnd(9)}${ratios}\n`);
  }
}

function compared(one: Median, other: Median): string {
  const ratios: [string, number][] = [
    ["throughput", one.perSecond / other.perSecond],
    ["p50", one.p50Ms / other.p50Ms],
    ["p99", one.p99Ms / other.p99Ms],
    ["server CPU", one.serverUs / other.serverUs],
  ];
  return ratios.map(([what, ratio]) => `${what} ${ratio.toFixed(2)}x`).join(", ");
}

function record(found: object): void {
  const line = { at: new Date().toISOString(), node: process.version, ...found };
  appendFileSync(RESULTS, `${JSON.stringify(line)}\n`);
}

function positive(name: "rounds" | "seconds", byDefault: number): number {
  const number = Number(values[name] ?? byDefault);
  if (number > 0 && (name === "seconds" || Number.isInteger(number))) return number;
  throw new Error(`--${name} is "${values[name]}", expected a number above zero`);
}

function print(text: string): void {
  process.stdout.write(text);
}
