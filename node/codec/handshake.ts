import { InvariantError } from "../../common/assert.ts";
import type { MemberId } from "../raft/types.ts";
import { ByteReader, ByteWriter, CodecError } from "./bytes.ts";
import { type Card, decodeCard, encodeCard } from "./card.ts";

/**
 * The handshake before the first frame: the dialling member sends a hello, and the other sends one response.
 *
 * A hello is written in the layout of its `minimumVersion`, so that every compatible peer can read it.
 */

/**
 * The newest version of the peer protocol this program speaks. Every minor release raises it, even if no message
 * changes, so that a later release can refuse its predecessors by their handshake alone (adr/0088).
 */
export const PROTOCOL_VERSION = 7;
/** The oldest version of the peer protocol this program still speaks, which is that of 0.7.0. */
export const PROTOCOL_VERSION_MIN = 6;
/** The first layout of a hello that has `givenId`. Refused releases up to 0.6.0 also write the layout before it. */
const GIVEN_ID_VERSION = 2;

/** Returns the oldest supported peer protocol version that implies support for this machine version. */
export function protocolOf(machineVersion: number): number {
  if (machineVersion <= 3) return PROTOCOL_VERSION_MIN;
  throw new InvariantError(`Machine version ${machineVersion} needs a peer protocol version of its own`);
}

/** Every release rejects a hello of an unknown version with this text, so it is part of the protocol. */
const VERSION_REJECTION = /^Peer speaks protocol versions \d+ to \d+, expected \d+ to (\d+)/;

/** If a peer rejected a hello for lack of a common version, returns the newest version that the peer speaks. */
export function versionOfRejecter(reason: string): number | undefined {
  const version = VERSION_REJECTION.exec(reason)?.[1];
  return version === undefined ? undefined : Number(version);
}

/** Handshake messages have a much lower size limit than frames, because the peer is not yet authenticated. */
export const HANDSHAKE_BYTES_MAX = 65_536;
export const MEMBER_NAME_BYTES_MAX = 256;
export const REJECTION_BYTES_MAX = 1024;
/** Maximum number of members listed in a probe response. */
export const PROBE_MEMBERS_MAX = 128;
const HASH_BYTES_MAX = 64;

/** A member's id and name. In a hello's `to`, both may be empty to match any member. */
export interface MemberName {
  readonly id: MemberId;
  readonly name: string;
}

export interface Hello {
  /** Newest version the sender speaks. */
  readonly protocolVersion: number;
  /** Oldest version the sender speaks, and the layout of this hello. */
  readonly minimumVersion: number;
  readonly groupId: number;
  /** 16 hex digits, or empty while the sender belongs to no cluster. */
  readonly clusterId: string;
  readonly from: MemberName;
  /** The expected receiver. Empty fields are not compared, and probes leave both empty. */
  readonly to: MemberName;
  /** The id assigned to `to` if it is still waiting under its self-generated id, otherwise empty. */
  readonly givenId: MemberId;
  readonly kind: "session" | "probe" | "meeting";
  /** The sender's card, in a `meeting`. */
  readonly card?: Card;
  /** SHA-256 of the cluster token. */
  readonly tokenHash: Uint8Array;
  /** SHA-256 of the initial member list, or empty if there is none. */
  readonly bootstrapListHash: Uint8Array;
}

/** Response to a probe, which identifies the process at an address. */
export interface ProbeResponse {
  /** `refused` means a token, member list or certificate mismatch; `reason` says which. */
  readonly state: "empty" | "member" | "refused";
  readonly memberId: MemberId;
  readonly memberName: string;
  readonly clusterId: string;
  /** The ID that the member gave up because its log was damaged or rolled back, until it votes again; or empty. */
  readonly formerId: MemberId;
  /** The members of the responder's cluster, and whether each has ever joined. */
  readonly members: readonly { readonly id: MemberId; readonly name: string; readonly joined: boolean }[];
  readonly reason: string;
}

export type HelloResponse =
  | {
      readonly type: "accepted";
      /** The version both speak from now on. */
      readonly protocolVersion: number;
      readonly clusterId: string;
      readonly member: MemberName;
      /** Whether the responding member belonged to no cluster until this hello. */
      readonly adopted: boolean;
    }
  | { readonly type: "refused"; readonly reason: string }
  /** `member` was removed from `clusterId`. Both are echoed so that the response cannot apply to another member. */
  | { readonly type: "removed"; readonly clusterId: string; readonly member: MemberId }
  | { readonly type: "probed"; readonly reply: ProbeResponse }
  | { readonly type: "met"; readonly card: Card };

const KINDS = ["session", "probe", "meeting"] as const;
const STATES = ["empty", "member", "refused"] as const;
const RESPONSES = ["accepted", "refused", "removed", "probed", "met"] as const;

export function encodeHello(hello: Hello): Uint8Array {
  const writer = new ByteWriter(256);
  writer.u16(hello.protocolVersion).u16(hello.minimumVersion).u32(hello.groupId).id(hello.clusterId);
  writeMember(writer, hello.from);
  writeMember(writer, hello.to);
  writer.u8(KINDS.indexOf(hello.kind)).bytes(hello.tokenHash).bytes(hello.bootstrapListHash);
  if (hello.minimumVersion >= GIVEN_ID_VERSION) writer.id(hello.givenId);
  if (hello.card !== undefined) writer.string(encodeCard(hello.card));
  return writer.finish();
}

/**
 * Reads a hello. The result owns its bytes. That of an older peer is read too, so that the refusal can name the peer.
 *
 * @throws CodecError when it is malformed, or has a newer layout.
 */
export function decodeHello(bytes: Uint8Array): Hello {
  const reader = new ByteReader(bytes);
  const protocolVersion = reader.u16();
  const minimumVersion = reader.u16();
  if (minimumVersion > PROTOCOL_VERSION || protocolVersion < minimumVersion)
    throw new CodecError(
      `Peer speaks protocol versions ${minimumVersion} to ${protocolVersion}, expected ${PROTOCOL_VERSION_MIN} to ${PROTOCOL_VERSION}`,
    );
  const hello = {
    protocolVersion,
    minimumVersion,
    groupId: reader.u32(),
    clusterId: reader.id(),
    from: readMember(reader),
    to: readMember(reader),
    kind: readOne(reader, KINDS, "hello kind"),
    tokenHash: reader.bytes(HASH_BYTES_MAX).slice(),
    bootstrapListHash: reader.bytes(HASH_BYTES_MAX).slice(),
    givenId: minimumVersion >= GIVEN_ID_VERSION ? reader.id() : "",
  };
  const card = hello.kind === "meeting" ? { card: decodeCard(reader.string()) } : {};
  reader.end();
  if (hello.from.id === "") throw new CodecError("Hello has no sender id");
  return { ...hello, ...card };
}

export function encodeHelloResponse(response: HelloResponse): Uint8Array {
  const writer = new ByteWriter(256).u8(RESPONSES.indexOf(response.type));
  switch (response.type) {
    case "accepted":
      writer.u16(response.protocolVersion).id(response.clusterId);
      writeMember(writer, response.member);
      return writer.u8(response.adopted ? 1 : 0).finish();
    case "refused":
      return writer.string(truncateReason(response.reason)).finish();
    case "removed":
      return writer.id(response.clusterId).id(response.member).finish();
    case "probed":
      writeReply(writer, response.reply);
      return writer.finish();
    case "met":
      return writer.string(encodeCard(response.card)).finish();
  }
}

/** @throws CodecError if the response is malformed or selects an unsupported version. */
export function decodeHelloResponse(bytes: Uint8Array): HelloResponse {
  const reader = new ByteReader(bytes);
  const response = readResponse(reader);
  reader.end();
  return response;
}

function readResponse(reader: ByteReader): HelloResponse {
  const type = readOne(reader, RESPONSES, "hello response");
  switch (type) {
    case "accepted": {
      const protocolVersion = reader.u16();
      if (protocolVersion < PROTOCOL_VERSION_MIN || protocolVersion > PROTOCOL_VERSION)
        throw new CodecError(`Peer chose protocol version ${protocolVersion}, which was not offered`);
      const clusterId = reader.id();
      const member = readMember(reader);
      return { type, protocolVersion, clusterId, member, adopted: readFlag(reader) };
    }
    case "refused":
      return { type, reason: reader.string(REJECTION_BYTES_MAX) };
    case "removed":
      return { type, clusterId: reader.id(), member: reader.id() };
    case "probed":
      return { type, reply: readReply(reader) };
    case "met":
      return { type, card: decodeCard(reader.string()) };
  }
}

function writeReply(writer: ByteWriter, reply: ProbeResponse): void {
  writer.u8(STATES.indexOf(reply.state));
  writeMember(writer, { id: reply.memberId, name: reply.memberName });
  writer.id(reply.clusterId).id(reply.formerId);
  const members = reply.members.slice(0, PROBE_MEMBERS_MAX);
  writer.u16(members.length);
  for (const member of members) {
    writeMember(writer, member);
    writer.u8(member.joined ? 1 : 0);
  }
  writer.string(truncateReason(reply.reason));
}

function readReply(reader: ByteReader): ProbeResponse {
  const state = readOne(reader, STATES, "probed member state");
  const { id: memberId, name: memberName } = readMember(reader);
  const clusterId = reader.id();
  const formerId = reader.id();
  const count = reader.u16();
  if (count > PROBE_MEMBERS_MAX)
    throw new CodecError(`Probe lists ${count} members; the limit is ${PROBE_MEMBERS_MAX}`);
  const members = Array.from({ length: count }, () => ({ ...readMember(reader), joined: readFlag(reader) }));
  return { state, memberId, memberName, clusterId, formerId, members, reason: reader.string(REJECTION_BYTES_MAX) };
}

function writeMember(writer: ByteWriter, member: MemberName): void {
  writer.id(member.id).string(member.name);
}

function readMember(reader: ByteReader): MemberName {
  return { id: reader.id(), name: reader.string(MEMBER_NAME_BYTES_MAX) };
}

function readFlag(reader: ByteReader): boolean {
  const value = reader.u8();
  if (value > 1) throw new CodecError(`Flag is ${value}, expected 0 or 1`);
  return value === 1;
}

function readOne<T extends string>(reader: ByteReader, values: readonly T[], what: string): T {
  const code = reader.u8();
  const value = values[code];
  if (value === undefined) throw new CodecError(`Unknown ${what}: ${code}`);
  return value;
}

/** Truncates a human-readable reason instead of failing. A UTF-16 unit takes at most three bytes. */
function truncateReason(reason: string): string {
  return reason.slice(0, Math.floor(REJECTION_BYTES_MAX / 3));
}
