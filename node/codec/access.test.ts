import { expect, it } from "vitest";
import { allow, auth, login, role, token, user } from "../../test/model/access/fixture.ts";
import { named, remove } from "../../test/model/machine-fixture.ts";
import { sizeOf, writeObject } from "../machine/access/object-fields.ts";
import { type Actor, MEMBER } from "../machine/access/objects.ts";
import { readActor, readObjects } from "./access.ts";
import { ByteReader, ByteWriter, CodecError } from "./bytes.ts";
import { decodeProposal, encodeProposal } from "./proposal.ts";

it.each<Actor>([
  MEMBER,
  login("member:ö:"),
  { kind: "token", id: "1f" },
  { kind: "subject", user: "a:b", subject: "k8s:system:ö", issuerEpoch: 7 },
  { kind: "certificate", user: `\uFEFF${"n".repeat(70_000)}` },
])("a forwarded command keeps its actor: $kind [C53]", (actor) => {
  const proposal = { command: remove("a"), idempotency: named(1), actor };
  expect(decodeProposal(encodeProposal(proposal))).toEqual(proposal);
});

it.each(["", "member", "member:x", "login:ann", "root:"])("rejects %j as an actor", (text) => {
  expect(() => readActor(new ByteReader(new ByteWriter().string(text).finish()))).toThrow(CodecError);
});

it.each([
  [
    role("r", [allow("a", "b", ["read", "delete"])], ["access"]),
    "00 0100000072 10000000 01000000 05000000 0100000061 0100000062",
  ],
  [
    user("ö", ["r"], { passwordHash: "h", loginId: "l", disabled: true, requestsPerSecond: 7 }),
    "01 02000000c3b6 01000000 0100000072 0100000068 010000006c 01 07000000",
  ],
  [
    token("t", "u", { roles: [], hash: "h", createdMs: 1, expiresMs: 2, lastUsedMs: 3 }),
    "02 0100000074 0100000075 01 00000000 0100000068 00000000 00 0100000000000000 0200000000000000 0300000000000000",
  ],
  [
    user("u", [], { passwordHash: "", loginId: "l", subjects: ["i:s"] }),
    "01 0100000075 00000000 00000000 010000006c 02 00000000 01000000 03000000693a73",
  ],
  [{ kind: "issuer", name: "i", definition: "{}" } as const, "05 0100000069 020000007b7d"],
  [
    { kind: "tenant", name: "t", prefix: "p", limits: { keys: 1, bytes: 2, requestsPerSecond: 3 } } as const,
    "06 0100000074 0100000070 0100000000000000 0200000000000000 03000000",
  ],
  [auth("on"), "03 0400000061757468 020000006f6e"],
])("object %# keeps its machine version 2 encoding", (object, hex) => {
  const writer = new ByteWriter();
  writeObject(writer, object);
  expect(Buffer.from(writer.view()).toString("hex")).toBe(hex.replaceAll(" ", ""));
  expect(sizeOf(object)).toBe(writer.length);
});

it("rejects a capability from a later version", () => {
  const bytes = new ByteWriter().u32(1).u8(0).string("r").u32(64).u32(0).finish();
  expect(() => readObjects(new ByteReader(bytes))).toThrow("Has unknown permission bits 64");
});
