/** Encoding of members and bootstrap data in commands and configuration entries. */
import type { BootstrapCommand, Member } from "../machine/commands.ts";
import type { ByteReader, ByteWriter } from "./bytes.ts";
import { readFlags, readList } from "./command-fields.ts";

/** Limit on the number of initial members, and on the URLs per member. */
const LIST_LENGTH_MAX = 1000;

export function writeBootstrap(writer: ByteWriter, command: BootstrapCommand): void {
  writer.id(command.clusterId).string(command.clusterUid).u32(command.size);
  writeMember(writer, command.founder);
  writer.u32(command.awaited.length);
  for (const { name, peerUrls } of command.awaited) {
    writer.string(name);
    writeStrings(writer, peerUrls);
  }
}

export function readBootstrap(reader: ByteReader): BootstrapCommand {
  return {
    type: "found",
    clusterId: reader.id(),
    clusterUid: reader.string(),
    size: reader.u32(),
    founder: readMember(reader),
    awaited: readList(reader, (from) => ({ name: from.string(), peerUrls: readStrings(from) }), LIST_LENGTH_MAX),
  };
}

const MEMBER_LEARNER = 1;
const MEMBER_JOINED = 2;

export function writeMember(writer: ByteWriter, member: Member): void {
  const flags = (member.learner ? MEMBER_LEARNER : 0) | (member.joined ? MEMBER_JOINED : 0);
  writer.id(member.id).u8(flags).string(member.name);
  writeStrings(writer, member.peerUrls);
  writeStrings(writer, member.clientUrls);
}

export function readMember(reader: ByteReader): Member {
  const id = reader.id();
  const flags = readFlags(reader, MEMBER_LEARNER | MEMBER_JOINED);
  return {
    id,
    name: reader.string(),
    peerUrls: readStrings(reader),
    clientUrls: readStrings(reader),
    learner: (flags & MEMBER_LEARNER) !== 0,
    joined: (flags & MEMBER_JOINED) !== 0,
  };
}

export function writeStrings(writer: ByteWriter, values: readonly string[]): void {
  writer.u32(values.length);
  for (const value of values) writer.string(value);
}

export function readStrings(reader: ByteReader): string[] {
  return readList(reader, (from) => from.string(), LIST_LENGTH_MAX);
}
