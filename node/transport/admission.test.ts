import { describe, expect, it } from "vitest";
import type { Card } from "../codec/card.ts";
import { type Hello, type HelloResponse, protocolOf } from "../codec/handshake.ts";
import { respondToHello, checkResponse, meetingHello, probeHello, sessionHello } from "./admission.ts";
import type { TransportHandler } from "./transport.ts";

const CLUSTER = { groupId: 0, clusterId: "00000000000000c1", token: "", initialCluster: "" };
const A = { id: "000000000000000a", name: "a" };
const B = { id: "000000000000000b", name: "b" };
const RAISED = { ...CLUSTER, memberId: A.id, memberName: A.name, minimumVersion: protocolOf(2) };
const BEHIND = { ...CLUSTER, memberId: B.id, memberName: B.name };
const TOO_OLD =
  'Member "b" runs Concord 0.6.0 or older, but a rolling upgrade must start from 0.7.0. Upgrade every member to 0.7.0 first, or stop all members and then start them with the new version';

function respond(requested: Hello, removed = false): HelloResponse {
  const nothing = (): void => undefined;
  const handler: TransportHandler = {
    onFrame: nothing,
    onConnectionLost: nothing,
    onUnreachable: nothing,
    onRemoved: nothing,
    onAdopt: () => false,
    members: () => [],
    isRemoved: () => removed,
  };
  return respondToHello(RAISED, handler, requested, undefined);
}

describe("a member at machine version 2", () => {
  it("requires protocol 6 in every hello", () => {
    const hellos = [sessionHello(RAISED, B), sessionHello(RAISED, { ...B, drawnId: A.id }), probeHello(RAISED, 2)];
    expect(hellos.map(({ minimumVersion }) => minimumVersion)).toEqual([6, 6, 6]);
  });

  it("accepts a member that has not applied the version change yet", () => {
    expect(respond(sessionHello(BEHIND, A)).type).toBe("accepted");
  });

  it("speaks protocol 6 with a member of 0.7.0", () => {
    const response = respond({ ...sessionHello(BEHIND, A), protocolVersion: 6, minimumVersion: 5 });
    expect(response).toMatchObject({ type: "accepted", protocolVersion: 6 });
    expect(checkResponse(BEHIND, A, response, undefined)).toEqual({ type: "accepted" });
  });

  it.each([1, 4, 5])("rejects protocol %i, regardless of which side dials", (protocolVersion) => {
    expect(respond({ ...sessionHello(BEHIND, A), protocolVersion })).toEqual({ type: "refused", reason: TOO_OLD });
    expect(respond({ ...probeHello(BEHIND), protocolVersion })).toMatchObject({ reply: { reason: TOO_OLD } });
    const accepted = {
      type: "accepted",
      protocolVersion,
      clusterId: CLUSTER.clusterId,
      member: B,
      adopted: false,
    } as const;
    expect(checkResponse(RAISED, B, accepted, undefined)).toEqual({ type: "refused", reason: TOO_OLD });
  });

  it("explains why an older release rejects its hello, but not why a newer one does", () => {
    const decision = (range: string) => {
      const reason = `Peer speaks protocol versions 6 to 7, expected ${range}`;
      return checkResponse(RAISED, B, { type: "refused", reason }, undefined);
    };
    expect(decision("1 to 5")).toMatchObject({ reason: TOO_OLD });
    expect(decision("8 to 9")).toMatchObject({ reason: "Peer speaks protocol versions 6 to 7, expected 8 to 9" });
  });

  it("refuses the card of protocol 4, but asks for it, so that it never founds a second cluster", () => {
    const hello = meetingHello(BEHIND, B as Card);
    expect(hello.minimumVersion).toBe(4);
    expect(respond({ ...hello, protocolVersion: 4 })).toEqual({ type: "refused", reason: TOO_OLD });
  });

  it("still notifies an old member that it was removed", () => {
    expect(respond({ ...sessionHello(BEHIND, A), protocolVersion: 1 }, true).type).toBe("removed");
  });
});

it("tells a removed member of its removal, even if it has dialed this member's predecessor", () => {
  const hello = sessionHello(BEHIND, { ...A, id: "00000000000000ff" });
  expect([respond(hello, true).type, respond(hello, false).type]).toEqual(["removed", "refused"]);
  expect(respond({ ...hello, clusterId: "00000000000000ee" }, true).type).toBe("refused");
});
