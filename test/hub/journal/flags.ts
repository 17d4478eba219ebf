import { Command } from "commander";
import { kafkaOptions } from "../../../hub/cli/serve.ts";
import { kafkaOpener } from "../../../hub/journal/kafka-settings.ts";
import { SILENT_LOGGER } from "../../support/silent-logger.ts";

/** Parses the `--kafka` flags, and returns the function that opens their journal. */
export async function opener(flags: string) {
  const command = new Command().exitOverride().configureOutput({ writeErr: () => undefined });
  for (const each of kafkaOptions()) command.addOption(each);
  return kafkaOpener(command.parse(flags.split(" "), { from: "user" }).opts(), SILENT_LOGGER);
}
