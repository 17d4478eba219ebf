import { Readable } from "node:stream";
import { processIo, type ProgramOptions, runProgram } from "../../node/cli/program.ts";

export interface CommandOptions {
  readonly endpoints?: string | undefined;
  readonly env?: Readonly<Record<string, string>> | undefined;
  readonly stdin?: Uint8Array | undefined;
  readonly interrupted?: AbortSignal | undefined;
  /** The input at each prompt; a function is called when the prompt appears. Without it, there is no terminal. */
  readonly typed?: string | (() => Promise<string>) | undefined;
  readonly program?: Pick<ProgramOptions, "groups" | "adviceFor"> | undefined;
  readonly onOut?: ((text: string) => void) | undefined;
}

export interface CommandResult {
  readonly status: number;
  /** Binary output is decoded as Latin-1. */
  readonly out: string;
  readonly err: string;
}

/** Runs one command line as the executable does, in this process. */
export async function runCommand(argv: readonly string[], options: CommandOptions = {}): Promise<CommandResult> {
  const { endpoints, env = {}, stdin = new Uint8Array(0), interrupted = new AbortController().signal } = options;
  let out = "";
  let err = "";
  const status = await runProgram(argv, {
    version: "1.2.3",
    groups: [],
    ...options.program,
    io: {
      ...processIo({ ...(endpoints === undefined ? {} : { CONCORD_ENDPOINTS: endpoints }), ...env }),
      stdout(bytes) {
        const text = typeof bytes === "string" ? bytes : Buffer.from(bytes).toString("latin1");
        out += text;
        options.onOut?.(text);
      },
      stderr: (text) => void (err += text),
      progress: () => undefined,
      terminal: () => (options.typed === undefined ? undefined : Readable.from(keystrokes(options.typed))),
      wasTyped: () => Promise.resolve(options.typed !== undefined),
      stdin: () => Readable.from([stdin]),
      readStdin: () => Promise.resolve(stdin),
      interrupted: () => interrupted,
    },
  });
  return { status, out, err };
}

async function* keystrokes(typed: NonNullable<CommandOptions["typed"]>): AsyncGenerator<string> {
  yield typeof typed === "string" ? typed : await typed();
}
