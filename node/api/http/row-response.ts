import { once } from "node:events";
import type { KeyValue } from "../../contract/operations.ts";
import type { Row } from "../../contract/rest.ts";
import { rowJson } from "../../contract/rest-row.ts";
import type { Exchange } from "./exchange.ts";
import type { HttpResponse } from "./messages.ts";

/** Approximate length of each write. */
const PIECE_LENGTH = 256 * 1024;
/** Many small results take longer to serialize than their length suggests, so a write has at most this many texts. */
const PIECE_TEXTS = 16_384;

export function rowsJson(rows: readonly KeyValue[], keysOnly: boolean): Row[] {
  return rows.map((row) => later(() => rowJson(row, keysOnly)));
}

/** Defers building a value until it is serialized, because converting many large rows at once stalls the member. */
export function later<T extends object>(make: () => T): T {
  // `JSON.stringify` only calls `toJSON`.
  return { toJSON: make } as unknown as T;
}

/** Sends a JSON response that may have many rows. */
export function sendRows(
  exchange: Exchange,
  body: object,
  headers: Readonly<Record<string, string>> = {},
): Promise<void> {
  return sendPieces(exchange, pieces(body), { "content-type": "application/json", ...headers });
}

/**
 * Sends a response no faster than the client reads it. It yields after each piece, so that the member keeps up with its
 * heartbeats and other clients.
 */
export async function sendPieces(
  exchange: Exchange,
  texts: Iterable<string>,
  headers: Readonly<Record<string, string>>,
): Promise<void> {
  const { response, load } = exchange;
  if (load.isResponseLarge) await load.turn();
  let text = "";
  let count = 0;
  for (const piece of texts) {
    text += piece;
    count += 1;
    if (text.length < PIECE_LENGTH && count % PIECE_TEXTS !== 0) continue;
    load.handled();
    if (!response.headersSent) exchange.begin(headers);
    // One long value makes a long text. As bytes it takes less memory while it waits for the client.
    const bytes = Buffer.from(text);
    text = "";
    if (!response.write(bytes) && !response.destroyed) await drained(response);
    await load.turn();
    if (response.destroyed) return;
  }
  if (response.headersSent) response.end(text);
  else exchange.sendBytes(text, headers);
}

/** Resolves when the response drains or closes. */
export async function drained(response: HttpResponse): Promise<void> {
  const settled = new AbortController();
  const { signal } = settled;
  try {
    await Promise.race([once(response, "drain", { signal }), once(response, "close", { signal })]);
  } finally {
    settled.abort();
  }
}

/** Serializes a value in pieces, one per array element. */
function* pieces(value: unknown): Generator<string> {
  if (typeof value !== "object" || value === null || "toJSON" in value) {
    yield JSON.stringify(value);
  } else if (Array.isArray(value)) {
    yield "[";
    for (const [at, element] of value.entries()) {
      if (at > 0) yield ",";
      yield* pieces(element);
    }
    yield "]";
  } else {
    yield "{";
    const fields = Object.entries(value).filter(([, field]) => field !== undefined);
    for (const [at, [name, field]] of fields.entries()) {
      yield `${at === 0 ? "" : ","}${JSON.stringify(name)}:`;
      yield* pieces(field);
    }
    yield "}";
  }
}
