import { Argument, type Command, Option } from "commander";
import { invalidArgument } from "../../common/errors.ts";
import { examples, table } from "../../node/cli/output.ts";
import type { StreamingIo } from "../../node/cli/program.ts";
import type { MissingPerson, Page, PersonInfo, PersonPatch } from "../history/model/schema.ts";
import { clientCommand, type ClientFlags, withHub } from "./client.ts";
import { escapeControls, formatTable, oneLine, warnOfMissing } from "./format.ts";
import { integer } from "./options.ts";

const PAGE_PEOPLE = 1000;
const LIMIT_DEFAULT = 50;

interface ListFlags extends ClientFlags {
  readonly search?: string;
  readonly waiting?: true;
  readonly optedOut?: true;
  readonly handledBy?: "bot" | "human";
  readonly heldBy?: string;
  readonly limit?: string;
}

interface SetFlags extends ClientFlags {
  readonly name?: string;
  readonly attributes?: string;
  readonly optedOut?: boolean;
  readonly create?: true;
}

/** Adds the commands `people` and `person`, with `show`, `set`, `handle` and `done`. */
export function registerPeople(hub: Command, io: StreamingIo): void {
  const print = ({ output }: ClientFlags, result: unknown, text: string): void =>
    io.stdout(output === "json" ? `${escapeControls(JSON.stringify(result))}\n` : text);
  const update = async (person: string, patch: PersonPatch, flags: ClientFlags): Promise<void> => {
    const info = await withHub(flags, (at) => at.updatePerson(person, patch));
    print(flags, info, formatPerson(info));
  };

  clientCommand(hub, "people", "list people, the most recently active first")
    .option("--search <text>", "the beginnings of words of a name, or a phone number")
    .option("--waiting", "only those who wait for a reply")
    .option("--opted-out", "only those who have opted out")
    .addOption(new Option("--handled-by <by>", "only those whom bots or humans handle").choices(["bot", "human"]))
    .option("--held-by <name>", "only those whom this colleague holds")
    .option("--limit <count>", `the most people to list (default: all that match, or else ${LIMIT_DEFAULT})`)
    .addHelpText("after", examples("hub people --waiting", 'hub people --search "0151 23456789"'))
    .action(async (flags: ListFlags) => {
      const page = await listPeople(flags);
      const { items, cursor } = page;
      const columns = ["name", "lastActive", "waitingSince", "handledBy", "optedOut", "displayName", "heldBy"];
      print(flags, page, formatTable(columns, items));
      warnOfMissing(io, page);
      if (cursor !== undefined) io.stderr(`These are the first ${items.length} people. Raise --limit to see more\n`);
    });

  const parent = hub.command("person").description("show or change a person");
  clientCommand(parent, "show <person>", "show a person's names, addresses, attributes and activity").action(
    async (person: string, flags: ClientFlags) => {
      const info = await withHub(flags, (at) => at.getPerson(person));
      print(flags, info, formatPerson(info));
    },
  );
  clientCommand(parent, "set <person>", "set a person's name, attributes or opt-out")
    .option("--name <text>", "the display name; an empty one restores the channel's")
    .option("--attributes <json>", "an object that replaces the attributes, or null")
    .option("--opted-out", "send no more messages of campaigns")
    .option("--no-opted-out", "end the opt-out")
    .option("--create", "start a history if the person has none")
    .addHelpText("after", examples(`hub person set sandbox:ann --name "Ann Example" --attributes '{"customer":1017}'`))
    .action((person: string, flags: SetFlags) => update(person, patchOf(flags), flags));
  clientCommand(parent, "handle <person>", "hand a person over to a human, or back to the bots")
    .addArgument(new Argument("<by>", "who answers from now on").choices(["bot", "human"]))
    .option("--held-by <name>", "the colleague who takes the person")
    .addHelpText("after", examples("hub person handle sandbox:ann human --held-by Maria"))
    .action((person: string, handledBy: "bot" | "human", { heldBy, ...flags }: ListFlags) =>
      update(person, { handledBy, ...(heldBy !== undefined && { heldBy }) }, flags),
    );
  clientCommand(parent, "done <person>", "end a person's wait, and hand them back to the bots").action(
    (person: string, flags: ClientFlags) => update(person, { done: true }, flags),
  );
}

function listPeople(flags: ListFlags): Promise<Page<PersonInfo>> {
  const { search, waiting, optedOut, handledBy, heldBy } = flags;
  const unlimited = (search ?? waiting ?? optedOut ?? handledBy ?? heldBy) === undefined ? LIMIT_DEFAULT : Infinity;
  const count = flags.limit === undefined ? unlimited : integer(1, Number.MAX_SAFE_INTEGER).parse(flags.limit);
  if (typeof count !== "number") throw invalidArgument("--limit is not a positive integer, expected one such as 200");
  return withHub(flags, async (at) => {
    const items: PersonInfo[] = [];
    const missing = new Map<string, MissingPerson>();
    let cursor: string | undefined;
    do {
      const limit = Math.min(PAGE_PEOPLE, count - items.length);
      const page = await at.people({ search, waiting, optedOut, handledBy, heldBy, sort: "active", limit, cursor });
      items.push(...page.items);
      for (const each of page.missing ?? []) missing.set(each.person ?? each.message, each);
      cursor = page.cursor;
    } while (cursor !== undefined && items.length < count);
    return {
      items,
      ...(cursor !== undefined && { cursor }),
      ...(missing.size > 0 && { missing: [...missing.values()] }),
    };
  });
}

function patchOf({ name, attributes, optedOut, create }: SetFlags): PersonPatch {
  if ((name ?? attributes ?? optedOut ?? create) === undefined)
    throw invalidArgument("There is nothing to set. Pass --name, --attributes, --opted-out or --no-opted-out");
  const patch: PersonPatch = {
    ...(name !== undefined && { displayName: name }),
    ...(optedOut !== undefined && { optedOut }),
    ...(create && { create }),
  };
  try {
    return attributes === undefined
      ? patch
      : { ...patch, attributes: JSON.parse(attributes) as Record<string, unknown> };
  } catch {
    throw invalidArgument(`--attributes is not JSON, expected an object such as '{"customer":1017}'`);
  }
}

function formatPerson(info: PersonInfo): string {
  const textOf = (value: unknown): string =>
    Array.isArray(value) ? value.join(", ") : typeof value === "string" ? value : JSON.stringify(value);
  const rows = Object.entries({ ...info, handledBy: info.handledBy ?? "bot" });
  return table(rows.map(([field, value]) => [field, oneLine(textOf(value))]).filter(([, text]) => text !== ""));
}
