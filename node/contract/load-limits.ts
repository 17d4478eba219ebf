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

/** Maximum fields in a protobuf message, or values in a JSON body. A transaction of 500 puts has about 2,000. */
export const FIELDS_MAX = 32_768;
/** Each unit of `--max-txn-ops` allows a compare and two operations, with up to eight fields each. */
const FIELDS_PER_OPERATION = 24;

/** Returns the field limit of the etcd API, which grows with `--max-txn-ops`. */
export function etcdFieldsMax(maxTxnOps: number): number {
  return Math.max(FIELDS_MAX, FIELDS_PER_OPERATION * maxTxnOps);
}

export function tooManyFields(fieldsMax: number): ConcordError {
  const message = `The request has more than ${fieldsMax} fields and list items; split it into several requests`;
  return new ConcordError("CONCORD_REQUEST_TOO_LARGE", message, { details: { isExplained: true } });
}
