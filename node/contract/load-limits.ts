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

/** The lowest limit on the fields in a protobuf message, or the values in a JSON body. A put has about four. */
export const FIELDS_LEAST = 262_144;
/** Only a request of nearly empty operations has fewer bytes per field. */
export const BYTES_PER_FIELD = 6;
/** Maximum fields of one object in a REST body. No schema has nearly as many, and validating unknown ones is slow. */
export const OBJECT_FIELDS_MAX = 4096;

/** Returns the field limit. It grows with the request size, so that real operations reach that limit first. */
export function fieldsMaxFor(maxRequestBytes: number): number {
  return Math.max(FIELDS_LEAST, Math.ceil(maxRequestBytes / BYTES_PER_FIELD));
}

export function tooManyFields(fieldsMax: number): ConcordError {
  const message = `The request has more than ${fieldsMax} fields and list items; split it into several requests`;
  return new ConcordError("CONCORD_REQUEST_TOO_LARGE", message, { details: { isExplained: true } });
}
