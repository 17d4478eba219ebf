import { readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { parseArgs } from "node:util";
import { type LocalMember, memberArguments } from "../../node/cli/local-cluster.ts";
import { freeMembers } from "../chaos/cluster.ts";
import { EtcdClient } from "../chaos/etcd-client.ts";
import { Child, EXECUTABLE } from "../support/child.ts";
import { temporaryFolder } from "../support/folder.ts";
import { quantile } from "../support/quantile.ts";
import { until } from "../support/wait.ts";
import { etcdBinary, positiveInteger } from "./command-line.ts";
import { oneAtATime } from "./isolation.ts";
import { etcdArguments } from "./subjects.ts";

// Measures start and stop times of commands and members. It alternates with etcd, if that is installed.

const { values } = parseArgs({
  options: {
    /** The path of etcd, with etcdctl in the same directory. The default is the one on the PATH. */
    etcd: { type: "string" },
    rounds: { type: "string", default: "7" },
  },
});

/** The command lines that start a program as a member and as a client. */
interface Program {
  readonly name: string;
  readonly member: (member: LocalMember, all: readonly LocalMember[]) => readonly string[];
  readonly version: readonly string[];
  readonly put: (endpoint: string) => readonly string[];
}

const NODE = [process.execPath, EXECUTABLE];
const etcd = etcdBinary(values.etcd);
const programs: Program[] = [
  {
    name: "Concord",
    member: (member, all) => [...NODE, ...memberArguments(member, all)],
    version: [...NODE, "--version"],
    put: (endpoint) => [...NODE, "put", "k", "v", "--endpoints", endpoint],
  },
];
if (etcd !== undefined)
  programs.push({
    name: "etcd",
    member: (member, all) => [etcd, ...etcdArguments(member, all)],
    version: [etcd, "--version"],
    put: (endpoint) => [join(dirname(etcd), "etcdctl"), `--endpoints=${endpoint}`, "put", "k", "v"],
  });

/** Each ratio divides the first row's median by the second's. */
const RATIOS = [
  ["a member: CPU time until then, ms", "empty Node.js: CPU time, ms"],
  ["next put, ms", "empty Node.js, ms"],
] as const;

const rows = new Map<string, Map<string, number[]>>();
await oneAtATime(programs, positiveInteger(values, "rounds"), async (program) => {
  const add = (what: string, figure: number): void => {
    const row = rows.get(what) ?? new Map<string, number[]>();
    rows.set(what, row.set(program.name, [...(row.get(program.name) ?? []), figure]));
  };
  if (program.name === "Concord") await measureEmptyNode(add);
  add("version, ms", await commandMs(program.version));
  await measureMembers(program, 1, add);
  await measureMembers(program, 3, add);
});
const names = programs.map(({ name }) => name);
print(["median (min to max)", ...names]);
for (const [what, row] of rows) print([what, ...names.map((name) => spread(row.get(name) ?? []))]);
for (const labels of RATIOS) {
  const [ours = NaN, empty = NaN] = labels.map((label) => quantile(rows.get(label)?.get("Concord") ?? [], 0.5));
  console.log(`${labels.join(" ÷ ")}: ${ours.toFixed(0)} ÷ ${empty.toFixed(0)} = ${(ours / empty).toFixed(2)}`);
}

async function measureEmptyNode(add: (what: string, ms: number) => void): Promise<void> {
  const directory = temporaryFolder();
  const script = join(directory, "empty.cjs");
  writeFileSync(script, "");
  add("empty Node.js, ms", await commandMs([process.execPath, script]));
  writeFileSync(script, "const { user, system } = process.cpuUsage(); console.log(`${user + system}`);");
  add("empty Node.js: CPU time, ms", Number(await new Child(process.execPath, [script]).output()) / 1000);
  rmSync(directory, { recursive: true });
}

/** Sums the time of a process's threads, because its own total is counted in steps of 10 ms. */
function cpuMsOf(pid: number): number {
  const nanoseconds = (thread: string): number =>
    parseInt(readFileSync(`/proc/${pid}/task/${thread}/schedstat`, "latin1"));
  return readdirSync(`/proc/${pid}/task`).reduce((sum, thread) => sum + nanoseconds(thread), 0) / 1e6;
}

async function measureMembers(program: Program, size: number, add: (what: string, ms: number) => void): Promise<void> {
  const directory = temporaryFolder();
  const members = await freeMembers(directory, size);
  const from = performance.now();
  const children = members.map((member) => {
    const [file = "", ...argv] = program.member(member, members);
    return new Child(file, argv, { stdio: "ignore" });
  });
  try {
    await Promise.all(members.map(async ({ clientUrl }) => written(clientUrl)));
    const who = size === 1 ? "a member" : `${size} members`;
    add(`${who}: until the first write, ms`, performance.now() - from);
    if (size > 1) return;
    const [child] = children;
    add("a member: CPU time until then, ms", cpuMsOf(child!.pid));
    const put = program.put(members[0]?.clientUrl ?? "");
    add("first put, ms", await commandMs(put));
    add("next put, ms", await commandMs(put));
    const stopped = performance.now();
    await child!.stop("SIGTERM");
    add("a member: stop, ms", performance.now() - stopped);
  } finally {
    await Promise.all(children.map((child) => child.stop()));
    rmSync(directory, { recursive: true, force: true });
  }
}

/** Resolves when a member has accepted a write. */
async function written(clientUrl: string): Promise<void> {
  await until(async () => {
    const client = new EtcdClient(clientUrl);
    await client.put("first", "", 1_000).finally(() => client.close());
    return true;
  });
}

async function commandMs([file = "", ...argv]: readonly string[]): Promise<number> {
  const from = performance.now();
  await new Child(file, argv, { stdio: "ignore" }).output();
  return performance.now() - from;
}

function spread(figures: readonly number[]): string {
  if (figures.length === 0) return "";
  const middle = quantile(figures, 0.5);
  return `${middle.toFixed(0)} (${Math.min(...figures).toFixed(0)} to ${Math.max(...figures).toFixed(0)})`;
}

function print(cells: readonly string[]): void {
  console.log(cells.map((cell, at) => cell.padEnd(at === 0 ? 42 : 22)).join(""));
}
