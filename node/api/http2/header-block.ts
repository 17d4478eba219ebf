/**
 * Encodes headers as literals without indexing (RFC 7541, section 6.2.2). The block does not depend on connection
 * state, so it can be encoded once for all connections.
 */
export function encodeHeaders(headers: Readonly<Record<string, string>>): Buffer {
  const parts: Buffer[] = [];
  for (const [name, value] of Object.entries(headers)) {
    if (name === ":status" && value === "200") parts.push(Buffer.of(STATUS_200));
    else parts.push(Buffer.of(LITERAL), text(name), text(value));
  }
  return Buffer.concat(parts);
}

/**
 * A dynamic table size update to 0. A client that shrinks its table requires an update before the next block (RFC 7541,
 * section 4.2). A size of 0 also satisfies every later limit.
 */
export const NO_TABLE: Buffer = Buffer.of(0x20);

/** Static table entry 8, as an indexed field. */
const STATUS_200 = 0x88;
/** A literal field without indexing. */
const LITERAL = 0x00;
/** A length below this takes one byte. */
const SHORT_MAX = 0x7f;

function text(value: string): Buffer {
  const bytes = Buffer.from(value, "latin1");
  const length: number[] = [];
  if (bytes.length < SHORT_MAX) length.push(bytes.length);
  else {
    length.push(SHORT_MAX);
    let rest = bytes.length - SHORT_MAX;
    for (; rest > SHORT_MAX; rest >>>= 7) length.push((rest & SHORT_MAX) | 0x80);
    length.push(rest);
  }
  return Buffer.concat([Buffer.from(length), bytes]);
}
