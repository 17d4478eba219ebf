import { ConcordError, ERROR_TABLE } from "../../../common/errors.ts";
import type { KeyValue, SortTarget } from "../../contract/operations.ts";
import { requireComplete } from "../../contract/unread.ts";
import type { Explanation, QueryRequest } from "../../contract/wire/query-types.ts";
import { type ReadLevel, SORT_ORDERS, SORT_TARGETS } from "../../contract/wire/types.ts";
import { send, type BackendResponse, REQUEST_OPTIONS, type RequestOptions, type StoreBackend } from "./backend.ts";
import { flagOf, type Names, oneOf, optionsOf, textOf, unexpected } from "./checks.ts";
import { getOf, keyRange, RANGE_OPTIONS, type RangeOptions, type Selection } from "./operations.ts";
import { despiteCompaction, FIRST_PAGE } from "./pages.ts";
import { Row } from "./row.ts";
import { type CutOption, READ_MODE, READ_OPTIONS, type ReadMode, readOptions } from "./settings.ts";
import { type PartialOption, type Path, type WhereOption, whereText } from "./where.ts";
import { fromBase64, toBase64Url } from "../../../common/base64.ts";

/** The options of `get` and `getText` that both an embedded store and a client accept. */
export interface GetOptions extends RequestOptions, Pick<RangeOptions, "revision"> {
  /** Allows a stale result, which is the only kind that a synchronous read can have. */
  readonly consistency?: "eventual";
}

export interface KeyReadOptions extends ReadMode, CutOption, Pick<RangeOptions, "revision"> {}

export interface ListOptions extends ReadMode, RangeOptions, CutOption {}

/** Options of `list`. `timeoutMs` applies to each page. */
export interface QueryOptions extends Omit<ListOptions, "sortBy">, WhereOption, PartialOption {
  /**
   * The field or the path to sort by, before the limit is applied. With a path or a `where`, any order other than `key`
   * returns at most 1000 keys and has no further pages.
   * @default key
   */
  readonly sortBy?: SortTarget | Path;
  /**
   * Continues after the page that returned this cursor, at its revision. Pass the same selection, `where` and order.
   */
  readonly cursor?: string | undefined;
}

export interface PageOptions extends QueryOptions {
  /** Counts the matching keys in the entire selection, and returns no rows. @default false */
  readonly countOnly?: boolean;
  /** Adds an `explanation` of how the query was executed. @default false */
  readonly explain?: boolean;
}

export interface CountOptions extends ReadMode, WhereOption, PartialOption, Pick<RangeOptions, "revision"> {}

/** Rows, with the revision and consistency at which they were read. */
export interface Page<R = Row> {
  readonly rows: readonly R[];
  /**
   * The number of matching keys in the selection, including those beyond the limit. A page in key order that was read
   * with `where`, `cursor` or `explain` counts only its own keys.
   */
  readonly count: number;
  readonly more: boolean;
  /** Present if another page follows, even if this one is empty. */
  readonly cursor?: string;
  /** With `partial`, the number of keys skipped because `where` could not evaluate them, such as JSON longer than 1 MiB. */
  readonly unread: number;
  /** The number of keys examined for this page, matching or not. Present with `where`, `cursor` or `explain`. */
  readonly looked?: number;
  /** Present with the option `explain`. */
  readonly explanation?: Explanation;
  readonly revision: number;
  /** The level actually used: stronger than requested if the requested level could not satisfy the read. */
  readonly consistency: ReadLevel;
  readonly term: number;
  /** The result includes every write acknowledged longer ago than this; undefined if the member does not know. */
  readonly stalenessMs: number | undefined;
}

const GET_OPTIONS: Names<GetOptions> = { revision: true, consistency: true, ...REQUEST_OPTIONS };
export const KEY_READ_OPTIONS: Names<KeyReadOptions> = { revision: true, ...READ_OPTIONS };
export const QUERY_OPTIONS: Names<QueryOptions> = {
  ...RANGE_OPTIONS,
  where: true,
  partial: true,
  cursor: true,
  valueBytesMax: true,
  ...READ_MODE,
};
export const PAGE_OPTIONS: Names<PageOptions> = { ...QUERY_OPTIONS, countOnly: true, explain: true };
export const COUNT_OPTIONS: Names<CountOptions> = { where: true, partial: true, revision: true, ...READ_MODE };

/** Returns the revision at which a synchronous `get` or `getText` reads. It cannot wait for a quorum. */
export function localRevisionOf(what: string, options: GetOptions): number {
  const { revision, consistency } = optionsOf(what, options, GET_OPTIONS);
  if (((consistency as ReadLevel | undefined) ?? "eventual") === "eventual") return revision ?? 0;
  throw unexpected(`The consistency of ${what}`, consistency, '"eventual". To see every write, await read or readText');
}

/** The form in which a read returns its rows. */
export interface RowForm<R> {
  /** See `BackendOptions.borrowsRows`. */
  readonly borrowsRows: boolean;
  rowOf(row: KeyValue, backend: StoreBackend): R;
}

const BYTE_ROWS: RowForm<Row> = { borrowsRows: false, rowOf: (row, backend) => new Row(row, backend.rows) };

export function readPage(backend: StoreBackend, selection: Selection, options: PageOptions): Promise<Page> {
  return readPageAs(BYTE_ROWS, backend, selection, options);
}

/** A read that uses no query feature is sent as a range, which costs the member less. */
export function readPageAs<R>(
  form: RowForm<R>,
  backend: StoreBackend,
  selection: Selection,
  options: PageOptions,
): Promise<Page<R>> {
  return isRange(options) ? range(form, backend, selection, options) : query(form, backend, selection, options);
}

export function readAll(backend: StoreBackend, selection: Selection, options: QueryOptions): Promise<Row[]> {
  return readAllAs(BYTE_ROWS, backend, selection, options);
}

/** Reads all pages, up to the limit. */
export function readAllAs<R>(
  form: RowForm<R>,
  backend: StoreBackend,
  selection: Selection,
  options: QueryOptions,
): Promise<R[]> {
  const read = (): Promise<R[]> => readPages(form, backend, selection, options);
  return options.where === undefined || options.revision || options.cursor ? read() : despiteCompaction(read);
}

async function readPages<R>(
  form: RowForm<R>,
  backend: StoreBackend,
  selection: Selection,
  options: QueryOptions,
): Promise<R[]> {
  const limit = options.limit ?? 0;
  let page = await readPageAs(form, backend, selection, options);
  const rows = [...page.rows];
  while (page.more && (limit === 0 || rows.length < limit)) {
    const { cursor, count } = page;
    if (cursor === undefined) {
      const message = `${count} keys match, but only the first ${rows.length} can be returned in this order; set a limit, or sort by key`;
      throw new ConcordError("CONCORD_INVALID_ARGUMENT", message);
    }
    page = await query(form, backend, selection, { ...options, cursor, limit: limit === 0 ? 0 : limit - rows.length });
    for (const row of page.rows) rows.push(row);
  }
  return rows;
}

export async function countRows(backend: StoreBackend, selection: Selection, options: CountOptions): Promise<number> {
  return (await readPage(backend, selection, { ...options, countOnly: true })).count;
}

/** Whether a range can do everything that the options request. */
function isRange(options: PageOptions): options is PageOptions & RangeOptions {
  const { where, cursor, explain, sortBy } = options;
  const order = sortBy ?? "key";
  if (typeof order === "string" && (order === "" || order.startsWith("/"))) return false;
  if (!SORT_TARGETS.some((each) => each === order))
    throw unexpected("sortBy", order, `one of ${SORT_TARGETS.join(", ")}, or a path such as "/port"`);
  return where === undefined && (cursor ?? undefined) === undefined && !flagOf(explain);
}

async function range<R>(
  form: RowForm<R>,
  backend: StoreBackend,
  selection: Selection,
  options: PageOptions & RangeOptions,
): Promise<Page<R>> {
  const request = getOf(selection, options, options.countOnly ?? false);
  const response = await send(backend, "range", request, readOptions(options, form.borrowsRows));
  const { rows, count, more } = response.reply;
  const last = more && request.sortTarget === "key" ? rows.at(-1) : undefined;
  return {
    rows: rows.map((row) => form.rowOf(row, backend)),
    count,
    more,
    unread: 0,
    revision: response.revision,
    ...freshnessOf(response, options),
    ...(last && { cursor: cursorText(request.revision === 0 ? response.revision : request.revision, last.key) }),
  };
}

async function query<R>(
  form: RowForm<R>,
  backend: StoreBackend,
  selection: Selection,
  options: PageOptions,
): Promise<Page<R>> {
  const { key, rangeEnd } = keyRange(selection);
  const start = startOf(options);
  const request: QueryRequest = {
    type: "query",
    key,
    rangeEnd,
    revision: start.revision,
    cursor: start.cursor,
    where: whereText(options.where),
    limit: options.limit ?? 0,
    sortBy: options.sortBy ?? "key",
    descending: oneOf("sortOrder", options.sortOrder ?? "none", SORT_ORDERS) === "descend",
    keysOnly: options.keysOnly ?? false,
    countOnly: options.countOnly ?? false,
    explain: options.explain ?? false,
  };
  const response = await send(backend, "query", request, readOptions(options, form.borrowsRows)).catch(
    (error: unknown) => {
      throw request.countOnly || request.sortBy !== "key" ? withAdvice(error) : error;
    },
  );
  const { rows, count, looked, unread, cursor, readRevision, explanation } = response.reply;
  // A client cannot refuse an outdated member, which skips keys without being asked.
  requireComplete(unread, options.partial);
  return {
    rows: rows.map((row) => form.rowOf(row, backend)),
    count,
    more: cursor !== undefined || (!request.countOnly && count > rows.length),
    looked,
    unread,
    revision: readRevision,
    ...freshnessOf(response, options),
    ...(cursor && { cursor: cursorText(readRevision, cursor) }),
    ...(explanation && { explanation }),
  };
}

/** The member gives the same advice, but the client times out at the same moment and does not receive it. */
function withAdvice(error: unknown): unknown {
  if (!ConcordError.is(error) || error.code !== "CONCORD_TIMEOUT") return error;
  if (error.message !== ERROR_TABLE.CONCORD_TIMEOUT.message) return error;
  const advice = "If the sort or count covers many keys, add an index, narrow the range or allow a longer timeout";
  return new ConcordError("CONCORD_TIMEOUT", `${error.message}. ${advice}`, { cause: error });
}

export function freshnessOf(
  { freshness }: BackendResponse,
  mode: ReadMode,
): Pick<Page, "consistency" | "term" | "stalenessMs"> {
  const { level: consistency = mode.consistency ?? "strong", term = 0, stalenessMs } = freshness ?? {};
  return { consistency, term, stalenessMs };
}

/** The cursor includes the revision, so that all pages read the same one automatically. */
function cursorText(revision: number, key: Uint8Array): string {
  return `${revision}.${toBase64Url(key)}`;
}

function startOf(options: QueryOptions): Pick<QueryRequest, "revision" | "cursor"> {
  const requested = options.revision ?? 0;
  const text = options.cursor ?? undefined;
  if (text === undefined) return { revision: requested, cursor: FIRST_PAGE };
  const [, digits = "", key = ""] = /^([1-9]\d*)\.([\w-]+)$/.exec(textOf("cursor", text)) ?? [];
  const revision = Number(digits);
  const cursor = fromBase64(key) ?? FIRST_PAGE;
  if (cursor.length === 0 || cursorText(revision, cursor) !== text)
    throw unexpected("cursor", text, "a cursor returned by page");
  if (requested !== 0 && requested !== revision)
    throw unexpected("revision", requested, `none, or the cursor's revision, ${revision}`);
  return { revision, cursor };
}
