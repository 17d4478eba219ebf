import { zstdCompressSync } from "node:zlib";
import { describe, expect, it } from "vitest";
import {
  bytes,
  changesFrom,
  Fixture,
  load,
  OPTIONS,
  pagesOf,
  put,
  range,
  txn,
} from "../../test/model/machine-fixture.ts";
import { compressedValue, COMPRESSION } from "../codec/value.ts";
import type { Compare, PutOperation } from "../contract/operations.ts";
import { Machine } from "./machine.ts";

const long = (end: string): string => `${"value ".repeat(300)}${end}`;
const compressed = (text: string): Pick<PutOperation, "value" | "compressed"> => ({
  value: compressedValue(text.length, zstdCompressSync(text, COMPRESSION)),
  compressed: true,
});
const packed = (key: string, end: string, more: Partial<PutOperation> = {}): PutOperation =>
  put(key, "", { ...compressed(long(end)), ...more });

describe("a state machine with compressed values", () => {
  it("stores them unchanged and marks their entries as compressed", () => {
    const at = new Fixture();
    const command = packed("a", "1", { contentType: "text/plain" });
    at.apply(command);
    at.apply(put("b", "plain"));
    const { value } = command;
    const row = { compressed: true, contentType: "text/plain", modRevision: 2 };
    expect(at.machine.get(bytes("a"))).toMatchObject({ reply: { rows: [{ value, ...row }] } });
    const { events } = changesFrom(at.machine, 2);
    expect(events.map((event) => event.row.compressed)).toEqual([true, undefined]);
    expect(at.read(range("a", "c", { keysOnly: true }))).not.toMatchObject({ rows: [{ compressed: true }, {}] });
    const saved = long("1").length - value.length;
    expect(at.machine.stats()).toMatchObject({ compressed: 1, savedBytes: saved });
    expect(at.say(put("a", "", { ignoreValue: true, previous: true }))).toMatchObject({
      previous: { value: long("1"), contentType: "text/plain" },
    });
    expect(at.machine.get(bytes("a"))).toMatchObject({ reply: { rows: [{ value, compressed: true, version: 2 }] } });
    expect(at.machine.stats()).toMatchObject({ compressed: 2, savedBytes: 2 * saved });
    at.apply(put("a", "short"));
    at.apply({ type: "compact", revision: at.machine.revision });
    at.sweepAll();
    expect(at.machine.stats()).toMatchObject({ compressed: 0, savedBytes: 0 });
  });

  it("sorts any number of them by decompressed content, in slices", () => {
    const at = new Fixture();
    const ends = Array.from({ length: 700 }, (_, number) => String((number * 37) % 700).padStart(3, "0"));
    for (const [number, end] of ends.entries())
      at.apply(number % 3 === 0 ? put(`k${end}`, long(end)) : packed(`k${end}`, end));
    const sorted = ends.toSorted().map((end) => `k${end}`);
    expect(at.keys(range("k", "l", { sortTarget: "value" }))).toEqual(sorted);
    expect(at.keys(range("k", "l", { sortTarget: "value", sortOrder: "descend" }))).toEqual(sorted.toReversed());
    const task = at.machine.read(range("k", "l", { sortTarget: "value" }));
    let slices = 1;
    while (task.advance(1000) === undefined) slices += 1;
    expect(slices).toBeGreaterThan(10);
  });

  it("reloads them from pages, and includes the compressed flag in the hash", () => {
    const at = new Fixture();
    at.apply(packed("a", "1", { ttlMs: 5000 }));
    at.apply(packed("a", "2"));
    const frozen = at.machine.freeze({ onlyDirty: false });
    const loaded = load(pagesOf(frozen), frozen.meta);
    frozen.close();
    expect(loaded.stats()).toEqual(at.machine.stats());
    expect(loaded.hash().advance(1e9)).toEqual(at.machine.hash().advance(1e9));
    expect(loaded.get(bytes("a"))).toEqual(at.machine.get(bytes("a")));
    const { value } = packed("a", "1");
    const hashOf = (command: PutOperation): string => {
      const other = new Fixture();
      other.apply(command);
      return other.hash();
    };
    expect(hashOf(put("a", value))).not.toBe(hashOf(put("a", value, { compressed: true })));
  });

  it("applies the value size limit to their decompressed length too", () => {
    const at = new Fixture();
    const oversized = put("a", compressedValue(OPTIONS.limits.valueBytesMax + 1, Buffer.from("x")), {
      compressed: true,
    });
    expect(at.machine.check(oversized)).toMatchObject({ reason: "valueTooLong" });
    const { value } = put("a", compressedValue(64 * 1024 * 1024 + 1, Buffer.from("x")));
    expect(at.say(put("a", value, { compressed: true }))).toBe("valueTooLong");
  });

  it("treats a damaged one as empty, and detects it when loading with checkValues", () => {
    const at = new Fixture();
    at.apply(put("a", compressedValue(2000, Buffer.from("damaged")), { compressed: true }));
    at.apply(put("b", "plain"));
    const compare: Compare = {
      key: bytes("a"),
      rangeEnd: bytes(""),
      target: "value",
      result: "less",
      operand: bytes("0"),
    };
    expect(at.say(txn([compare], []))).toMatchObject({ succeeded: true });
    const sorted = at.machine.read(range("a", "c", { sortTarget: "value", sortOrder: "descend" })).advance(1e9);
    expect(sorted).toMatchObject({ reply: { rows: [{ key: bytes("b") }, { key: bytes("a") }] } });
    const frozen = at.machine.freeze({ onlyDirty: false });
    const pages = pagesOf(frozen);
    expect(load(pages, frozen.meta).revision).toBe(3);
    const loader = Machine.loader({ ...OPTIONS, checkValues: true });
    for (const { number, bytes: page } of pages) loader.page(number, page);
    expect(() => loader.finish(frozen.meta)).toThrow("has a value that cannot be decompressed");
    frozen.close();
  });
});
