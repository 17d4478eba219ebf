import type { KeyValue } from "../../contract/operations.ts";
import type { StoreBackend } from "./backend.ts";
import { type Bytes, optionsOf } from "./checks.ts";
import type { Selection } from "./operations.ts";
import {
  KEY_READ_OPTIONS,
  type Page,
  PAGE_OPTIONS,
  type PageOptions,
  QUERY_OPTIONS,
  type QueryOptions,
  readAllAs,
  type KeyReadOptions,
  readPageAs,
  type RowForm,
} from "./reads.ts";
import { keyText, type Row, valueText } from "./row.ts";

/** A key with its value as text, as `Row.text` decodes it. It is a plain object that holds no buffers. */
export interface TextRow extends Pick<
  Row,
  "key" | "valueBytes" | "createRevision" | "modRevision" | "version" | "lease" | "ttlMs" | "contentType"
> {
  readonly value: string;
}

const TEXT_ROWS: RowForm<TextRow> = { borrowsRows: true, rowOf: textRow };

export async function readText(
  backend: StoreBackend,
  key: Bytes,
  options: KeyReadOptions,
): Promise<string | undefined> {
  return (await readPageAs(TEXT_ROWS, backend, { key }, optionsOf("readText", options, KEY_READ_OPTIONS))).rows[0]
    ?.value;
}

export async function listText(backend: StoreBackend, selection: Selection, options: QueryOptions): Promise<TextRow[]> {
  return readAllAs(TEXT_ROWS, backend, selection, optionsOf("listText", options, QUERY_OPTIONS));
}

export async function pageText(
  backend: StoreBackend,
  selection: Selection,
  options: PageOptions,
): Promise<Page<TextRow>> {
  return readPageAs(TEXT_ROWS, backend, selection, optionsOf("pageText", options, PAGE_OPTIONS));
}

function textRow(row: KeyValue): TextRow {
  return {
    key: keyText(row.key),
    value: valueText(row.value),
    valueBytes: row.valueBytes ?? row.value.length,
    createRevision: row.createRevision,
    modRevision: row.modRevision,
    version: row.version,
    lease: row.lease === 0n ? undefined : row.lease,
    ttlMs: row.ttlMs,
    contentType: row.contentType,
  };
}
