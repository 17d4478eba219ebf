import { expect, test } from "vitest";
import { runCommand } from "../../test/support/command.ts";
import { PROCESS_COMMANDS } from "../main.ts";
import { ALIASES, COMMAND_TOPICS } from "./help.ts";

const helpOf = async (...command: string[]): Promise<string> =>
  (await runCommand([...command, "--help"], { program: { groups: PROCESS_COMMANDS } })).out;
const headingsOf = (help: string): string[] => help.match(/^[A-Z].*:$/gm) ?? [];

test("the top-level help lists the commands by topic", async () => {
  const help = await helpOf();
  const topics = COMMAND_TOPICS.filter(([title]) => title !== "The hub");
  expect(headingsOf(help)).toEqual(["Options:", ...topics.map(([title]) => `${title}:`)]);
  expect(help.match(/(?<=^ {2})[a-z][a-z-]+/gm)).toEqual([...topics.flatMap(([, commands]) => commands), "help"]);
});

test("a command lists its own options before the connection options", async () => {
  const help = await helpOf("put");
  expect(headingsOf(help).slice(0, 2)).toEqual(["Options:", "Connection options:"]);
  expect(help.indexOf("--if-absent")).toBeLessThan(help.indexOf("--endpoints"));
});

test.each([...ALIASES])("%s runs %s", async (alias, name) => {
  expect(await helpOf(alias)).toBe(await helpOf(name));
});
