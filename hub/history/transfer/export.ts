import { pipeline, Readable } from "node:stream";
import { constants, crc32, createDeflateRaw } from "node:zlib";
import { Zip, type ZipInputFile } from "fflate";
import { ByteWriter, type ColumnSource, ParquetWriter } from "hyparquet-writer";
import { ConcordError } from "../../../common/errors.ts";
import type { Note } from "../model/access-schema.ts";
import type { Download } from "../model/backend.ts";
import { exportedDetails, exportedVersion, isRecord } from "../model/conversation/details.ts";
import { INCOMPLETE, isListed, missingPerson, type MissingPerson } from "../model/partial.ts";
import { contentColumns, publicColumns, schemaOf } from "../parquet/columns.ts";
import type { Message, PersonInfo } from "../model/schema.ts";
import { personSlice } from "../../load/time-slices.ts";

type Bytes = AsyncIterable<Uint8Array>;

export interface ExportSource {
  /** The flow in which the export waits for its time slices. */
  readonly flow: string;
  /**
   * Yields the JSON of the live messages in order, without those that were added after the export began.
   *
   * @param isPartial - an unreadable file fails the iteration only at its end
   */
  read(isPartial?: boolean): AsyncIterable<readonly string[]>;
  /** Yields the JSON of the earlier versions and the details of conversations that `read` has passed over. */
  hidden?(isPartial?: boolean): AsyncIterable<readonly string[]>;
}

/** One history of an archive. */
export interface Exported {
  readonly source: ExportSource;
  readonly files: AsyncIterable<Download>;
  /** Returns the person's entry in the directory, if they have one. */
  describe?(): Promise<PersonInfo | undefined>;
  /** Returns the private notes that the caller may read. */
  notes?(): Promise<readonly Note[]>;
}

interface Entry {
  readonly name: string;
  readonly content: Bytes | Iterable<Uint8Array>;
  readonly compress: boolean;
}

/** Parsed messages can take 30 times their size, and a batch is encoded in one step. */
const BATCH_CHARACTERS = 128 * 1024;
/** A history of up to this size is read once, so that both message files show the same moment. */
const KEPT_CHARACTERS = 8 * 1024 * 1024;

/**
 * Yields a ZIP archive with a person's messages and attachments. It reads only as fast as the caller does.
 *
 * @param linked - the linked histories by name. Each gets a folder, unless it is undefined
 * @param partialName - the name of the own history, if the archive may lack parts of it
 * @param unnamed - the linked histories whose names cannot be read
 */
export async function* exportArchive(
  own: Exported,
  linked: ReadonlyMap<string, Exported | undefined> = new Map(),
  partialName?: string,
  unnamed: readonly MissingPerson[] = [],
): AsyncGenerator<Uint8Array> {
  const output: Uint8Array[] = [];
  const zip = new Zip((error, bytes) => {
    if (error !== null) throw error;
    output.push(bytes);
  });
  for await (const { name, content, compress } of allEntries(own, linked, partialName, [...unnamed])) {
    const file: ZipInputFile = { filename: name, size: 0, crc: 0, compression: 8 };
    zip.add(file);
    // Deflate without compression still marks the end of an entry, which readers of a stream need. Unlike fflate's
    // compressor, zlib runs outside the main thread.
    const level = compress ? constants.Z_DEFAULT_COMPRESSION : constants.Z_NO_COMPRESSION;
    const input = Readable.from(measured(content, file), { objectMode: false });
    for await (const bytes of pipeline(input, createDeflateRaw({ level, chunkSize: 2 ** 16 }), () => undefined)) {
      file.ondata?.(null, bytes as Uint8Array<ArrayBuffer>, false);
      yield* output.splice(0);
    }
    file.ondata?.(null, new Uint8Array(), true);
  }
  zip.end();
  yield Buffer.concat(output);
}

/**
 * Yields the entries of the archive. A linked history that cannot be read completely is reported instead of failing it.
 */
async function* allEntries(
  own: Exported,
  linked: ReadonlyMap<string, Exported | undefined>,
  partialName: string | undefined,
  missing: MissingPerson[],
): AsyncGenerator<Entry> {
  async function* readable(person: string, history: Exported, folder = ""): AsyncGenerator<Entry> {
    async function* untilFailure<Item>(items: AsyncIterable<Item> | Iterable<Item>): AsyncGenerator<Item> {
      try {
        yield* items;
      } catch (error) {
        if (!ConcordError.is(error)) throw error;
        if (!isListed(missing, person)) missing.push(missingPerson(person, error));
      }
    }
    const source = {
      ...history.source,
      read: () => untilFailure(history.source.read(true)),
      hidden: () => untilFailure(history.source.hidden?.(true) ?? []),
    };
    for await (const { name, content, compress } of untilFailure(entries({ ...history, source })))
      yield { name: folder + name, content: untilFailure(content), compress };
  }
  yield* partialName === undefined ? entries(own) : readable(partialName, own);
  const list: object[] = [];
  for (const [person, history] of linked) {
    const folder = history && `linked/${list.length + 1}/`;
    if (history !== undefined) yield* readable(person, history, folder);
    const cause = missing.find((each) => each.person === person)?.message;
    list.push({ person, folder, problem: cause && `The folder is incomplete: ${cause}` });
  }
  if (list.length > 0) yield { name: "linked.jsonl", content: jsonLines(list), compress: true };
  if (missing.length > 0) yield { name: INCOMPLETE, content: jsonLines([{ missing }]), compress: true };
}

async function* entries(history: Exported): AsyncGenerator<Entry> {
  const { source, files } = history;
  const info = await history.describe?.();
  const kept: string[] = [];
  let characters = 0;
  async function* firstRead(): AsyncGenerator<Message[]> {
    for await (const batch of evenBatches(source.read(), BATCH_CHARACTERS)) {
      const lines = linesOf(batch);
      if ((characters += lines.length) <= KEPT_CHARACTERS) kept.push(lines);
      else kept.length = 0;
      yield batch.map((line) => JSON.parse(line) as Message);
    }
  }
  async function* secondRead(): Bytes {
    if (characters <= KEPT_CHARACTERS) for (const lines of kept.splice(0)) yield Buffer.from(lines);
    else for await (const batch of evenBatches(source.read(), BATCH_CHARACTERS)) yield Buffer.from(linesOf(batch));
  }
  yield { name: "messages.parquet", content: parquet(firstRead(), source.flow), compress: false };
  yield { name: "messages.jsonl", content: secondRead(), compress: true };
  yield* hiddenEntries(source);
  const list: object[] = [];
  for await (const { id, name, type, bytes, content } of files) {
    yield { name: `files/${safeName(id)}/${safeName(name)}`, content, compress: false };
    list.push({ id, name, type, bytes });
  }
  yield { name: "files.jsonl", content: jsonLines(list), compress: true };
  if (info !== undefined) yield { name: "person.json", content: jsonLines([info]), compress: true };
  const notes = (await history.notes?.()) ?? [];
  if (notes.length > 0) yield { name: "notes.jsonl", content: jsonLines(notes), compress: true };
}

/** A history without earlier versions or details gets neither file. */
async function* hiddenEntries(source: ExportSource): AsyncGenerator<Entry> {
  const conversations: object[] = [];
  async function* versions(): Bytes {
    for await (const lines of source.hidden?.() ?? [])
      for (const row of lines.map((line) => JSON.parse(line) as Message)) {
        if (isRecord(row)) conversations.push(...exportedDetails(row).map(({ details }) => details));
        else yield* jsonLines([exportedVersion(row)]);
      }
  }
  const lines = versions()[Symbol.asyncIterator]();
  const first = await lines.next();
  async function* content(): Bytes {
    yield first.value as Uint8Array;
    yield* { [Symbol.asyncIterator]: () => lines };
  }
  if (first.done !== true) yield { name: "versions.jsonl", content: content(), compress: true };
  if (conversations.length > 0)
    yield { name: "conversations.jsonl", content: jsonLines(conversations), compress: true };
}

const linesOf = (batch: readonly string[]): string => `${batch.join("\n")}\n`;

async function* parquet(batches: AsyncIterable<Message[]>, flow: string): Bytes {
  const columns = (messages: Message[]): ColumnSource[] => [...publicColumns(messages), ...contentColumns(messages)];
  const buffer = new ByteWriter();
  const writer = new ParquetWriter({ writer: buffer, schema: schemaOf(columns([])) });
  for await (const messages of batches) {
    await personSlice(flow);
    await writer.write({ columnData: columns(messages), rowGroupSize: messages.length });
    yield buffer.getBytes().slice();
    // The writer tracks the offset in the file separately, so its buffer can be reused.
    buffer.index = 0;
  }
  await writer.finish();
  yield buffer.getBytes();
}

function* jsonLines(items: readonly object[]): Generator<Uint8Array> {
  for (const item of items) yield Buffer.from(`${JSON.stringify(item)}\n`);
}

async function* measured(content: Entry["content"], file: ZipInputFile): Bytes {
  for await (const bytes of content) {
    // zlib restarts the checksum when it is given no buffer.
    if (bytes.length === 0) continue;
    file.size += bytes.length;
    file.crc = crc32(bytes, file.crc);
    yield bytes;
  }
}

/** Makes a name that every file system accepts, and that stays in its folder. `files.jsonl` has the original. */
function safeName(name: string): string {
  const characters = Array.from(name.replace(/[\p{Cc}\p{Bidi_Control}/\\:*?"<>|]/gu, "_")).slice(-200);
  // The end of a long name has its extension.
  while (Buffer.byteLength(characters.join("")) > 200) characters.shift();
  const safe = characters.join("").replace(/[. ]$/, "_");
  return /^((con|prn|aux|nul|com\d|lpt\d)(\.|$)|$)/i.test(safe) ? `_${safe}` : safe;
}

/** Regroups the JSON of messages into batches of about one size, whatever the size of the stored files is. */
async function* evenBatches(batches: AsyncIterable<readonly string[]>, size: number): AsyncGenerator<string[]> {
  let lines: string[] = [];
  let characters = 0;
  for await (const batch of batches) {
    for (const line of batch) {
      lines.push(line);
      characters += line.length;
      if (characters < size) continue;
      yield lines;
      lines = [];
      characters = 0;
    }
  }
  if (lines.length > 0) yield lines;
}
