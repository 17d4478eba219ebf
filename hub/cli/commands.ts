import { existsSync, statSync } from "node:fs";
import { join, resolve } from "node:path";
import { createInterface } from "node:readline/promises";
import { type Command, Option } from "commander";
import { filePlace } from "../../node/backup/file-place.ts";
import type { OutputFormat } from "../../node/cli/context.ts";
import { addOutputOption, print } from "../../node/cli/output.ts";
import type { StreamingIo } from "../../node/cli/program.ts";
import { clientTlsFromFiles } from "../../node/client/client-tls.ts";
import { isOfThisMachine, listenAddress } from "../../node/config/values.ts";
import { ConcordError } from "../../node/contract/errors.ts";
import { RootTokenFile } from "../../node/storage/root-token-file.ts";
import type { History } from "../history/history.ts";
import type { HistoryEvent } from "../history/schema.ts";
import { DATE_ORDERS } from "../history/transfer/formats/whatsapp-time.ts";
import type { ImportOptions } from "../history/transfer/import.ts";
import { formatEvent, formatReport, formatResult, oneLine } from "./format.ts";
import { DATA_DIR_DEFAULT, integer, LISTEN_DEFAULT, option, type Parser, TEXT } from "./options.ts";

interface ClientFlags {
  readonly url: URL;
  readonly dataDir: string;
  readonly tokenFile?: string;
  readonly cacert?: string;
  readonly output: OutputFormat;
}

const TAIL_MESSAGES = 10;
const HUB_URL: Parser = {
  expected: `a URL such as http://${LISTEN_DEFAULT}`,
  parse: (text) => (/^https?:\/\//i.test(text) ? (URL.parse(text) ?? undefined) : undefined),
};

/** The commands that call a running hub. */
export function registerCommands(hub: Command, io: StreamingIo): void {
  const command = (usage: string, description: string): Command =>
    addOutputOption(hub.command(usage).description(description))
      .addOption(option("--url <url>", "address of the hub", HUB_URL, `http://${LISTEN_DEFAULT}`))
      .addOption(option("--token-file <path>", "file with a token; on loopback, root's token is the default", TEXT))
      .addOption(option("--data-dir <path>", "the hub's directory, which has root's token", TEXT, DATA_DIR_DEFAULT))
      .addOption(option("--cacert <path>", "CA certificates of the hub (PEM)", TEXT));

  command("sql <person> <sql>", "run one SELECT over the table `messages` of a person").action(
    async (person: string, sql: string, flags: ClientFlags) => {
      await using history = await connect(flags);
      const result = await history.sql(person, sql);
      print(io, flags.output, result, () => formatResult(result));
    },
  );
  command("tail <person>", `print a person's last ${TAIL_MESSAGES} messages, then each change as it happens`)
    .addOption(option("--after <number>", "start after this change; 0 prints every message", integer(0, 2 ** 53 - 1)))
    .action((person: string, flags: ClientFlags) => tail(person, flags, io));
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
      const report = await history.import(person, path, { dateOrder, timeZone, conversation });
      print(io, flags.output, report, () => formatReport(report));
    });
  command(
    "erase <person>",
    "delete a person's key, messages and attachments for good; asks first on a terminal",
  ).action(async (person: string, flags: ClientFlags) => {
    await using history = await connect(flags);
    await confirm(`Erase the history of "${oneLine(person)}"? This cannot be undone.`, io);
    await history.erase(person);
    print(io, flags.output, { person, erased: true }, () => `Erased the history of "${oneLine(person)}"\n`);
  });
  command(
    "backup <target>",
    "have the hub write a backup to an empty directory on its machine, or to s3://<bucket>/<prefix>",
  ).action(async (given: string, flags: ClientFlags) => {
    // The hub has another working directory. An empty name, as from an unset variable, is left for it to reject.
    const target = given === "" || given.startsWith("s3://") ? given : resolve(given);
    await using history = await connect(flags);
    const report = await history.backup(target);
    const { people, files, bytes } = report;
    print(
      io,
      flags.output,
      report,
      () => `Saved a backup in ${target} (people: ${people}, files: ${files}, bytes: ${bytes})\n`,
    );
  });
}

async function connect(flags: ClientFlags): Promise<History> {
  const { History } = await import("../history/history.ts");
  const tokenFile = flags.tokenFile ?? rootTokenFor(flags.url, flags.dataDir);
  return History.connect({ url: flags.url.href, tokenFile, tls: clientTlsFromFiles({ ca: flags.cacert }) });
}

/** Root's token opens every history, so it never leaves this machine unless the user names its file. */
export function rootTokenFor(url: URL, dataDir: string): string | undefined {
  const { path } = new RootTokenFile(join(dataDir, "store"));
  return isOfThisMachine(listenAddress(`http://${url.hostname}:0`)) && existsSync(path) ? path : undefined;
}

async function tail(person: string, flags: ClientFlags & { readonly after?: number }, io: StreamingIo): Promise<void> {
  const show = (event: HistoryEvent): void => print(io, flags.output, event, () => formatEvent(event));
  await using history = await connect(flags);
  let { after } = flags;
  if (after === undefined) {
    const { items, changed } = await history.list(person, { limit: TAIL_MESSAGES });
    const timestamp = new Date().toISOString();
    for (const data of items.toReversed()) show({ type: "message.stored", timestamp, data });
    after = changed;
  }
  for await (const event of history.follow(person, { after, signal: io.interrupted() })) {
    show(event);
    await io.drained();
  }
}

async function exportTo(person: string, path: string, flags: ClientFlags, io: StreamingIo): Promise<void> {
  // The finished file is renamed to this path, which would replace a device or a pipe.
  if (existsSync(path) && !statSync(path).isFile())
    throw new ConcordError("CONCORD_USAGE", `"${path}" is not a regular file. Name the ZIP file to write`);
  await using history = await connect(flags);
  // Closing fails the download, and the partial file with decrypted messages is then removed.
  const interrupted = io.interrupted();
  interrupted.addEventListener("abort", () => void history.close());
  await filePlace(path)
    .write(history.export(person))
    .catch((error: unknown) => {
      throw interrupted.aborted ? new ConcordError("CONCORD_CANCELLED", "The export was interrupted") : error;
    });
  const { size: bytes } = statSync(path);
  print(io, flags.output, { person, file: path, bytes }, () => `Saved ${bytes} bytes in ${path}\n`);
}

async function confirm(question: string, io: StreamingIo): Promise<void> {
  const input = io.terminal?.();
  if (input === undefined) return;
  io.stderr(`${question} [y/N] `);
  for await (const line of createInterface({ input })) {
    if (/^y(es)?$/i.test(line.trim())) return;
    break;
  }
  throw new ConcordError("CONCORD_CANCELLED", "Nothing was erased");
}
