import type { Command } from "commander";
import { expect, test } from "vitest";
import { loadConfiguration } from "../config/load.ts";
import { SETTING_NAMES, variableName } from "../config/schema.ts";
import { PROCESS_COMMANDS } from "../main.ts";
import { buildProgram, processIo } from "./program.ts";

const helpOf = (command: Command): string => [command.helpInformation(), ...command.commands.map(helpOf)].join("\n");

test("starting and restoring a member accept the variables of all other commands", async () => {
  const program = await buildProgram({ version: "", io: processIo({}), groups: PROCESS_COMMANDS }, () => undefined);
  const own = new Set(["CONCORD_CONFIG_FILE", ...SETTING_NAMES.map(variableName)]);
  const others = [...new Set(helpOf(program).match(/\bCONCORD_[A-Z_]+/g))].filter((name) => !own.has(name));
  expect(others).toContain("CONCORD_SHIPPED_BY");
  for (const name of others) expect(() => loadConfiguration([], { [name]: "x" })).not.toThrow();
});
