import { isAuthenticationFailure } from "../../client/rejections.ts";
import type { ConcordError, ErrorCode } from "../../contract/errors.ts";
import { visible } from "./bytes.ts";

const LATER = "Try again in a moment.";
const OVERVIEW = "The overview shows what to do.";
const NO_LEADER = `The cluster has no leader. ${OVERVIEW}`;

/** Members word these as etcd does, for programs. */
const PLAIN: Partial<Record<ErrorCode, string>> = {
  CONCORD_UNREACHABLE: "The member does not answer. Check your network, and that the member is running.",
  CONCORD_STOPPED: `The connection to the member has ended. ${LATER}`,
  CONCORD_TIMEOUT: `The member did not answer in time. ${LATER}`,
  CONCORD_OUTCOME_UNKNOWN: "The member's answer did not arrive.",
  CONCORD_NO_LEADER: NO_LEADER,
  CONCORD_NOT_LEADER: `The leader has just changed. ${LATER}`,
  CONCORD_LEADER_CHANGED: `The leader has just changed. ${LATER}`,
  CONCORD_FOUNDING: `The cluster is still starting. ${OVERVIEW}`,
  CONCORD_WAITING: `This member belongs to no cluster yet. ${OVERVIEW}`,
  CONCORD_NO_SPACE: `The storage of the cluster is full. ${OVERVIEW}`,
  CONCORD_COMPACTED: "The history of that time has been compacted. Only a backup still has it.",
  CONCORD_FUTURE_REVISION: "The cluster has not reached that revision yet.",
  CONCORD_LEASE_NOT_FOUND: "The lease has expired, or was revoked.",
  CONCORD_KEY_EMPTY: "A key needs a name.",
  CONCORD_LOGIN_FAILED: "The user or the password is wrong.",
  CONCORD_TOO_MANY_LOGINS: `There were too many attempts to sign in. ${LATER}`,
  CONCORD_ACCESS_CHANGED: "Someone else has changed it in the meantime. Look at it again, then repeat your change.",
};

/** Replaces explanations for a console whose server is not a member. */
export function reword(texts: typeof PLAIN): void {
  Object.assign(PLAIN, texts);
}

/** What happened and what to do, in whole sentences. */
export function explained({ code, message }: ConcordError): string {
  const plain = PLAIN[code];
  if (plain !== undefined) return plain;
  if (isAuthenticationFailure(code)) return "The token is wrong, has expired, or was revoked. Sign in again.";
  const text = visible(message).replace(/\.$/, "");
  const sentence = `${text.charAt(0).toUpperCase()}${text.slice(1)}.`;
  return code === "CONCORD_PERMISSION_DENIED" ? `${sentence} An administrator can give you a role for it.` : sentence;
}
