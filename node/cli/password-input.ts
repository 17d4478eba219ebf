import { ConcordError } from "../../common/errors.ts";
import { decodeText } from "../../common/text/file-text.ts";
import type { CommandIo } from "./context.ts";

export const ADVISED_PASSWORD_LENGTH = 12;

/** Standard input can be read only once, but a command may need more than one password. */
const unreadLines = new WeakMap<CommandIo, string[]>();

/**
 * Prompts for a password without echoing it. Without a terminal, it reads the next line of standard input.
 *
 * @param prompt - such as `Password for web: `
 * @throws ConcordError `CONCORD_USAGE` if the password is empty, `CONCORD_CANCELLED` after Ctrl-C or Ctrl-D
 */
export async function readPassword(io: CommandIo, prompt: string): Promise<string> {
  const terminal = io.terminal?.();
  const password = await (terminal === undefined ? nextLine(io) : typedLine(io, terminal, prompt));
  if (password !== "") return password;
  throw new ConcordError("CONCORD_USAGE", "No password was given: type it, or pass it as a line on standard input");
}

/** Prompts twice in a terminal, because the input is hidden. */
export async function readNewPassword(io: CommandIo, name: string): Promise<string> {
  const password = await readPassword(io, `New password for ${name}: `);
  if (io.terminal?.() === undefined || (await readPassword(io, "Type it again: ")) === password) return password;
  throw new ConcordError("CONCORD_USAGE", "The passwords do not match, so nothing was changed");
}

async function nextLine(io: CommandIo): Promise<string> {
  const lines =
    unreadLines.get(io) ?? decodeText(await io.readStdin(), "Standard input", "CONCORD_USAGE").split(/\r?\n/);
  unreadLines.set(io, lines);
  return lines.shift() ?? "";
}

async function typedLine(io: CommandIo, input: NodeJS.ReadableStream, prompt: string): Promise<string> {
  const { createInterface } = await import("node:readline");
  // Readline turns off the terminal's echo and edits the line. Without an output, it shows nothing itself.
  const editor = createInterface({ input, terminal: true, historySize: 0 });
  io.stderr(prompt);
  try {
    return await new Promise((resolve, reject) => {
      editor.once("line", resolve);
      editor.once("close", () => reject(new ConcordError("CONCORD_CANCELLED", "No password was entered")));
    });
  } finally {
    editor.close();
    io.stderr("\n");
  }
}
