import type { Command } from "commander";
import type { CommandIo, OutputFormat } from "../context.ts";
import { addOutputOption, print } from "../output.ts";

/** `concord auth recover`. It only leaves a request: users are replicated, so only a running cluster can change them. */
export function registerAuthRecover(auth: Command, io: CommandIo): void {
  addOutputOption(auth.command("recover"))
    .description("after a lockout: make a member write a new token of root at its next start")
    .requiredOption("--data-dir <path>", "data directory of any member; it may be running")
    .action(async ({ dataDir, output }: { readonly dataDir: string; readonly output: OutputFormat }) => {
      const { requestRootToken } = await import("../../storage/data-directory.ts");
      const tokenFile = requestRootToken(dataDir);
      const text = `Restart this member. Once it has reached its cluster, a new token of root is in ${tokenFile}\n`;
      print(io, output, { tokenFile }, () => text);
    });
}
