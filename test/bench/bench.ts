import assert from "node:assert/strict";
import { availableParallelism, tmpdir } from "node:os";
import { parseArgs } from "node:util";
import type { Api, Operation } from "./callers.ts";
import { compare, DATA, MEMBERS, printHeader, type Row, withClusters } from "./comparison.ts";
import { etcdBinary } from "./etcd-binary.ts";
import { PROTECTIONS, startEtcdWithTls, startSecured } from "./secured.ts";
import { startConcord, startEtcd, type Subject } from "./subjects.ts";
import { fdatasyncMs } from "./system.ts";

// `npm run bench`: three members of Concord beside three of etcd, on the same machine and disk, with fsync on.

const { values } = parseArgs({
  options: {
    /** The path of etcd. The default is the one on the PATH, and "none" measures only Concord. */
    etcd: { type: "string" },
    /** Compares clusters with auth, TLS, audit and all three to a plain one, instead of to etcd. */
    security: { type: "boolean", default: false },
    rounds: { type: "string", default: "3" },
    seconds: { type: "string", default: "3" },
    /** The groups of rows to run, such as put,get. */
    kinds: { type: "string" },
    /** Runs only the rows whose label matches this regular expression, such as "put 64$". */
    only: { type: "string", default: "" },
    /** The directory for CPU profiles of Concord's members. */
    profile: { type: "string" },
  },
});

const rows = (name: string, kind: Operation, inFlight: readonly number[], api: Api = "grpc"): Row[] =>
  inFlight.map((count) => {
    // HTTP/1.1 has one request on each connection, and a program has one client.
    const connections = { grpc: Math.min(count, 16), gateway: count, rest: count, client: 1, etcd3: 1 }[api];
    return { label: `${name} ${count}`, kind, api, connections, inFlight: count };
  });
const putsAndGets = (api: Api, inFlight: readonly number[]): Row[] =>
  (["put", "get"] as const).flatMap((kind) => rows(`${api} ${kind}`, kind, inFlight, api));

/** Each group runs on new clusters, so that the history of earlier puts does not fill their quota. */
const GROUPS: Record<string, readonly Row[]> = {
  put: rows("put", "put", [1, 64, 256]),
  get: [...rows("get", "get", [64, 256]), ...rows("serializable", "serializable", [64, 256])],
  tls: rows("TLS put", "put", [64, 256]),
  gateway: putsAndGets("gateway", [64]),
  rest: putsAndGets("rest", [64]),
  client: putsAndGets("client", [64, 256]),
  watch: rows("watch", "put", [1, 16, 64]).map((row) => ({ ...row, watchers: 100 })),
};

const timing = { rounds: Number(values.rounds), warmUpMs: 1000, measureMs: 1000 * Number(values.seconds) };
assert(Number.isInteger(timing.rounds) && timing.rounds > 0, `--rounds is ${values.rounds}, expected a count`);
assert(timing.measureMs > 0, `--seconds is ${values.seconds}, expected a positive number`);
const kinds = values.kinds?.split(",") ?? (values.security ? ["put", "get"] : Object.keys(GROUPS));
for (const kind of kinds) assert(kind in GROUPS, `--kinds has "${kind}", expected ${Object.keys(GROUPS).join(",")}`);
const etcd = etcdBinary(values.security ? "none" : values.etcd);

printHeader();
for (const kind of kinds) {
  const selected = GROUPS[kind]?.filter(({ label }) => new RegExp(values.only).test(label)) ?? [];
  if (selected.length === 0) continue;
  await withClusters(clustersFor(kind), async (subjects) => {
    for (const row of selected) await compare(subjects, row, timing);
  });
}
console.log(
  `${DATA.valueBytes}-B values, ${DATA.keys} keys, medians of ${timing.rounds} x ${values.seconds} s; ` +
    `fdatasync p50 ${fdatasyncMs(tmpdir()).toFixed(3)} ms; ${availableParallelism()} CPUs`,
);

function clustersFor(kind: string): (() => Promise<Subject>)[] {
  const tls = kind === "tls";
  const concord = async (): Promise<Subject> => {
    if (values.profile !== undefined) process.env["NODE_OPTIONS"] = `--cpu-prof --cpu-prof-dir=${values.profile}`;
    const subject = await (tls ? startSecured(MEMBERS, "tls") : startConcord(MEMBERS));
    delete process.env["NODE_OPTIONS"];
    return Object.assign(subject, { name: "concord" });
  };
  if (values.security) return [concord, ...PROTECTIONS.map((name) => async () => startSecured(MEMBERS, name))];
  return etcd === undefined ? [concord] : [concord, async () => (tls ? startEtcdWithTls : startEtcd)(etcd, MEMBERS)];
}
