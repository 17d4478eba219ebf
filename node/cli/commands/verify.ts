import { randomBytes } from "node:crypto";
import { writeFile } from "node:fs/promises";
import { getHeapStatistics } from "node:v8";
import type { Command } from "commander";
import { ConcordError, exitStatus, usageError } from "../../../common/errors.ts";
import { isRejection } from "../../../common/rejections.ts";
import { shellWord } from "../../../common/text/shell.ts";
import { type Client, connect } from "../../client/connect.ts";
import { quotedText } from "../../contract/text.ts";
import { ConcordTarget } from "../../verify/concord-target.ts";
import { type Summary, summarize, type Unavailability } from "../../verify/summary.ts";
import { timelinePage } from "../../verify/timeline.ts";
import { secondsText } from "../../verify/violations.ts";
import { type Run, runWorkload } from "../../verify/workload.ts";
import {
  addClientOptions,
  type ClientOptions,
  type CommandIo,
  connectionOptions,
  endpointsOf,
  parseInteger,
} from "../context.ts";
import { secondsOf } from "../flag-units.ts";
import { examples, print, table } from "../output.ts";

interface VerifyFlags extends ClientOptions {
  readonly duration: string;
  readonly rate: string;
  readonly prefix: string;
  readonly settle: string;
  readonly timeline?: string;
}

const STATUSES = { passed: 0, violation: 1, inconclusive: 2 } as const;
/** The history stays in memory. An operation takes this much, and more for each endpoint's watch. */
const OPERATION_BYTES = 1_000;
const WATCH_BYTES = 200;
/** A key of any run, after the prefix. */
const RUN_KEY = /^run-[0-9a-f]{12}\/(keys|locks)\//;

export function registerVerify(program: Command, io: CommandIo, setStatus: (status: number) => void): void {
  addClientOptions(program.command("verify"), io)
    .description("test that a cluster is linearizable, and that its locks and watches are correct")
    .option("--duration <duration>", "how long to send requests; a plain number is seconds", "15s")
    .option("--rate <number>", "operations per second, for all endpoints together", "200")
    .option("--prefix <key>", "prefix for the test's keys, which must have no other data", "concord-verify/")
    .option("--settle <duration>", "how long to wait for the cluster to recover at the end", "30s")
    .option("--timeline <path>", "HTML file to write for a violation (default: concord-verify-<run>.html)")
    .addHelpText("after", "\nExit status: 0 if the test passed, 1 for a violation, 2 if too little happened to tell.")
    .addHelpText("after", examples("verify --endpoints a:2379,b:2379,c:2379 --duration 5m"))
    .action(async (options: VerifyFlags) => {
      try {
        setStatus(await verify(options, io));
      } catch (cause) {
        // The lowest exit statuses report the verdict, so errors such as "not found" or a crash must not use them.
        if (!ConcordError.is(cause)) throw new ConcordError("CONCORD_INTERNAL", String(cause), { cause });
        if (exitStatus(cause.code) > STATUSES.inconclusive) throw cause;
        throw new ConcordError("CONCORD_UNREACHABLE", cause.message, { cause });
      }
    });
}

async function verify(options: VerifyFlags, io: CommandIo): Promise<number> {
  const seconds = secondsOf("--duration", options.duration, 1);
  const rate = parseInteger("--rate", options.rate, 10);
  const settleMs = 1000 * secondsOf("--settle", options.settle, 1);
  const bytesEach = OPERATION_BYTES + WATCH_BYTES * endpointsOf(options).length;
  const operationsMax = Math.floor(getHeapStatistics().heap_size_limit / bytesEach);
  if (seconds * rate > operationsMax)
    throw usageError(
      `${seconds} s at ${rate} per second exceed the ${operationsMax} operations that fit into memory. Lower --duration or --rate`,
    );
  const name = `run-${randomBytes(6).toString("hex")}`;
  const folder = `${options.prefix}${name}/`;
  const targets = targetsOf(options, folder);
  const signal = io.interrupted();
  let run: Run | undefined;
  try {
    await checkEndpoints(targets, io);
    await atAny(targets, (client) => checkPrefix(client, options.prefix, io));
    io.stderr(`Testing for ${seconds} s below ${quotedText(folder)}. Cause your faults now.\n`);
    try {
      run = await runWorkload({ targets, durationMs: seconds * 1000, rate, settleMs, signal });
    } finally {
      const responsive = targets.filter(({ endpoint }) => run?.settled.has(endpoint));
      await atAny(new Set([...responsive, ...targets]), (client) => client.delete({ prefix: folder })).catch(
        (error: unknown) => {
          if (run !== undefined)
            io.stderr(`Warning: cannot clean up: ${(error as Error).message}. Run: ${deletion(folder)}\n`);
        },
      );
    }
  } finally {
    await Promise.all(targets.map((target) => target.close()));
  }
  const summary = summarize(run);
  let timeline: string | undefined;
  if (summary.result === "violation") {
    timeline = options.timeline ?? `concord-verify-${name}.html`;
    await writeFile(timeline, timelinePage(summary.violations, run.history.calls)).catch((error: unknown) => {
      io.stderr(`Warning: cannot write the timeline: ${(error as Error).message}\n`);
      timeline = undefined;
    });
  }
  print(io, options.output, { ...summary, timeline }, () => summaryText(summary) + resultText(summary, timeline));
  return signal.aborted && summary.result !== "violation" ? exitStatus("CONCORD_CANCELLED") : STATUSES[summary.result];
}

/** Endpoints of different clusters would look like one broken cluster, so each is checked when it first connects. */
function targetsOf(options: ClientOptions, folder: string): ConcordTarget[] {
  const endpoints = [...new Set(endpointsOf(options))];
  const settings = connectionOptions(options, endpoints);
  let first: { readonly endpoint: string; readonly clusterId: string } | undefined;
  const open = async (endpoint: string): Promise<Client> => {
    const client = await connect({ endpoints: [endpoint], ...settings });
    try {
      const { clusterId } = await client.status();
      if (clusterId === "") throw new ConcordError("CONCORD_WAITING");
      first ??= { endpoint, clusterId };
      if (first.clusterId === clusterId) return client;
      const message = `${endpoint} and ${first.endpoint} belong to different clusters. Check --endpoints`;
      throw new ConcordError("CONCORD_CLUSTER_MISMATCH", message);
    } catch (error) {
      await client.close();
      throw error;
    }
  };
  return endpoints.map((endpoint) => new ConcordTarget(endpoint, folder, () => open(endpoint)));
}

/** Some endpoints may be down at the start, since that can be the fault to test. */
async function checkEndpoints(targets: readonly ConcordTarget[], io: CommandIo): Promise<void> {
  const attempts = await Promise.allSettled(targets.map((target) => target.client()));
  const errors = attempts.flatMap((each) => (each.status === "rejected" ? [each.reason as ConcordError] : []));
  for (const error of errors)
    if (errors.length === targets.length || isRejection(error.code) || error.code === "CONCORD_CLUSTER_MISMATCH")
      throw error;
  for (const { message } of errors) io.stderr(`Warning: ${message}\n`);
}

async function atAny(targets: Iterable<ConcordTarget>, use: (client: Client) => Promise<unknown>): Promise<void> {
  let last: unknown;
  for (const target of targets) {
    try {
      await use(await target.client());
      return;
    } catch (error) {
      if (!ConcordError.is(error) || !(error.retryable || error.outcome === "unknown")) throw error;
      last = error;
    }
  }
  throw last;
}

/** The keys of other runs stay, because deleting those of a run in progress would look like a violation to it. */
async function checkPrefix(client: Client, prefix: string, io: CommandIo): Promise<void> {
  const rows = await client.list({ prefix }, { keysOnly: true, limit: 10_000 }).catch((error: unknown) => {
    if (!ConcordError.is(error) || error.code !== "CONCORD_PERMISSION_DENIED") throw error;
    throw new ConcordError(error.code, `${error.message}. Pass a --prefix that you may read and write`);
  });
  const other = rows.find(({ key }) => !RUN_KEY.test(key.slice(prefix.length)));
  if (other !== undefined) {
    const message = `The prefix ${quotedText(prefix)} has other data, such as ${quotedText(other.key)}. Choose another --prefix`;
    throw new ConcordError("CONCORD_CONDITION_FAILED", message);
  }
  if (rows.length > 0)
    io.stderr(
      `Warning: other runs have ${rows.length} keys here. If none is in progress, run: ${deletion(`${prefix}run-`)}\n`,
    );
}

const deletion = (prefix: string): string => `concord del --prefix ${shellWord(prefix)}`;

const gapText = ({ startMs, durationMs }: Unavailability): string =>
  `${(durationMs / 1000).toFixed(1)} s, from ${(startMs / 1000).toFixed(1)} s`;

function summaryText({ operations, endpoints, errors, unavailability, compactions }: Summary): string {
  const kinds = Object.entries(operations).map(([kind, { ok, failed, unknown }]) =>
    [kind, ok, failed, unknown].map(String),
  );
  const members = endpoints.map(({ endpoint, ok, failed, unknown, events, ...each }) =>
    [endpoint, ok, failed, unknown, events, each.servedFinalReads ? "yes" : "no", gapText(each.unavailability)].map(
      String,
    ),
  );
  const contended = operations["lock"]?.contended ?? 0;
  const codes = Object.entries(errors).map(([code, count]) => `${count} ${code}`);
  return [
    table([["OPERATION", "OK", "FAILED", "UNKNOWN"], ...kinds]),
    table([["ENDPOINT", "OK", "FAILED", "UNKNOWN", "EVENTS", "FINAL READS", "LONGEST WITHOUT A WRITE"], ...members]),
    (codes.length === 0 ? "" : `Errors: ${codes.join(", ")}\n`) +
      (contended === 0 ? "" : `Contention: ${contended} waits for the lock ended while another test client held it\n`) +
      (compactions === 0 ? "" : `Gaps in watches that compaction caused: ${compactions}\n`) +
      `Longest unavailability: ${gapText(unavailability)}\n\n`,
  ].join("\n");
}

function resultText({ violations: [first, ...others], doubts }: Summary, timeline: string | undefined): string {
  if (first === undefined)
    return doubts.length > 0
      ? `Inconclusive: ${doubts.join("; ")}. Run it for longer, or with fewer faults.\n`
      : "Passed: the history is linearizable, the lock had one holder at a time, and no watch skipped a change.\n";
  const steps = first.proof.map((step) => [
    "",
    secondsText(step.startedAt),
    secondsText(step.endedAt),
    step.name,
    step.endpoint,
    step.text,
  ]);
  const counts = [first, ...others].map(({ message, count }) => `${message.replace(/:.*/s, "")} (${count})`);
  return (
    `Violation. ${first.message}\n\n${table([["", "START", "END", "CLIENT", "ENDPOINT", "OPERATION"], ...steps])}\n` +
    `All findings: ${counts.join(", ")}\n${timeline === undefined ? "" : `Timeline: ${timeline}\n`}`
  );
}
