import { globSync, mkdtempSync, readFileSync, rmSync, statSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { onTestFinished } from "vitest";
import { HUB_COMMANDS, hubAdviceFor } from "../../../hub/cli/hub.ts";
import type { Backend } from "../../../hub/history/model/backend.ts";
import { type CommandResult, runCommand } from "../../support/command.ts";

/** Returns a function that names paths in a directory, which is removed when the test ends. */
export function temporaryPaths(): (...names: string[]) => string {
  const directory = mkdtempSync(join(tmpdir(), "hub-backup-"));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  return (...names) => join(directory, ...names);
}

/** Runs a command of `concord hub` in this process. */
export const hubCommand = (words: readonly string[], env = {}): Promise<CommandResult> =>
  runCommand(["hub", ...words], { env, program: { groups: [HUB_COMMANDS], adviceFor: hubAdviceFor } });

/** Returns a person's texts, oldest first. */
export const textsOf = async (history: Pick<Backend, "list">, person: string): Promise<unknown[]> =>
  (await history.list(person, { limit: 1000 })).items.map(({ text }) => text).reverse();

/** Returns the files below a directory that contain these bytes. */
export const filesWith = (directory: string, bytes: Uint8Array): string[] =>
  globSync(join(directory, "**")).filter(
    (path) => statSync(path).isFile() && readFileSync(path).includes(Buffer.from(bytes)),
  );
