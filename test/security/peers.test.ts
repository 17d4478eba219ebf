import { beforeEach, expect, test } from "vitest";
import { encodeMessage, type PeerMessage } from "../../node/codec/message.ts";
import { encodeProposal } from "../../node/codec/proposal.ts";
import type { Command } from "../../node/machine/commands.ts";
import { Machine } from "../../node/machine/machine.ts";
import { GROUP_ID } from "../../node/runtime/constants.ts";
import { put } from "../support/session-tester.ts";
import type { SimMember } from "../support/simulated/member.ts";
import { Simulated } from "../integration/simulated.ts";

// Complete members in simulated time receive messages that no correct member would send.

let simulated: Simulated;
/** `a` is the leader. */
let a: SimMember, b: SimMember, c: SimMember;

beforeEach(() => {
  simulated = new Simulated();
  [a, b, c] = simulated.three(Machine.versionMax);
});

/** Delivers a message and returns everything that the receiver sends afterwards. */
function deliver(from: SimMember, to: SimMember, message: PeerMessage): readonly PeerMessage[] {
  const sent: PeerMessage[] = [];
  to.holds = (each) => {
    sent.push(each);
    return false;
  };
  to.replica.receive(from.id, Buffer.concat(encodeMessage(GROUP_ID, message)));
  simulated.runFor(2_000);
  return sent;
}

const forward = (command: Command | Uint8Array): PeerMessage => ({
  type: "forward",
  requestId: 1,
  deadlineMs: 1_000,
  command: command instanceof Uint8Array ? command : encodeProposal({ command }),
});

/** Checks that nothing has been written so far, and that a write still reaches every member. */
function expectUnharmed(): void {
  deliver(b, a, forward(put("k", "v")));
  expect([a, b, c].map(({ replica }) => replica.machine.revision)).toEqual([2, 2, 2]);
}

test("a follower rejects a write that was forwarded to it, instead of forwarding it again [C118]", () => {
  const sent = deliver(b, c, forward(put("k", "v"))).filter(({ type }) => type.startsWith("forward"));
  expect(sent).toMatchObject([{ type: "forwardReply", result: { type: "refused", reason: "notLeader" } }]);
  expectUnharmed();
});

test("a forwarded command that cannot be applied does not enter the log [C116]", () => {
  const { lastIndex } = a.replica.core.status();
  const newer: Command = { type: "raiseVersion", version: Machine.versionMax + 1 };
  for (const command of [Uint8Array.of(0, 77), put("", "v"), newer]) deliver(b, a, forward(command));
  expect(a.replica.core.status().lastIndex).toBe(lastIndex);
  expectUnharmed();
});

test("a snapshot that is corrupt, out of order or from an old term replaces nothing [C112]", () => {
  const { term } = a.replica.core;
  const meta = { index: 1_000, term: 0, configuration: { voters: [a.id, b.id, c.id], learners: [] } };
  const chunk = { type: "snapshotChunk", term, meta, sequence: 0, last: true, data: new Uint8Array(100) } as const;
  for (const [at, fields] of [{}, { sequence: 7 }, { term: term - 1 }, { last: false }].entries()) {
    const sent = deliver(a, b, { ...chunk, transfer: at + 1, ...fields });
    if (at === 0) expect(sent.map(({ type }) => type)).toContain("snapshotResponse");
  }
  expectUnharmed();
});

test("the leader rejects writes while 64 MiB are uncommitted [C94]", () => {
  const large = put("k", new Uint8Array(1 << 20));
  const rejections: string[] = [];
  a.holds = () => true;
  for (let count = 0; count < 70; count += 1) {
    a.replica.propose(large, 10_000, (result) => rejections.push(result.ok ? "ok" : result.error.code));
    simulated.clock.step();
  }
  expect(new Set(rejections)).toEqual(new Set(["CONCORD_TOO_MANY_REQUESTS"]));
});
