import type { DuckDBDataChunk, DuckDBResult } from "@duckdb/node-api";
import { columnFromArray, tableFromColumns, tableToIPC } from "@uwdata/flechette";
import { ConcordError } from "../../../common/errors.ts";
import type { SqlFormat } from "../model/backend.ts";
import { LIMITS } from "../model/limits.ts";
import type { MissingPerson } from "../model/partial.ts";
import { type Conversion, conversionOf } from "./values.ts";

interface Column extends Conversion {
  readonly name: string;
  readonly type: string;
}

interface Encoder {
  readonly head: Uint8Array;
  rows(chunk: DuckDBDataChunk, first: boolean): Uint8Array;
  readonly tail: Uint8Array;
}

/** Yields the parts of a result as DuckDB produces them, so that a result that is too large is never completed. */
export async function* encodeResult(
  result: DuckDBResult,
  format: SqlFormat,
  missing: readonly MissingPerson[] = [],
): AsyncGenerator<Uint8Array> {
  const columns = uniqueNames(result.columnNames()).map((name, index) => {
    const type = result.columnType(index);
    return { name, type: type.alias ?? type.toString(), ...conversionOf(type) };
  });
  const missingJson = missing.length === 0 ? undefined : JSON.stringify(missing);
  const encoder = (format === "json" ? jsonEncoder : arrowEncoder)(columns, missingJson);
  let rows = 0;
  let bytes = 0;
  yield encoder.head;
  for await (const chunk of result) {
    if (rows + chunk.rowCount > LIMITS.sqlRows) throw tooLarge(`${LIMITS.sqlRows.toLocaleString("en")} rows`);
    const part = encoder.rows(chunk, rows === 0);
    rows += chunk.rowCount;
    bytes += part.length;
    if (bytes > LIMITS.sqlBytes) throw tooLarge(`${LIMITS.sqlBytes / 2 ** 20} MiB`);
    yield part;
  }
  yield encoder.tail;
}

function jsonEncoder(columns: readonly Column[], missing: string | undefined): Encoder {
  return {
    head: Buffer.from(`{"columns":${JSON.stringify(columns, ["name", "type"])},"rows":[`),
    rows(chunk, first) {
      const rows = chunk.getRows().map((values) => {
        const row: Record<string, unknown> = {};
        columns.forEach(({ name, json }, index) => (row[name] = json(values[index] ?? null)));
        return row;
      });
      return Buffer.from((first ? "" : ",") + JSON.stringify(rows).slice(1, -1));
    },
    tail: Buffer.from(missing === undefined ? "]}" : `],"missing":${missing}}`),
  };
}

/** An IPC stream is a schema, record batches and an end marker of 8 bytes. Each chunk becomes one batch. */
function arrowEncoder(columns: readonly Column[], missing: string | undefined): Encoder {
  const stream = (chunk?: DuckDBDataChunk): Uint8Array => {
    const table = tableFromColumns(
      columns.map(({ name, arrow, arrowType }, index) => [
        name,
        columnFromArray(chunk?.getColumnValues(index).map(arrow) ?? [], arrowType),
      ]),
    );
    if (missing !== undefined) table.schema.metadata = new Map([["missing", missing]]);
    return tableToIPC(table, { format: "stream" }) as Uint8Array;
  };
  const empty = stream();
  return {
    head: empty.subarray(0, -8),
    rows: (chunk) => stream(chunk).subarray(empty.length - 8, -8),
    tail: empty.subarray(-8),
  };
}

/** Makes column names unique, because rows are objects. A repeated name gets a suffix: `id`, `id_1`. */
function uniqueNames(names: readonly string[]): string[] {
  const taken = new Set(names);
  const suffixes = new Map<string, number>();
  return names.map((name) => {
    let suffix = suffixes.get(name) ?? 0;
    while (suffix > 0 && taken.has(`${name}_${suffix}`)) suffix++;
    suffixes.set(name, suffix + 1);
    const unique = suffix === 0 ? name : `${name}_${suffix}`;
    taken.add(unique);
    return unique;
  });
}

function tooLarge(limit: string): ConcordError {
  const message = `The result has more than ${limit}. Aggregate it, or read it in parts with WHERE and LIMIT`;
  return new ConcordError("CONCORD_REQUEST_TOO_LARGE", message);
}
