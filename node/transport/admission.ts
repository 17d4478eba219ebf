/**
 * Handshake decisions, independent of sockets. In every transport, the accepting side calls `respondToHello` and the
 * dialling side calls `checkResponse`.
 */
import { createHash, timingSafeEqual } from "node:crypto";
import type { Card } from "../codec/card.ts";
import {
  type Hello,
  type HelloResponse,
  type MemberName,
  type ProbeResponse,
  PROTOCOL_VERSION,
  PROTOCOL_VERSION_MIN,
  versionOfRejecter,
} from "../codec/handshake.ts";
import { olderReleaseText, UPGRADE_STEP } from "../contract/older-release.ts";
import { InvariantError } from "../../common/assert.ts";
import type { Peer, TransportHandler, TransportIdentity } from "./transport.ts";

const ANYBODY: MemberName = { id: "", name: "" };
/** The version of the first release with `join`. */
const MEETING_VERSION = 4;

export function sessionHello(identity: TransportIdentity, { id, name, drawnId }: Omit<Peer, "urls">): Hello {
  if (drawnId === undefined) return hello(identity, "session", { id, name });
  return { ...hello(identity, "session", { id: drawnId, name }), givenId: id };
}

export function probeHello(identity: TransportIdentity, minimumVersion = PROTOCOL_VERSION_MIN): Hello {
  return hello(identity, "probe", ANYBODY, minimumVersion);
}

/** Asks even an unsupported release for its card, because a replica that has seen a cluster never founds another. */
export function meetingHello(identity: TransportIdentity, card: Card): Hello {
  return { ...hello(identity, "meeting", ANYBODY), minimumVersion: MEETING_VERSION, card };
}

export function isOlderReleaseRefusal(reason: string): boolean {
  return reason.endsWith(UPGRADE_STEP);
}

/** Returns the reason that a member gave for a refusal, or a clearer one if that member's release is too old. */
export function explainRefusal(name: string, reason: string): string {
  const version = versionOfRejecter(reason);
  return version !== undefined && version < PROTOCOL_VERSION ? tooOld(name, version) : reason;
}

/** @throws InvariantError if `next` belongs to another cluster than the running member. */
export function requireSameCluster(identity: TransportIdentity, next: TransportIdentity): void {
  if (next.groupId !== identity.groupId || (identity.clusterId !== "" && next.clusterId !== identity.clusterId))
    throw new InvariantError("A running transport cannot change its group or cluster");
}

/**
 * Responds to a hello. The order matters: this member is not adopted, and no peer learns that it was removed, until the
 * sender is verified and this member has the intended cluster and name.
 *
 * @param certificateName The member's name in the peer's certificate, where certificates name members.
 */
export function respondToHello(
  identity: TransportIdentity,
  handler: TransportHandler,
  requested: Hello,
  certificateName: string | undefined,
): HelloResponse {
  const foreign = rejectForeignMember(identity, requested, certificateName);
  if (requested.kind === "probe") return { type: "probed", reply: replyToProbe(identity, handler, requested, foreign) };
  if (requested.card !== undefined) {
    const obstacle = foreign ?? rejectMeeting(identity, requested, requested.card);
    const card = obstacle === undefined ? handler.onCard?.(requested.card) : undefined;
    return card === undefined ? { type: "refused", reason: obstacle ?? NO_CARD } : { type: "met", card };
  }
  const isRemoved = identity.clusterId !== "" && handler.isRemoved(requested.from.id);
  const reason = foreign ?? rejectSession(identity, requested, isRemoved);
  if (reason !== undefined) return { type: "refused", reason };
  if (isRemoved) return { type: "removed", clusterId: identity.clusterId, member: requested.from.id };
  if (isTooOld(identity, requested))
    return { type: "refused", reason: tooOld(requested.from.name, requested.protocolVersion) };
  const adopted = identity.clusterId === "";
  const memberId = requested.givenId === "" ? identity.memberId : requested.givenId;
  if (adopted && !handler.onAdopt(requested.clusterId, requested.from, memberId))
    return { type: "refused", reason: "the waiting member declined to join this cluster" };
  return {
    type: "accepted",
    protocolVersion: Math.min(PROTOCOL_VERSION, requested.protocolVersion),
    clusterId: requested.clusterId,
    member: { id: memberId, name: identity.memberName },
    adopted,
  };
}

/** The dialling side's decision on a handshake response. */
export type Decision =
  | { readonly type: "accepted" }
  | { readonly type: "removed" }
  | { readonly type: "refused"; readonly reason: string };

/**
 * Checks the response to a session's hello: it must come from the member that was dialled.
 *
 * @param certificateName The member's name in the peer's certificate, where certificates name members.
 */
export function checkResponse(
  identity: TransportIdentity,
  peer: MemberName,
  response: HelloResponse,
  certificateName: string | undefined,
): Decision {
  const rejected = (reason: string): Decision => ({ type: "refused", reason });
  switch (response.type) {
    case "accepted":
      if (response.clusterId !== identity.clusterId)
        return rejected(clusterMismatch(response.clusterId, identity.clusterId));
      if (response.member.id !== peer.id) return rejected(idMismatch(response.member.id, peer.id));
      if (peer.name !== "" && response.member.name !== peer.name)
        return rejected(nameMismatch(response.member.name, peer.name));
      if (certificateName !== undefined && certificateName !== response.member.name)
        return rejected(certificateMismatch(certificateName, response.member.name));
      // The version may have been raised while the hello was in flight.
      return isTooOld(identity, response)
        ? rejected(tooOld(response.member.name, response.protocolVersion))
        : { type: "accepted" };
    case "removed":
      // A response about another cluster or member says nothing about this one.
      return response.clusterId === identity.clusterId && response.member === identity.memberId
        ? { type: "removed" }
        : rejected("the response is from another member or cluster");
    case "refused":
      return rejected(explainRefusal(peer.name, response.reason));
    case "probed":
    case "met":
      return rejected("the peer responded to a probe that was not sent");
  }
}

function rejectForeignMember(
  identity: TransportIdentity,
  requested: Hello,
  certificateName: string | undefined,
): string | undefined {
  if (requested.groupId !== identity.groupId)
    return `group ID mismatch: peer has ${requested.groupId}, this member has ${identity.groupId}`;
  if (certificateName !== undefined && certificateName !== requested.from.name)
    return certificateMismatch(certificateName, requested.from.name);
  return undefined;
}

function rejectSession(identity: TransportIdentity, requested: Hello, isRemoved: boolean): string | undefined {
  if (requested.clusterId === "") return "the peer does not belong to a cluster yet";
  if (identity.isStarting === true) return "the member is still starting";
  if (identity.clusterId === "" && !hasToken(identity, requested)) return TOKEN_MISMATCH;
  if (identity.clusterId !== "" && requested.clusterId !== identity.clusterId)
    return clusterMismatch(requested.clusterId, identity.clusterId);
  // Once a member has taken its assigned ID, it is no longer addressed by the one that it generated.
  const expected = requested.givenId === "" || identity.clusterId === "" ? requested.to.id : requested.givenId;
  // All the members that a removed one knew may have been replaced since, so their successors tell it too.
  if (expected !== identity.memberId && !isRemoved) return idMismatch(identity.memberId, expected);
  if (requested.to.name !== "" && requested.to.name !== identity.memberName)
    return nameMismatch(identity.memberName, requested.to.name);
  if (requested.from.id === identity.memberId) return "the peer has the same member ID as this member";
  return undefined;
}

function rejectMeeting(identity: TransportIdentity, requested: Hello, card: Card): string | undefined {
  if (card.id !== requested.from.id || card.name !== requested.from.name) return "the card is that of another replica";
  if (!sameHash(requested.tokenHash, hash(identity.token))) return TOKEN_MISMATCH;
  return isTooOld(identity, requested) ? tooOld(requested.from.name, requested.protocolVersion) : undefined;
}

function replyToProbe(
  identity: TransportIdentity,
  handler: TransportHandler,
  requested: Hello,
  foreign: string | undefined,
): ProbeResponse {
  const reason = foreign ?? rejectProbe(identity, requested);
  const { memberId, memberName, clusterId, formerId = "" } = identity;
  const self = { memberId, memberName, clusterId, formerId };
  if (reason !== undefined) return { ...self, state: "refused", members: [], reason };
  const state = identity.clusterId === "" ? "empty" : "member";
  return { ...self, state, members: handler.members(), reason: "" };
}

/**
 * Cluster tokens must match, except for a joining member. Initial member lists are compared only if both sides have one
 * and neither is in a cluster yet: a running cluster has outgrown its list, and must be able to report that it exists.
 */
function rejectProbe(identity: TransportIdentity, requested: Hello): string | undefined {
  if (!hasToken(identity, requested)) return TOKEN_MISMATCH;
  if (isTooOld(identity, requested)) return tooOld(requested.from.name, requested.protocolVersion);
  const list = bootstrapListHash(identity);
  const bootstrapped = identity.clusterId !== "" || requested.clusterId !== "";
  if (!bootstrapped && identity.seen) return `it has seen cluster ${identity.seen}, so it does not bootstrap another`;
  if (bootstrapped || list.length === 0 || requested.bootstrapListHash.length === 0) return undefined;
  return sameHash(requested.bootstrapListHash, list)
    ? undefined
    : "initial cluster mismatch: the --initial-cluster lists differ";
}

/** The token keeps bootstrapping clusters apart. A joining member needs none, since it was added by address. */
function hasToken(identity: TransportIdentity, requested: Hello): boolean {
  const joins = identity.clusterId === "" && identity.joins === true && requested.clusterId !== "";
  return joins || sameHash(requested.tokenHash, hash(identity.token));
}

function isTooOld(identity: TransportIdentity, peer: Pick<Hello, "protocolVersion">): boolean {
  return peer.protocolVersion < (identity.minimumVersion ?? PROTOCOL_VERSION_MIN);
}

/** A supported release is too old only for a cluster that has raised its machine version. */
function tooOld(name: string, protocolVersion: number): string {
  if (protocolVersion < PROTOCOL_VERSION_MIN)
    return `${olderReleaseText(`Member "${name}"`, "0.6.0 or older")}. ${UPGRADE_STEP}`;
  return `member "${name}" runs a release that is too old for this cluster: upgrade it`;
}

const TOKEN_MISMATCH = "cluster token mismatch";
const NO_CARD = "it is configured with a list of members instead of join";

const clusterMismatch = (peer: string, own: string) => `cluster ID mismatch: peer has ${peer}, this member has ${own}`;
const idMismatch = (found: string, requested: string) => `member ID mismatch: found ${found}, expected ${requested}`;
const nameMismatch = (found: string, requested: string) =>
  `member name mismatch: found "${found}", expected "${requested}"`;
const certificateMismatch = (certificate: string, handshake: string) =>
  `certificate mismatch: the certificate is for member "${certificate}", but the handshake is from "${handshake}"`;

function hello(
  identity: TransportIdentity,
  kind: Hello["kind"],
  to: MemberName,
  minimumVersion = PROTOCOL_VERSION_MIN,
): Hello {
  return {
    protocolVersion: PROTOCOL_VERSION,
    minimumVersion: Math.max(minimumVersion, identity.minimumVersion ?? PROTOCOL_VERSION_MIN),
    groupId: identity.groupId,
    clusterId: identity.clusterId,
    from: { id: identity.memberId, name: identity.memberName },
    to,
    givenId: "",
    kind,
    tokenHash: hash(identity.token),
    bootstrapListHash: bootstrapListHash(identity),
  };
}

function bootstrapListHash(identity: TransportIdentity): Uint8Array {
  return identity.initialCluster === "" ? new Uint8Array() : hash(identity.initialCluster);
}

function hash(text: string): Uint8Array {
  return createHash("sha256").update(text).digest();
}

function sameHash(a: Uint8Array, b: Uint8Array): boolean {
  return a.length === b.length && timingSafeEqual(a, b);
}
