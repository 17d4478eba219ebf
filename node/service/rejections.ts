import { ConcordError, type ErrorCode } from "../../common/errors.ts";
import { BULK_ITEMS_MAX } from "../contract/rest-limits.ts";
import type { Outcome, ReadReply, RejectionReason } from "../machine/commands.ts";
import type { ReadResult } from "../machine/machine.ts";
import type { Freshness, ReadResponse } from "../runtime/node-api.ts";

/** Maps each rejection reason of the state machine to an API error code. */
const CODE_OF_REASON: Readonly<Record<RejectionReason, ErrorCode>> = {
  keyEmpty: "CONCORD_KEY_EMPTY",
  keyTooLong: "CONCORD_REQUEST_TOO_LARGE",
  valueTooLong: "CONCORD_REQUEST_TOO_LARGE",
  tooManyOperations: "CONCORD_TOO_MANY_OPERATIONS",
  nestedTooDeep: "CONCORD_TOO_MANY_OPERATIONS",
  duplicateKey: "CONCORD_DUPLICATE_KEY",
  keyNotFound: "CONCORD_KEY_NOT_FOUND",
  leaseNotFound: "CONCORD_LEASE_NOT_FOUND",
  leaseProvided: "CONCORD_LEASE_PROVIDED",
  valueProvided: "CONCORD_VALUE_PROVIDED",
  ttlProvided: "CONCORD_INVALID_ARGUMENT",
  notCounter: "CONCORD_CONDITION_FAILED",
  counterOverflow: "CONCORD_CONDITION_FAILED",
  contentTypeInvalid: "CONCORD_INVALID_ARGUMENT",
  numberInvalid: "CONCORD_INVALID_ARGUMENT",
  compacted: "CONCORD_COMPACTED",
  futureRevision: "CONCORD_FUTURE_REVISION",
  noSpace: "CONCORD_NO_SPACE",
  founding: "CONCORD_FOUNDING",
  notFounded: "CONCORD_WAITING",
  alreadyFounded: "CONCORD_ALREADY_FOUNDED",
  unknownMember: "CONCORD_MEMBER_NOT_FOUND",
  unknownVersion: "CONCORD_UNIMPLEMENTED",
  leaseExists: "CONCORD_LEASE_EXISTS",
  leaseTtlTooLarge: "CONCORD_LEASE_TTL_TOO_LARGE",
  ttlTooLarge: "CONCORD_TTL_TOO_LARGE",
  tooManyLeases: "CONCORD_TOO_MANY_LEASES",
  idempotencyConflict: "CONCORD_IDEMPOTENCY_CONFLICT",
  tooManyRecords: "CONCORD_IDEMPOTENCY_FULL",
  writeAcknowledged: "CONCORD_WRITE_ACKNOWLEDGED",
  unauthenticated: "CONCORD_TOKEN_INVALID",
  permissionDenied: "CONCORD_PERMISSION_DENIED",
  beyondOwnRights: "CONCORD_PERMISSION_DENIED",
  accessChanged: "CONCORD_ACCESS_CHANGED",
  accessMalformed: "CONCORD_INVALID_ARGUMENT",
  subjectTaken: "CONCORD_SUBJECT_TAKEN",
  accessFull: "CONCORD_ACCESS_FULL",
  tenantFull: "CONCORD_TENANT_FULL",
  tenantConflict: "CONCORD_TENANT_CONFLICT",
  userNotFound: "CONCORD_USER_NOT_FOUND",
  roleNotFound: "CONCORD_ROLE_NOT_FOUND",
  rootUserMissing: "CONCORD_ROOT_USER_MISSING",
  rootRoleMissing: "CONCORD_ROOT_ROLE_MISSING",
  rootRequired: "CONCORD_ROOT_REQUIRED",
};

/** Messages for reasons whose error code alone would not explain the cause. */
const MESSAGE_OF_REASON: Readonly<Partial<Record<RejectionReason, string>>> = {
  tooManyOperations:
    `The request has too many operations: the limit is ${BULK_ITEMS_MAX} in a transaction, including nested ones, ` +
    "unless --max-txn-ops is higher. Split it",
  nestedTooDeep: "The transaction is nested too deeply. Split it, or combine its conditions",
  ttlProvided: "The put has both keepTtl and a TTL; use only one",
  notCounter:
    "Cannot add to a value that is not a 64-bit decimal integer such as 42 or -7; put one, or delete the key. " +
    "It cannot have quotes, a plus sign, leading zeros, spaces or a line end, which echo adds",
  counterOverflow: "The sum would not fit in a signed 64-bit integer; add a smaller amount, or reset the counter",
  unknownVersion:
    "The request needs a newer machine version than the cluster runs; upgrade all members, then run `concord raise-version`",
};

export function rejectionError(reason: RejectionReason, details: Record<string, unknown> = {}): ConcordError {
  return new ConcordError(CODE_OF_REASON[reason], MESSAGE_OF_REASON[reason], { details });
}

export interface AppliedReply<T extends ReadReply["type"]> {
  /** Revision of the store after the operation, or that a read was made at. */
  readonly revision: number;
  readonly reply: Extract<ReadReply, { readonly type: T }>;
  /** Whether this write had already been applied, at `revision`. */
  readonly replayed: boolean;
  /** Set only for reads. */
  readonly freshness: Freshness | undefined;
}

/**
 * Unwraps a reply of the expected type.
 *
 * @throws ConcordError for a rejection, with `revision` and `compactRevision` in its details.
 */
export function responseOf<T extends ReadReply["type"]>(
  result: Outcome | ReadResult | ReadResponse,
  type: T,
): AppliedReply<T> {
  if (!result.ok) {
    const { revision, compactRevision } = result;
    throw rejectionError(result.reason, { revision, compactRevision });
  }
  if (!isReply(result.reply, type)) {
    throw new ConcordError("CONCORD_INTERNAL", `A ${type} returned an unexpected ${result.reply.type} reply`);
  }
  const freshness = "freshness" in result ? result.freshness : undefined;
  return { revision: result.revision, reply: result.reply, replayed: "replayed" in result, freshness };
}

function isReply<T extends ReadReply["type"]>(
  reply: ReadReply,
  type: T,
): reply is Extract<ReadReply, { readonly type: T }> {
  return reply.type === type;
}
