/** google.rpc.Code, as far as this layer itself answers with it. */
export const STATUS = {
  ok: 0,
  cancelled: 1,
  deadlineExceeded: 4,
  resourceExhausted: 8,
  unimplemented: 12,
  internal: 13,
  unavailable: 14,
} as const;

/** How a call ended. */
export interface GrpcStatus {
  /** google.rpc.Code */
  readonly code: number;
  /** For people; clients get it whatever characters it has. */
  readonly details: string;
}

/** Of a call whose client set a time limit that is over. */
export const DEADLINE_EXCEEDED: GrpcStatus = { code: STATUS.deadlineExceeded, details: "Deadline exceeded" };

/** A client that gets more headers than it allows drops the whole answer; those of gRPC allow 8 KiB and more. */
const DETAILS_CHARACTERS_MAX = 2048;
const DETAILS_BYTES_MAX = 2 * DETAILS_CHARACTERS_MAX;
const PLAIN = /^[\x20-\x24\x26-\x7e]*$/;

/** The header `grpc-message`: UTF-8, with everything but printable ASCII, and the percent sign itself, percent-encoded. */
export function encodeDetails(details: string): string {
  const text = details.slice(0, DETAILS_CHARACTERS_MAX);
  if (PLAIN.test(text)) return text;
  let encoded = "";
  for (const character of text) {
    const next = PLAIN.test(character) ? character : percentEncoded(character);
    if (encoded.length + next.length > DETAILS_BYTES_MAX) break;
    encoded += next;
  }
  return encoded;
}

function percentEncoded(character: string): string {
  return [...Buffer.from(character)].map((byte) => `%${byte.toString(16).toUpperCase().padStart(2, "0")}`).join("");
}
