import {
  type ErrorRow,
  MESSENGER_ERRORS,
  type Reaction,
  SOURCES,
  WHATSAPP_ERRORS,
} from "../../hub/connectors/meta/error-codes.ts";
import { code } from "./markdown.ts";

const RETRIES = {
  conversation: "The conversation waits",
  account: "The account waits",
  channel: "Retried",
  attention: "Needs `attention`",
};

function resultOf(reaction: Reaction): string {
  if ("cause" in reaction) return RETRIES[reaction.cause];
  return reaction.isUnknown === true ? "Counts as an unknown error" : `Fails as ${code(reaction.reason)}`;
}

const entryText = (entry: string): string =>
  entry.replace("-", " to ").replace(/^\//, "any/").replace(/\/$/, " without a subcode");

/** Formats a table as the formatter does. */
function table(head: readonly string[], rows: readonly (readonly string[])[]): string {
  const widths = head.map((title, at) => Math.max(title.length, ...rows.map((row) => row[at]?.length ?? 0)));
  const line = (cells: readonly string[]) =>
    `| ${cells.map((cell, at) => cell.padEnd(widths[at] ?? 0)).join(" | ")} |\n`;
  return [head, widths.map((width) => "-".repeat(width)), ...rows].map(line).join("");
}

/** Lists the errors of one of Meta's channels, grouped by what the hub does. */
function errorTable(errors: readonly ErrorRow[]): string {
  const order = Object.values(RETRIES);
  const rank = (row: ErrorRow) => order.indexOf(resultOf(row.reaction)) + 1 || order.length + 1;
  const sorted = errors.toSorted((a, b) => rank(a) - rank(b));
  const rows = [...Map.groupBy(sorted, ({ reaction }) => resultOf(reaction))].flatMap(([result, group]) => [
    [`**${result}**`, ""],
    ...group.map(({ codes, meaning, source }) => [
      codes.split(" ").map(entryText).join(", "),
      `[${meaning}][${source}]`,
    ]),
  ]);
  return table(["Result and codes", "Meaning and source"], rows);
}

/** The generated parts of the page about Meta's errors. */
export const META_ERRORS = {
  whatsapp: () => errorTable(WHATSAPP_ERRORS),
  messenger: () => errorTable(MESSENGER_ERRORS),
  sources: () =>
    Object.entries(SOURCES)
      .map(([name, url]) => `[${name}]: ${url}\n`)
      .join(""),
};
