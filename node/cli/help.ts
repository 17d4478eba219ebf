import { type Command, Help, type Option } from "commander";

/** The topics of `concord --help` and of the reference, with their commands in order. */
export const COMMAND_TOPICS: readonly (readonly [title: string, commands: readonly string[]])[] = [
  ["Keys", ["get", "list", "put", "edit", "merge", "add", "touch", "del", "txn", "watch", "index"]],
  ["History", ["history", "diff", "revert", "compact"]],
  ["Leases, locks and elections", ["lease", "lock", "locks", "elect"]],
  ["Work queues", ["queue"]],
  ["Import, export and backups", ["import", "export", "snapshot", "migrate"]],
  ["The cluster", ["status", "console", "members", "alarm", "hash", "raise-version"]],
  ["Access control", ["login", "logout", "whoami", "user", "role", "token", "tenant", "issuer", "auth", "audit"]],
  ["Running members", ["dev", "node", "operator", "config", "cert"]],
  ["The hub", ["hub"]],
  ["Tools", ["report", "bench", "verify", "completion"]],
];

/** Other names for commands, as other tools spell them. */
export const ALIASES: ReadonlyMap<string, string> = new Map([
  ["set", "put"],
  ["ls", "list"],
  ["delete", "del"],
  ["rm", "del"],
  ["backup", "snapshot"],
]);

export const CONNECTION_OPTIONS = "Connection options:";

const COMMAND_ORDER = COMMAND_TOPICS.flatMap(([, commands]) => commands);
const LAST_HEADINGS = [...COMMAND_TOPICS.map(([title]) => `${title}:`), CONNECTION_OPTIONS];

/** Gives the top-level commands their topics and aliases. */
export function organizeCommands(program: Command): void {
  for (const command of program.commands) {
    const [title = "Tools"] = COMMAND_TOPICS.find(([, names]) => names.includes(command.name())) ?? [];
    command.helpGroup(`${title}:`);
    for (const [alias, name] of ALIASES) if (name === command.name()) command.alias(alias);
  }
}

/** Commander lists groups in the order of registration, which depends on how the commands are loaded. */
export class TopicHelp extends Help {
  override groupItems<Item extends Command | Option>(
    unsorted: Item[],
    visible: Item[],
    headingOf: (item: Item) => string,
  ): Map<string, Item[]> {
    const rank = (heading: string): number => LAST_HEADINGS.indexOf(heading);
    return new Map([...super.groupItems(unsorted, visible, headingOf)].sort(([a], [b]) => rank(a) - rank(b)));
  }

  override visibleCommands(command: Command): Command[] {
    const commands = super.visibleCommands(command);
    if (command.parent !== null) return commands;
    const rank = (each: Command): number => COMMAND_ORDER.indexOf(each.name());
    const helpCommand = commands.filter((each) => each.name() === "help").map((each) => each.helpGroup("Tools:"));
    return [...commands.filter((each) => each.name() !== "help").sort((a, b) => rank(a) - rank(b)), ...helpCommand];
  }

  /** Arguments would make the first column of the top-level list wider than half a terminal. */
  override subcommandTerm(command: Command): string {
    if (command.parent?.parent !== null) return super.subcommandTerm(command);
    return [command.name(), ...command.aliases()].join(", ");
  }
}
