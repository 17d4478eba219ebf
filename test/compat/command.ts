import { Child } from "../support/child.ts";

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
  const child = new Child(path, args, { timeout: TIMEOUT_MS, killSignal: "SIGKILL" });
  const [stdin, stdout] = [child.process.stdin!, child.process.stdout!];
  options.signal?.addEventListener("abort", () => child.process.kill("SIGINT"));
  const seen: { until?: string } = {};
  let { reply } = options;
  // Latin-1 keeps the bytes of binary output.
  stdout.setEncoding("latin1").on("data", () => {
    const text = Buffer.from(child.out, "latin1").toString();
    options.onOutput?.(text);
    if (reply?.to.test(text) === true) {
      stdin.write(reply.text);
      reply = undefined;
    }
    const match = options.until?.exec(text);
    if (seen.until !== undefined || match === undefined || match === null) return;
    seen.until = text.slice(0, match.index + match[0].length);
    child.process.kill("SIGINT");
  });
  // An interactive program exits when its input ends, so the input stays open while output is expected.
  if (options.until === undefined) stdin.end(options.stdin ?? "");
  else stdin.write(options.stdin ?? "");
  const { status, signal, out, err: stderr } = await child.exited;
  const output = seen.until === undefined ? Buffer.from(out, "latin1") : Buffer.from(seen.until);
  const result = { stdout: output, stderr, status: seen.until === undefined ? status : null };
  if (signal === "SIGKILL" || (options.until !== undefined && seen.until === undefined)) {
    throw new Error(
      `${path} ${args.join(" ")} timed out or did not print the expected output: ${result.stdout.toString()}${stderr}`,
    );
  }
  return result;
}
