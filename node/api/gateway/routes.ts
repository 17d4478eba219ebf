import { InvariantError } from "../../../common/assert.ts";
import { type EtcdServices, loadEtcdServices } from "../etcd/definition.ts";
import type { MessageSchema } from "../etcd/schema.ts";

/** Maps the paths of etcd 3.7 to gRPC methods. */
const PATHS: Readonly<Record<string, readonly [service: keyof EtcdServices, method: string]>> = {
  "/v3/kv/range": ["KV", "Range"],
  "/v3/kv/put": ["KV", "Put"],
  "/v3/kv/deleterange": ["KV", "DeleteRange"],
  "/v3/kv/txn": ["KV", "Txn"],
  "/v3/kv/compaction": ["KV", "Compact"],
  "/v3/watch": ["Watch", "Watch"],
  "/v3/lease/grant": ["Lease", "LeaseGrant"],
  "/v3/lease/revoke": ["Lease", "LeaseRevoke"],
  "/v3/kv/lease/revoke": ["Lease", "LeaseRevoke"],
  "/v3/lease/keepalive": ["Lease", "LeaseKeepAlive"],
  "/v3/lease/timetolive": ["Lease", "LeaseTimeToLive"],
  "/v3/kv/lease/timetolive": ["Lease", "LeaseTimeToLive"],
  "/v3/lease/leases": ["Lease", "LeaseLeases"],
  "/v3/kv/lease/leases": ["Lease", "LeaseLeases"],
  "/v3/cluster/member/add": ["Cluster", "MemberAdd"],
  "/v3/cluster/member/remove": ["Cluster", "MemberRemove"],
  "/v3/cluster/member/update": ["Cluster", "MemberUpdate"],
  "/v3/cluster/member/list": ["Cluster", "MemberList"],
  "/v3/cluster/member/promote": ["Cluster", "MemberPromote"],
  "/v3/maintenance/alarm": ["Maintenance", "Alarm"],
  "/v3/maintenance/status": ["Maintenance", "Status"],
  "/v3/maintenance/defragment": ["Maintenance", "Defragment"],
  "/v3/maintenance/hash": ["Maintenance", "Hash"],
  "/v3/maintenance/hashkv": ["Maintenance", "HashKV"],
  "/v3/maintenance/snapshot": ["Maintenance", "Snapshot"],
  "/v3/maintenance/transfer-leadership": ["Maintenance", "MoveLeader"],
  "/v3/maintenance/downgrade": ["Maintenance", "Downgrade"],
  "/v3/lock/lock": ["Lock", "Lock"],
  "/v3/lock/unlock": ["Lock", "Unlock"],
  "/v3/election/campaign": ["Election", "Campaign"],
  "/v3/election/proclaim": ["Election", "Proclaim"],
  "/v3/election/leader": ["Election", "Leader"],
  "/v3/election/observe": ["Election", "Observe"],
  "/v3/election/resign": ["Election", "Resign"],
  "/v3/auth/status": ["Auth", "AuthStatus"],
  "/v3/auth/enable": ["Auth", "AuthEnable"],
  "/v3/auth/disable": ["Auth", "AuthDisable"],
  "/v3/auth/authenticate": ["Auth", "Authenticate"],
  "/v3/auth/user/add": ["Auth", "UserAdd"],
  "/v3/auth/user/get": ["Auth", "UserGet"],
  "/v3/auth/user/list": ["Auth", "UserList"],
  "/v3/auth/user/delete": ["Auth", "UserDelete"],
  "/v3/auth/user/changepw": ["Auth", "UserChangePassword"],
  "/v3/auth/user/grant": ["Auth", "UserGrantRole"],
  "/v3/auth/user/revoke": ["Auth", "UserRevokeRole"],
  "/v3/auth/role/add": ["Auth", "RoleAdd"],
  "/v3/auth/role/get": ["Auth", "RoleGet"],
  "/v3/auth/role/list": ["Auth", "RoleList"],
  "/v3/auth/role/delete": ["Auth", "RoleDelete"],
  "/v3/auth/role/grant": ["Auth", "RoleGrantPermission"],
  "/v3/auth/role/revoke": ["Auth", "RoleRevokePermission"],
};

export interface GatewayRoute {
  /** The method's gRPC path. */
  readonly method: string;
  readonly request: MessageSchema;
  readonly response: MessageSchema;
  /** Encodes a decoded request as protobuf. */
  readonly serialize: (request: object) => Buffer;
  /** Whether the method accepts a stream of requests. */
  readonly requestStream: boolean;
  /** Whether the call continues after the request body ends, which a fixed-length body does immediately. */
  readonly outlivesBody: boolean;
}

/** etcd 3.3 served the gateway under this prefix, and later versions keep it as an alias. */
const BETA_PREFIX = /^\/v3beta\//;

const routes = new Map<string, GatewayRoute>();

/** The gateway's paths, without the `/v3beta` aliases. */
export const GATEWAY_PATHS = Object.keys(PATHS);

/**
 * Builds routes lazily, because most members never use the gateway.
 *
 * @returns Undefined for an unknown path.
 */
export function gatewayRoute(requested: string): GatewayRoute | undefined {
  const path = routes.has(requested) ? requested : requested.replace(BETA_PREFIX, "/v3/");
  const known = routes.get(path);
  if (known !== undefined || !Object.hasOwn(PATHS, path)) return known;
  const [service, name] = PATHS[path] ?? ["KV", ""];
  const definition = loadEtcdServices()[service][name];
  if (definition === undefined) throw new InvariantError(`${path} does not map to a method`);
  const route = {
    method: definition.path,
    request: definition.requestType,
    response: definition.responseType,
    serialize: definition.requestSerialize,
    requestStream: definition.requestStream,
    outlivesBody: name === "Watch",
  };
  routes.set(path, route);
  return route;
}

/** All responses under these prefixes use etcd's format, including 404. */
export function isGatewayPath(path: string): boolean {
  return path.startsWith("/v3/") || BETA_PREFIX.test(path);
}
