import { zstdCompressSync } from "node:zlib";
import { ByteReader, ByteWriter } from "../../node/codec/bytes.ts";
import { decodeAddition, encodeAddition } from "../../node/codec/command.ts";
import { decodeCommand, encodeCommand } from "../support/command-bytes.ts";
import { decodeEntry, encodeEntry } from "../../node/codec/entry-data.ts";
import { readEntry, writeEntry } from "../../node/codec/entry.ts";
import { decodeHello, decodeHelloResponse, encodeHello, encodeHelloResponse } from "../../node/codec/handshake.ts";
import { encodeLogEntries, encodeLogHeader, encodeLogMark, LogStreamDecoder } from "../../node/codec/log-stream.ts";
import { decodeMessage, encodeMessage, type PeerMessage } from "../../node/codec/message.ts";
import { decodeOutcome, encodeOutcome } from "../../node/codec/outcome.ts";
import { decodeProposal, encodeProposal } from "../../node/codec/proposal.ts";
import { SnapshotDecoder, SnapshotEncoder } from "../../node/codec/snapshot.ts";
import { compressedValue, COMPRESSION, decompressValue } from "../../node/codec/value.ts";
import { type Actor, MEMBER } from "../../node/machine/access/objects.ts";
import type { Command } from "../../node/machine/commands.ts";
import { PLAIN_LENGTH_BYTES, plainLength } from "../../node/machine/compressed-value.ts";
import type { Idempotency } from "../../node/machine/machine.ts";
import { FrameDecoder, frameHeader } from "../../node/transport/tcp/frame.ts";
import { AccessFixture, allow, AUTH_ON, login, role, token, user } from "../model/access/fixture.ts";
import {
  add,
  bytes,
  count,
  Fixture,
  BOOTSTRAP,
  BOOTSTRAP_NEWEST,
  memberOf,
  OPTIONS,
  put,
  range,
  remove,
  txn,
} from "../model/machine-fixture.ts";
import { type FuzzTarget, rejecting } from "./target.ts";

// These targets decode the messages between members, and the content of their logs.

const FRAME_BYTES_MAX = 1 << 20;
const A = "00000000000000a1";
const B = "00000000000000b2";
const HASH = new Uint8Array(32).fill(7);
const IDEMPOTENCY: Idempotency = {
  key: HASH.slice(0, 16),
  request: HASH.slice(0, 8),
  ttlMs: 1000,
  budgetBytes: 1 << 20,
};

const IN_SESSION: Idempotency = { ...IDEMPOTENCY, inSession: { sequence: 5, acknowledgedBelow: 3 } };
const LONG = Buffer.from("a value that is long enough to be compressed; ".repeat(10));
const COMPRESSED = compressedValue(LONG.length, zstdCompressSync(LONG, COMPRESSION));

export const COMMANDS: readonly Command[] = [
  put("a", "1", { previous: true, ttlMs: 5000 }),
  put("b", "2", { lease: 7n, contentType: "text/plain" }),
  add("a", 41n),
  txn([count("a", "c", "less", 5)], [add("n", -1n), put("a", "1", { keepTtl: true })]),
  range("a", "c", { limit: 1, sortOrder: "descend", sortTarget: "mod" }),
  remove("a", "c", true),
  { type: "touch", key: bytes("a"), ttlMs: 0 },
  txn(
    [
      { key: bytes("a"), rangeEnd: bytes(""), target: "value", result: "equal", operand: bytes("1") },
      { key: bytes("a"), rangeEnd: bytes("b"), target: "lease", result: "notEqual", operand: 7n },
      { key: bytes("a"), rangeEnd: bytes(""), target: "mod", result: "greater", operand: 2 },
    ],
    [put("a", "3"), range("a"), txn([], [remove("b")])],
    [put("c", "4")],
  ),
  put("d", COMPRESSED, { compressed: true }),
  range("a", "z", { sortTarget: "value" }),
  { type: "compact", revision: 3 },
  { type: "leaseGrant", id: 7n, ttlSeconds: 10 },
  { type: "leaseKeepAlive", ids: [7n, 8n] },
  { type: "leaseRevoke", id: 7n },
  { type: "leaseExpire", id: 7n, deadlineMs: 10_000 },
  { type: "leaseTimeToLive", id: 7n, keys: true },
  { type: "expireRows", rows: [{ key: bytes("a"), endMs: 5000 }] },
  { type: "advanceTime" },
  { type: "recordClocks", term: 2, earliestMs: 5000, latestMs: 5002 },
  { type: "found", clusterId: A, clusterUid: "u", size: 1, founder: memberOf(1), awaited: [memberOf(2)] },
];

const USERS = [
  ...AUTH_ON,
  role("app", [allow("a", "c"), allow("d", "", ["read"])], ["access"]),
  user("ann", ["app"]),
  token("t", "ann", { roles: ["app"], expiresMs: 9 }),
];
const ACTORS: readonly Actor[] = [
  login("ann"),
  { kind: "token", id: "t" },
  { kind: "certificate", user: "ann" },
  MEMBER,
];

export const ACCESS_COMMANDS: readonly Command[] = [
  { type: "raiseVersion", version: 2 },
  { type: "loginKey", member: memberOf(1).id, publicKey: "key" },
  { type: "access", epoch: 0, puts: USERS, deletes: [] },
  { type: "access", epoch: 1, puts: USERS.slice(AUTH_ON.length), deletes: [] },
  { type: "access", epoch: 1, puts: [], deletes: [role("app"), user("ann")] },
  { type: "tokensUsed", ids: ["t"] },
  { type: "leaseGrant", id: 8n, ttlSeconds: 15, isWorker: true, endsWithRun: true },
  {
    type: "claimJobs",
    prefix: bytes("q/"),
    completed: [{ id: bytes("a"), revision: 2 }],
    leases: [8n],
    maxAttempts: 5,
    skipsRepeats: false,
  },
  { type: "retention", member: BOOTSTRAP.founder.id, setting: { mode: "periodic", retentionMs: 1000, whenFull: true } },
  { ...BOOTSTRAP, initial: { version: 2, access: USERS } },
];

const MESSAGES: readonly PeerMessage[] = [
  {
    type: "appendRequest",
    term: 3,
    previousIndex: 4,
    previousTerm: 2,
    commit: 4,
    entries: [
      { type: "normal", index: 5, term: 3, data: bytes("data") },
      { type: "configuration", index: 6, term: 3, data: bytes(""), change: { type: "addLearner", member: B } },
    ],
  },
  { type: "appendResponse", term: 3, index: 6, refused: true, hintIndex: 4, hintTerm: 2, needSnapshot: false },
  { type: "heartbeat", term: 3, commit: 4, round: 9 },
  {
    type: "voteRequest",
    term: 4,
    preVote: true,
    lastIndex: 6,
    lastTerm: 3,
    transfer: false,
    known: { index: 1, term: 1 },
  },
  { type: "timeoutNow", term: 4 },
  { type: "forward", requestId: 1, deadlineMs: 1000, command: encodeProposal({ command: put("a", "1") }) },
  { type: "forwardReply", requestId: 1, result: { type: "outcome", outcome: encodeOutcome(outcomes()[0]) } },
  {
    type: "forwardAdmin",
    requestId: 2,
    deadlineMs: 1000,
    request: { type: "addLearner", name: "m2", peerUrls: ["http://m2:2380"] },
  },
];

function outcomes(): [ReturnType<Fixture["apply"]>, ...ReturnType<Fixture["apply"]>[]] {
  const fixture = new Fixture(OPTIONS, BOOTSTRAP_NEWEST);
  const [first = put("a", ""), ...others] = COMMANDS;
  return [fixture.apply(first), ...others.slice(0, -1).map((command) => fixture.apply(command))];
}

function logStream(): Uint8Array {
  const entries = encodeLogEntries([{ type: "normal", index: 4, term: 1, data: bytes("command") }]);
  const mark = encodeLogMark({ index: 4, revision: 2, wallTimeMs: 5 });
  return Buffer.concat([encodeLogHeader({ groupId: 0, clusterId: A, after: 3 }), entries, mark]);
}

function snapshotStream(): Uint8Array {
  const fixture = new Fixture();
  for (const command of COMMANDS.slice(0, 2)) fixture.apply(command);
  const configuration = { voters: [A], learners: [B] };
  const header = { groupId: 0, clusterId: A, snapshot: { index: 3, term: 1, configuration }, machine: bytes("meta") };
  const encoder = new SnapshotEncoder(header);
  return Buffer.concat([...encoder.push([{ number: 1, bytes: bytes("page") }]), ...encoder.finish()]);
}

const entrySeeds = MESSAGES.flatMap((message) =>
  message.type === "appendRequest"
    ? message.entries.map((entry) => {
        const writer = new ByteWriter();
        writeEntry(writer, entry);
        return writer.finish();
      })
    : [],
);

const frames: FuzzTarget = {
  name: "peer frames and messages",
  seeds: MESSAGES.map((message) => Buffer.concat(encodeMessage(0, message))),
  run: (input) => {
    rejecting(() => decodeMessage(input));
    const payloads: Uint8Array[] = [];
    const decoder = new FrameDecoder(0, FRAME_BYTES_MAX, (_, payload) => payloads.push(payload));
    rejecting(() => decoder.push(input));
    // A valid frame around the input gets it past the checksum.
    const whole = new FrameDecoder(0, FRAME_BYTES_MAX, (_, payload) => payloads.push(payload));
    whole.push(Buffer.concat([frameHeader("message", 0, [input]), input]));
    for (const payload of payloads) rejecting(() => decodeMessage(payload));
  },
};

/** Checks that a decoded command survives encoding and decoding unchanged. */
function checkRoundTrip(command: Command): void {
  const encoded = encodeCommand(command);
  if (!Buffer.from(encoded).equals(encodeCommand(decodeCommand(encoded))))
    throw new Error("A command changed in a round trip");
}

export const CODEC_TARGETS: readonly FuzzTarget[] = [
  frames,
  {
    name: "commands and their execution",
    seeds: COMMANDS.map(encodeCommand),
    run: (input) => {
      const command = rejecting(() => decodeCommand(input));
      if (command === undefined) return;
      checkRoundTrip(command);
      const fixture = new Fixture(OPTIONS, BOOTSTRAP_NEWEST);
      for (const before of COMMANDS.slice(0, 2)) fixture.apply(before);
      if (fixture.machine.check(command) !== undefined) return;
      fixture.apply(command);
      fixture.machine.checkInvariants();
    },
  },
  {
    name: "access commands",
    seeds: [...ACCESS_COMMANDS, ...COMMANDS].map(encodeCommand),
    run: (input) => {
      const command = rejecting(() => decodeCommand(input));
      if (command === undefined) return;
      const fixture = new AccessFixture(USERS);
      if (fixture.machine.check(command) !== undefined) return;
      for (const actor of ACTORS) fixture.applyAs(actor, command);
      // A change that was accepted must not keep a member from starting.
      if (command.type === "access") fixture.reload();
    },
  },
  {
    name: "proposals and entries",
    seeds: [
      ...COMMANDS.map((command) => encodeProposal({ command, idempotency: IDEMPOTENCY })),
      ...COMMANDS.map((command) => encodeProposal({ command, idempotency: IN_SESSION })),
      ...COMMANDS.map((command) =>
        encodeEntry(
          { groupId: 0, machineVersion: 1, clusterTimeMs: 5, wallTimeMs: 6, idempotency: IDEMPOTENCY },
          command,
        ),
      ),
      ...ACTORS.flatMap((actor) => [
        encodeProposal({ command: remove("a"), actor }),
        encodeEntry({ groupId: 0, machineVersion: 2, clusterTimeMs: 5, wallTimeMs: 6, actor }, remove("a")),
      ]),
      ...entrySeeds,
    ],
    run: (input) => {
      rejecting(() => decodeProposal(input));
      rejecting(() => decodeEntry(input));
      rejecting(() => readEntry(new ByteReader(input)));
    },
  },
  {
    name: "outcomes and members",
    seeds: [...outcomes().map(encodeOutcome), encodeAddition(memberOf(1))],
    run: (input) => {
      rejecting(() => decodeOutcome(input));
      rejecting(() => decodeAddition(input, A));
    },
  },
  {
    name: "handshakes",
    seeds: [
      encodeHello({
        protocolVersion: 6,
        minimumVersion: 1,
        groupId: 0,
        clusterId: A,
        from: { id: A, name: "m1" },
        to: { id: B, name: "m2" },
        givenId: "",
        kind: "session",
        tokenHash: HASH,
        bootstrapListHash: HASH,
      }),
      encodeHelloResponse({
        type: "accepted",
        protocolVersion: 6,
        clusterId: A,
        member: { id: A, name: "m1" },
        adopted: true,
      }),
      encodeHelloResponse({ type: "refused", reason: "no" }),
      encodeHelloResponse({
        type: "probed",
        reply: {
          state: "member",
          memberId: A,
          memberName: "m1",
          clusterId: A,
          formerId: "",
          members: [{ id: A, name: "m1", joined: true }],
          reason: "",
        },
      }),
    ],
    run: (input) => {
      rejecting(() => decodeHello(input));
      rejecting(() => decodeHelloResponse(input));
    },
  },
  {
    name: "compressed values",
    seeds: [COMPRESSED, compressedValue(1 << 20, zstdCompressSync(Buffer.alloc(1 << 20), COMPRESSION))],
    run: (input) => {
      if (input.length <= PLAIN_LENGTH_BYTES) return;
      const value = decompressValue(input);
      if (value !== undefined && value.length !== plainLength(input))
        throw new Error(`A value has ${value.length} bytes, but its header says ${plainLength(input)}`);
    },
  },
  {
    name: "snapshots",
    seeds: [snapshotStream()],
    run: (input) => {
      const decoder = new SnapshotDecoder();
      const middle = Math.floor(input.length / 2);
      rejecting(() => [...decoder.push(input.subarray(0, middle)), ...decoder.push(input.subarray(middle))]);
      rejecting(() => decoder.finish());
    },
  },
  {
    name: "shipped logs",
    seeds: [logStream()],
    run: (input) => {
      const decoder = new LogStreamDecoder();
      const middle = Math.floor(input.length / 2);
      rejecting(() => [...decoder.push(input.subarray(0, middle)), ...decoder.push(input.subarray(middle))]);
      rejecting(() => decoder.finish());
    },
  },
];
