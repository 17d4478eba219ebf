import type { Command } from "commander";
import type { ConfigurationFile } from "../../config/configuration.ts";
import { addConfigurationOptions, configurationFrom } from "../../config/load.ts";
import { flagName, isReloadable, type SettingName } from "../../config/schema.ts";
import type { CommandIo, OutputFormat } from "../context.ts";
import { addOutputOption, print } from "../output.ts";

export function registerConfig(program: Command, io: CommandIo): void {
  const config = program.command("config").description("check the configuration of a member");
  const check = config.command("check [file]");
  addOutputOption(check).description(
    "check a configuration file, flags and variables together, as concord node reads them",
  );
  addConfigurationOptions(check).action(
    (file: string | undefined, flags: Readonly<Record<string, unknown>> & { readonly output: OutputFormat }) => {
      const { warnings, ...settings } = configurationFrom(
        file === undefined ? flags : { ...flags, configFile: file },
        io.env,
      );
      print(io, flags.output, { settings, warnings }, () =>
        [
          `OK, the configuration for member "${settings.name}" is valid`,
          ...(settings.bootstrapAuth === "on" ? ["If it bootstraps a cluster, auth will be on"] : []),
          ...fileLines(settings.configFile),
          ...warnings.map((each) => `Warning: ${each}`),
          "",
        ].join("\n"),
      );
    },
  );
}

/** Describes which of the file's settings a running member would reload. */
function fileLines(file: ConfigurationFile | undefined): readonly string[] {
  if (file === undefined) return [];
  const { path, hash, settings } = file;
  const list = (names: readonly SettingName[]): string => names.map((name) => flagName(name)).join(", ") || "none";
  return [
    `SHA-256 of ${path}: ${hash}`,
    `Applied without a restart: ${list(settings.filter((name) => isReloadable(name)))}`,
    `Requires a restart: ${list(settings.filter((name) => !isReloadable(name)))}`,
  ];
}
