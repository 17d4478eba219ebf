import type { ErrorCode } from "./errors.ts";

const REPLACE =
  "remove it at a member that runs (concord members remove), start it with an empty data directory and --initial-cluster-state=existing, " +
  "and add it again (concord members add)";

/** Advice for errors that need action from a person rather than from the calling program. */
const ADVICE: Readonly<Partial<Record<ErrorCode, string>>> = {
  CONCORD_NO_LEADER: "see who is missing and what to do: concord status",
  CONCORD_FOUNDING: "start the members that are missing: concord status",
  CONCORD_WAITING: "start the other members of its list, or add it to a cluster that runs: concord members add",
  CONCORD_UNHEALTHY: "see what is wrong: concord status",
  CONCORD_UNREACHABLE: "start the member, or name others with --endpoints",
  CONCORD_TOO_MANY_LEASES: "end leases that nobody needs: concord lease list, concord lease revoke",
  CONCORD_LOCK_HELD: "wait longer, or see who holds it and who waits: concord locks",
  CONCORD_ELECTION_HELD: "wait longer, or see who leads and who waits: concord locks",
  CONCORD_MEMBER_NOT_FOUND: "see who belongs to the cluster: concord members list",
  CONCORD_MEMBER_EXISTS: "see who belongs to the cluster: concord members list",
  CONCORD_PEER_URL_EXISTS: "see who belongs to the cluster: concord members list",
  CONCORD_LEARNER_NOT_READY: "try again when it has caught up: concord status",
  CONCORD_WOULD_LOSE_QUORUM: "start the members that are missing first: concord status",
  CONCORD_PEER_NOT_EMPTY: "start it with an empty data directory and --initial-cluster-state=existing",
  CONCORD_PEER_UNREACHABLE:
    "start it with --initial-cluster-state=existing, and give the peer URL where the others reach it",
  CONCORD_CREDENTIALS_MISSING: "send a token (--token-file), or log in: concord login",
  CONCORD_TOKEN_INVALID: "for a login or an API token, get a new one: concord login, or concord token create",
  CONCORD_LOGIN_FAILED: "check name and password; an administrator can set a new one: concord user passwd",
  CONCORD_AUTH_NOT_ENABLED: "go on without credentials, or turn auth on: concord auth enable",
  CONCORD_USER_NOT_FOUND: "see which users there are: concord user list",
  CONCORD_ROLE_NOT_FOUND: "see which roles there are: concord role list",
  CONCORD_ISSUER_NOT_FOUND: "see which issuers there are: concord issuer list",
  CONCORD_ISSUER_UNREACHABLE: "check the URL; set NODE_EXTRA_CA_CERTS for a private authority, or use --keys-file",
  CONCORD_SUBJECT_TAKEN: "find that user (concord user list), then: concord user remove-subject",
  CONCORD_TOKEN_NOT_FOUND: "see which tokens there are: concord token list",
  CONCORD_ROLE_NOT_GRANTED: "see which roles the user has: concord user get",
  CONCORD_PERMISSION_NOT_GRANTED: "see what the role allows: concord role get",
  CONCORD_ROOT_USER_MISSING: "create it (concord user add root --roles root), or enable it: concord user enable root",
  CONCORD_ROOT_ROLE_MISSING: "grant it: concord user grant-role root root",
  CONCORD_ACCESS_FULL: "remove what nobody needs: concord token revoke, concord user delete, concord role delete",
  CONCORD_TENANT_NOT_FOUND: "see which tenants there are: concord tenant list",
  CONCORD_TENANT_FULL: "see the usage and the limits of the tenant: concord tenant get",
  CONCORD_MEMBERS_TOO_OLD: "upgrade all members, and start those that are missing: concord status",
  CONCORD_MEMBER_LOST_DATA: REPLACE,
  CONCORD_RESTORE_UNFINISHED: "restore again: concord snapshot restore",
  CONCORD_STORAGE_FAILED: `make room on its disk and start it again; when the disk is broken, ${REPLACE}`,
};

/** Returns the next step and its command, or undefined if the error message is sufficient. */
export function adviceFor(code: ErrorCode): string | undefined {
  return ADVICE[code];
}
