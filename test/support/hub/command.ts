import { join } from "node:path";
import { HUB_COMMANDS, hubAdviceFor } from "../../../hub/cli/hub.ts";
import { Child, type ChildOptions } from "../child.ts";
import { type CommandOptions, type CommandResult, runCommand } from "../command.ts";
import type { Fields } from "./hub.ts";

/** Runs a command of `concord hub` in this process. */
export const runHubCommand = (argv: readonly string[], options: CommandOptions = {}): Promise<CommandResult> =>
  runCommand(["hub", ...argv], { ...options, program: { groups: [HUB_COMMANDS], adviceFor: hubAdviceFor } });

/** Runs a command of `concord hub` in this process, as root of a running hub. */
export const runAtHub = (
  { url, dataDir }: { readonly url: string; readonly dataDir: string },
  argv: readonly string[],
  options: CommandOptions = {},
): Promise<CommandResult> =>
  runHubCommand(argv, { ...options, env: { CONCORD_HUB_URL: url, CONCORD_HUB_DATA_DIR: dataDir, ...options.env } });

/** Returns the lines of a hub's audit log that `concord audit query` finds with these flags. */
export async function auditLines({ dataDir }: { readonly dataDir: string }, ...flags: string[]): Promise<Fields[]> {
  const { out } = await runCommand(["audit", "query", join(dataDir, "audit"), ...flags, "-o", "json"]);
  return (JSON.parse(out) as { lines: Fields[] }).lines;
}

/** Starts the built `concord hub`, and waits until it is ready. `startTestHub` is much cheaper. */
export async function startHubProcess(flags: readonly string[], options: ChildOptions) {
  const child = Child.concord(["hub", "--listen=127.0.0.1:0", ...flags], options);
  await child.printed(/Try it.*\n/);
  const printed = (pattern: RegExp) => pattern.exec(child.out)?.[1];
  return Object.assign(child, {
    url: printed(/ready at (.+)/)!,
    tokenFile: printed(/token is in (.+)/),
    storeUrl: printed(/(unix:.+)/)!,
  });
}
