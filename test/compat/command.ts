import { spawn } from "node:child_process";
import { once } from "node:events";

export interface CommandOptions {
  readonly stdin?: string;
  /**
   * Interrupts the program as soon as its output matches. Later output depends on timing, so it is dropped. Without
   * this, the program runs until it exits.
   */
  readonly until?: RegExp;
  /** Written to standard input once the output matches `to`. */
  readonly reply?: { readonly to: RegExp; readonly text: string };
  /** Interrupts the program, as Ctrl-C does. */
  readonly signal?: AbortSignal;
  /** Called with all output so far, whenever more arrives. */
  readonly onOutput?: (text: string) => void;
}

export interface CommandResult {
  readonly stdout: Buffer;
  readonly stderr: string;
  /** `null` if the program was interrupted. */
  readonly status: number | null;
}

const TIMEOUT_MS = 60_000;

/** Runs a program to completion. Throws if it takes longer than a minute. */
export async function runCommand(
  path: string,
  args: readonly string[],
  options: CommandOptions = {},
): Promise<CommandResult> {
  const child = spawn(path, args, { stdio: ["pipe", "pipe", "pipe"] });
  options.signal?.addEventListener("abort", () => child.kill("SIGINT"));
  const stdout: Buffer[] = [];
  const seen: { until?: string } = {};
  let stderr = "";
  let { reply } = options;
  const timer = setTimeout(() => child.kill("SIGKILL"), TIMEOUT_MS);
  child.stdout.on("data", (chunk: Buffer) => {
    stdout.push(chunk);
    const text = Buffer.concat(stdout).toString();
    options.onOutput?.(text);
    if (reply?.to.test(text) === true) {
      child.stdin.write(reply.text);
      reply = undefined;
    }
    const match = options.until?.exec(text);
    if (seen.until !== undefined || match === undefined || match === null) return;
    seen.until = text.slice(0, match.index + match[0].length);
    child.kill("SIGINT");
  });
  child.stderr.on("data", (chunk: Buffer) => (stderr += chunk.toString()));
  // A program may exit without reading its input.
  child.stdin.on("error", () => undefined);
  // An interactive program exits when its input ends, so the input stays open while output is expected.
  if (options.until === undefined) child.stdin.end(options.stdin ?? "");
  else child.stdin.write(options.stdin ?? "");
  const [status, signal] = (await once(child, "close")) as [number | null, NodeJS.Signals | null];
  clearTimeout(timer);
  const output = seen.until === undefined ? Buffer.concat(stdout) : Buffer.from(seen.until);
  const result = { stdout: output, stderr, status: seen.until === undefined ? status : null };
  if (signal === "SIGKILL" || (options.until !== undefined && seen.until === undefined)) {
    throw new Error(
      `${path} ${args.join(" ")} timed out or did not print the expected output: ${result.stdout.toString()}${stderr}`,
    );
  }
  return result;
}
