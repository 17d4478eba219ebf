import { KINDS, readObject, writeObject } from "../machine/access/object-fields.ts";
import { type AccessChange, type AccessObject, type Actor, MEMBER } from "../machine/access/objects.ts";
import { type ByteReader, type ByteWriter, CodecError } from "./bytes.ts";
import { readCode, readList } from "./command-fields.ts";

export function writeChange(writer: ByteWriter, { puts, deletes }: AccessChange): void {
  writeObjects(writer, puts);
  writer.u32(deletes.length);
  for (const { kind, name } of deletes) writer.u8(KINDS.indexOf(kind)).string(name);
}

export function readChange(reader: ByteReader): AccessChange {
  const puts = readObjects(reader);
  const deletes = readList(reader, () => {
    const kind = readCode(reader, KINDS);
    return kind === "loginKeys" ? reader.fail("a change deletes login keys") : { kind, name: reader.string() };
  });
  return { puts, deletes };
}

export function writeObjects(writer: ByteWriter, objects: readonly AccessObject[]): void {
  writer.u32(objects.length);
  for (const object of objects) writeObject(writer, object);
}

export function readObjects(reader: ByteReader): AccessObject[] {
  return readList(reader, () => {
    const object = readObject(reader);
    return object.kind === "loginKeys" ? reader.fail("a change writes login keys") : object;
  });
}

/**
 * Encodes an actor as one string: its kind, a colon and the rest. A login id contains no colon, but a user name may. A
 * subject has additional fields.
 */
export function writeActor(writer: ByteWriter, actor: Actor): void {
  writer.string(`${actor.kind}:${restOf(actor)}`);
  if (actor.kind === "subject") writer.string(actor.subject).u53(actor.issuerEpoch);
}

function restOf(actor: Actor): string {
  switch (actor.kind) {
    case "member":
      return "";
    case "certificate":
    case "subject":
      return actor.user;
    case "login":
      return `${actor.loginId}:${actor.user}`;
    case "token":
      return actor.id;
  }
}

export function readActor(reader: ByteReader): Actor {
  // Accept any length, as certificate names do. An entry that can be written but not read would stop every member.
  const [kind, rest] = split(reader.string(reader.remaining));
  if (kind === "member" && rest === "") return MEMBER;
  if (kind === "certificate") return { kind, user: rest };
  if (kind === "subject") return { kind, user: rest, subject: reader.string(), issuerEpoch: reader.u53() };
  if (kind === "token") return { kind, id: rest };
  if (kind !== "login") throw new CodecError("Actor has an unknown kind");
  const [loginId, user] = split(rest);
  return { kind, user, loginId };
}

function split(text: string): readonly [string, string] {
  const at = text.indexOf(":");
  if (at < 0) throw new CodecError("Actor is incomplete");
  return [text.slice(0, at), text.slice(at + 1)];
}
