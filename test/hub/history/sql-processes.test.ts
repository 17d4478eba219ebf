import type { ChildProcess } from "node:child_process";
import { subscribe, unsubscribe } from "node:diagnostics_channel";
import { once } from "node:events";
import { cpSync, existsSync, mkdirSync, readFileSync, symlinkSync } from "node:fs";
import { join } from "node:path";
import { afterEach, beforeEach, expect, onTestFinished, test, vi } from "vitest";
import type { MessageSource } from "../../../hub/history/parquet/message-source.ts";
import { SqlRunner } from "../../../hub/history/sql/runner.ts";
import { cpuSecondsOf } from "../../bench/system.ts";
import { rowsIn } from "../../support/hub/reading.ts";
import { Child } from "../../support/child.ts";
import { temporaryFolder } from "../../support/folder.ts";
import { ListSource } from "../../support/message-source.ts";

const ROOT = join(import.meta.dirname, "../../..");
const ENDLESS = "select max(hash(range)) from range(1000000000000000)";
const TEXTS = "select text from messages order by position";

let children: ChildProcess[] = [];
const record = (event: unknown) => children.push((event as { process: ChildProcess }).process);
beforeEach(() => {
  children = [];
  subscribe("child_process", record);
});
afterEach(() => unsubscribe("child_process", record));

function open(limits?: ConstructorParameters<typeof SqlRunner>[0]) {
  const runner = new SqlRunner(limits);
  onTestFinished(() => runner.close());
  const query = async (source: MessageSource, sql = TEXTS, signal?: AbortSignal) =>
    rowsIn(await runner.query(source, { sql }, "json", signal)).flatMap((row) => Object.values(row));
  return { runner, query };
}

const codeOf = (query: Promise<unknown>) => query.catch((error: unknown) => (error as { code: string }).code);

test("a database is updated with changes, and loaded again only after it was dropped", async () => {
  const { runner, query } = open();
  const ann = new ListSource("ann", ["one", "two", "three"]);
  expect(await query(new ListSource("nobody"))).toEqual([]);
  expect(await query(ann)).toEqual(["one", "two", "three"]);
  ann.put("m1", { text: "edited" });
  ann.put("m2", { status: "deleted" });
  ann.put("m4", { text: "four" });
  expect(await query(ann)).toEqual(["edited", "three", "four"]);
  expect(await query(ann)).toEqual(["edited", "three", "four"]);
  expect(ann.reads).toEqual([0, 3]);

  runner.forget("ann");
  expect(await query(new ListSource("ann", ["erased", "and back"]))).toEqual(["erased", "and back"]);
  const running = query(new ListSource("ann", ["erased", "and back"]));
  runner.forget("ann");
  expect(await running).toEqual(["erased", "and back"]);
  expect(await query(new ListSource("ann", ["again"]))).toEqual(["again"]);
  expect(children).toHaveLength(1);
});

test("a process keeps eight databases", async () => {
  const { query } = open();
  const people = Array.from({ length: 9 }, (_, index) => new ListSource(`p${index}`, [`text ${index}`]));
  for (const person of [...people, people[8]!, people[0]!])
    expect(await query(person)).toEqual([person.messages.get("m1")!.text]);
  expect([people[0]!.reads, people[8]!.reads]).toEqual([[0, 0], [0]]);
});

test("a process gets no secrets, and exits when its last database expires", async () => {
  vi.stubEnv("AWS_SECRET_ACCESS_KEY", "not for the child");
  const { query } = open({ keepMs: 50 });
  await query(new ListSource("ann", ["one"]));
  const [child] = children as [ChildProcess];
  if (existsSync("/proc/self")) expect(readFileSync(`/proc/${child.pid}/environ`, "utf8")).not.toContain("AWS");
  await once(child, "exit");
});

test("a crash or a cancellation ends only its own query, and a fifth query is rejected", async () => {
  const { runner, query } = open();
  const ann = new ListSource("ann", ["one"]);
  const controller = new AbortController();
  const crashed = codeOf(query(ann, ENDLESS));
  const cancelled = codeOf(query(ann, ENDLESS, controller.signal));
  const closed = codeOf(query(ann, ENDLESS));
  const other = query(new ListSource("bob", ["two"]));
  expect(await codeOf(query(ann))).toBe("CONCORD_TOO_MANY_REQUESTS");
  children[0]!.kill("SIGKILL");
  controller.abort();
  expect([await crashed, await cancelled]).toEqual(["CONCORD_INTERNAL", "CONCORD_CANCELLED"]);
  expect(await other).toEqual(["two"]);
  expect(await query(ann)).toEqual(["one"]);
  await runner.close();
  expect([await closed, await codeOf(query(ann))]).toEqual(["CONCORD_STOPPED", "CONCORD_STOPPED"]);
  expect(children.map(({ signalCode }) => signalCode)).toEqual(Array(4).fill("SIGKILL"));
});

test("a query that runs too long is stopped", async () => {
  const { query } = open({ queryMs: 200 });
  expect(await codeOf(query(new ListSource("ann"), ENDLESS))).toBe("CONCORD_TIMEOUT");
  await once(children[0]!, "exit");
});

test("a history that is too large or cannot be read fails with the cause", async () => {
  const { query } = open({ historyBytes: 2 ** 20 });
  await expect(query(new ListSource("ann", ["x".repeat(2 ** 20)]))).rejects.toThrow("more than 1 MiB of messages");
  const broken = new ListSource("bob", ["one"]);
  vi.spyOn(broken, "read").mockImplementationOnce(async function* () {
    yield await Promise.reject(new Error("The file is damaged"));
  });
  await expect(query(broken)).rejects.toThrow("The file is damaged");
});

test("a query that needs too much memory is rejected, and the next one works", async () => {
  // A busy machine must not reach the time limit first.
  const { query } = open({ queryMs: 120_000 });
  const ann = new ListSource("ann", ["one"]);
  for (const sql of [
    "select count(distinct repeat('x', 10000) || range) from range(1000000000)",
    "select length(repeat('x', 2000000000))",
    "select range(30000000)",
    // This result ends at the limit of rows, after a part of it has been sent.
    "select repeat('x', 20) from range(100001)",
  ]) {
    expect(await codeOf(query(ann, sql)), sql).toBe("CONCORD_REQUEST_TOO_LARGE");
    expect(await query(ann), sql).toEqual(["one"]);
  }
});

/** Starts a program that has a `runner` from the sources below `root`, and never closes it. */
function program(root: string, body: string) {
  const script = `
    import { subscribe } from "node:diagnostics_channel";
    import { SqlRunner } from ${JSON.stringify(join(root, "hub/history/sql/runner.ts"))};
    let child;
    subscribe("child_process", (event) => (child = event.process));
    const query = (runner, sql) => runner.query({ cacheKey: "ann", changed: 0 }, { sql }, "json");
    const runner = new SqlRunner();
    ${body}`;
  const parent = Child.node(["--input-type=module", "-e", script]);
  return { parent, output: parent.printed(/^(\d|CONCORD_).*\n/).then(([line]) => line) };
}

const isRunning = (pid: number) =>
  existsSync(`/proc/${pid}`) && !readFileSync(`/proc/${pid}/stat`, "utf8").includes(") Z ");

test("a process does not keep a program alive", async () => {
  const { parent, output } = program(ROOT, `await query(runner, "select 1"); console.log(String(child.pid));`);
  const pid = Number(await output);
  expect(await parent.exited).toMatchObject({ status: 0 });
  await expect.poll(() => isRunning(pid)).toBe(false);
});

test("a running query does not outlive a killed program", async () => {
  const body = `await query(runner, "select 1"); console.log(String(child.pid)); await query(runner, "${ENDLESS}");`;
  const { parent, output } = program(ROOT, body);
  const pid = Number(await output);
  const idleSeconds = cpuSecondsOf(pid);
  await expect.poll(() => cpuSecondsOf(pid)).toBeGreaterThan(idleSeconds + 0.2);
  parent.process.kill("SIGKILL");
  await expect.poll(() => isRunning(pid)).toBe(false);
});

test("without DuckDB, the error names the package and the version that the project uses", async () => {
  const root = temporaryFolder();
  for (const path of ["common", "hub/history", "hub/load", "package.json"])
    cpSync(join(ROOT, path), join(root, path), { recursive: true });
  mkdirSync(join(root, "node_modules"));
  for (const name of ["lru-cache", "@uwdata", "hyparquet"])
    symlinkSync(join(ROOT, "node_modules", name), join(root, "node_modules", name));
  const { output } = program(root, `await query(runner, "select 1").catch((e) => console.log(e.code, e.message));`);
  // The bundled client must have the version of its bindings.
  const version = /"@duckdb\/node-api": "(.+)"/.exec(readFileSync(join(ROOT, "package.json"), "utf8"))![1]!;
  expect(await output).toMatch(new RegExp(`^CONCORD_UNIMPLEMENTED .* npm install @duckdb/node-bindings@${version}\n`));
});
