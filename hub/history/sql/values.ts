import * as duckdb from "@duckdb/node-api";
import * as arrow from "@uwdata/flechette";

const { DuckDBTypeId: Id } = duckdb;

/** How the values of one DuckDB type appear in JSON and in Arrow. */
export interface Conversion {
  readonly json: (value: duckdb.DuckDBValue) => unknown;
  readonly arrowType: arrow.DataType;
  readonly arrow: (value: duckdb.DuckDBValue) => unknown;
}

type Timestamp = { isFinite: boolean } & Partial<Record<"seconds" | "millis" | "micros" | "nanos", bigint>>;

const same = <Value>(value: Value): Value => value;

export function conversionOf(type: duckdb.DuckDBType): Conversion {
  switch (type.typeId) {
    case Id.BOOLEAN:
      return conversion(arrow.bool(), same);
    case Id.TINYINT:
    case Id.SMALLINT:
    case Id.INTEGER:
    case Id.UTINYINT:
    case Id.USMALLINT:
      return conversion(arrow.int32(), same);
    case Id.UINTEGER:
    case Id.BIGINT:
      return conversion(arrow.int64(), integer);
    case Id.UBIGINT:
      return conversion(arrow.uint64(), integer);
    case Id.HUGEINT:
      return conversion(arrow.decimal128(38, 0), integer);
    case Id.UHUGEINT:
    case Id.BIGNUM:
      return conversion(arrow.utf8(), integer, String);
    case Id.FLOAT:
    case Id.DOUBLE:
      return conversion(arrow.float64(), (value: number) => (Number.isFinite(value) ? value : String(value)));
    case Id.DECIMAL:
      return conversion(arrow.decimal128(type.width, type.scale), decimal, ({ value }) => value);
    case Id.VARCHAR:
      return conversion(arrow.utf8(), type.alias === "JSON" ? parseExactly : same<string>);
    case Id.BLOB:
      return conversion(
        arrow.binary(),
        ({ bytes }: duckdb.DuckDBBlobValue) => Buffer.from(bytes).toString("base64"),
        ({ bytes }) => bytes,
      );
    case Id.DATE:
      return conversion(arrow.dateDay(), String, ({ days }: duckdb.DuckDBDateValue) => days * 86_400_000);
    case Id.TIMESTAMP:
    case Id.TIMESTAMP_TZ:
      return timestamp(arrow.TimeUnit.MICROSECOND);
    case Id.TIMESTAMP_S:
      return timestamp(arrow.TimeUnit.SECOND);
    case Id.TIMESTAMP_MS:
      return timestamp(arrow.TimeUnit.MILLISECOND);
    case Id.TIMESTAMP_NS:
    case Id.TIMESTAMP_TZ_NS:
      return timestamp(arrow.TimeUnit.NANOSECOND);
    case Id.LIST:
    case Id.ARRAY: {
      const item = conversionOf(type.valueType);
      const json = ({ items }: duckdb.DuckDBListValue): unknown => items.map(item.json);
      return conversion(arrow.list(arrow.field("item", item.arrowType)), json, ({ items }) => items.map(item.arrow));
    }
    case Id.MAP:
      return map(conversionOf(type.keyType), conversionOf(type.valueType));
    case Id.STRUCT:
      return struct(type);
    default:
      return conversion(arrow.utf8(), String, String);
  }
}

/** Builds a `Conversion` that passes null through. The caller knows the class of the other values from their type. */
function conversion<Value>(
  arrowType: arrow.DataType,
  toJson: (value: Value) => unknown,
  toArrow: (value: Value) => unknown = same,
): Conversion {
  return {
    arrowType,
    json: (value) => (value === null ? null : toJson(value as Value)),
    arrow: (value) => (value === null ? null : toArrow(value as Value)),
  };
}

function map(keys: Conversion, values: Conversion): Conversion {
  const name = (key: unknown): string => (typeof key === "string" ? key : JSON.stringify(key));
  return conversion(
    arrow.map(arrow.field("key", keys.arrowType, false), values.arrowType),
    ({ entries }: duckdb.DuckDBMapValue) =>
      Object.fromEntries(entries.map(({ key, value }) => [name(keys.json(key)), values.json(value)])),
    ({ entries }) => entries.map(({ key, value }) => [keys.arrow(key), values.arrow(value)]),
  );
}

/**
 * Converts a struct or a tuple. The fields of a tuple such as `(1, 'a')` have no names, so they are numbered from 1.
 */
function struct({ entryTypes, entryNames }: duckdb.DuckDBStructType): Conversion {
  const fields = entryTypes.map((type, index) => ({
    name: entryNames[index] || `${index + 1}`,
    ...conversionOf(type),
  }));
  const convert = (format: "json" | "arrow") => (value: duckdb.DuckDBStructValue | duckdb.DuckDBTupleValue) =>
    Object.fromEntries(
      fields.map((field, index) => [
        field.name,
        field[format](("items" in value ? value.items[index] : value.entries[field.name]) ?? null),
      ]),
    );
  const arrowType = arrow.struct(fields.map((field) => arrow.field(field.name, field.arrowType)));
  return conversion(arrowType, convert("json"), convert("arrow"));
}

function integer(value: bigint | number): number | string {
  return value >= -(2 ** 53) && value <= 2 ** 53 ? Number(value) : String(value);
}

/**
 * Converts a decimal to a JSON number, or to a string if it has more than the 15 digits that a number keeps exactly.
 */
function decimal(value: duckdb.DuckDBDecimalValue): number | string {
  if (value.scale === 0) return integer(value.value);
  const text = value.toString();
  return text.replace(/0*$/, "").replace(/\D/g, "").length <= 15 ? Number(text) : text;
}

/** Writes times as the `time` of a message is written, with more digits only if they are needed. */
function timestamp(unit: arrow.TimeUnit_): Conversion {
  const nanosInTick = 1000n ** BigInt(arrow.TimeUnit.NANOSECOND - unit);
  const ticks = (value: Timestamp): bigint => value.seconds ?? value.millis ?? value.micros ?? value.nanos ?? 0n;
  const json = (value: Timestamp): string => {
    const nanos = ticks(value) * nanosInTick;
    const rest = ((nanos % 1_000_000n) + 1_000_000n) % 1_000_000n;
    const time = new Date(Number((nanos - rest) / 1_000_000n));
    if (!value.isFinite || Number.isNaN(time.getTime())) return nanos > 0 ? "infinity" : "-infinity";
    const digits = String(rest).padStart(6, "0");
    return time.toISOString().replace("Z", `${digits.replace(/(000)+$/, "")}Z`);
  };
  return conversion(arrow.timestamp(unit, "UTC"), json, ticks);
}

/** Turns integers that a client would round into strings. DuckDB's JSON may also contain NaN, and then stays text. */
function parseExactly(json: string): unknown {
  const exact = (_: string, value: unknown, context?: { source?: string }): unknown =>
    typeof value === "number" && /^-?\d+$/.test(context?.source ?? "") ? integer(BigInt(context?.source ?? 0)) : value;
  try {
    return JSON.parse(json, /\d{16}/.test(json) ? exact : undefined);
  } catch {
    return json;
  }
}
