import { ConcordError } from "../../../common/errors.ts";
import type { Backend } from "../model/backend.ts";
import { checkedName } from "../model/input.ts";
import { digestWith } from "./formats/draft.ts";
import { type Zone, zoneOf } from "./formats/time.ts";
import { DATE_ORDERS, type DateOrder } from "./formats/whatsapp-time.ts";
import { type Context, detect, type ImportFormat, READERS } from "./read.ts";
import { type ImportCounts, Tally } from "./report.ts";
import { openSource, type SourceFile, unreadable } from "./source.ts";
import { Writer } from "./writer.ts";

export interface ImportOptions {
  /** Puts every message into this conversation. Its name is not encrypted. */
  readonly conversation?: string | undefined;
  /** The order of day, month and year in a WhatsApp export whose dates are ambiguous. */
  readonly dateOrder?: DateOrder | undefined;
  /** The time zone of times that have none, such as `Europe/Oslo`. Chat exports default to UTC. */
  readonly timeZone?: string | undefined;
}

export interface ImportReport extends Readonly<ImportCounts> {
  readonly format: ImportFormat;
}

/**
 * Adds the messages of an export to one person's history. The format is detected from the content. Ids are derived
 * from the file, so an import can be repeated or resumed without duplicates.
 *
 * @throws ConcordError if the file is damaged or has no readable message, unless it is our export of an empty
 * history. `details` has the counts so far.
 */
export async function importFile(
  backend: Backend,
  person: string,
  path: string,
  options: ImportOptions = {},
): Promise<ImportReport> {
  const { conversation, dateOrder, timeZone } = options;
  const tally = new Tally();
  const { counts } = tally;
  try {
    checkedName("person", person);
    if (conversation !== undefined) checkedName("conversation", conversation);
    if (dateOrder !== undefined && !DATE_ORDERS.includes(dateOrder))
      throw unreadable("dateOrder (--date-order) must be dmy, mdy or ymd");
    const zone = timeZone === undefined ? undefined : checkZone(timeZone);
    using source = await openSource(path);
    const digest = digestWith(await backend.importSalt(person));
    let format: ImportFormat | undefined;
    for (const file of source.documents) {
      const read = await importDocument(
        file,
        { backend, person, source, digest, conversation, dateOrder, zone },
        tally,
      );
      format ??= read;
    }
    // Our own export of an empty history is valid. Any other file without messages is probably the wrong one.
    const isEmptyHistory = format === "concord" && counts.skipped === 0;
    if (format !== undefined && (counts.added + counts.known > 0 || isEmptyHistory)) return { format, ...counts };
    const problems = counts.problems.slice(0, 3).map(({ where, cause }) => `${where}: ${cause}`);
    throw unreadable(problems.length > 0 ? `no message could be read (${problems.join("; ")})` : "it has no messages");
  } catch (cause) {
    if (!ConcordError.is(cause)) throw cause;
    const progress =
      counts.added > 0 ? `. ${counts.added} messages were added, and another import will not repeat them` : "";
    const message = `Cannot import ${JSON.stringify(path)}: ${cause.message}${progress}`;
    throw new ConcordError(cause.code, message, { cause, details: { ...cause.details, ...counts } });
  }
}

function checkZone(timeZone: string): Zone {
  try {
    return zoneOf(timeZone);
  } catch (cause) {
    throw unreadable(`the time zone ${JSON.stringify(timeZone)} is unknown; use a name such as Europe/Oslo`, cause);
  }
}

async function importDocument(file: SourceFile, context: Context, tally: Tally): Promise<ImportFormat | undefined> {
  const { backend, source, person, conversation } = context;
  const format = await detect(file, source).catch((error: unknown) => {
    if (source.documents.length === 1 || !ConcordError.is(error)) throw error;
    tally.problem(file.name, error.message, 1);
    return undefined;
  });
  if (format === undefined) return undefined;
  // Only Telegram puts attachments beside the file. In other formats, a participant could name any file of the folder.
  const searched = source.archive !== undefined || format === "telegram";
  const writer = new Writer(backend, person, tally, (path) =>
    searched ? source.attachment(path) : Promise.resolve(undefined),
  );
  const prefix = source.documents.length > 1 ? `${file.name}, ` : "";
  try {
    for await (const item of READERS[format](file, context)) {
      if ("note" in item) tally.note(item.note);
      else if ("cause" in item) tally.problem(prefix + item.where, item.cause, item.skipped);
      else
        await writer.add({
          ...item,
          where: prefix + item.where,
          message: { ...item.message, ...(conversation !== undefined && { conversation }) },
        });
    }
  } finally {
    // Messages that were read before a damaged part of the file are still stored.
    await writer.flush();
  }
  return format;
}
