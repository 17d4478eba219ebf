import { describe, expect, it } from "vitest";
import {
  ALL,
  bytes,
  changesFrom,
  Fixture,
  BOOTSTRAP,
  memberOf,
  OPTIONS,
  put,
  range,
  remove,
  txn,
} from "../../test/model/machine-fixture.ts";
import { plain } from "../../test/model/naive-machine.ts";
import type { KeyRange } from "../contract/operations.ts";
import type { Command } from "./commands.ts";
import { type Changes, Machine } from "./machine.ts";

describe("applying commands", () => {
  it("starts at revision 1 with nothing compacted", () => {
    const { machine } = new Fixture();
    expect([machine.revision, machine.compactRevision, machine.appliedIndex, machine.version]).toEqual([1, -1, 1, 1]);
  });

  it("shows readers the previous state until a command is finished", () => {
    const at = new Fixture();
    for (let i = 0; i < 100; i += 1) at.apply(put(`k${i}`, "x"));
    const before = at.machine.revision;
    const index = at.machine.appliedIndex + 1;
    const scan = at.machine.read(range("k", "l"));
    expect(scan.advance(10)).toBeUndefined();
    at.machine.start({ index, clusterTimeMs: 5, wallTimeMs: 5 }, remove("k", "l"));
    let slices = 0;
    for (; at.machine.advance(10) === undefined; slices += 1) {
      expect(at.machine.revision).toBe(before);
      expect(at.machine.stats().keys).toBe(100);
      expect(at.machine.appliedIndex).toBe(index - 1);
      expect(at.machine.get(bytes("k0"))).toMatchObject({ ok: true, reply: { count: 1 } });
      expect(at.read(range("k", "l", { countOnly: true }))).toMatchObject({ count: 100 });
      expect(at.machine.freeze({ onlyDirty: false }).revision).toBe(before);
    }
    expect(slices).toBeGreaterThan(10);
    expect(at.machine.get(bytes("k0"))).toMatchObject({ ok: true, reply: { count: 0 } });
    expect(plain(scan.advance(1e9))).toMatchObject({ revision: before, reply: { count: 100 } });
  });

  it("keeps a reader's view stable while keys are added and deleted", () => {
    const at = new Fixture();
    for (let i = 0; i < 100; i += 1) at.apply(put(`k${i}`, "x"));
    const { revision: before } = at.machine;
    const scan = at.machine.read(range("k", "l"));
    expect(scan.advance(10)).toBeUndefined();
    for (const command of [put("k0a", "x"), txn([], [put("k", "x"), remove("k7"), put("kz", "x")])]) at.apply(command);
    expect(at.read(range("k", "l", { countOnly: true }))).toMatchObject({ count: 102 });
    expect(plain(scan.advance(1e9))).toMatchObject({ revision: before, reply: { count: 100 } });
  });

  it("never moves its clocks backwards", () => {
    const { machine } = new Fixture();
    machine.apply({ index: 2, clusterTimeMs: 100, wallTimeMs: 1000 }, put("a", "1"));
    machine.apply({ index: 3, clusterTimeMs: 50, wallTimeMs: 500 }, put("a", "1"));
    expect([machine.clusterTimeMs, machine.wallTimeMs]).toEqual([100, 1000]);
  });

  it("never applies an entry twice, and advances past entries without a command", () => {
    const { machine } = new Fixture();
    machine.applyEmpty(7);
    expect(machine.appliedIndex).toBe(7);
    expect(() => machine.applyEmpty(7)).toThrow("The entry was already applied");
    expect(() => machine.apply({ index: 7, clusterTimeMs: 0, wallTimeMs: 0 }, put("a", "1"))).toThrow(
      "The entry was already applied",
    );
  });

  it("halts on an internal error and keeps serving the previous state [C116]", () => {
    const at = new Fixture();
    at.apply(put("a", "1"));
    const command = txn([], [put("a", "2"), put("b", "1"), { type: "nonsense" } as never]);
    expect(() => at.apply(command)).toThrow();
    expect(at.machine.revision).toBe(2);
    expect(plain(at.machine.get(bytes("a")))).toMatchObject({ revision: 2, reply: { rows: [{ value: "1" }] } });
    expect(at.read(range("\0", "\0"))).toMatchObject({ count: 1 });
    expect(() => at.apply(put("c", "1"))).toThrow("The state machine has halted after an internal error");
    expect(() => at.machine.freeze({ onlyDirty: true })).toThrow(
      "The state machine has halted after an internal error",
    );
  });

  it("halts rather than run an unknown machine version [C117]", () => {
    const at = new Fixture();
    const newer: Command = { type: "raiseVersion", version: Machine.versionMax + 1 };
    expect(at.machine.check(newer)).toMatchObject({ ok: false, reason: "unknownVersion" });
    expect(at.say({ type: "raiseVersion", version: Machine.versionMax })).toEqual({ type: "ok" });
    expect(at.machine.version).toBe(Machine.versionMax);
    expect(() => at.apply(newer)).toThrow("upgrade it");
  });
});

describe("compaction", () => {
  it("follows etcd's bounds", () => {
    const at = new Fixture();
    for (let i = 0; i < 4; i += 1) at.apply(put("a", `${i}`));
    expect(at.say({ type: "compact", revision: 6 })).toBe("futureRevision");
    expect(at.say({ type: "compact", revision: 3 })).toEqual({ type: "compact" });
    expect(at.apply({ type: "compact", revision: 3 })).toEqual({
      ok: false,
      revision: 5,
      reason: "compacted",
      compactRevision: 3,
    });
    expect(at.say(range("a", "", { revision: 2 }))).toBe("compacted");
    expect(at.say(range("a", "", { revision: 3 }))).toMatchObject({ rows: [{ value: "1" }] });
    expect(at.machine.get(bytes("a"), 2)).toMatchObject({ ok: false, reason: "compacted", compactRevision: 3 });
    expect(at.machine.get(bytes("a"), 9)).toMatchObject({ ok: false, reason: "futureRevision" });
    expect(at.read(range("a", "", { revision: 2 }))).toBe("compacted");
  });

  it("frees unreachable versions, and frees tombstones at the next compaction", () => {
    const at = new Fixture();
    for (let i = 0; i < 10; i += 1) at.apply(put("a", `${i}`));
    at.apply(put("b", "1"));
    at.apply(remove("b"));
    at.apply({ type: "compact", revision: at.machine.revision });
    expect(at.machine.sweep(1)).toBe(false);
    at.sweepAll();
    expect(at.machine.stats()).toMatchObject({ keys: 1, versions: 2 });
    at.machine.checkInvariants();
    at.apply(remove("a"));
    at.apply({ type: "compact", revision: at.machine.revision });
    at.sweepAll();
    expect(at.machine.stats()).toMatchObject({ keys: 0, versions: 1, liveBytes: 0 });
    at.machine.checkInvariants();
    at.apply(put("c", "1"));
    at.apply({ type: "compact", revision: at.machine.revision });
    at.sweepAll();
    expect(at.machine.stats()).toMatchObject({ keys: 1, versions: 1 });
    expect(at.machine.stats().bytes).toBe(at.machine.stats().liveBytes);
    at.machine.checkInvariants();
  });

  it("waits for active readers", () => {
    const at = new Fixture();
    for (let i = 0; i < 20; i += 1) at.apply(put(`k${i}`, "old"));
    const then = at.machine.revision;
    const scan = at.machine.read(range("k", "l"));
    scan.advance(3);
    at.apply(remove("\0", "\0"));
    at.apply({ type: "compact", revision: at.machine.revision });
    expect(at.machine.sweep(1000)).toBe(false);
    // New keys must not reuse slots that are still being read.
    for (let i = 0; i < 20; i += 1) at.apply(put(`x${i}`, "new"));
    expect(plain(scan.advance(1000))).toMatchObject({ revision: then, reply: { count: 20 } });
    at.sweepAll();
    expect(at.machine.stats()).toMatchObject({ keys: 20, versions: 40 });
    at.machine.checkInvariants();
    at.apply({ type: "compact", revision: at.machine.revision });
    at.sweepAll();
    expect(at.machine.stats()).toMatchObject({ keys: 20, versions: 20 });
    at.machine.checkInvariants();
  });

  it("frees versions before the compacted revision immediately, and resumes an unfinished sweep", () => {
    const at = new Fixture();
    for (let i = 0; i < 50; i += 1) at.apply(put(`k${i}`, "1"));
    at.apply(remove("k", "l"));
    at.apply({ type: "compact", revision: at.machine.revision });
    at.sweepAll();
    expect(at.machine.stats()).toMatchObject({ keys: 0, versions: 50 });
    at.apply(put("a", "1"));
    at.apply(put("a", "2"));
    at.apply({ type: "compact", revision: at.machine.revision - 1 });
    expect(at.machine.sweep(20)).toBe(false);
    at.apply({ type: "compact", revision: at.machine.revision });
    at.machine.checkInvariants();
    at.sweepAll();
    expect(at.machine.stats()).toMatchObject({ keys: 1, versions: 1 });
    at.machine.checkInvariants();
  });
});

describe("changes", () => {
  it("are returned in order, in complete revisions, with their previous entries", () => {
    const at = new Fixture();
    at.apply(put("a", "1"));
    at.apply(txn([], [put("a", "2"), put("b", "1"), put("x", "1")]));
    at.apply(remove("\0", "\0"));
    const slice = (from: number, units: number, touched: KeyRange = ALL, size = 1e9): Changes =>
      at.machine.changes.read(touched, from, { previous: true, units, bytes: size });
    const first = slice(at.machine.changes.positionOf(2), 4, { key: bytes("a"), rangeEnd: bytes("c") });
    expect([first.revision, first.partial]).toEqual([3, false]);
    expect(plain(first.events)).toMatchObject([
      { type: "put", sub: 0, row: { key: "a", value: "1", modRevision: 2 } },
      { type: "put", sub: 0, row: { key: "a", value: "2", modRevision: 3 } },
      { type: "put", sub: 1, row: { key: "b", value: "1", modRevision: 3 } },
    ]);
    expect(plain(first.previousRows)).toMatchObject([undefined, { value: "1" }, undefined]);
    // A slice that ends within a revision leaves it to the next one, unless it has nothing else.
    expect(slice(at.machine.changes.positionOf(2), 3)).toMatchObject({ next: 1, revision: 2, partial: false });
    const part = slice(first.next, 2);
    expect(plain(part)).toMatchObject({
      events: [
        { type: "delete", sub: 0, row: { key: "a", value: "", createRevision: 0, modRevision: 4, version: 0 } },
        { type: "delete", sub: 1, row: { key: "b" } },
      ],
      revision: 4,
      partial: true,
    });
    expect(plain(slice(part.next, 2))).toMatchObject({ events: [{ sub: 2, row: { key: "x" } }], partial: false });
    expect(slice(first.next, 9, ALL, 1)).toMatchObject({ next: part.next - 1, partial: true });
  });

  it("survive a compaction and a sweep while they are held", () => {
    const at = new Fixture();
    for (const value of ["1", "2", "3"]) at.apply(put("a", value));
    const { changes } = at.machine;
    const held = changes.hold(changes.positionOf(3));
    at.apply({ type: "compact", revision: 4 });
    expect(at.machine.sweep(1e6)).toBe(false);
    const read = (from: number): unknown => plain(changes.read(ALL, from, { previous: false, units: 9, bytes: 9e9 }));
    expect(read(1)).toMatchObject({ events: [{ row: { value: "2" } }, { row: { value: "3" } }] });
    expect(() => read(0)).toThrow("The requested changes were already swept");
    held.release();
    at.sweepAll();
    expect(changes.start).toBe(2);
    at.machine.checkInvariants();
  });

  const changed = (machine: Machine, from: number): unknown => {
    const { events, previousRows } = changesFrom(machine, from);
    return plain(events.map(({ type, row }, i) => [row.modRevision, type, row.key, previousRows[i]?.value]));
  };

  it("are returned for the compacted revision, without previous entries, but not for older revisions", () => {
    const at = new Fixture();
    for (const command of [put("a", "1"), put("b", "1"), put("c", "1")]) at.apply(command);
    at.apply(txn([], [put("a", "2"), remove("b"), put("d", "1")]));
    at.apply(txn([], [put("a", "3"), put("b", "2"), remove("c")]));
    at.apply({ type: "compact", revision: 5 });
    const expected = [
      [5, "put", "a", undefined],
      [5, "delete", "b", undefined],
      [5, "put", "d", undefined],
      [6, "put", "a", "2"],
      [6, "put", "b", undefined],
      [6, "delete", "c", "1"],
    ];
    expect(changed(at.machine, 5)).toEqual(expected);
    at.sweepAll();
    at.machine.checkInvariants();
    expect(changed(at.machine, 5)).toEqual(expected);
    expect(changed(at.machine, 6)).toEqual(expected.slice(3));
    expect(() => changesFrom(at.machine, 4)).toThrow("The requested changes are compacted");
    at.apply({ type: "compact", revision: 6 });
    at.sweepAll();
    at.machine.checkInvariants();
    expect(changed(at.machine, 6)).toEqual(expected.slice(3).map((change) => change.with(3, undefined)));
    expect(() => changesFrom(at.machine, 5)).toThrow("compacted");
  });

  it("start at revision 2, so reading from 0 or 1, or after compacting revision 1, misses nothing", () => {
    const at = new Fixture();
    at.apply(put("a", "1"));
    for (const from of [0, 1, 2]) expect(changed(at.machine, from)).toEqual([[2, "put", "a", undefined]]);
    at.apply({ type: "compact", revision: 1 });
    for (const from of [1, 2]) expect(changed(at.machine, from)).toEqual([[2, "put", "a", undefined]]);
    expect(changesFrom(at.machine, 9)).toMatchObject({ events: [], previousRows: [], revision: 2, partial: false });
  });
});

describe("rejections", () => {
  it("rejects all commands before the bootstrap, and a second bootstrap", () => {
    const at = new Fixture(OPTIONS, "none");
    expect(at.say(put("a", "1"))).toBe("notFounded");
    expect(at.say(range("a"))).toBe("notFounded");
    expect(at.say(BOOTSTRAP)).toEqual({ type: "ok" });
    expect(at.say(BOOTSTRAP)).toBe("alreadyFounded");
    expect(at.machine).toMatchObject({ clusterId: "00000000000000c1", clusterUid: "uid" });
  });

  it("rejects client writes until the requested number of members vote", () => {
    const awaited = [memberOf(2), memberOf(3)].map(({ name, peerUrls }) => ({ name, peerUrls }));
    const at = new Fixture(OPTIONS, { ...BOOTSTRAP, size: 3, awaited });
    const { machine } = at;
    const change = (type: "addLearner" | "promote" | "remove", n: number): void =>
      machine.applyMembership(machine.appliedIndex + 1, { type, member: memberOf(n).id }, memberOf(n));
    change("addLearner", 2);
    expect(machine.founding).toMatchObject({ size: 3, complete: false, awaited: [{ name: "m3" }] });
    change("promote", 2);
    for (const command of [
      put("a", "1"),
      remove("a"),
      txn([], [remove("a")]),
      { type: "compact", revision: 1 } as const,
    ])
      expect(at.say(command)).toBe("founding");
    expect(at.say(range("a"))).toMatchObject({ count: 0 });
    expect(at.say({ type: "publish", member: memberOf(2).id, name: "m2", peerUrls: [], clientUrls: ["c"] })).toEqual({
      type: "ok",
    });
    change("addLearner", 3);
    change("promote", 3);
    expect(machine.founding).toEqual({ size: 3, complete: true, awaited: [] });
    change("remove", 3);
    expect(machine.founding.complete).toBe(true);
    expect(at.say(put("a", "1"))).toMatchObject({ type: "put" });
  });

  it("rejects puts during a NOSPACE alarm, but allows deletes and compactions [C93]", () => {
    const at = new Fixture();
    const alarm = { type: "alarm", alarm: "noSpace", member: memberOf(1).id } as const;
    at.apply(put("a", "1"));
    expect(at.say({ ...alarm, action: "set", member: memberOf(9).id })).toBe("unknownMember");
    expect(at.say({ ...alarm, action: "set" })).toEqual({ type: "ok" });
    expect(at.machine.alarms).toEqual([{ member: memberOf(1).id, alarm: "noSpace" }]);
    expect(at.say(put("a", "2"))).toBe("noSpace");
    expect(at.say(txn([], [range("a")], [txn([], [put("a", "2")])]))).toBe("noSpace");
    expect(at.say(txn([], [remove("a")]))).toMatchObject({ succeeded: true });
    expect(at.say({ type: "compact", revision: at.machine.revision })).toEqual({ type: "compact" });
    expect(at.say({ ...alarm, action: "clear" })).toEqual({ type: "ok" });
    expect(at.say(put("a", "2"))).toMatchObject({ type: "put" });
  });

  it("reports when the quota is exceeded and when it no longer is", () => {
    const at = new Fixture({ ...OPTIONS, quotaBytes: 100_000 });
    for (let i = 0; i < 20; i += 1) at.apply(put("a", new Uint8Array(9000)));
    expect(at.machine.overQuota).toBe(true);
    at.apply({ type: "compact", revision: at.machine.revision });
    at.sweepAll();
    expect(at.machine.overQuota).toBe(false);
  });
});
