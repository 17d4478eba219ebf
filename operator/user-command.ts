/** Shared code of the commands that run with the user's kubeconfig: `concord report` and `concord console`. */
import { CommanderError } from "commander";
import { ConcordError, exitStatus } from "../common/errors.ts";
import { Connection, type KubeconfigChoice } from "./runtime/connection.ts";

/**
 * Runs a command, and reports a failure as one line on `stderr`.
 *
 * @returns the exit code
 */
export async function runUserCommand(stderr: (text: string) => unknown, run: () => Promise<void>): Promise<number> {
  try {
    await run();
    return 0;
  } catch (error) {
    if (error instanceof CommanderError) return error.exitCode === 0 ? 0 : exitStatus("CONCORD_USAGE");
    if (!ConcordError.is(error)) throw error;
    stderr(`Failed: ${error.message} (${error.code})\n`);
    return exitStatus(error.code);
  }
}

/**
 * Connects to the API server with the user's kubeconfig.
 *
 * @throws ConcordError `CONCORD_USAGE`
 */
export function connectAsUser(choice: KubeconfigChoice): Connection {
  try {
    return Connection.fromDefault(choice, true);
  } catch (cause) {
    throw new ConcordError("CONCORD_USAGE", `Cannot use the kubeconfig: ${messageOf(cause)}`, { cause });
  }
}

export const messageOf = (error: unknown): string => (error instanceof Error ? error.message : String(error));
