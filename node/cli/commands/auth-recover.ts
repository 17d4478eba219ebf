import type { Command } from "commander";
import type { CommandIo, OutputFormat } from "../context.ts";
import { addOutputOption, print } from "../output.ts";

/**
 * The command only leaves a request for the member. Users are replicated, so only a running cluster can change them.
 */
export function registerAuthRecover(auth: Command, io: CommandIo): void {
  addOutputOption(auth.command("recover"))
    .description("recover from a lockout: the member writes a new root token when it next starts")
    .requiredOption("--data-dir <path>", "data directory of any member; it may be running")
    .action(async ({ dataDir, output }: { readonly dataDir: string; readonly output: OutputFormat }) => {
      const { requestRootToken } = await import("../../storage/data-directory.ts");
      const tokenFile = requestRootToken(dataDir);
      const text = `Restart this member. Once it has rejoined its cluster, it writes a new root token to ${tokenFile}\n`;
      print(io, output, { tokenFile }, () => text);
    });
}
