import { ConcordError } from "../../contract/errors.ts";
import type { EtcdCalls, UnaryHandlers } from "./calls.ts";

/** Of a store whose users were never changed. */
const FIRST_REVISION = 1;
const CHANGES = [
  "AuthEnable",
  "UserAdd",
  "UserGet",
  "UserDelete",
  "UserChangePassword",
  "UserGrantRole",
  "UserRevokeRole",
  "RoleAdd",
  "RoleGet",
  "RoleDelete",
  "RoleGrantPermission",
  "RoleRevokePermission",
];

/**
 * etcdserverpb.Auth: there are no users, roles and passwords, identities come from client certificates. What asks whether
 * there are any hears so, as of an etcd without them: a client that has a password then works without it.
 */
export function authMethods(calls: EtcdCalls): UnaryHandlers {
  const nothing = calls.unary(async (_request, principal) => {
    calls.refuseLearner();
    await calls.services.cluster.info(principal);
    return { header: calls.header() };
  });
  const refused = calls.unary(() => {
    const message = "There are no users and roles: clients have certificates instead (--client-cert-auth)";
    return Promise.reject(new ConcordError("CONCORD_UNIMPLEMENTED", message));
  });
  return {
    AuthStatus: calls.unary(async (_request, principal) => {
      calls.refuseLearner();
      await calls.services.cluster.info(principal);
      return { header: calls.header(), enabled: false, authRevision: FIRST_REVISION };
    }),
    AuthDisable: nothing,
    UserList: nothing,
    RoleList: nothing,
    Authenticate: calls.unary(() => Promise.reject(new ConcordError("CONCORD_AUTH_NOT_ENABLED"))),
    ...Object.fromEntries(CHANGES.map((name) => [name, refused])),
  };
}
