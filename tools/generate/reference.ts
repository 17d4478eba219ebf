import { Command, type Option } from "commander";
import { addClientOptions } from "../../node/cli/context.ts";
import { COMMAND_TOPICS } from "../../node/cli/help.ts";
import { buildProgram, processIo } from "../../node/cli/program.ts";
import {
  flagName,
  isReloadable,
  SETTING_GROUPS,
  settingSchema,
  type SettingName,
  type SettingSchema,
} from "../../node/config/schema.ts";
import { FLAGS_WITHOUT_EFFECT, REJECTED_FLAGS } from "../../node/config/etcd-flags.ts";
import { PROCESS_COMMANDS } from "../../node/main.ts";
import { HUB_COMMANDS } from "../../hub/cli/hub.ts";
import { environmentName, operatorCommand } from "../../operator/options.ts";
import { reportCommand } from "../../operator/report/main.ts";
import { type LimitGroup, type LimitReference, REJECTED, REQUESTS } from "./limits.ts";
import { bytesText, code, item, paragraph, section, sentence } from "./markdown.ts";

/** Lists every member setting, grouped as in `concord node --help`. */
export function nodeSettings(): string {
  return SETTING_GROUPS.map(({ title, properties }) => {
    const names = Object.keys(properties) as SettingName[];
    return section(3, title, names.map(settingItem).join(""));
  })
    .concat(etcdFlags())
    .join("\n");
}

function settingItem(name: SettingName): string {
  const schema = settingSchema(name);
  const info = [defaultOf(schema), rangeOf(schema), isReloadable(name) ? "reloadable" : ""];
  return item([
    `${code(`--${flagName(name)} <${schema.placeholder}>`)}: ${sentence(schema.description, schema.enum)}`,
    joined(info),
  ]);
}

/** Joins the non-empty details into one sentence. */
function joined(info: readonly string[]): string {
  const known = info.filter((fact) => fact !== "").join("; ");
  return known === "" ? "" : `${known.charAt(0).toUpperCase()}${known.slice(1)}.`;
}

/** Omits empty defaults, which the description explains, and `false`, which is the default of switches. */
function defaultOf({ default: value, placeholder }: SettingSchema): string {
  const text = Array.isArray(value) ? value.join(",") : String(value);
  if (text === "" || text === "false") return "";
  const readable = placeholder === "size" && typeof value === "number" && value > 0 ? ` (${bytesText(value)})` : "";
  return `default ${code(text)}${readable}`;
}

function rangeOf({ type, placeholder, minimum = 0, maximum, maxItems }: SettingSchema): string {
  // The page says once that a list has at most 8 items unless stated otherwise.
  if (type === "array") return (maxItems ?? 8) === 8 ? "" : `at most ${maxItems}`;
  if (type !== "integer" || maximum === undefined || maximum === Number.MAX_SAFE_INTEGER) return "";
  const format = (value: number): string => (placeholder === "size" ? bytesText(value) : String(value));
  return minimum === 0 ? `at most ${format(maximum)}` : `from ${format(minimum)} to ${format(maximum)}`;
}

/** Lists the etcd flags that are not Concord settings. */
function etcdFlags(): string {
  const list = (flags: readonly string[]): string => flags.map((flag) => code(`--${flag}`)).join(", ");
  return section(
    3,
    "Other etcd flags",
    [
      paragraph(`Ignored, with a warning in the log: ${list(FLAGS_WITHOUT_EFFECT)}.`),
      paragraph(
        "Rejected if they enable anything, because ignoring them would admit other clients or bootstrap " +
          `a different cluster: ${list(Object.keys(REJECTED_FLAGS))}.`,
      ),
    ].join("\n"),
  );
}

/** Lists the operator's flags. */
export function operatorSettings(): string {
  return operatorCommand()
    .options.map((option) => {
      const description = option.description.replace(` (env: ${environmentName(option.name())})`, "");
      return flagItem(option, description);
    })
    .join("");
}

/** Lists the flags of the hub's server. */
export function hubSettings(): string {
  return flagItems(allCommands().find(({ path }) => path === "hub")?.command.options ?? []);
}

const flagItems = (options: readonly Option[]): string =>
  options.map((option) => flagItem(option, option.description)).join("");

function flagItem(option: Option, description: string, depth = 0): string {
  const { flags, defaultValueDescription, argChoices } = option;
  const defaultValue = option.defaultValue as string | number | boolean | undefined;
  const isAbsent = defaultValue === undefined || defaultValue === false;
  const given = defaultValueDescription ?? (isAbsent ? "" : String(defaultValue));
  const info = [
    option.mandatory ? "required" : "",
    argChoices === undefined ? "" : `one of ${argChoices.map(code).join(", ")}`,
    given === "" ? "" : `default ${code(given)}`,
  ];
  return item([`${code(flags)}: ${[sentence(description, argChoices), joined(info)].join(" ").trim()}`], depth);
}

/** These commands run servers, and have their own pages. */
const DOCUMENTED_ELSEWHERE = ["node", "operator", "hub"];

/** Lists every command with its flags. @throws Error if a command is in no group. */
export function commands(): string {
  const all = allCommands().filter(({ path }) => !DOCUMENTED_ELSEWHERE.includes(path));
  const wordOf = ({ path }: NamedCommand): string => path.split(" ")[0] ?? "";
  const known = COMMAND_TOPICS.flatMap(([, words]) => words);
  const missing = all.filter((each) => !known.includes(wordOf(each)));
  if (missing.length > 0) throw new Error(`Commands in no group: ${missing.map(({ path }) => path).join(", ")}`);
  const described = new Map<string, string>();
  return COMMAND_TOPICS.map(([title, words]) => {
    const ofGroup = words.flatMap((word) => all.filter((each) => wordOf(each) === word));
    return section(3, title, ofGroup.map((each) => commandItem(each, described)).join(""));
  }).join("\n");
}

/** @param described - the latest description of each flag on the page. A flag with the same one is only named. */
function commandItem({ path, command }: NamedCommand, described: Map<string, string>): string {
  const parameters = command.registeredArguments.map((argument) => {
    const name = `${argument.name()}${argument.variadic ? "..." : ""}`;
    return argument.required ? `<${name}>` : `[${name}]`;
  });
  const own = path === "config check" ? [] : ownFlags({ path, command });
  const itemOf = (option: Option): string => flagItem(option, option.description, 1);
  const known = own.filter((option) => described.get(option.name()) === itemOf(option));
  const fresh = own.filter((option) => !known.includes(option));
  for (const option of fresh) described.set(option.name(), itemOf(option));
  const more =
    path === "config check"
      ? "It takes every [setting](configuration.md#all-settings) as a flag."
      : known.length > 0
        ? `Takes ${known.map(({ long }) => code(long ?? "")).join(", ")}.`
        : "";
  const aliases = command.aliases().length === 0 ? "" : ` (also ${command.aliases().map(code).join(", ")})`;
  return [
    item([`${code([path, ...parameters].join(" "))}${aliases}: ${sentence(command.description())}`, more]),
    ...fresh.map(itemOf),
  ].join("");
}

const keyOf = ({ flags, description }: Option): string => `${flags} ${description}`;

/** The flags with which a command connects to a cluster. The page describes them once. */
const CLIENT_FLAGS = addClientOptions(new Command(), processIo({})).options;

/** Returns the flags with which a command calls a hub. `hub account list` has no others. */
const hubClientFlags = (): readonly Option[] =>
  allCommands().find(({ path }) => path === "hub account list")?.command.options ?? [];

/** Lists the flags with which a command calls a hub. */
export const hubFlags = (): string => flagItems(hubClientFlags());

/** Returns a command's flags without those that connect it to a cluster or a hub. */
function ownFlags({ path, command: { options } }: NamedCommand): readonly Option[] {
  if (!path.startsWith("hub "))
    return options.filter(({ flags }) => !CLIENT_FLAGS.some((each) => each.flags === flags));
  const shared = hubClientFlags().map(keyOf);
  const callsHub = options.some(({ long }) => long === "--url");
  return callsHub ? options.filter((option) => !shared.includes(keyOf(option))) : options;
}

interface NamedCommand {
  /** The words that follow `concord`. */
  readonly path: string;
  readonly command: Command;
}

const PROGRAM = await buildProgram(
  { version: "", io: processIo({}), groups: [...PROCESS_COMMANDS, HUB_COMMANDS] },
  () => undefined,
);

/** Returns every runnable command. */
export function allCommands(): readonly NamedCommand[] {
  const elsewhere = new Map([
    ["operator", operatorCommand()],
    ["report", reportCommand()],
  ]);
  return leaves(PROGRAM).map(({ path, command }) => ({
    path,
    command: elsewhere.get(path) ?? command,
  }));
}

/** Returns the commands without subcommands, plus `hub`, which also runs the server and follows its subcommands. */
function leaves(command: Command, path: readonly string[] = []): readonly NamedCommand[] {
  const below = command.commands.flatMap((each) => leaves(each, [...path, each.name()]));
  return below.length === 0 || command.name() === "hub" ? [...below, { path: path.join(" "), command }] : below;
}

/** Lists every limit, by group. */
export function limitSections(groups: readonly LimitGroup[]): string {
  return groups
    .map(({ title, introduction, limits }) =>
      section(
        3,
        title,
        (introduction === undefined ? "" : `${paragraph(introduction)}\n`) + limits.map(limitItem).join(""),
      ),
    )
    .join("\n");
}

/** Matches a first sentence that only names the error, which the page shows in parentheses after the limit. */
const PLAIN_REJECTION = /^(?:Additional ones are r|R)ejected with (`\w+`)\. ?/;

function limitItem({ what, bound, beyond = "", metrics = [] }: LimitReference): string {
  const displayed = typeof bound === "string" ? bound : bound.map(boundingSetting).join(", ");
  // The page names the two metrics that count all rejections once, in its introduction.
  const own = metrics.filter((name) => name !== REQUESTS && name !== REJECTED);
  const tracked = own.length === 0 ? "" : `Metrics: ${own.map(code).join(", ")}.`;
  const error = PLAIN_REJECTION.exec(beyond);
  const bounded = `**${what}**: ${displayed}${error === null ? "" : ` (${error[1]})`}.`;
  return item([bounded, beyond.replace(PLAIN_REJECTION, ""), tracked]);
}

function boundingSetting(name: SettingName): string {
  const { default: value, placeholder } = settingSchema(name);
  // Empty text and 0 mean that the default is derived from something else.
  const displayed = placeholder === "size" && typeof value === "number" ? bytesText(value) : String(value);
  return `${code(`--${flagName(name)}`)}${value === "" || value === 0 ? "" : ` (default ${displayed})`}`;
}
