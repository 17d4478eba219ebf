import type { KeyObject } from "node:crypto";
import { ByteWriter, type ColumnSource, ParquetWriter } from "hyparquet-writer";
import { encrypt } from "../keys/cipher.ts";
import { isLive, messageOf, type Row } from "../model/row.ts";
import { contentColumns, publicColumns, schemaOf } from "./columns.ts";
import { checksumOf, CHECKSUM_DIGITS, FOOTER, FORMAT, ParquetFile, summaryPurpose } from "./format.ts";
import { packed, type Range, type StoredFile, storedFile } from "./layout.ts";
import { BLOCK_ROWS, summarize } from "./summary.ts";

/** Describes the files that replace a range of a history. A flush has at most one input, and a merge has no rows. */
export interface Rewrite extends Range {
  readonly changed: number;
  readonly inputs: readonly { readonly name: string; readonly bytes: ArrayBuffer }[];
  /** These replace the rows of the inputs that have the same position. */
  readonly rows: readonly Row[];
  readonly key: KeyObject;
  readonly isEncrypted: boolean;
  /** Deleted messages that were written before this time are left out entirely. */
  readonly expiredBeforeMs: number;
}

export interface Rewritten {
  /** These cover the range exactly. There are several only if the rows do not fit into one file. */
  readonly files: readonly { readonly file: StoredFile; readonly bytes: Uint8Array }[];
  readonly rows: number;
  readonly expired: number;
}

/** Encodes the files that replace a range of a history. It runs in the worker thread. */
export async function rewrite(job: Rewrite): Promise<Rewritten> {
  const byPosition = new Map<number, Row>();
  for (const { name, bytes } of job.inputs) {
    const input = new ParquetFile(Buffer.from(bytes), name, job.key);
    for (const number of input.summary.blocks.keys())
      for (const row of await input.block(number)) byPosition.set(row.position, row);
  }
  for (const row of job.rows) byPosition.set(row.position, row);
  const rows = [...byPosition.values()]
    .map(({ position, status, origin, mark, json }) => ({ position, status, origin, mark, json }))
    .filter((row) => isLive(row) || Date.parse(messageOf(row).time) >= job.expiredBeforeMs)
    .sort((a, b) => a.position - b.position);

  // An empty file is written too, because its name records the person's numbers.
  const groups = rows.length === 0 ? [[]] : packed(rows, ({ json }) => ({ rows: 1, bytes: Buffer.byteLength(json) }));
  const starts = groups.map((group, at) => (at === 0 ? job.first : (group[0]?.position ?? 0)));
  const files = groups.map((group, at) => {
    const range = { first: starts[at] ?? 0, last: (starts[at + 1] ?? job.last + 1) - 1 };
    const file = storedFile(range, job.changed);
    return { file, bytes: encodeFile(file.name, group, job) };
  });
  return { files, rows: rows.length, expired: byPosition.size - rows.length };
}

function encodeFile(name: string, rows: readonly Pick<Row, "origin" | "mark" | "json">[], job: Rewrite): Uint8Array {
  // Parsed content can take 30 times its size, and an encrypted file has no column for it.
  const messages = rows.map((row) => (job.isEncrypted ? { ...messageOf(row), content: null } : messageOf(row)));
  const bytes = rows.reduce((sum, { json }) => sum + Buffer.byteLength(json), 0);
  const marks = rows.map(({ mark }) => mark);
  const summary = encrypt(job.key, summaryPurpose(name), JSON.stringify(summarize(messages, bytes, marks)));
  const opaque = { statistics: false, offsetIndex: false, encoding: "PLAIN", codec: "UNCOMPRESSED" } as const;
  const encrypted = (): ColumnSource => ({
    name: "encrypted",
    type: "BYTE_ARRAY",
    data: rows.map(({ json }) => encrypt(job.key, "message", json)),
    ...opaque,
  });
  const columnData: ColumnSource[] = [
    ...publicColumns(messages),
    ...(job.isEncrypted ? [encrypted()] : contentColumns(messages)),
    { name: "origin", type: "STRING", data: rows.map(({ origin }) => origin ?? null), ...opaque },
  ];
  const kvMetadata = [
    { key: FOOTER.format, value: FORMAT },
    { key: FOOTER.summary, value: summary.toString("base64") },
    { key: FOOTER.checksum, value: "0".repeat(CHECKSUM_DIGITS) },
  ];
  const buffer = new ByteWriter();
  const writer = new ParquetWriter({ writer: buffer, schema: schemaOf(columnData), kvMetadata });
  // Both calls are synchronous for a buffer.
  void writer.write({ columnData, rowGroupSize: BLOCK_ROWS });
  void writer.finish();
  const file = Buffer.from(buffer.getBuffer());
  const { at, digits } = checksumOf(file);
  file.write(digits, at, "latin1");
  return file;
}
