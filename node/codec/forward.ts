import type { Member } from "../machine/commands.ts";
import type { MemberId, Rejection } from "../raft/types.ts";
import { type ByteReader, type ByteWriter, CodecError } from "./bytes.ts";
import {
  copyBytes,
  MEMBERS_MAX,
  type MessageFormat,
  readCount,
  readFlag,
  readId,
  readStrings,
  readTag,
  type Tags,
  writeFlag,
  writeStrings,
} from "./message-fields.ts";

/** A change of the cluster that only its leader can make. */
export type AdminRequest =
  /** An empty `name` adds a member whose process may not be running yet and may have any name. */
  | { readonly type: "addLearner"; readonly name: string; readonly peerUrls: readonly string[] }
  /** Adds an unnamed learner that is promoted automatically. */
  | { readonly type: "addVoter"; readonly peerUrls: readonly string[] }
  /** Sets the peer URLs of a member that has not been seen yet. */
  | { readonly type: "expectAt"; readonly id: MemberId; readonly peerUrls: readonly string[] }
  | { readonly type: "promote"; readonly id: MemberId }
  | { readonly type: "remove"; readonly id: MemberId }
  /** Raises the machine version. Since protocol 3. */
  | { readonly type: "raiseVersion"; readonly version: number }
  /** An empty `to` selects the most up-to-date voter. */
  | { readonly type: "transfer"; readonly to: MemberId };

/** The result of a forwarded command. */
export type ForwardResult =
  /** The machine applied or rejected the command. Carries the encoded outcome. */
  | { readonly type: "outcome"; readonly outcome: Uint8Array }
  /** The command was definitely not proposed. */
  | { readonly type: "refused"; readonly reason: Rejection }
  /** The command was proposed, but its outcome is unknown. */
  | { readonly type: "unknown" };

export type AdminResult =
  | {
      readonly type: "ok";
      /** The members after the change. */
      readonly members: readonly Member[];
      /** The new leader after a transfer, otherwise the responding leader. */
      readonly leader: MemberId;
    }
  /** `code` is one of the error table's codes. */
  | { readonly type: "failed"; readonly code: string; readonly message: string };

/** Client requests that a member forwards to the leader, and their responses. A request is forwarded only once. */
export type ForwardMessage =
  | {
      readonly type: "forward";
      /** Chosen by the sender, unique among its in-flight requests and echoed in the reply. */
      readonly requestId: number;
      /** The client's remaining time when the request is sent. It is relative, so clocks need not agree. */
      readonly deadlineMs: number;
      /** See codec/proposal.ts. */
      readonly command: Uint8Array;
    }
  | { readonly type: "forwardReply"; readonly requestId: number; readonly result: ForwardResult }
  | {
      readonly type: "forwardAdmin";
      readonly requestId: number;
      /** The caller's remaining time when the request is sent. */
      readonly deadlineMs: number;
      readonly request: AdminRequest;
    }
  | { readonly type: "forwardAdminReply"; readonly requestId: number; readonly result: AdminResult };

/** Largest command or outcome in one message. Requests are limited to 2 MiB by default, but that is configurable. */
export const FORWARD_BYTES_MAX = 16 << 20;
/** Longest a forwarded request may wait, ms. One hour. */
export const FORWARD_DEADLINE_MS_MAX = 3_600_000;

const NAME_BYTES_MAX = 1024;
const URLS = { count: 32, bytes: 4096 } as const;
const CODE_BYTES_MAX = 64;
const TEXT_BYTES_MAX = 4096;
const MEMBER_BYTES_MIN = 21;

const ADMIN_TAGS: Tags<AdminRequest["type"]> = {
  addLearner: 1,
  promote: 2,
  remove: 3,
  transfer: 4,
  addVoter: 5,
  expectAt: 6,
  raiseVersion: 7,
};
const RESULT_TAGS: Tags<ForwardResult["type"]> = { outcome: 1, refused: 2, unknown: 3 };
const REJECTION_TAGS: Tags<Rejection> = {
  notLeader: 1,
  transferring: 2,
  tooManyUncommitted: 3,
  notCommittedInTerm: 4,
  configurationPending: 5,
  unknownMember: 6,
  alreadyMember: 7,
  notLearner: 8,
  learnerBehind: 9,
  wouldLoseQuorum: 10,
  lastVoter: 11,
};

type ForwardFormats = {
  readonly [T in ForwardMessage["type"]]: MessageFormat<Extract<ForwardMessage, { readonly type: T }>>;
};

/** Wire formats of these messages. Their codes start at 64, above those of Raft's messages. */
export const FORWARD_FORMATS: ForwardFormats = {
  forward: {
    code: 64,
    write(writer, { requestId, deadlineMs, command }) {
      writer.u53(requestId).u32(Math.min(deadlineMs, FORWARD_DEADLINE_MS_MAX)).u32(command.length);
    },
    tail: ({ command }) => command,
    read: (reader) => ({
      type: "forward",
      requestId: reader.u53(),
      deadlineMs: readDeadline(reader),
      command: copyBytes(reader.bytes(FORWARD_BYTES_MAX)),
    }),
  },
  forwardReply: {
    code: 65,
    write(writer, { requestId, result }) {
      writer.u53(requestId).u8(RESULT_TAGS[result.type]);
      if (result.type === "refused") writer.u8(REJECTION_TAGS[result.reason]);
      if (result.type === "outcome") writer.u32(result.outcome.length);
    },
    tail: ({ result }) => (result.type === "outcome" ? result.outcome : undefined),
    read: (reader) => ({ type: "forwardReply", requestId: reader.u53(), result: readForwardResult(reader) }),
  },
  forwardAdmin: {
    code: 66,
    write(writer, { requestId, deadlineMs, request }) {
      writer.u53(requestId).u32(Math.min(deadlineMs, FORWARD_DEADLINE_MS_MAX));
      writeAdminRequest(writer, request);
    },
    read: (reader) => ({
      type: "forwardAdmin",
      requestId: reader.u53(),
      deadlineMs: readDeadline(reader),
      request: readAdminRequest(reader),
    }),
  },
  forwardAdminReply: {
    code: 67,
    write(writer, { requestId, result }) {
      writer.u53(requestId);
      writeFlag(writer, result.type === "ok");
      if (result.type === "failed") {
        writer.string(result.code).string(truncateText(result.message));
        return;
      }
      writer.id(result.leader).u32(result.members.length);
      for (const member of result.members) writeMember(writer, member);
    },
    read: (reader) => ({ type: "forwardAdminReply", requestId: reader.u53(), result: readAdminResult(reader) }),
  },
};

function readDeadline(reader: ByteReader): number {
  const deadlineMs = reader.u32();
  if (deadlineMs > FORWARD_DEADLINE_MS_MAX)
    throw new CodecError(`Deadline is ${deadlineMs} ms; the limit is ${FORWARD_DEADLINE_MS_MAX}`);
  return deadlineMs;
}

function readForwardResult(reader: ByteReader): ForwardResult {
  const type = readTag(reader, RESULT_TAGS, "result of a forwarded command");
  switch (type) {
    case "outcome":
      return { type, outcome: copyBytes(reader.bytes(FORWARD_BYTES_MAX)) };
    case "refused":
      return { type, reason: readTag(reader, REJECTION_TAGS, "refusal") };
    case "unknown":
      return { type };
  }
}

function writeAdminRequest(writer: ByteWriter, request: AdminRequest): void {
  writer.u8(ADMIN_TAGS[request.type]);
  switch (request.type) {
    case "addLearner":
      writer.string(request.name);
      writeStrings(writer, request.peerUrls);
      return;
    case "addVoter":
      writeStrings(writer, request.peerUrls);
      return;
    case "expectAt":
      writer.id(request.id);
      writeStrings(writer, request.peerUrls);
      return;
    case "promote":
    case "remove":
      writer.id(request.id);
      return;
    case "raiseVersion":
      writer.u32(request.version);
      return;
    case "transfer":
      writer.id(request.to);
      return;
  }
}

function readAdminRequest(reader: ByteReader): AdminRequest {
  const type = readTag(reader, ADMIN_TAGS, "admin request");
  switch (type) {
    case "addLearner":
      return { type, name: reader.string(NAME_BYTES_MAX), peerUrls: readStrings(reader, URLS) };
    case "addVoter":
      return { type, peerUrls: readStrings(reader, URLS) };
    case "expectAt":
      return { type, id: readId(reader), peerUrls: readStrings(reader, URLS) };
    case "promote":
    case "remove":
      return { type, id: readId(reader) };
    case "raiseVersion":
      return { type, version: reader.u32() };
    case "transfer":
      return { type, to: reader.id() };
  }
}

function readAdminResult(reader: ByteReader): AdminResult {
  if (!readFlag(reader))
    return { type: "failed", code: reader.string(CODE_BYTES_MAX), message: reader.string(TEXT_BYTES_MAX) };
  const leader = reader.id();
  const count = readCount(reader, MEMBER_BYTES_MIN, MEMBERS_MAX);
  return { type: "ok", leader, members: Array.from({ length: count }, () => readMember(reader)) };
}

function writeMember(writer: ByteWriter, member: Member): void {
  writer.id(member.id).string(member.name);
  writeStrings(writer, member.peerUrls);
  writeStrings(writer, member.clientUrls);
  writeFlag(writer, member.learner);
  writeFlag(writer, member.joined);
}

function readMember(reader: ByteReader): Member {
  return {
    id: readId(reader),
    name: reader.string(NAME_BYTES_MAX),
    peerUrls: readStrings(reader, URLS),
    clientUrls: readStrings(reader, URLS),
    learner: readFlag(reader),
    joined: readFlag(reader),
  };
}

/** Truncates an error message, which may quote user input, so that the receiver does not reject the reply. */
function truncateText(text: string): string {
  // A UTF-16 unit takes at most three bytes. A pair cut in half becomes U+FFFD.
  return text.slice(0, Math.floor(TEXT_BYTES_MAX / 3));
}
