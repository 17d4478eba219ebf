import { spawn } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { variable } from "../../text/file-text.ts";
import type { CommandIo } from "../context.ts";

const OPENERS: Partial<Record<NodeJS.Platform, string>> = { darwin: "open", win32: "explorer" };

/**
 * Opens an address that has a secret in it. Other users can see the arguments of a process, so the browser is given a file
 * that only this user can read, and that leads on to the address.
 *
 * @returns a function that removes the file
 */
export function openBrowser(url: string, io: Pick<CommandIo, "env" | "stderr">): () => void {
  const failed = ({ message }: Error): void =>
    io.stderr(`Cannot start a browser (${message}). Open the address yourself\n`);
  let folder: string | undefined;
  try {
    folder = mkdtempSync(join(tmpdir(), "concord-console-"));
    const file = join(folder, "open.html");
    const page = `<!doctype html><meta http-equiv="refresh" content="0;url=${url}"><a href="${url}">Concord</a>\n`;
    writeFileSync(file, page, { mode: 0o600, flag: "wx" });
    const program = variable(io.env, "BROWSER") ?? OPENERS[process.platform] ?? "xdg-open";
    // Detached, or Ctrl-C would end the browser too.
    spawn(program, [file], { stdio: "ignore", detached: true }).on("error", failed).unref();
  } catch (error) {
    failed(error as Error);
  }
  return () => {
    if (folder !== undefined) rmSync(folder, { recursive: true, force: true });
  };
}
