/** The values of google.rpc.Code that this layer uses. */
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
  /** A human-readable message, which may contain any characters. */
  readonly details: string;
}

/** The status of a call whose deadline has passed. */
export const DEADLINE_EXCEEDED: GrpcStatus = { code: STATUS.deadlineExceeded, details: "Deadline exceeded" };

/** Clients drop a response whose headers exceed their limit, which is at least 8 KiB in gRPC clients. */
const DETAILS_CHARACTERS_MAX = 2048;
const DETAILS_BYTES_MAX = 2 * DETAILS_CHARACTERS_MAX;
const PLAIN = /^[\x20-\x24\x26-\x7e]*$/;

/** Encodes the `grpc-message` header: UTF-8, percent-encoding "%" and everything but printable ASCII. */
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
