import { describe, expect, it } from "vitest";
import {
  decodeHello,
  decodeHelloResponse,
  encodeHello,
  encodeHelloResponse,
  type Hello,
  type HelloResponse,
  PROBE_MEMBERS_MAX,
} from "./handshake.ts";

const HELLO: Hello = {
  protocolVersion: 6,
  minimumVersion: 1,
  groupId: 7,
  clusterId: "00000000000000aa",
  from: { id: "7fffffffffffffff", name: "m1" },
  to: { id: "0000000000000002", name: "m2 ü" },
  givenId: "",
  kind: "session",
  tokenHash: new Uint8Array(32).fill(1),
  bootstrapListHash: new Uint8Array(),
};

const RESPONSES: readonly HelloResponse[] = [
  {
    type: "accepted",
    protocolVersion: 6,
    clusterId: "00000000000000aa",
    member: { id: "0000000000000002", name: "m2" },
    adopted: true,
  },
  { type: "refused", reason: "cluster ID mismatch" },
  { type: "removed", clusterId: "00000000000000aa", member: "0000000000000002" },
  {
    type: "probed",
    reply: {
      state: "member",
      formerId: "",
      memberId: "0000000000000002",
      memberName: "m2",
      clusterId: "00000000000000aa",
      members: [{ id: "0000000000000001", name: "m1", joined: true }],
      reason: "",
    },
  },
];

describe("hello", () => {
  it.each([
    HELLO,
    { ...HELLO, kind: "probe" as const, clusterId: "", to: { id: "", name: "" } },
    ...[2, 3, 5].map((minimumVersion) => ({ ...HELLO, minimumVersion, givenId: "0000000000000003" })),
  ])("round-trips", (hello) => {
    expect(decodeHello(encodeHello(hello))).toEqual(hello);
  });

  it("is rejected if it is truncated or has trailing bytes", () => {
    const bytes = encodeHello(HELLO);
    for (let length = 0; length < bytes.length; length += 1)
      expect(() => decodeHello(bytes.subarray(0, length))).toThrow(/^Ends at byte/);
    expect(() => decodeHello(Buffer.concat([bytes, Buffer.of(0)]))).toThrow("1 unexpected bytes after the end");
  });

  it.each([
    [{ protocolVersion: 9, minimumVersion: 8 }, "Peer speaks protocol versions 8 to 9, expected 6 to 7"],
    [{ protocolVersion: 0, minimumVersion: 1 }, "Peer speaks protocol versions 1 to 0, expected 6 to 7"],
    [{ from: { id: "", name: "m1" } }, "Hello has no sender id"],
    [{ from: { id: "0000000000000001", name: "x".repeat(257) } }, "Field has 257 bytes; the limit is 256"],
    [{ tokenHash: new Uint8Array(65) }, "Field has 65 bytes; the limit is 64"],
  ])("with %j is rejected", (fields, message) => {
    expect(() => decodeHello(encodeHello({ ...HELLO, ...fields }))).toThrow(message);
  });

  it("is accepted from a newer sender that still supports this version", () => {
    expect(decodeHello(encodeHello({ ...HELLO, protocolVersion: 9 })).protocolVersion).toBe(9);
  });
});

describe("hello response", () => {
  it.each(RESPONSES)("$type round-trips, and is rejected if it is truncated", (response) => {
    const bytes = encodeHelloResponse(response);
    expect(decodeHelloResponse(bytes)).toEqual(response);
    for (let length = 0; length < bytes.length; length += 1)
      expect(() => decodeHelloResponse(bytes.subarray(0, length))).toThrow(/^Ends at byte/);
  });

  it("is rejected if it has a version that was not offered", () => {
    const bytes = encodeHelloResponse({ ...RESPONSES[0]!, protocolVersion: 9 } as HelloResponse);
    expect(() => decodeHelloResponse(bytes)).toThrow("Peer chose protocol version 9, which was not offered");
  });

  it("is rejected if it has an unknown type", () => {
    expect(() => decodeHelloResponse(Buffer.of(9))).toThrow("Unknown hello response: 9");
  });

  it("has a bounded size: the encoder truncates long reasons and lists", () => {
    const members = Array.from({ length: PROBE_MEMBERS_MAX + 1 }, () => ({
      id: "0000000000000001",
      name: "ü".repeat(128),
      joined: false,
    }));
    const reply = {
      state: "refused" as const,
      formerId: "00000000000000ab",
      memberId: "",
      memberName: "",
      clusterId: "",
      members,
      reason: "€".repeat(2000),
    };
    const bytes = encodeHelloResponse({ type: "probed", reply });
    expect(bytes.length).toBeLessThan(65_536);
    expect(decodeHelloResponse(bytes)).toMatchObject({ reply: { members: members.slice(1), reason: "€".repeat(341) } });
  });
});
