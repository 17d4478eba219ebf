import { join } from "node:path";
import { tmpdir } from "node:os";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { variable } from "../../../common/text/file-text.ts";
import { isOfThisMachine } from "../../config/values.ts";
import type { CommandIo, OutputFormat } from "../context.ts";
import { print } from "../output.ts";
import type { ServerFlags } from "./options.ts";
import { ConsoleServer, type ConsoleServerOptions } from "./server.ts";

const OPENERS: Partial<Record<NodeJS.Platform, string>> = { darwin: "open", win32: "explorer" };

/**
 * Serves the console until the user interrupts it.
 *
 * @throws ConcordError when it cannot start
 */
export async function serveConsole(
  cluster: ConsoleServerOptions,
  { listen, consoleOrigins, open, output = "text" }: ServerFlags & { readonly output?: OutputFormat },
  io: CommandIo,
): Promise<void> {
  const server = new ConsoleServer({ ...cluster, listen, consoleOrigins });
  let removeFile = (): void => undefined;
  try {
    const url = await server.open();
    const interrupted = io.interrupted();
    if (listen !== undefined && !isOfThisMachine(listen))
      io.stderr("Other machines can reach this console, and it has no TLS. Put a TLS proxy in front of it\n");
    const warning = cluster.pathSecret === false ? "" : "Anyone with this URL has your permissions. ";
    print(io, output, { url }, () => `The console is at ${url}\n${warning}Press Ctrl-C to stop it.\n`);
    if (open) removeFile = openBrowser(url, io);
    void server.visited.then(removeFile);
    if (!interrupted.aborted) await once(interrupted, "abort");
  } finally {
    removeFile();
    server.close();
  }
}

/**
 * Opens a URL that contains a secret. Other users can see a process's arguments, so the browser gets a private file
 * that redirects to the URL.
 *
 * @returns a function that removes the file
 */
function openBrowser(url: string, io: Pick<CommandIo, "env" | "stderr">): () => void {
  const failed = ({ message }: Error): void =>
    io.stderr(`Cannot start a browser (${message}). Open the address yourself\n`);
  let folder: string | undefined;
  try {
    folder = mkdtempSync(join(tmpdir(), "concord-console-"));
    const file = join(folder, "open.html");
    const page = `<!doctype html><meta http-equiv="refresh" content="0;url=${url}"><a href="${url}">Concord</a>\n`;
    writeFileSync(file, page, { mode: 0o600, flag: "wx" });
    const program = variable(io.env, "BROWSER") ?? OPENERS[process.platform] ?? "xdg-open";
    // The browser is detached, or Ctrl-C would kill it too.
    spawn(program, [file], { stdio: "ignore", detached: true }).on("error", failed).unref();
  } catch (error) {
    failed(error as Error);
  }
  return () => {
    if (folder !== undefined) rmSync(folder, { recursive: true, force: true });
  };
}
