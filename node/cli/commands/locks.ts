import type { Command } from "commander";
import type { QueuePage } from "../../contract/rest-inspection.ts";
import { oneLine } from "../../contract/text.ts";
import { addClientOptions, type ClientOptions, type CommandIo } from "../context.ts";
import { print, table } from "../output.ts";
import { readAllPages } from "../pages.ts";

type Queue = QueuePage["items"][number];

const CELL_WIDTH_MAX = 60;
const AGE_UNITS = [
  ["d", 86_400],
  ["h", 3_600],
  ["m", 60],
] as const;

export function registerLocks(program: Command, io: CommandIo): void {
  addClientOptions(program.command("locks [prefix]"), io)
    .description("list locks and elections with their holders, ages and waiters")
    .action(async (prefix: string | undefined = "", options: ClientOptions) => {
      const locks = await readAllPages<Queue>(options, "/api/v1/queues", { prefix: encodeURIComponent(prefix) });
      const head = ["NAME", "HOLDER", "USER", "AGE", "WAITING", "LEASE"];
      print(io, options.output, { locks }, () => table([head, ...locks.map(rowOf)], CELL_WIDTH_MAX));
    });
}

function rowOf({ name, nameText = `base64:${name}`, waiting, contenders: [first] }: Queue): string[] {
  const { valueText = "", holder = valueText, joined = {}, lease } = first ?? {};
  const from = lease?.renewer?.address;
  return [
    oneLine(nameText),
    oneLine(holder || (from === undefined ? "-" : `from ${from}`)),
    oneLine(joined.user ?? lease?.renewer?.user ?? "-"),
    joined.timeMs === undefined ? "-" : ageText(joined.timeMs),
    String(waiting),
    lease?.id ?? "-",
  ];
}

/** Uses the largest unit that fits twice, such as `90s` or `5m`. */
function ageText(sinceMs: number): string {
  const seconds = Math.max(0, (Date.now() - sinceMs) / 1000);
  const [unit, length] = AGE_UNITS.find(([, each]) => seconds >= 2 * each) ?? ["s", 1];
  return `${Math.floor(seconds / length)}${unit}`;
}
