import type { Command } from "commander";
import { ConcordError } from "../../contract/errors.ts";
import type { Row } from "../../contract/rest.ts";
import {
  addClientOptions,
  type ClientOptions,
  type CommandIo,
  optionalNumber,
  wholeNumber,
  withStore,
} from "../context.ts";
import { examples, print, rowJson, shown } from "../output.ts";
import { reportUnread, type RowFlags, selectionOf, whereOption } from "../row-flags.ts";

interface DiffFlags extends ClientOptions, RowFlags {
  readonly toRevision?: string;
}

interface RevertFlags extends ClientOptions, RowFlags {
  readonly until?: string;
}

const WHERE = "only rows that fit this filter at one of the two revisions";

/** `concord diff`, `revert`. They have no `--to`: people would give it a revision, and get a wide range of keys. */
export function registerDiff(program: Command, io: CommandIo): void {
  addClientOptions(program.command("diff <prefix> <revision>"), io)
    .description("print the rows under a prefix that are not what they were at a revision")
    .option("--to-revision <number>", "compare with this revision; default: the newest")
    .addOption(whereOption(WHERE))
    .addHelpText("after", examples("diff config/ 800", `diff config/ 800 --to-revision 900 --where '{"/env": "prod"}'`))
    .action((prefix: string, revision: string, options: DiffFlags) =>
      diff(prefix, wholeNumber("<revision>", revision, 1), options, io),
    );

  addClientOptions(program.command("revert <prefix> <revision>"), io)
    .description("make the rows under a prefix what they were at a revision; diff shows what that changes")
    .option("--until <number>", "skip rows that changed after this revision; default: the newest")
    .addOption(whereOption(WHERE))
    .addHelpText("after", examples("revert config/ 800", `revert config/ 800 --until 900 --where '{"/env": "prod"}'`))
    .action((prefix: string, revision: string, options: RevertFlags) =>
      revert(prefix, wholeNumber("<revision>", revision, 1), options, io),
    );
}

async function diff(prefix: string, fromRevision: number, options: DiffFlags, io: CommandIo): Promise<void> {
  const selection = selectionOf(prefix, "prefix", options);
  const wanted = { where: options.where, toRevision: optionalNumber("--to-revision", options.toRevision, 1) ?? 0 };
  const { differences, toRevision, unread } = await withStore(options, (store) =>
    store.diff(selection, fromRevision, wanted),
  );
  const items = differences.map(({ before, after }) => ({
    before: before && rowJson(before),
    after: after && rowJson(after),
  }));
  print(io, options.output, { items, fromRevision, toRevision, ...reportUnread(io, options, unread) }, () => {
    const rows = items.map(({ before, after }) => differenceLines(before, after));
    return `${rows.join("")}${items.length} different between revisions ${fromRevision} and ${toRevision}\n`;
  });
}

function differenceLines(before: Row | undefined, after: Row | undefined): string {
  const what = before === undefined ? "ADDED" : after === undefined ? "DELETED" : "CHANGED";
  const [from, to] = [before?.contentType ?? "none", after?.contentType ?? "none"];
  const type = what === "CHANGED" && from !== to ? ` (content type: ${from}, then ${to})` : "";
  return `${what} ${shown(after ?? before ?? {}, "key")}${type}\n${marked("-", before)}${marked("+", after)}`;
}

function marked(sign: string, row: Row | undefined): string {
  return row === undefined ? "" : `${sign} ${shown(row, "value").replaceAll("\n", `\n${sign} `)}\n`;
}

async function revert(prefix: string, revision: number, options: RevertFlags, io: CommandIo): Promise<void> {
  const selection = selectionOf(prefix, "prefix", options);
  const { where } = options;
  // A shell variable that is not set must not undo the whole store.
  if (prefix === "" && where === undefined)
    throw new ConcordError("CONCORD_USAGE", "The prefix is empty. To revert all keys of the store, add --where '{}'");
  const wanted = { ...(where === undefined ? {} : { where }), until: optionalNumber("--until", options.until, 1) ?? 0 };
  const { unread, ...done } = await withStore(options, (store) => store.revert(selection, revision, wanted));
  const { reverted, revisions, until, skippedChanged, skippedAlive } = done;
  print(io, options.output, { ...done, ...reportUnread(io, options, unread) }, () => {
    const written =
      revisions.length === 0 ? "" : `, ${revisions.length === 1 ? "revision" : "revisions"} ${revisions.join(", ")}`;
    return [
      `OK, ${reverted} reverted${written}\n`,
      skippedChanged === 0 ? "" : `${skippedChanged} skipped: changed after revision ${until}\n`,
      skippedAlive === 0 ? "" : `${skippedAlive} skipped: with a lease or a time to live\n`,
    ].join("");
  });
}
