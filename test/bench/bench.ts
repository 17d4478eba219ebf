import assert from "node:assert/strict";
import { mkdirSync, writeFileSync } from "node:fs";
import { availableParallelism, tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { compareAfterBurst } from "./burst.ts";
import type { Api, Operation } from "./callers.ts";
import { checkOut } from "./checkout.ts";
import { compare, DATA, type Row, SECONDS, type Starts, type Timing } from "./comparison.ts";
import { CURVES } from "./curves.ts";
import { compareEmbedded } from "./embedded-comparison.ts";
import { etcdBinary, optionalPositive, positiveInteger } from "./command-line.ts";
import { MEMBERS } from "./measurement.ts";
import { plot } from "./plot.ts";
import { PROTECTIONS, startEtcdWithTls, startSecured } from "./secured.ts";
import { startCheckout, startConcord, startEtcd, type Subject } from "./subjects.ts";
import { fdatasyncMs, profilerFlags } from "./system.ts";

// `npm run bench`: compares three Concord members with three etcd members on the same machine and disk, with fsync.

const { values } = parseArgs({
  options: {
    /** The path of etcd. The default is the one on the PATH, and "none" measures only Concord. */
    etcd: { type: "string" },
    /** Also measures the Concord of this commit, such as a release, except with TLS. */
    baseline: { type: "string" },
    /** Compares clusters with auth, TLS, audit and all three to a plain one, instead of to etcd. */
    security: { type: "boolean", default: false },
    /** Runs only the systems whose name matches this regular expression, such as etcd. */
    systems: { type: "string", default: "" },
    rounds: { type: "string", default: "3" },
    /** The duration of each load. The default is 10 for puts, and 4 for reads. */
    seconds: { type: "string" },
    /** The groups of rows and the curves to run, such as put,get. */
    kinds: { type: "string" },
    /** Runs only the rows whose label matches this regular expression, such as "put 64$". */
    only: { type: "string", default: "" },
    /** The directory for the curves. */
    plots: { type: "string", default: tmpdir() },
    /** The directory for CPU profiles of Concord's members. */
    profile: { type: "string" },
  },
});

const rows = (name: string, kind: Operation, inFlight: readonly number[], api: Api = "grpc"): Row[] =>
  inFlight.map((count) => {
    // HTTP/1.1 has one request on each connection, and an application has one client.
    const connections = { grpc: Math.min(count, 16), gateway: count, rest: count, client: 1, etcd3: 1 }[api];
    return { label: `${name} ${count}`, kind, api, connections, inFlight: count };
  });
const putsAndGets = (api: Api, inFlight: readonly number[]): Row[] =>
  (["get", "put"] as const).flatMap((kind) => rows(`${api} ${kind}`, kind, inFlight, api));

/** Each group runs on new clusters, so that the history of earlier puts does not fill their quota. */
const GROUPS: Record<string, readonly Row[]> = {
  put: rows("put", "put", [1, 64, 256]),
  get: [...rows("get", "get", [1, 64, 256]), ...rows("serializable", "serializable", [64, 256])],
  tls: rows("TLS put", "put", [64, 256]),
  gateway: putsAndGets("gateway", [64]),
  rest: putsAndGets("rest", [64]),
  client: putsAndGets("client", [64, 256]),
  watch: rows("watch", "put", [1, 16, 64]).map((row) => ({ ...row, watchers: 100 })),
  crowd: [{ label: "watchers 10000", kind: "put", connections: 16, inFlight: 16, watchers: 10_000 }],
};

const USUAL_GROUPS = Object.keys(GROUPS).filter((name) => name !== "crowd");

// The writers and the most watchers together exceed the default limit.
process.env["CONCORD_MAX_CONNECTIONS"] = "11000";

const timing: Timing = { rounds: positiveInteger(values, "rounds"), seconds: optionalPositive(values, "seconds") };
const known = ["embedded", "burst", ...Object.keys(GROUPS), ...Object.keys(CURVES)];
const usual = values.security ? ["put", "get"] : ["embedded", ...USUAL_GROUPS, "latency"];
const kinds = values.kinds?.split(",") ?? usual;
for (const kind of kinds) assert(known.includes(kind), `--kinds has "${kind}", expected some of ${known.join(",")}`);
const etcd = etcdBinary(values.security ? "none" : values.etcd);
const baseline =
  values.baseline === undefined ? undefined : { name: values.baseline, folder: checkOut(values.baseline) };
const only = new RegExp(values.only);
const systems = new RegExp(values.systems);

for (const kind of kinds) {
  const curve = CURVES[kind];
  const selected = GROUPS[kind]?.filter(({ label }) => only.test(label)) ?? [];
  if (kind === "embedded") await compareEmbedded({ keys: 1e6, ...timing, only, stores: systems });
  else if (kind === "burst") await compareAfterBurst(clustersFor(kind), timing);
  else if (curve !== undefined) {
    const path = join(values.plots, `${kind}.svg`);
    mkdirSync(values.plots, { recursive: true });
    writeFileSync(path, plot(await curve(clustersFor(kind), timing), 2));
    console.log(`Wrote ${path}`);
  } else if (selected.length > 0) await compare(clustersFor(kind), selected, timing);
}
const seconds = values.seconds ?? `${SECONDS.put} s of puts or ${SECONDS.read}`;
console.log(
  `${DATA.valueBytes}-B values, ${DATA.keys} keys, medians of ${timing.rounds} x ${seconds} s; ` +
    `fdatasync p50 ${fdatasyncMs(tmpdir()).toFixed(3)} ms; ${availableParallelism()} CPUs`,
);

function clustersFor(kind: string): Starts {
  const tls = kind === "tls";
  const concord = async (): Promise<Subject> => {
    if (values.profile !== undefined) process.env["NODE_OPTIONS"] = profilerFlags(values.profile);
    const subject = await (tls ? startSecured(MEMBERS, "tls") : startConcord(MEMBERS));
    delete process.env["NODE_OPTIONS"];
    return subject;
  };
  const starts = new Map([["concord", concord]]);
  if (values.security) for (const name of PROTECTIONS) starts.set(name, () => startSecured(MEMBERS, name));
  if (baseline !== undefined && !tls) starts.set(baseline.name, () => startCheckout(baseline.folder, MEMBERS));
  if (etcd !== undefined) starts.set("etcd", () => (tls ? startEtcdWithTls : startEtcd)(etcd, MEMBERS));
  const selected = [...starts].filter(([name]) => systems.test(name));
  assert(selected.length > 0, `--systems is "${values.systems}", expected some of ${[...starts.keys()].join("|")}`);
  return new Map(selected);
}
