import { execFileSync, spawnSync } from "node:child_process";
import { cpSync, mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { TraceEvent } from "./convert.ts";
import { temporaryFolder } from "../../support/folder.ts";

export const SPECIFICATION = "go.etcd.io/raft/v3@v3.7.0";
const CLASS_PATH = process.env["CONCORD_TEST_TLA_CLASSPATH"] ?? "";
const JAVA_OPTIONS = ["-XX:+UseSerialGC", "-Xmx2g", "-Xss16m"];
/** In a shorter run, Java's optimizing compiler costs more time than it saves. */
const OPTIMIZED_EVENTS_MIN = 40_000;

export interface Outcome {
  /** The number of events that TLC has matched. */
  consumed: number;
  /** The reason for the rejection, or undefined if all events were matched and all invariants held. */
  rejection: string | undefined;
  /** The uses of actions that `Concord.tla` adds to the specification, by position. */
  readonly added: Map<number, string>;
}

/** Returns what is missing to run TLC, if anything. */
export function missingTools(): string | undefined {
  const advice = "See test/simulation/trace/README.md.";
  if (CLASS_PATH === "")
    return `CONCORD_TEST_TLA_CLASSPATH must name the jars of TLC and its community modules. ${advice}`;
  const missing = ["java", "go"].find((program) => spawnSync(program, ["help"]).error !== undefined);
  return missing && `Trace validation needs "${missing}" on the PATH. ${advice}`;
}

/** Go verifies the module against its checksum database, and keeps it in its own cache. */
function downloadSpecification(): string {
  const output = execFileSync("go", ["mod", "download", "-json", SPECIFICATION], { cwd: tmpdir(), encoding: "utf8" });
  return join((JSON.parse(output) as { Dir: string }).Dir, "tla");
}

function runTlc(events: readonly Partial<TraceEvent>[]): { output: string; isComplete: boolean } {
  const specification = downloadSpecification();
  const cwd = temporaryFolder();
  try {
    for (const name of ["etcdraft.tla", "Traceetcdraft.tla"]) cpSync(join(specification, name), join(cwd, name));
    cpSync(new URL("Concord.tla", import.meta.url), join(cwd, "Concord.tla"));
    const constants = /^CONSTANTS[^]*(?=^INVARIANTS)/m.exec(
      readFileSync(join(specification, "Traceetcdraft.cfg"), "utf8"),
    );
    // TLC would compute `TraceServer` from the whole file at each use.
    const servers = [...new Set(events.map(({ nid }) => `"${nid}"`))].join();
    const model = constants?.[0].replace(
      "Server <- TraceServer",
      `Server = {${servers}} LastBootstrapLog <- FirstLines`,
    );
    writeFileSync(join(cwd, "Concord.cfg"), `INIT BatchInit\nNEXT BatchNext\n${model}`);
    const lines = events.map((event) => `${JSON.stringify({ tag: "trace", event })}\n`);
    writeFileSync(join(cwd, "trace.ndjson"), lines.join(""));
    // Without this file, TLC looks for a server that collects usage statistics.
    mkdirSync(join(cwd, ".tlaplus"));
    writeFileSync(join(cwd, ".tlaplus/esc.txt"), "NO_STATISTICS\n");
    const compiler = events.length < OPTIMIZED_EVENTS_MIN ? ["-XX:TieredStopAtLevel=1"] : [];
    const java = [...JAVA_OPTIONS, ...compiler, `-Duser.home=${cwd}`, `-Djava.io.tmpdir=${cwd}`, "-cp", CLASS_PATH];
    const args = [
      ...java,
      "tlc2.TLC",
      "-deadlock",
      "-fpmem",
      "0.02",
      "-checkpoint",
      "0",
      "-noGenerateSpecTE",
      "Concord",
    ];
    const env = { PATH: process.env["PATH"], JSON: "trace.ndjson" };
    const { stdout, stderr, status } = spawnSync("java", args, { cwd, env, encoding: "utf8", maxBuffer: 1 << 30 });
    if (!stdout.includes("Finished computing initial states"))
      throw new Error(`TLC did not start:\n${stdout}${stderr}`);
    return { output: stdout, isComplete: status === 0 };
  } finally {
    rmSync(cwd, { recursive: true, force: true });
  }
}

/** Validates the traces in one run of TLC. A trace is accepted only if TLC reports that it matched the last event. */
export function validate(traces: readonly (readonly TraceEvent[])[]): Outcome[] {
  const { output, isComplete } = runTlc(traces.flatMap((events) => [...events, { name: "End", nid: "1" }]));
  // An expression that TLC cannot evaluate, such as an index beyond a log, ends the run for all of its traces.
  if (!isComplete && traces.length > 1) {
    const half = traces.length >> 1;
    return [...validate(traces.slice(0, half)), ...validate(traces.slice(half))];
  }
  const reports = [...output.matchAll(/^<<"(consumed|added|violated)", (\d+), "(\w*)">>/gm)];
  const byLine = Map.groupBy(reports, ([, , line]) => Number(line));
  let first = 1;
  return traces.map((events) => {
    const outcome: Outcome = { consumed: 0, rejection: undefined, added: new Map() };
    let reason = isComplete ? "no action matches" : `TLC failed (${/^Error: (.*)/m.exec(output)?.[1] ?? "killed"}) at`;
    for (const at of events.keys())
      for (const [, kind, , name = ""] of byLine.get(first + at) ?? []) {
        if (kind === "consumed") outcome.consumed = at + 1;
        else if (kind === "added") outcome.added.set(at, name);
        else reason = `${name} is violated by`;
      }
    first += events.length + 1;
    const next = events[outcome.consumed];
    if (next !== undefined) outcome.rejection = `${reason} event ${outcome.consumed + 1}: ${JSON.stringify(next)}`;
    return outcome;
  });
}
