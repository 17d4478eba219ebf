import { globSync, readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import { HUB_COMMANDS, hubAdviceFor } from "../../../hub/cli/hub.ts";
import { temporaryFolder } from "../../support/folder.ts";
import { type CommandResult, runCommand } from "../../support/command.ts";

/** Returns a function that names paths in a new temporary folder. */
export function temporaryPaths(): (...names: string[]) => string {
  const directory = temporaryFolder();
  return (...names) => join(directory, ...names);
}

/** Runs a command of `concord hub` in this process. */
export const hubCommand = (words: readonly string[], env = {}): Promise<CommandResult> =>
  runCommand(["hub", ...words], { env, program: { groups: [HUB_COMMANDS], adviceFor: hubAdviceFor } });

/** Returns the files below a directory that contain these bytes. */
export const filesWith = (directory: string, bytes: Uint8Array): string[] =>
  globSync(join(directory, "**")).filter(
    (path) => statSync(path).isFile() && readFileSync(path).includes(Buffer.from(bytes)),
  );
