import type { Configuration, ConfigurationChange, MemberId, Rejection } from "./types.ts";
import { quorumOf } from "./quorum.ts";

/**
 * Single-step membership changes (Raft thesis, section 4.1). A change adds, promotes or removes one member, so any
 * majority of the old configuration and any of the new one share a voter.
 */

export function isVoter(configuration: Configuration, member: MemberId): boolean {
  return configuration.voters.includes(member);
}

export function isLearner(configuration: Configuration, member: MemberId): boolean {
  return configuration.learners.includes(member);
}

export function isMember(configuration: Configuration, member: MemberId): boolean {
  return isVoter(configuration, member) || isLearner(configuration, member);
}

/** Returns the configuration after `change`. A redundant change, or one that removes the last voter, is a no-op. */
export function applyChange(configuration: Configuration, change: ConfigurationChange): Configuration {
  const { voters, learners } = configuration;
  const member = change.member;
  switch (change.type) {
    case "addLearner":
      return isMember(configuration, member) ? configuration : { voters, learners: [...learners, member] };
    case "promote":
      if (!isLearner(configuration, member)) return configuration;
      return { voters: [...voters, member], learners: learners.filter((id) => id !== member) };
    case "remove":
      if (voters.length === 1 && voters[0] === member) return configuration;
      return { voters: voters.filter((id) => id !== member), learners: learners.filter((id) => id !== member) };
  }
}

/** Peer state that the leader needs to validate a change. */
export interface PeerView {
  /** Whether the member was heard from within an election timeout. The leader itself is always active. */
  isActive(member: MemberId): boolean;
  isCaughtUp(member: MemberId): boolean;
}

/** Returns the reason to reject `change`, or undefined if it is allowed. */
export function rejectionOf(
  configuration: Configuration,
  change: ConfigurationChange,
  peers: PeerView,
): Rejection | undefined {
  const member = change.member;
  // Adding an existing learner updates its details without changing the membership.
  if (change.type === "addLearner") return isVoter(configuration, member) ? "alreadyMember" : undefined;
  if (!isMember(configuration, member)) return "unknownMember";
  if (change.type === "promote") {
    if (!isLearner(configuration, member)) return "notLearner";
    if (!peers.isCaughtUp(member)) return "learnerBehind";
  } else if (isLearner(configuration, member)) {
    return undefined;
  } else if (configuration.voters.length === 1) {
    return "lastVoter";
  }
  const voters = applyChange(configuration, change).voters;
  const active = voters.filter((id) => peers.isActive(id)).length;
  return active < quorumOf(voters.length) ? "wouldLoseQuorum" : undefined;
}
