import { existsSync, statSync } from "node:fs";
import { createInterface } from "node:readline/promises";
import { type Command, Option } from "commander";
import { fileLocation } from "../../common/objects/file-location.ts";
import { print } from "../../node/cli/output.ts";
import type { StreamingIo } from "../../node/cli/program.ts";
import { ConcordError, usageError } from "../../common/errors.ts";
import type { History } from "../history/history.ts";
import { DATE_ORDERS } from "../history/transfer/formats/whatsapp-time.ts";
import type { ImportOptions } from "../history/transfer/import.ts";
import { clientCommand, type ClientFlags, connectOptions, withHub } from "./client.ts";
import { formatErasure, formatMatches, formatReport, formatResult, oneLine } from "./format.ts";
import { option, TEXT } from "./options.ts";

/** The commands that query, move, erase and convert histories. */
export function registerCommands(hub: Command, io: StreamingIo): void {
  const command = clientCommand.bind(undefined, hub);
  command("sql <person> <sql>", "run one SELECT over the table `messages` of a person").action(
    async (person: string, sql: string, flags: ClientFlags) => {
      await using history = await connect(flags);
      const result = await history.sql(person, sql);
      print(io, flags.output, result, () => formatResult(result));
    },
  );
  command("export <person> <zip>", "save a person's messages and attachments, decrypted, in a ZIP file").action(
    (person: string, path: string, flags: ClientFlags) => exportTo(person, path, flags, io),
  );
  command("import <person> <file>", "add an export of Concord, ChatGPT, Telegram or WhatsApp, or JSON Lines")
    .addOption(new Option("--date-order <order>", "order of ambiguous dates").choices(DATE_ORDERS))
    .addOption(option("--time-zone <zone>", "zone of times that have none, such as Europe/Oslo", TEXT))
    .addOption(option("--conversation <name>", "conversation to add the messages to", TEXT))
    .action(async (person: string, path: string, flags: ClientFlags & ImportOptions) => {
      const { dateOrder, timeZone, conversation } = flags;
      await using history = await connect(flags);
      const report = await history
        .import(person, path, { dateOrder, timeZone, conversation, onProgress: progressLine(io) })
        .finally(() => io.progress(""));
      print(io, flags.output, report, () => formatReport(report));
    });
  command(
    "erase <person>",
    "permanently delete a person's key, messages and attachments; prompts on a terminal",
  ).action(async (person: string, flags: ClientFlags) => {
    await using history = await connect(flags);
    await confirm(`Erase the history of "${oneLine(person)}"? This cannot be undone.`, "erased", io);
    const { found, ...report } = await history.erase(person, { report: true });
    print(io, flags.output, { ...report, erased: found }, () => formatErasure({ found, ...report }));
  });
  command("convert", "switch to the compressed file format 2, which 0.2.0 cannot read; prompts on a terminal").action(
    (flags: ClientFlags) => convert(flags, io),
  );
}

/** Redraws the line only when its text changes. */
function progressLine(io: StreamingIo): NonNullable<ImportOptions["onProgress"]> {
  let shown = "";
  return ({ file, readBytes, totalBytes, added, known }) => {
    const line = `${Math.floor((100 * readBytes) / totalBytes)}% of ${oneLine(file)}: ${added} added, ${known} known`;
    if (line !== shown) io.progress((shown = line));
  };
}

async function connect(flags: ClientFlags): Promise<History> {
  const { History } = await import("../history/history.ts");
  return History.connect(connectOptions(flags));
}

async function exportTo(person: string, path: string, flags: ClientFlags, io: StreamingIo): Promise<void> {
  // The finished file is renamed to this path, which would replace a device or a pipe.
  if (existsSync(path) && !statSync(path).isFile())
    throw usageError(`"${path}" is not a regular file. Name the ZIP file to write`);
  const interrupted = io.interrupted();
  await withHub(flags, (hub) => {
    // Closing fails the download, and the partial file with decrypted messages is then removed.
    interrupted.addEventListener("abort", () => void hub.close());
    return fileLocation(path).write(
      hub.export(person, {
        onStart(subject) {
          person = subject.person;
          if (!subject.found || subject.others.length > 0) io.stderr(`Warning: ${formatMatches(subject, "exported")}`);
        },
      }),
    );
  }).catch((error: unknown) => {
    throw interrupted.aborted ? new ConcordError("CONCORD_CANCELLED", "The export was interrupted") : error;
  });
  const { size: bytes } = statSync(path);
  print(io, flags.output, { person, file: path, bytes }, () => `Saved ${bytes} bytes in ${path}\n`);
}

async function convert(flags: ClientFlags, io: StreamingIo): Promise<void> {
  await using history = await connect(flags);
  await confirm("Convert the history to file format 2? A rollback to 0.2.0 then needs a backup.", "converted", io);
  const report = await history.convert();
  const { fileFormat, files, bytesBefore, bytesAfter, damagedFiles } = report;
  const counts = `converted files: ${files}, bytes before: ${bytesBefore}, bytes after: ${bytesAfter}`;
  print(io, flags.output, report, () => `The history has file format ${fileFormat} (${counts})\n`);
  if (damagedFiles.length > 0)
    throw new ConcordError(
      "CONCORD_FILE_FAILED",
      `These files are damaged or missing, and were not converted: ${damagedFiles.join(", ")}. ` +
        'See "Damaged files" in docs/hub/storage.md, then run the command again',
    );
}

async function confirm(question: string, done: string, io: StreamingIo): Promise<void> {
  const input = io.terminal?.();
  if (input === undefined) return;
  io.stderr(`${question} [y/N] `);
  for await (const line of createInterface({ input })) {
    if (/^y(es)?$/i.test(line.trim())) return;
    break;
  }
  throw new ConcordError("CONCORD_CANCELLED", `Nothing was ${done}`);
}
