import { spawnSync } from "node:child_process";
import { createReadStream, realpathSync, rmSync } from "node:fs";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { Child } from "../../support/child.ts";
import { temporaryFolder } from "../../support/folder.ts";
import { type Call, CALLS, traceOf } from "./calls.ts";
import { differences, readImage } from "./image.ts";
import { Model } from "./model.ts";
import type { Trace } from "./trace.ts";

export interface RecordOptions {
  /** Must exist. Its content at the start counts as durable. */
  readonly directory: string;
  /** Must exit with 0, or kill itself with SIGKILL. All its threads and child processes are traced. */
  readonly command: readonly string[];
  readonly env?: Readonly<Record<string, string>>;
  /** Matches the relative paths to leave out. */
  readonly ignore?: RegExp;
  /** The trace that left the directory as it is. Its unsynced changes are still unsynced, as after a kill. */
  readonly after?: Trace;
  /** @default 120_000 */
  readonly timeoutMs?: number;
}

/** Returns why nothing can be recorded on this machine, if so. */
export function whyNoRecorder(): string | undefined {
  const { error, status, stderr } = spawnSync("strace", ["-e", "trace=none", "true"], { encoding: "utf8" });
  if (error !== undefined) return "strace is not installed";
  return status === 0 ? undefined : `strace cannot trace: ${stderr.trim()}`;
}

/** Runs a command and returns its operations in a directory. Throws unless replaying them gives the real directory. */
export async function record(options: RecordOptions): Promise<Trace> {
  const { command, ignore, timeoutMs = 120_000 } = options;
  const root = realpathSync(options.directory);
  const before = options.after ?? { initial: readImage(root, ignore), events: [] };
  const scratch = temporaryFolder();
  try {
    const output = join(scratch, "calls");
    const filter = `trace=${CALLS.map((name) => `?${name}`).join(",")}`;
    const flags = ["-f", "--seccomp-bpf", "-qq", "-y", "-xx", "-s", "100000000", "-e", "signal=none", "-e", filter];
    const env = { ...process.env, ...options.env, UV_USE_IO_URING: "0" };
    const child = new Child("strace", [...flags, "-o", output, ...command], { env, detached: true });
    const late = new AbortController();
    const timer = setTimeout(() => {
      late.abort();
      process.kill(-child.pid, "SIGKILL");
    }, timeoutMs);
    const { status, signal, out, err } = await child.exited.finally(() => clearTimeout(timer));
    const said = out + err;
    if (late.signal.aborted) throw new Error(`"${command.join(" ")}" timed out:\n${said}`);
    if (status !== 0 && signal !== "SIGKILL")
      throw new Error(`"${command.join(" ")}" ended with ${status ?? signal}:\n${said}`);
    return replay(await readCalls(output, root), before, root, ignore);
  } finally {
    rmSync(scratch, { recursive: true });
  }
}

/** A call that the end of the process interrupted may have taken effect, so this tries each combination. */
function replay(calls: readonly Call[], before: Trace, root: string, ignore: RegExp | undefined): Trace {
  const real = readImage(root, ignore);
  const open = calls.filter(({ name, result }) => result === "?" && !name.endsWith("sync"));
  let wrong: string[] = [];
  for (let included = 0; included < 2 ** open.length; included += 1) {
    const happened = calls.filter((call) => call.result !== "?" || (included & (2 ** open.indexOf(call))) !== 0);
    const trace = traceOf(happened, before, root, ignore);
    wrong = differences(new Model(trace).visible(), real);
    if (wrong.length === 0) return trace;
  }
  throw new Error(`Replaying the trace does not reproduce ${wrong.join(", ")}`);
}

/** Returns the successful calls that mention the directory or /dev/null, in the order of their return. */
async function readCalls(output: string, root: string): Promise<Call[]> {
  const escaped = (text: string): string => Buffer.from(text).toString("hex").replace(/../g, "\\x$&");
  const relevant = [root, "/dev/null"].map(escaped);
  const calls: Call[] = [];
  const unfinished = new Map<string, { readonly text: string; readonly began: number }>();
  const add = (text: string, began: number): void => {
    const end = text.lastIndexOf(" = ");
    const [name, result] = [text.slice(0, text.indexOf("(")), text.slice(end + 3)];
    if (result.startsWith("-1") || result.startsWith("? E") || !relevant.some((path) => text.includes(path))) return;
    const args = text.slice(name.length + 1, text.lastIndexOf(")", end));
    calls.push({ name, args, result: result.startsWith("?") ? "?" : result, began });
  };
  for await (const line of createInterface({ input: createReadStream(output, { highWaterMark: 1 << 22 }) })) {
    const [prefix = "", thread = "", resumed] = /^(\d+) +(<\.\.\. \w+ resumed>)?/.exec(line) ?? [];
    const start = resumed === undefined ? undefined : unfinished.get(thread);
    const [text, began] = [(start?.text ?? "") + line.slice(prefix.length), start?.began ?? calls.length];
    unfinished.delete(thread);
    if (text.endsWith(" <unfinished ...>")) unfinished.set(thread, { text: text.slice(0, -17), began });
    else add(text, began);
  }
  for (const { text, began } of unfinished.values()) add(`${text}) = ?`, began);
  return calls;
}
