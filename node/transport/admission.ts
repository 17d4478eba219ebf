/**
 * Handshake decisions, independent of sockets. In every transport, the accepting side calls `answerHello` and the
 * dialling side calls `judgeAnswer`.
 */
import { createHash, timingSafeEqual } from "node:crypto";
import {
  GIVEN_ID_VERSION,
  type Hello,
  type HelloAnswer,
  type MemberName,
  type ProbeReply,
  PROTOCOL_VERSION,
  PROTOCOL_VERSION_MIN,
} from "../codec/handshake.ts";
import { InvariantError } from "../raft/assert.ts";
import type { Peer, TransportHandler, TransportIdentity } from "./transport.ts";

const ANYBODY: MemberName = { id: "", name: "" };

export function sessionHello(identity: TransportIdentity, { id, name, drawnId }: Omit<Peer, "urls">): Hello {
  if (drawnId === undefined) return hello(identity, "session", { id, name }, PROTOCOL_VERSION_MIN);
  return { ...hello(identity, "session", { id: drawnId, name }, GIVEN_ID_VERSION), givenId: id };
}

export function probeHello(identity: TransportIdentity, minimumVersion = PROTOCOL_VERSION_MIN): Hello {
  return hello(identity, "probe", ANYBODY, minimumVersion);
}

/** @throws InvariantError if `next` belongs to a different member than the running one. */
export function requireSameMember(identity: TransportIdentity, next: TransportIdentity): void {
  const isSettled = identity.clusterId !== "";
  if (next.groupId !== identity.groupId || (isSettled && next.memberId !== identity.memberId))
    throw new InvariantError("A running transport keeps its group and its member id");
}

/**
 * Responds to a hello. The order matters: this member is not adopted, and no peer learns that it was removed, until the
 * sender is verified and this member is the intended recipient.
 *
 * @param certificateName The member's name in the peer's certificate, where certificates name members.
 */
export function answerHello(
  identity: TransportIdentity,
  handler: TransportHandler,
  asked: Hello,
  certificateName: string | undefined,
): HelloAnswer {
  const stranger = refuseStranger(identity, asked, certificateName);
  if (asked.kind === "probe") return { type: "probed", reply: replyToProbe(identity, handler, asked, stranger) };
  const reason = stranger ?? refuseSession(identity, asked);
  if (reason !== undefined) return { type: "refused", reason };
  if (identity.clusterId !== "" && handler.isRemoved(asked.from.id))
    return { type: "removed", clusterId: identity.clusterId, member: asked.from.id };
  if (isTooOld(identity, asked)) return { type: "refused", reason: tooOld(asked.from.name) };
  const adopted = identity.clusterId === "";
  const memberId = asked.givenId === "" ? identity.memberId : asked.givenId;
  if (adopted && !handler.onAdopt(asked.clusterId, asked.from, memberId))
    return { type: "refused", reason: "the waiting member does not want to be adopted by this cluster" };
  return {
    type: "accepted",
    protocolVersion: Math.min(PROTOCOL_VERSION, asked.protocolVersion),
    clusterId: asked.clusterId,
    member: { id: memberId, name: identity.memberName },
    adopted,
  };
}

/** The dialling side's decision on a handshake response. */
export type Verdict =
  { readonly type: "accepted" } | { readonly type: "removed" } | { readonly type: "refused"; readonly reason: string };

/**
 * Checks the response to a session's hello: it must come from the member that was dialled.
 *
 * @param certificateName The member's name in the peer's certificate, where certificates name members.
 */
export function judgeAnswer(
  identity: TransportIdentity,
  peer: MemberName,
  answer: HelloAnswer,
  certificateName: string | undefined,
): Verdict {
  const refused = (reason: string): Verdict => ({ type: "refused", reason });
  switch (answer.type) {
    case "accepted":
      if (answer.clusterId !== identity.clusterId)
        return refused(clusterMismatch(answer.clusterId, identity.clusterId));
      if (answer.member.id !== peer.id) return refused(idMismatch(answer.member.id, peer.id));
      if (peer.name !== "" && answer.member.name !== peer.name)
        return refused(nameMismatch(answer.member.name, peer.name));
      if (certificateName !== undefined && certificateName !== answer.member.name)
        return refused(certificateMismatch(certificateName, answer.member.name));
      // The version may have been raised while the hello was in flight.
      return isTooOld(identity, answer) ? refused(tooOld(answer.member.name)) : { type: "accepted" };
    case "removed":
      // A response about another cluster or member says nothing about this one.
      return answer.clusterId === identity.clusterId && answer.member === identity.memberId
        ? { type: "removed" }
        : refused("the answer is about another member or another cluster");
    case "refused":
      return refused(answer.reason);
    case "probed":
      return refused("the peer answered a probe that was not sent");
  }
}

function refuseStranger(
  identity: TransportIdentity,
  asked: Hello,
  certificateName: string | undefined,
): string | undefined {
  if (asked.groupId !== identity.groupId)
    return `group ID mismatch: peer has ${asked.groupId}, this member ${identity.groupId}`;
  if (certificateName !== undefined && certificateName !== asked.from.name)
    return certificateMismatch(certificateName, asked.from.name);
  return undefined;
}

function refuseSession(identity: TransportIdentity, asked: Hello): string | undefined {
  if (asked.clusterId === "") return "the peer belongs to no cluster yet";
  if (identity.clusterId === "" && !hasToken(identity, asked)) return TOKEN_MISMATCH;
  if (identity.clusterId !== "" && asked.clusterId !== identity.clusterId)
    return clusterMismatch(asked.clusterId, identity.clusterId);
  // Once a member has taken its assigned ID, it is no longer addressed by the one that it generated.
  const wanted = asked.givenId === "" || identity.clusterId === "" ? asked.to.id : asked.givenId;
  if (wanted !== identity.memberId) return idMismatch(identity.memberId, wanted);
  if (asked.to.name !== "" && asked.to.name !== identity.memberName)
    return nameMismatch(identity.memberName, asked.to.name);
  if (asked.from.id === identity.memberId) return "the peer has the member ID of this member";
  return undefined;
}

function replyToProbe(
  identity: TransportIdentity,
  handler: TransportHandler,
  asked: Hello,
  stranger: string | undefined,
): ProbeReply {
  const reason = stranger ?? refuseProbe(identity, asked);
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
function refuseProbe(identity: TransportIdentity, asked: Hello): string | undefined {
  if (!hasToken(identity, asked)) return TOKEN_MISMATCH;
  if (isTooOld(identity, asked)) return tooOld(asked.from.name);
  const list = foundingListHash(identity);
  const founded = identity.clusterId !== "" || asked.clusterId !== "";
  if (founded || list.length === 0 || asked.foundingListHash.length === 0) return undefined;
  return sameHash(asked.foundingListHash, list) ? undefined : "initial cluster mismatch: the founding lists differ";
}

/** The token keeps bootstrapping clusters apart. A joining member needs none, since it was added by address. */
function hasToken(identity: TransportIdentity, asked: Hello): boolean {
  const joins = identity.clusterId === "" && identity.joins === true && asked.clusterId !== "";
  return joins || sameHash(asked.tokenHash, hash(identity.token));
}

function isTooOld(identity: TransportIdentity, peer: Pick<Hello, "protocolVersion">): boolean {
  return peer.protocolVersion < (identity.minimumVersion ?? PROTOCOL_VERSION_MIN);
}

const TOKEN_MISMATCH = "cluster token mismatch";

const tooOld = (name: string) => `member "${name}" runs a release that is too old for this cluster: upgrade it`;
const clusterMismatch = (peer: string, own: string) => `cluster ID mismatch: peer has ${peer}, this member ${own}`;
const idMismatch = (found: string, wanted: string) => `member ID mismatch: found ${found}, wanted ${wanted}`;
const nameMismatch = (found: string, wanted: string) => `member name mismatch: found "${found}", wanted "${wanted}"`;
const certificateMismatch = (certificate: string, handshake: string) =>
  `certificate mismatch: the certificate is of member "${certificate}", the handshake of "${handshake}"`;

function hello(identity: TransportIdentity, kind: Hello["kind"], to: MemberName, minimumVersion: number): Hello {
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
    foundingListHash: foundingListHash(identity),
  };
}

function foundingListHash(identity: TransportIdentity): Uint8Array {
  return identity.initialCluster === "" ? new Uint8Array() : hash(identity.initialCluster);
}

function hash(text: string): Uint8Array {
  return createHash("sha256").update(text).digest();
}

function sameHash(a: Uint8Array, b: Uint8Array): boolean {
  return a.length === b.length && timingSafeEqual(a, b);
}
