import { ConcordError } from "../../common/errors.ts";

const MIB = 1024 * 1024;

/** Limit on the received bytes of all unfinished requests. */
export const UPLOAD_POOL_BYTES = 128 * MIB;
/** Estimated memory of all requests that are being decoded and handled. */
export const REQUEST_POOL_BYTES = 6 * MIB;
/** Estimated memory of the rows in all responses that are being built or sent. */
export const RESPONSE_POOL_BYTES = 32 * MIB;
/** Estimated memory of the responses that have left the pool above, because their clients read them slowly. */
export const SLOW_RESPONSES_BYTES = 512 * MIB;
/** A member with little memory still allows a response of this size, when it is the only one. */
export const RESPONSE_BYTES_LEAST = 128 * MIB;

/**
 * The lowest limit on the fields in a protobuf message, or the values in a JSON body. A put has about four, so puts of
 * 18 bytes or more reach the default `--max-request-bytes` first. Each stage of such a request takes up to a tenth of
 * a second, which must stay well below the election timeout.
 */
export const FIELDS_LEAST = 262_144;
/** A higher `--max-request-bytes` allows one field for this many bytes. */
export const BYTES_PER_FIELD = 24;
/** Each unit of `--max-txn-ops` allows a compare and two operations, with up to eight fields each. */
const FIELDS_PER_OPERATION = 24;
/** Maximum fields of one object in a REST body. No schema has nearly as many, and validating unknown ones is slow. */
export const OBJECT_FIELDS_MAX = 4096;

/** Returns the field limit, which grows with `--max-request-bytes`, and on etcd's API with `--max-txn-ops`. */
export function fieldsMaxFor(maxRequestBytes: number, maxTxnOps = 0): number {
  return Math.max(FIELDS_LEAST, Math.ceil(maxRequestBytes / BYTES_PER_FIELD), FIELDS_PER_OPERATION * maxTxnOps);
}

export function tooManyFields(fieldsMax: number): ConcordError {
  const message = `The request has more than ${fieldsMax} fields and list items; split it into several requests`;
  return new ConcordError("CONCORD_REQUEST_TOO_LARGE", message, { details: { isExplained: true } });
}
