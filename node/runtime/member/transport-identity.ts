import { protocolOf } from "../../codec/handshake.ts";
import { NONE } from "../../raft/types.ts";
import type { LogIdentity } from "../../storage/log-store.ts";
import type { TransportIdentity } from "../../transport/transport.ts";
import type { MemberHost } from "./member-host.ts";
import { bootstrapList } from "./member-options.ts";

type IdentityHost = Pick<MemberHost, "options" | "replica" | "seen">;

/** Returns what a member presents in its handshakes now. */
export function transportIdentity({ options, replica, seen }: IdentityHost, identity: LogIdentity): TransportIdentity {
  const { token, initialCluster, initialClusterState, notes } = options;
  const hasList = options.join === undefined;
  const isMember = identity.clusterId !== "";
  return {
    ...identity,
    // A replica that joins by itself may have another name than the one that it wrote to its log.
    memberName: hasList ? identity.memberName : options.name,
    formerId: hasList || !isMember ? notes.read("former-id") : NONE,
    token,
    initialCluster: bootstrapList(initialCluster),
    joins: initialClusterState === "existing" || initialCluster.length === 0,
    seen,
    isStarting: !hasList && isMember && replica === undefined,
    minimumVersion: protocolOf(replica?.machine.version ?? 1),
  };
}
