import { isUnclaimed, type Member } from "../../machine/commands.ts";
import type { Configuration } from "../../raft/types.ts";
import type { Peer } from "../../transport/transport.ts";

/** Converts a member list to a Raft configuration. */
export function membersConfiguration(members: readonly Member[]): Configuration {
  return {
    voters: members.filter((member) => !member.learner).map(({ id }) => id),
    learners: members.filter((member) => member.learner).map(({ id }) => id),
  };
}

/** Returns the peers to connect to. Members that were added but never started are omitted. */
export function peersOf(ownId: string, members: readonly Member[]): readonly Peer[] {
  const others = members.filter((member) => member.id !== ownId && !isUnclaimed(member));
  return others.map(({ id, name, peerUrls, drawnId }) => ({ id, name, urls: peerUrls, drawnId }));
}
