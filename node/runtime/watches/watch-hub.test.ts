import { zstdCompressSync } from "node:zlib";
import { beforeEach, describe, expect, test } from "vitest";
import { compressedValue, COMPRESSION, decompressValue } from "../../codec/value.ts";
import type { Command } from "../../machine/commands.ts";
import { Machine, type MachineOptions } from "../../machine/machine.ts";
import type { WatchBatch, WatchRequest } from "../node-api.ts";
import { RunningWatch } from "./running-watch.ts";
import { ValueCompression } from "../value-compression.ts";
import type { WatchCursor } from "./watch-cursor.ts";
import { WatchHub } from "./watch-hub.ts";
import { ALL, BOOTSTRAP, bytes, put as putOf } from "../../../test/model/machine-fixture.ts";

const OPTIONS: MachineOptions = {
  limits: { keyBytesMax: 100, valueBytesMax: 100, operationsMax: 4_000, nestingMax: 4 },
  quotaBytes: 1 << 24,
  decompress: decompressValue,
};

/** An event loop that the test advances manually. */
class Turns {
  nowMs = 0;
  readonly timers: { readonly delayMs: number; readonly callback: () => void }[] = [];
  #deferred: (() => void)[] = [];

  now(): number {
    return this.nowMs;
  }

  defer(callback: () => void): void {
    this.#deferred.push(callback);
  }

  timer(delayMs: number, callback: () => void): () => void {
    this.timers.push({ delayMs, callback });
    return () => undefined;
  }

  /** @returns whether there was anything to do. */
  pass(): boolean {
    const deferred = this.#deferred;
    this.#deferred = [];
    for (const callback of deferred) callback();
    return deferred.length > 0;
  }

  passAll(): void {
    while (this.pass());
  }
}

describe("a watch", () => {
  let machine: Machine;
  let turns: Turns;
  let hub: WatchHub;
  let woken: number;
  let index: number;

  beforeEach(() => {
    machine = new Machine(OPTIONS);
    turns = new Turns();
    hub = new WatchHub(() => machine, turns);
    woken = 0;
    index = 0;
    apply(BOOTSTRAP);
  });

  /** Applies several commands in one event loop iteration. */
  function apply(...commands: readonly Command[]): void {
    for (const command of commands) {
      index += 1;
      expect(machine.apply({ index, clusterTimeMs: 0, wallTimeMs: 0 }, command)).toMatchObject({ ok: true });
    }
    hub.advanced();
  }

  const put = (key: string, value: string): void => apply(putOf(key, value));
  const remove = (key: string): void =>
    apply({ type: "delete", key: bytes(key), rangeEnd: new Uint8Array(), previous: false });
  const compact = (revision: number): Command => ({ type: "compact", revision });

  function watch(fields: Partial<WatchRequest> = {}): WatchCursor {
    const request = { ...ALL, startRevision: 0, previous: false, filterPut: false, filterDelete: false, ...fields };
    return hub.open(request, () => {
      woken += 1;
    });
  }

  /** Drains all events that are available to the watch. */
  function seen(cursor: WatchCursor): string[] {
    const found: string[] = [];
    do
      for (let batch = cursor.take(); batch !== undefined; batch = cursor.take())
        for (const { event } of batch.events)
          found.push(`${event.row.modRevision} ${event.type} ${Buffer.from(event.row.key).toString()}`);
    while (turns.pass());
    if (cursor.end !== undefined) found.push(`ended ${cursor.end.reason} ${cursor.end.compactRevision}`);
    return found;
  }

  test("starts at the next change, and is woken once", () => {
    put("a", "1");
    const cursor = watch();
    expect(seen(cursor)).toEqual([]);
    put("a", "2");
    put("b", "1");
    turns.passAll();
    expect(woken).toBe(1);
    expect(seen(cursor)).toEqual(["3 put a", "4 put b"]);
    expect(cursor.deliveredRevision).toBe(4);
  });

  test("is delayed briefly after many watches were woken, and then receives its changes in one batch", () => {
    const cursors = Array.from({ length: 100 }, () => watch());
    const takeAll = () => cursors.map((cursor) => cursor.take()?.events.length);
    put("a", "1");
    turns.passAll();
    expect(takeAll()).toEqual(cursors.map(() => 1));

    put("a", "2");
    put("a", "3");
    turns.passAll();
    expect([woken, turns.timers.map(({ delayMs }) => delayMs)]).toEqual([100, [5]]);
    turns.timers.pop()?.callback();
    expect(takeAll()).toEqual(cursors.map(() => 2));

    turns.nowMs += 5;
    put("a", "4");
    turns.passAll();
    expect([woken, turns.timers]).toEqual([300, []]);
  });

  test("receives the next change if it starts while the hub is behind", () => {
    watch({ key: bytes("z"), rangeEnd: new Uint8Array() });
    const success = Array.from({ length: 3_000 }, (_, number) => putOf(String(number), "1"));
    apply({ type: "txn", compares: [], success, failure: [] });
    const late = watch();
    expect(seen(late)).toEqual([]);
    put("a", "1");
    turns.passAll();
    expect(late.take()?.events).toHaveLength(1);
  });

  test("has its where filter evaluated in the hub's time slice, even if it reads its changes later", () => {
    watch({ where: '{"": 1}' });
    put("a", JSON.stringify(Array<number>(10_001).fill(1)));
    turns.passAll();
    expect(hub.unread).toBe(1);
  });

  test("is not woken by changes to other keys, but still makes progress", () => {
    const cursor = watch({ key: bytes("a/"), rangeEnd: bytes("a0") });
    put("b", "1");
    put("a", "1");
    turns.passAll();
    expect([woken, cursor.deliveredRevision]).toEqual([0, 3]);
    put("a/b", "1");
    turns.passAll();
    expect(woken).toBe(1);
    expect(cursor.deliveredRevision).toBe(3);
    expect(seen(cursor)).toEqual(["4 put a/b"]);
  });

  test("shares its batch with identical watches", () => {
    const cursors = [watch(), watch(), watch({ previous: true }), watch({ startRevision: 3 })];
    put("a", "1");
    put("a", "2");
    turns.passAll();
    const [first, second, withPrevious, future] = cursors.map((cursor) => cursor.take());
    expect(second).toBe(first);
    expect(first?.events).toHaveLength(2);
    expect(withPrevious?.events[1]?.previous).toMatchObject({ value: bytes("1") });
    expect(future?.events).toEqual([first?.events[1]]);
  });

  test("replays only its own keys from a past start revision", () => {
    put("a", "1");
    put("b", "1");
    put("a", "2");
    expect(seen(watch({ key: bytes("a"), rangeEnd: new Uint8Array(), startRevision: 2 }))).toEqual([
      "2 put a",
      "4 put a",
    ]);
  });

  test("continues if its changes are compacted in the event loop iteration that applied them", () => {
    const cursor = watch();
    apply(putOf("a", "1"), putOf("a", "2"), compact(3));
    hub.tick();
    machine.sweep(1000);
    expect(seen(cursor)).toEqual(["2 put a", "3 put a"]);
    // No watch needs the compacted changes any more.
    hub.tick();
    expect(machine.sweep(1000)).toBe(true);
    put("a", "3");
    expect(seen(cursor)).toEqual(["4 put a"]);
  });

  test("ends if it stays behind a compaction for too long, and releases the memory", () => {
    const late = watch();
    put("a", "1");
    put("a", "2");
    apply(compact(3));
    turns.nowMs += 9_999;
    hub.tick();
    expect(machine.sweep(1000)).toBe(false);
    expect(late.end).toBeUndefined();
    turns.nowMs += 1;
    hub.tick({ isPatient: true });
    expect(late.end).toBeUndefined();
    hub.tick();
    expect(machine.sweep(1000)).toBe(true);
    expect(seen(late)).toEqual(["ended compacted 3"]);
  });

  test("cannot start before a compaction, even while other watches still read the compacted changes", () => {
    const reading = watch({ startRevision: 1 });
    put("a", "1");
    put("a", "2");
    apply(compact(3));
    expect(seen(watch({ startRevision: 2 }))).toEqual(["ended compacted 3"]);
    expect(seen(watch({ startRevision: 4 }))).toEqual([]);
    expect(seen(reading)).toEqual(["2 put a", "3 put a"]);
  });

  test("can start at the compacted revision, for both puts and deletes", () => {
    put("a", "1");
    put("a", "2");
    const overtaken = watch({ startRevision: 3 });
    apply(compact(3));
    expect(seen(overtaken)).toEqual(["3 put a"]);
    remove("a");
    apply(compact(4));
    hub.tick();
    while (!machine.sweep(1000));
    put("b", "1");
    expect(seen(watch({ startRevision: 4 }))).toEqual(["4 delete a", "5 put b"]);
    expect(seen(watch({ startRevision: 3 }))).toEqual(["ended compacted 4"]);
  });

  test("sees all changes from revision 1, and only new ones from revision 0", () => {
    put("a", "1");
    const [all, next] = [watch({ startRevision: 1 }), watch({ startRevision: 0 })];
    put("b", "1");
    expect(seen(all)).toEqual(["2 put a", "3 put b"]);
    expect(seen(next)).toEqual(["3 put b"]);
  });

  test("ends when the member stops", () => {
    const cursor = watch();
    expect(seen(cursor)).toEqual([]);
    hub.stop();
    expect(woken).toBe(1);
    expect(seen(cursor)).toEqual(["ended stopped 0"]);
    expect(seen(watch())).toEqual(["ended stopped 0"]);
    expect(hub.count).toBe(0);
  });

  test("receives a long history in slices, yielding to other work between them", () => {
    for (let change = 0; change < 2_500; change += 1) put("a", String(change));
    turns.passAll();
    const cursor = watch({ startRevision: 1 });
    const batches: (number | undefined)[] = [];
    while (turns.pass()) {
      batches.push(cursor.take()?.events.length);
      // An immediate second call must still wait.
      expect(cursor.take()).toBeUndefined();
    }
    expect(batches).toEqual([1_000, 1_000, 500]);
  });

  test("receives a large revision in parts, and counts it as delivered only after the last part", () => {
    const keys = Array.from({ length: 2_500 }, (_, number) => `k${number}`);
    apply({ type: "txn", compares: [], success: keys.map((key) => putOf(key, "1")), failure: [] });
    const cursor = watch();
    const some = watch({ key: bytes("k12"), rangeEnd: new Uint8Array() });
    apply({ type: "delete", ...ALL, previous: false }, putOf("z", "1"));
    const parts: [batch: WatchBatch, delivered: number][] = [];
    const others: string[] = [];
    do {
      const batch = cursor.take();
      if (batch !== undefined) parts.push([batch, cursor.deliveredRevision]);
      others.push(...(some.take()?.events ?? []).map(({ event }) => `${event.row.modRevision} ${event.type}`));
    } while (turns.pass());
    expect(parts.map(([{ events, revision, partial }, at]) => [events.length, revision, partial, at])).toEqual([
      [1_000, 3, true, 2],
      [1_000, 3, true, 2],
      [501, 4, false, 4],
    ]);
    expect(others).toEqual(["3 delete"]);
    expect(some.deliveredRevision).toBe(4);
  });

  test("is notified when a partly received revision is complete, even if the rest does not match", () => {
    const keys = Array.from({ length: 1_500 }, (_, number) => String(10_000 + number));
    const cursor = watch({ key: bytes("10"), rangeEnd: bytes("11") });
    apply({ type: "txn", compares: [], success: keys.map((key) => putOf(key, "1")), failure: [] });
    const sizes: unknown[] = [];
    while (turns.pass()) {
      const batch = cursor.take();
      if (batch !== undefined) sizes.push([batch.events.length, batch.partial]);
    }
    expect(sizes).toEqual([
      [1_000, true],
      [0, false],
    ]);
  });

  test("continues after a snapshot is installed, even mid-revision, unless the snapshot's history starts later", () => {
    const keys = Array.from({ length: 1_500 }, (_, number) => String(number));
    const [reading, waiting, lost] = [watch(), watch({ key: bytes("z"), rangeEnd: new Uint8Array() }), watch()];
    put("a", "1");
    apply({ type: "txn", compares: [], success: keys.map((key) => putOf(key, "1")), failure: [] });
    turns.pass();
    const first = [reading.take(), (turns.pass(), reading.take())].flatMap((batch) => batch?.events ?? []);
    expect([first.length, reading.deliveredRevision]).toEqual([1_001, 2]);
    // The snapshot comes from a member that is ahead and has compacted.
    const old = machine;
    machine = reloaded(old);
    apply(compact(3), putOf("z", "1"));
    machine = reloaded(machine);
    hub.replaced(old);
    expect(seen(reading)).toHaveLength(501);
    expect(seen(waiting)).toEqual(["4 put z"]);
    expect(seen(lost)).toEqual(["ended compacted 3"]);
  });

  test("does not report progress beyond the delivered events while values are being decompressed", async () => {
    const text = "a value that says the same; ".repeat(9);
    put("a", "1");
    const value = compressedValue(text.length, zstdCompressSync(text, COMPRESSION));
    apply(putOf("k", value, { compressed: true }));
    const request = { ...ALL, startRevision: 3, previous: false, filterPut: false, filterDelete: false };
    const values = new ValueCompression({ compressValuesOver: 0 });
    const running = new RunningWatch(hub, request, values);
    const cancelled = new RunningWatch(hub, request, values);
    const [next, never] = [running.next(), cancelled.next()];
    turns.passAll();
    for (let hop = 0; hop < 5; hop += 1) await Promise.resolve();
    // A change that arrives meanwhile is delivered afterwards.
    put("later", "1");
    turns.passAll();
    await Promise.resolve();
    expect([running.deliveredRevision, cancelled.deliveredRevision]).toEqual([2, 2]);
    // A watch that is cancelled meanwhile gets nothing more, and knows where to resume.
    cancelled.cancel();
    expect((await next)?.events.map(({ event }) => Buffer.from(event.row.value).toString())).toEqual([text]);
    expect(running.deliveredRevision).toBe(3);
    const last = running.next();
    turns.passAll();
    expect((await last)?.revision).toBe(4);
    expect([await never, cancelled.deliveredRevision, cancelled.end?.reason]).toEqual([undefined, 2, "cancelled"]);
  });
});

/** Copies the state through a snapshot. */
function reloaded(machine: Machine): Machine {
  const frozen = machine.freeze({ onlyDirty: false });
  const loader = Machine.loader(OPTIONS);
  for (let pages = frozen.nextPages(1e6); pages !== undefined; pages = frozen.nextPages(1e6))
    for (const { number, bytes: page } of pages) loader.page(number, page);
  frozen.close();
  return loader.finish(frozen.meta);
}
