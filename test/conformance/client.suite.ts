import { expect } from "vitest";
import type { Compare, CompareResult } from "../../node/contract/operations.ts";
import type { Feature } from "./apis/api.ts";
import { replyAt, text, type Trial, utf8 } from "./trial.ts";

/** A rule of the store that every API must follow. */
export interface Rule {
  readonly id: string;
  readonly rule: string;
  /** The rule is skipped for an API that lacks one of these. */
  readonly needs?: readonly Feature[];
  readonly run: (t: Trial) => Promise<void>;
}

type Row = readonly [id: string, rule: string, run: (t: Trial) => Promise<void>, needs?: readonly Feature[]];
const rules = (rows: readonly Row[]): readonly Rule[] =>
  rows.map(([id, rule, run, needs = []]) => ({ id, rule, run, needs }));

const PUT = rules([
  [
    "PUT1",
    "a put raises the revision by one, and returns it",
    async (t) => {
      const before = await t.revision();
      await t.put("k", "1");
      expect(await t.revision()).toBe(before + 1);
      expect((await t.get("k"))?.modRevision).toBe(before + 1);
    },
  ],
  [
    "PUT2",
    "a put of the same value still counts as a change",
    async (t) => {
      await t.put("k", "1");
      const before = await t.revision();
      await t.put("k", "1");
      expect(await t.get("k")).toMatchObject({ modRevision: before + 1, version: 2 });
    },
  ],
  [
    "PUT3",
    "the create revision stays while the key exists, and the version counts its changes",
    async (t) => {
      await t.put("k", "1");
      const created = (await t.get("k"))!.modRevision;
      await t.put("k", "2");
      await t.put("k", "3");
      expect(await t.get("k")).toMatchObject({ createRevision: created, modRevision: created + 2, version: 3 });
    },
  ],
  [
    "PUT4",
    "a key that is created again after a delete starts at version 1",
    async (t) => {
      await t.put("k", "1");
      await t.put("k", "2");
      await t.delete(t.one("k"));
      await t.put("k", "3");
      const row = (await t.get("k"))!;
      expect(row).toMatchObject({ version: 1, createRevision: row.modRevision });
    },
  ],
  [
    "PUT5",
    "a put returns the previous entry on request, and none for a new key",
    async (t) => {
      expect((await t.put("k", "1", { previous: true })).reply.previous).toBeUndefined();
      const { previous } = (await t.put("k", "2", { previous: true })).reply;
      expect([text(previous?.value), previous?.version]).toEqual(["1", 1]);
    },
  ],
  [
    "PUT6",
    "values are bytes: empty values, zero bytes and invalid UTF-8 are returned unchanged",
    async (t) => {
      const all = Uint8Array.from({ length: 256 }, (_, at) => at);
      for (const value of [new Uint8Array(0), Uint8Array.of(0), Uint8Array.of(0xff, 0xfe), all]) {
        await t.put("k", value);
        expect(Buffer.from((await t.get("k"))!.value)).toEqual(Buffer.from(value));
      }
    },
  ],
  [
    "PUT7",
    "keys are bytes too, and JavaScript's special names are ordinary keys [C58]",
    async (t) => {
      const special = ["__proto__", "constructor", "prototype", "toString", "hasOwnProperty"];
      for (const name of [...special, "a\0b", "\n", "é", "e\u0301", "%2e/../x", " "]) {
        await t.put(name, name);
        expect(text((await t.get(name))?.value)).toBe(name);
      }
      const key = Uint8Array.of(...t.key(""), 0xff, 0xc0, 0x80, 0);
      await t.request("put", { ...t.putOf("", "v"), key });
      expect((await t.range({ ...t.one(""), key })).reply.rows.map((row) => [...row.key])).toEqual([[...key]]);
      expect((await t.range(t.all)).reply.count).toBe(12);
    },
  ],
  [
    "PUT8",
    "an empty key is rejected",
    async (t) => {
      await t.rejects("CONCORD_KEY_EMPTY", t.request("put", { ...t.putOf("", "v"), key: utf8("") }));
    },
  ],
  [
    "PUT9",
    "a key of 1024 bytes is accepted, and one of 1025 is rejected",
    async (t) => {
      const key = (length: number): Uint8Array => Buffer.concat([t.key(""), Buffer.alloc(length, "k")], length);
      await t.request("put", { ...t.putOf("", "v"), key: key(1024) });
      await t.rejects("CONCORD_INVALID_ARGUMENT", t.request("put", { ...t.putOf("", "v"), key: key(1025) }));
    },
    ["key length"],
  ],
  [
    "PUT10",
    "a value just below 1.5 MiB is accepted, and one above it is rejected",
    async (t) => {
      await t.put("k", new Uint8Array(1_500_000));
      expect((await t.get("k"))?.value.length).toBe(1_500_000);
      await t.rejects("CONCORD_REQUEST_TOO_LARGE", t.put("k", new Uint8Array(1_572_865)));
      expect((await t.get("k"))?.version).toBe(1);
    },
  ],
  [
    "PUT11",
    "a put with a missing lease is rejected, and nothing is written",
    async (t) => {
      const before = await t.revision();
      await t.rejects("CONCORD_LEASE_NOT_FOUND", t.put("k", "v", { lease: 0x7000_0000_0000_0001n }));
      expect([await t.get("k"), await t.revision()]).toEqual([undefined, before]);
    },
  ],
  [
    "PUT12",
    "a put without a lease detaches the key from its lease",
    async (t) => {
      const lease = await t.lease();
      await t.put("k", "1", { lease });
      expect((await t.get("k"))?.lease).toBe(lease);
      await t.put("k", "2");
      expect((await t.get("k"))?.lease).toBe(0n);
    },
  ],
  [
    "PUT13",
    "a put may keep the key's value or its lease",
    async (t) => {
      const lease = await t.lease();
      await t.put("k", "1", { lease });
      await t.put("k", "2", { ignoreLease: true });
      expect(await t.get("k")).toMatchObject({ lease, version: 2 });
      await t.put("k", "", { ignoreValue: true });
      expect(text((await t.get("k"))?.value)).toBe("2");
    },
    ["keep value or lease"],
  ],
  [
    "PUT14",
    "keeping the value of a missing key, or both keeping and setting a value or lease, is rejected",
    async (t) => {
      await t.rejects("CONCORD_KEY_NOT_FOUND", t.put("k", "", { ignoreValue: true }));
      await t.rejects("CONCORD_VALUE_PROVIDED", t.put("k", "v", { ignoreValue: true }));
      await t.rejects("CONCORD_LEASE_PROVIDED", t.put("k", "v", { ignoreLease: true, lease: 5n }));
      expect(await t.get("k")).toBeUndefined();
    },
    ["keep value or lease"],
  ],
  [
    "PUT15",
    "a put's content type is returned with the key, and cleared by the next put",
    async (t) => {
      await t.put("k", "{}", { contentType: "application/json" });
      expect((await t.get("k"))?.contentType).toBe("application/json");
      await t.txn([], [t.putOf("k", "1")]);
      expect((await t.get("k"))?.contentType).toBeUndefined();
      for (const contentType of ["é", ""])
        await t.rejects("CONCORD_INVALID_ARGUMENT", t.txn([], [t.putOf("k", "1", { contentType })]));
    },
    ["content type"],
  ],
]);

/** A long value that compresses well. */
const LONG = "a value that says the same again and again; ".repeat(100);
const COMPRESS = { compress: true };

const COMPRESSION = rules([
  [
    "ZIP1",
    "a compressed value of any length is read back unchanged",
    async (t) => {
      const noise = Uint8Array.from({ length: 5000 }, (_, at) => (at * at * 2_654_435_761) >>> 24);
      for (const value of [utf8(LONG), utf8(LONG.repeat(50)), new Uint8Array(1_000_000), noise, utf8("v"), utf8("")]) {
        await t.put("k", value, {}, COMPRESS);
        expect(Buffer.from((await t.get("k"))!.value).equals(value)).toBe(true);
      }
      await t.put("a", LONG, {}, COMPRESS);
      await t.put("b", LONG, {}, { compress: false });
      const { rows } = (await t.range(t.all)).reply;
      expect(rows.map((row) => [t.name(row), text(row.value)])).toEqual([
        ["a", LONG],
        ["b", LONG],
        ["k", ""],
      ]);
      expect((await t.range(t.one("a"), { keysOnly: true })).reply.rows[0]?.value).toHaveLength(0);
    },
  ],
  [
    "ZIP2",
    "previous values and the results of a txn are decompressed too",
    async (t) => {
      await t.put("k", `${LONG}1`, {}, COMPRESS);
      const { previous } = (await t.put("k", `${LONG}2`, { previous: true }, COMPRESS)).reply;
      expect(text(previous?.value)).toBe(`${LONG}1`);
      const inner = { type: "txn", compares: [], success: [t.rangeOf(t.one("k"))], failure: [] } as const;
      const response = await t.txn(
        [],
        [t.putOf("other", `${LONG}3`), inner, t.deleteOf(t.one("k"), true)],
        [],
        COMPRESS,
      );
      const [read] = replyAt(response, 1).replies;
      expect([text(read?.rows[0]?.value), text(replyAt(response, 2).previous[0]?.value)]).toEqual([
        `${LONG}2`,
        `${LONG}2`,
      ]);
      const { previous: deleted } = (await t.delete(t.all, true)).reply;
      expect(deleted.map((row) => text(row.value))).toEqual([`${LONG}3`]);
    },
  ],
  [
    "ZIP3",
    "comparisons use the original value, whether or not the operand is compressed",
    async (t) => {
      await t.put("k", `${LONG}2`, {}, COMPRESS);
      const operands = [`${LONG}1`, `${LONG}2`, `${LONG}3`, `${LONG}22`, LONG, "z"];
      const outcomes = { equal: "010000", notEqual: "101111", greater: "100010", less: "001101" };
      for (const [result, expected] of Object.entries(outcomes) as [CompareResult, string][]) {
        const held = operands.map((each) => t.holds({ ...t.one("k"), target: "value", result, operand: utf8(each) }));
        expect((await Promise.all(held)).map(Number).join(""), result).toBe(expected);
      }
    },
  ],
  [
    "ZIP4",
    "sorting uses the original value",
    async (t) => {
      for (const [at, end] of ["3", "1", "4", "2"].entries())
        await t.put(end, LONG + end, {}, { compress: at % 2 === 0 });
      await t.put("5", "b", {}, COMPRESS);
      const names = async (sortOrder: "ascend" | "descend"): Promise<unknown> =>
        t.names((await t.range(t.all, { sortTarget: "value", sortOrder, limit: 4 })).reply.rows);
      expect([await names("ascend"), await names("descend")]).toEqual([
        ["1", "2", "3", "4"],
        ["5", "4", "3", "2"],
      ]);
    },
    ["sort"],
  ],
  [
    "ZIP5",
    "a watch delivers the original values, in the order of the changes",
    async (t) => {
      const base = await t.revision();
      const watch = await t.watch(t.all, { previous: true });
      for (let at = 1; at <= 20; at += 1) await t.put("k", at % 3 === 0 ? `${at}` : `${LONG}${at}`, {}, COMPRESS);
      const value = (at: number): string => (at % 3 === 0 ? `${at}` : `${LONG}${at}`);
      const expected = Array.from({ length: 20 }, (_, before) => {
        const previous = before === 0 ? "" : ` (${value(before)})`;
        return `${before + 1} put k ${value(before + 1)}${previous}`;
      });
      expect(await watch.take(20, base)).toEqual(expected);
      watch.cancel();
      const again = await t.watch(t.all, { startRevision: base + 1 });
      expect(await again.take(1, base)).toEqual([`1 put k ${value(1)}`]);
      again.cancel();
    },
  ],
  [
    "ZIP6",
    "the history of a key has the original values",
    async (t) => {
      for (const value of [`${LONG}1`, `${LONG}2`]) await t.put("k", value, {}, COMPRESS);
      const history = { type: "history", key: t.key("k"), fromRevision: 0, toRevision: 0, limit: 0 } as const;
      const { rows } = (await t.request("history", history)).reply;
      expect(rows.map(({ value }) => text(value))).toEqual([`${LONG}2`, `${LONG}1`]);
    },
    ["history"],
  ],
  [
    "ZIP7",
    "retries with an idempotency key match even if they differ in compression",
    async (t) => {
      const idempotencyKey = t.key("key");
      const write = (compress: boolean | undefined) =>
        t.txn([], [t.putOf("k", LONG, { previous: true })], [], {
          idempotencyKey,
          ...(compress === undefined ? {} : { compress }),
        });
      await t.put("k", `${LONG}0`, {}, COMPRESS);
      const first = await write(true);
      for (const again of [await write(false), await write(undefined)]) {
        expect(again.revision).toBe(first.revision);
        expect(text((replyAt(again, 0).previous as unknown as { readonly value: Uint8Array }).value)).toBe(`${LONG}0`);
      }
      expect((await t.get("k"))?.version).toBe(2);
    },
  ],
]);

const DELETE = rules([
  [
    "DEL1",
    "a delete counts the deleted keys, and raises the revision by one",
    async (t) => {
      for (const name of ["a", "b", "c"]) await t.put(name, name);
      const before = await t.revision();
      expect((await t.delete(t.all)).reply.deleted).toBe(3);
      expect([await t.revision(), (await t.range(t.all)).reply.count]).toEqual([before + 1, 0]);
    },
  ],
  [
    "DEL2",
    "a delete that matches nothing does not raise the revision",
    async (t) => {
      const before = await t.revision();
      expect((await t.delete(t.all)).reply).toMatchObject({ deleted: 0, previous: [] });
      expect(await t.revision()).toBe(before);
    },
  ],
  [
    "DEL3",
    "a delete returns the deleted entries on request, in key order",
    async (t) => {
      for (const name of ["b", "a"]) await t.put(name, name.toUpperCase());
      const { previous } = (await t.delete(t.all, true)).reply;
      expect(previous.map((row) => text(row.value))).toEqual(["A", "B"]);
    },
  ],
  [
    "DEL4",
    "a range that ends before it begins deletes nothing",
    async (t) => {
      await t.put("b", "1");
      expect((await t.delete({ key: t.key("c"), rangeEnd: t.key("a") })).reply.deleted).toBe(0);
    },
  ],
  [
    "DEL5",
    "the end of a range is exclusive",
    async (t) => {
      for (const name of ["a", "b", "c"]) await t.put(name, name);
      await t.delete({ key: t.key("a"), rangeEnd: t.key("c") });
      expect(t.names((await t.range(t.all)).reply.rows)).toEqual(["c"]);
    },
  ],
  [
    "DEL6",
    "an empty key is rejected",
    async (t) => {
      await t.rejects("CONCORD_KEY_EMPTY", t.delete({ key: utf8(""), rangeEnd: utf8("") }));
    },
  ],
]);

const RANGE = rules([
  [
    "RNG1",
    "a missing key gives an empty result, not an error",
    async (t) => {
      expect((await t.range(t.one("k"))).reply).toMatchObject({ rows: [], count: 0, more: false });
    },
  ],
  [
    "RNG2",
    "entries are returned in the byte order of their keys",
    async (t) => {
      for (const name of ["b", "a\u00ff", "aa", "a", "\u{1f600}", "Z"]) await t.put(name, "v");
      expect(t.names((await t.range(t.all)).reply.rows)).toEqual(["Z", "a", "aa", "aÿ", "b", "😀"]);
    },
  ],
  [
    "RNG3",
    "count covers the whole range, limit bounds the results, and more reports that some remain",
    async (t) => {
      for (const name of ["a", "b", "c"]) await t.put(name, name);
      const { rows, count, more } = (await t.range(t.all, { limit: 2 })).reply;
      expect([t.names(rows), count, more]).toEqual([["a", "b"], 3, true]);
      expect((await t.range(t.all, { limit: 3 })).reply).toMatchObject({ count: 3, more: false });
    },
  ],
  [
    "RNG4",
    "a keys-only range has no values",
    async (t) => {
      await t.put("a", "1");
      const [row] = (await t.range(t.all, { keysOnly: true })).reply.rows;
      expect([t.name(row), row?.value.length, row?.version]).toEqual(["a", 0, 1]);
    },
  ],
  [
    "RNG5",
    "a range end of one zero byte selects everything from the key on",
    async (t) => {
      for (const name of ["a", "b"]) await t.put(name, name);
      const { rows } = (await t.range({ key: t.key("b"), rangeEnd: Uint8Array.of(0) }, { limit: 1 })).reply;
      expect(t.names(rows)).toEqual(["b"]);
    },
  ],
  [
    "RNG6",
    "pages at one revision are complete despite concurrent writes",
    async (t) => {
      for (const name of ["a", "b", "c", "d"]) await t.put(name, name);
      const revision = await t.revision();
      const seen: (string | undefined)[] = [];
      for (let key = t.all.key; ;) {
        const { rows, more } = (await t.range({ ...t.all, key }, { limit: 1, revision })).reply;
        seen.push(...t.names(rows));
        await t.put(`b${seen.length}`, "new");
        await t.delete(t.one("c"));
        if (!more) break;
        key = Buffer.concat([rows.at(-1)!.key, Uint8Array.of(0)]);
      }
      expect(seen).toEqual(["a", "b", "c", "d"]);
    },
  ],
  [
    "RNG7",
    "sorting applies before the limit, for every sort target",
    async (t) => {
      await t.put("a", "2");
      await t.put("b", "3");
      await t.put("c", "1");
      await t.put("a", "2");
      const first = async (flags: object): Promise<string | undefined> =>
        t.name((await t.range(t.all, { limit: 1, ...flags })).reply.rows[0]);
      expect(await first({ sortTarget: "value", sortOrder: "descend" })).toBe("b");
      expect(await first({ sortTarget: "value", sortOrder: "ascend" })).toBe("c");
      expect(await first({ sortTarget: "create", sortOrder: "descend" })).toBe("c");
      expect(await first({ sortTarget: "mod", sortOrder: "descend" })).toBe("a");
      expect(await first({ sortTarget: "version", sortOrder: "descend" })).toBe("a");
      expect(await first({ sortTarget: "key", sortOrder: "descend" })).toBe("c");
      const { rows, count, more } = (await t.range(t.all, { limit: 2, sortTarget: "value" })).reply;
      expect([t.names(rows), count, more]).toEqual([["c", "a"], 3, true]);
    },
    ["sort"],
  ],
  [
    "RNG8",
    "the default order is ascending when the sort target is not the key",
    async (t) => {
      for (const [name, value] of [
        ["a", "3"],
        ["b", "1"],
        ["c", "2"],
      ] as const)
        await t.put(name, value);
      const { rows } = (await t.range(t.all, { sortTarget: "value" })).reply;
      expect(t.names(rows)).toEqual(["b", "c", "a"]);
    },
    ["sort"],
  ],
  [
    "RNG9",
    "revision filters select entries, but do not affect the count",
    async (t) => {
      for (const name of ["a", "b", "c"]) await t.put(name, name);
      const b = (await t.get("b"))!.modRevision;
      const found = async (flags: object): Promise<unknown> => {
        const { rows, count } = (await t.range(t.all, flags)).reply;
        return [t.names(rows), count];
      };
      expect(await found({ minModRevision: b })).toEqual([["b", "c"], 3]);
      expect(await found({ maxModRevision: b })).toEqual([["a", "b"], 3]);
      expect(await found({ minCreateRevision: b + 1 })).toEqual([["c"], 3]);
      expect(await found({ maxCreateRevision: b - 1 })).toEqual([["a"], 3]);
    },
    ["revision filters"],
  ],
  [
    "RNG10",
    "a range can return only its count",
    async (t) => {
      for (const name of ["a", "b", "c"]) await t.put(name, name);
      expect((await t.range(t.all, { countOnly: true, limit: 1 })).reply).toMatchObject({ rows: [], count: 3 });
    },
    ["count only"],
  ],
  [
    "RNG11",
    "an empty key is rejected",
    async (t) => {
      await t.rejects("CONCORD_KEY_EMPTY", t.range({ key: utf8(""), rangeEnd: utf8("") }));
    },
  ],
]);

const HISTORY = rules([
  [
    "HIS1",
    "a read at an earlier revision shows the store as it was",
    async (t) => {
      await t.put("a", "1");
      const then = await t.revision();
      await t.put("a", "2");
      await t.put("b", "1");
      await t.delete(t.one("a"));
      const { rows, count } = (await t.range(t.all, { revision: then })).reply;
      expect([t.names(rows), text(rows[0]?.value), count]).toEqual([["a"], "1", 1]);
      expect((await t.range(t.all, { revision: then + 2 })).reply.count).toBe(2);
      await t.put("a", "3");
      const row = await t.get("a", { revision: then + 1 });
      expect(row).toMatchObject({ createRevision: then, modRevision: then + 1, version: 2 });
      expect(await t.get("a", { revision: then + 3 })).toBeUndefined();
    },
  ],
  [
    "HIS2",
    "a read at a future revision is rejected",
    async (t) => {
      await t.rejects("CONCORD_FUTURE_REVISION", t.range(t.all, { revision: (await t.revision()) + 1000 }));
    },
  ],
  [
    "HIS3",
    "after a compaction, reads before its revision are rejected, and reads at it succeed",
    async (t) => {
      await t.put("a", "1");
      await t.put("a", "2");
      const at = await t.revision();
      await t.put("a", "3");
      await t.request("compact", { type: "compact", revision: at });
      expect(text((await t.get("a", { revision: at }))?.value)).toBe("2");
      await t.rejects("CONCORD_COMPACTED", t.range(t.all, { revision: at - 1 }));
      expect(text((await t.get("a"))?.value)).toBe("3");
    },
  ],
  [
    "HIS4",
    "a compaction keeps the latest value of every existing key, and drops deleted keys",
    async (t) => {
      await t.put("a", "1");
      await t.put("b", "1");
      await t.delete(t.one("b"));
      const at = await t.revision();
      await t.request("compact", { type: "compact", revision: at });
      expect(t.names((await t.range(t.all, { revision: at })).reply.rows)).toEqual(["a"]);
    },
  ],
  [
    "HIS5",
    "a compaction at a future or already compacted revision is rejected",
    async (t) => {
      await t.put("a", "1");
      const at = await t.revision();
      await t.rejects("CONCORD_FUTURE_REVISION", t.request("compact", { type: "compact", revision: at + 1000 }));
      await t.request("compact", { type: "compact", revision: at });
      await t.rejects("CONCORD_COMPACTED", t.request("compact", { type: "compact", revision: at }));
      expect(await t.revision()).toBe(at);
    },
  ],
  [
    "HIS6",
    "the history of a key lists its changes, including deletes, newest first",
    async (t) => {
      const { revision: first } = await t.put("k", "1");
      await t.put("other", "x");
      await t.put("k", "2");
      const { revision } = await t.delete(t.one("k"));
      const history = { type: "history", key: t.key("k"), fromRevision: 0, toRevision: 0, limit: 0 } as const;
      const page = async (bounds: object): Promise<unknown> => {
        const { rows, more } = (await t.request("history", { ...history, ...bounds })).reply;
        return [rows.map((row) => `${row.modRevision - first} v${row.version} ${text(row.value)}`), more];
      };
      expect(await page({})).toEqual([["3 v0 ", "2 v2 2", "0 v1 1"], false]);
      expect(await page({ limit: 1, toRevision: revision - 1 })).toEqual([["2 v2 2"], true]);
      await t.request("compact", { type: "compact", revision });
      await t.rejects("CONCORD_COMPACTED", page({ fromRevision: first }));
    },
    ["history"],
  ],
]);

const TXN = rules([
  [
    "TXN1",
    "a txn applies all of one branch at one revision",
    async (t) => {
      const before = await t.revision();
      const response = await t.txn([], [t.putOf("a", "1"), t.putOf("b", "2")], [t.putOf("c", "3")]);
      expect([response.reply.succeeded, response.revision]).toEqual([true, before + 1]);
      const { rows } = (await t.range(t.all)).reply;
      expect(rows.map(({ modRevision }) => modRevision)).toEqual([before + 1, before + 1]);
    },
  ],
  [
    "TXN2",
    "the failure branch runs when a comparison fails",
    async (t) => {
      await t.put("a", "1");
      const absent = { ...t.one("a"), target: "create", result: "equal", operand: 0 } as const;
      const response = await t.txn([absent], [t.putOf("b", "1")], [t.rangeOf(t.one("a"))]);
      expect(response.reply.succeeded).toBe(false);
      expect(replyAt(response, 0).rows).toHaveLength(1);
      expect(await t.get("b")).toBeUndefined();
    },
  ],
  [
    "TXN3",
    "a txn that writes nothing does not raise the revision",
    async (t) => {
      const before = await t.revision();
      const never = { ...t.one("a"), target: "version", result: "greater", operand: 5 } as const;
      await t.txn([never], [t.putOf("a", "1")]);
      await t.txn([], [t.rangeOf(t.all), t.deleteOf(t.all)]);
      await t.txn([], [t.rangeOf(t.all)]);
      await t.txn([], []);
      expect(await t.revision()).toBe(before);
    },
  ],
  [
    "TXN4",
    "comparisons see the state before the txn, and reads see its earlier writes",
    async (t) => {
      const absent = { ...t.one("a"), target: "version", result: "equal", operand: 0 } as const;
      const response = await t.txn([absent], [t.putOf("a", "1"), t.rangeOf(t.one("a")), t.putOf("b", "2")]);
      expect(text(replyAt(response, 1).rows[0]?.value)).toBe("1");
    },
  ],
  [
    "TXN5",
    "comparisons of a nested txn see the state before the outer txn",
    async (t) => {
      const inner = {
        type: "txn",
        compares: [{ ...t.one("a"), target: "version", result: "equal", operand: 0 }],
        success: [t.putOf("inner", "before")],
        failure: [t.putOf("inner", "after")],
      } as const;
      const response = await t.txn([], [t.putOf("a", "1"), inner]);
      expect(replyAt(response, 1).succeeded).toBe(true);
      expect(text((await t.get("inner"))?.value)).toBe("before");
    },
  ],
  [
    "TXN6",
    "a branch that puts a key twice, or puts and deletes it, is rejected",
    async (t) => {
      await t.rejects("CONCORD_DUPLICATE_KEY", t.txn([], [t.putOf("a", "1"), t.putOf("a", "2")]));
      await t.rejects("CONCORD_DUPLICATE_KEY", t.txn([], [t.putOf("a", "1"), t.deleteOf(t.all)]));
      await t.rejects("CONCORD_DUPLICATE_KEY", t.txn([], [], [t.putOf("a", "1"), t.putOf("a", "2")]));
      expect((await t.range(t.all)).reply.count).toBe(0);
    },
  ],
  [
    "TXN7",
    "a key may be put in both branches",
    async (t) => {
      await t.txn([], [t.putOf("a", "yes")], [t.putOf("a", "no")]);
      expect(text((await t.get("a"))?.value)).toBe("yes");
    },
  ],
  [
    "TXN8",
    "an operation that fails rolls back the whole txn",
    async (t) => {
      const before = await t.revision();
      await t.rejects("CONCORD_LEASE_NOT_FOUND", t.txn([], [t.putOf("a", "1"), t.putOf("b", "2", { lease: 99n })]));
      const future = t.rangeOf(t.all, { revision: before + 1000 });
      await t.rejects("CONCORD_FUTURE_REVISION", t.txn([], [t.putOf("a", "1"), future]));
      expect([(await t.range(t.all)).reply.count, await t.revision()]).toEqual([0, before]);
    },
  ],
  [
    "TXN9",
    "the branch that does not run may contain an operation that would fail",
    async (t) => {
      const response = await t.txn([], [t.putOf("a", "1")], [t.putOf("b", "2", { lease: 99n })]);
      expect(response.reply.succeeded).toBe(true);
    },
  ],
  [
    "TXN10",
    "a branch with 128 operations is accepted",
    async (t) => {
      const before = await t.revision();
      await t.txn(
        [],
        Array.from({ length: 128 }, (_, at) => t.putOf(`k${at}`, "v")),
      );
      expect([(await t.range(t.all)).reply.count, await t.revision()]).toEqual([128, before + 1]);
    },
  ],
  [
    "TXN11",
    "a watch delivers all changes of a txn before those of the next revision",
    async (t) => {
      const watch = await t.watch(t.all);
      const base = await t.revision();
      await t.txn([], [t.putOf("b", "1"), t.putOf("a", "2")]);
      await t.put("c", "3");
      expect((await watch.take(3, base)).sort()).toEqual(["1 put a 2", "1 put b 1", "2 put c 3"]);
      watch.cancel();
    },
  ],
  [
    "TXN12",
    "a delete inside a txn returns the same count and entries as one outside",
    async (t) => {
      await t.put("a", "1");
      const response = await t.txn([], [t.deleteOf(t.one("a"), true), t.putOf("b", "2", { previous: true })]);
      expect(replyAt(response, 0).deleted).toBe(1);
      expect(text(replyAt(response, 0).previous[0]?.value)).toBe("1");
    },
  ],
  [
    "TXN13",
    "an empty key in a comparison is rejected",
    async (t) => {
      const compare = { key: utf8(""), rangeEnd: utf8(""), target: "version", result: "equal", operand: 0 } as const;
      await t.rejects("CONCORD_KEY_EMPTY", t.txn([compare], []));
    },
  ],
]);

type Target = Exclude<Compare["target"], "count">;
/** Returns operands below, at and above the target's value for the key `k`. */
async function around(
  t: Trial,
  target: Target,
): Promise<readonly [below: Compare["operand"], at: Compare["operand"], above: Compare["operand"]]> {
  const row = (await t.get("k"))!;
  if (target === "value") return [utf8("1"), utf8("2"), utf8("3")];
  if (target === "lease") return [row.lease - 1n, row.lease, row.lease + 1n];
  const number = { version: row.version, create: row.createRevision, mod: row.modRevision }[target];
  return [number - 1, number, number + 1];
}

const TARGETS: readonly Target[] = ["version", "create", "mod", "value", "lease"];
const COMPARE: readonly Rule[] = [
  ...TARGETS.map((target, at) => ({
    id: `CMP${at + 1}`,
    rule: `the ${target} of a key can be compared with equal, not equal, greater and less`,
    run: async (t: Trial) => {
      await t.put("k", "1");
      await t.put("k", "2", { lease: await t.lease(60, 0x5000_0000_0000_0000n + BigInt(at)) });
      const operands = await around(t, target);
      const held = async (result: CompareResult): Promise<boolean[]> => {
        const outcomes: boolean[] = [];
        for (const operand of operands)
          outcomes.push(await t.holds({ ...t.one("k"), target, result, operand } as Compare));
        return outcomes;
      };
      expect(await held("equal")).toEqual([false, true, false]);
      expect(await held("notEqual")).toEqual([true, false, true]);
      expect(await held("greater")).toEqual([true, false, false]);
      expect(await held("less")).toEqual([false, false, true]);
    },
  })),
  ...rules([
    [
      "CMP6",
      "a missing key has version and revisions 0",
      async (t) => {
        for (const target of ["version", "create", "mod"] as const) {
          expect(await t.holds({ ...t.one("k"), target, result: "equal", operand: 0 })).toBe(true);
          expect(await t.holds({ ...t.one("k"), target, result: "less", operand: 1 })).toBe(true);
          expect(await t.holds({ ...t.one("k"), target, result: "notEqual", operand: 0 })).toBe(false);
        }
        expect(await t.holds({ ...t.one("k"), target: "lease", result: "equal", operand: 0n })).toBe(true);
      },
    ],
    [
      "CMP7",
      "every comparison with the value of a missing key fails, even not equal",
      async (t) => {
        for (const result of ["equal", "notEqual", "greater", "less"] as const)
          expect(await t.holds({ ...t.one("k"), target: "value", result, operand: utf8("") })).toBe(false);
      },
    ],
    [
      "CMP8",
      "values are compared as bytes",
      async (t) => {
        await t.put("k", Uint8Array.of(0x80));
        expect(
          await t.holds({ ...t.one("k"), target: "value", result: "greater", operand: Uint8Array.of(0x7f, 0xff) }),
        ).toBe(true);
        expect(await t.holds({ ...t.one("k"), target: "value", result: "less", operand: Uint8Array.of(0x80, 0) })).toBe(
          true,
        );
      },
    ],
    [
      "CMP9",
      "a comparison of a range holds if it holds for each of its keys",
      async (t) => {
        await t.put("a", "x");
        await t.put("b", "x");
        const compare = { ...t.all, target: "value", result: "equal", operand: utf8("x") } as const;
        expect(await t.holds(compare)).toBe(true);
        await t.put("c", "y");
        expect(await t.holds(compare)).toBe(false);
        expect(await t.holds({ ...t.all, target: "version", result: "equal", operand: 1 })).toBe(true);
      },
    ],
    [
      "CMP10",
      "all comparisons of a txn must hold",
      async (t) => {
        await t.put("a", "1");
        const yes = { ...t.one("a"), target: "version", result: "equal", operand: 1 } as const;
        const no = { ...t.one("a"), target: "version", result: "equal", operand: 2 } as const;
        expect((await t.txn([yes, no], [])).reply.succeeded).toBe(false);
        expect((await t.txn([yes, yes], [])).reply.succeeded).toBe(true);
      },
    ],
  ]),
];

const LEASE = rules([
  [
    "LEA1",
    "a lease's id is chosen by the store or by the caller",
    async (t) => {
      const chosen = await t.lease();
      expect(chosen).toBeGreaterThan(0n);
      expect(await t.lease(60, 0x6000_0000_0000_0001n)).toBe(0x6000_0000_0000_0001n);
      const { ids } = (await t.request("leases", { type: "leases" })).reply;
      expect(ids).toEqual(expect.arrayContaining([chosen, 0x6000_0000_0000_0001n]));
    },
  ],
  [
    "LEA2",
    "an id that is in use is rejected",
    async (t) => {
      const id = await t.lease();
      await t.rejects("CONCORD_LEASE_EXISTS", t.lease(60, id));
    },
  ],
  [
    "LEA3",
    "a TTL that is too short is raised to 2 seconds, and one that is too long is rejected",
    async (t) => {
      expect((await t.request("leaseGrant", { type: "leaseGrant", id: 0n, ttlSeconds: 1 })).reply.ttlSeconds).toBe(2);
      await t.rejects("CONCORD_LEASE_TTL_TOO_LARGE", t.lease(9_000_000_001));
    },
  ],
  [
    "LEA4",
    "revoking a lease deletes its keys at one revision, in key order",
    async (t) => {
      const lease = await t.lease();
      await t.put("b", "1", { lease });
      await t.put("a", "1", { lease });
      await t.put("c", "1");
      const base = await t.revision();
      const watch = await t.watch(t.all);
      await t.request("leaseRevoke", { type: "leaseRevoke", id: lease });
      expect(await watch.take(2, base)).toEqual(["1 delete a", "1 delete b"]);
      expect(t.names((await t.range(t.all)).reply.rows)).toEqual(["c"]);
      watch.cancel();
    },
  ],
  [
    "LEA5",
    "a revocation reports how many keys it deleted",
    async (t) => {
      const lease = await t.lease();
      await t.put("a", "1", { lease });
      expect((await t.request("leaseRevoke", { type: "leaseRevoke", id: lease })).reply.deleted).toBe(1);
    },
    ["count of revoked keys"],
  ],
  [
    "LEA6",
    "revoking a lease without keys does not raise the revision",
    async (t) => {
      const lease = await t.lease();
      const before = await t.revision();
      await t.request("leaseRevoke", { type: "leaseRevoke", id: lease });
      expect(await t.revision()).toBe(before);
    },
  ],
  [
    "LEA7",
    "revoking a missing lease is rejected",
    async (t) => {
      await t.rejects("CONCORD_LEASE_NOT_FOUND", t.request("leaseRevoke", { type: "leaseRevoke", id: 77n }));
    },
  ],
  [
    "LEA8",
    "renewing a missing lease returns a TTL of 0, not an error",
    async (t) => {
      const lease = await t.lease();
      expect(
        (await t.request("leaseKeepAlive", { type: "leaseKeepAlive", id: lease })).reply.ttlSeconds,
      ).toBeGreaterThan(0);
      await t.request("leaseRevoke", { type: "leaseRevoke", id: lease });
      expect((await t.request("leaseKeepAlive", { type: "leaseKeepAlive", id: lease })).reply.ttlSeconds).toBe(0);
    },
  ],
  [
    "LEA9",
    "a lease reports its granted TTL, its remaining TTL, and its keys in order",
    async (t) => {
      const lease = await t.lease(1000);
      for (const name of ["b", "a"]) await t.put(name, "1", { lease });
      const { reply } = await t.request("leaseTimeToLive", { type: "leaseTimeToLive", id: lease, keys: true });
      expect(reply).toMatchObject({ grantedSeconds: 1000 });
      expect(reply.ttlSeconds).toBeGreaterThan(0);
      expect(reply.ttlSeconds).toBeLessThanOrEqual(1000);
      expect(reply.keys.map(text)).toEqual([text(t.key("a")), text(t.key("b"))]);
    },
  ],
  [
    "LEA10",
    "a missing lease has no TTL",
    async (t) => {
      const { reply } = await t.request("leaseTimeToLive", { type: "leaseTimeToLive", id: 77n, keys: false });
      expect(reply.ttlSeconds).toBeUndefined();
    },
  ],
  [
    "LEA11",
    "a lease that is not renewed expires, and its keys are deleted",
    async (t) => {
      const watch = await t.watch(t.all);
      await t.put("k", "1", { lease: await t.lease(1) });
      expect((await watch.take(2)).map((line) => line.split(" ")[1])).toEqual(["put", "delete"]);
      expect(await t.get("k")).toBeUndefined();
      watch.cancel();
    },
  ],
  [
    "LEA12",
    "a key that moved to another lease survives the revocation of the first",
    async (t) => {
      const [first, second] = [await t.lease(), await t.lease()];
      await t.put("k", "1", { lease: first });
      await t.put("k", "2", { lease: second });
      await t.request("leaseRevoke", { type: "leaseRevoke", id: first });
      expect((await t.get("k"))?.lease).toBe(second);
    },
  ],
]);

const TTL = rules([
  [
    "TTL1",
    "a key with a TTL reports the remaining time, and is deleted when it expires",
    async (t) => {
      const watch = await t.watch(t.all);
      await t.put("k", "1", { ttlMs: 2_000_000 });
      const { ttlMs = 0 } = (await t.get("k")) ?? {};
      expect(ttlMs).toBeGreaterThan(1_000_000);
      expect(ttlMs).toBeLessThanOrEqual(2_000_000);
      await t.put("k", "2", { ttlMs: 100 });
      expect((await watch.take(3)).map((line) => line.split(" ")[1])).toEqual(["put", "put", "delete"]);
      watch.cancel();
    },
    ["key TTL"],
  ],
  [
    "TTL2",
    "a put without a TTL removes the expiry",
    async (t) => {
      await t.put("k", "1", { ttlMs: 100_000 });
      await t.put("k", "2");
      expect((await t.get("k"))?.ttlMs).toBeUndefined();
    },
    ["key TTL"],
  ],
  [
    "TTL3",
    "a touch resets the TTL without creating a revision or a version",
    async (t) => {
      await t.put("k", "1", { ttlMs: 1_000_000 });
      const before = await t.get("k");
      const revision = await t.revision();
      const touched = await t.request("touch", { type: "touch", key: t.key("k"), ttlMs: 5_000_000 });
      expect(touched.reply.touched).toBe(true);
      const after = await t.get("k");
      expect([after?.modRevision, after?.version, await t.revision()]).toEqual([before?.modRevision, 1, revision]);
      expect(after?.ttlMs).toBeGreaterThan(1_000_000);
    },
    ["key TTL"],
  ],
  [
    "TTL4",
    "a touch with a TTL of 0 removes the expiry",
    async (t) => {
      await t.put("k", "1", { ttlMs: 1_000_000 });
      await t.request("touch", { type: "touch", key: t.key("k"), ttlMs: 0 });
      expect((await t.get("k"))?.ttlMs).toBeUndefined();
    },
    ["key TTL"],
  ],
  [
    "TTL5",
    "a touch of a missing key has no effect",
    async (t) => {
      expect((await t.request("touch", { type: "touch", key: t.key("k"), ttlMs: 1000 })).reply.touched).toBe(false);
      expect(await t.get("k")).toBeUndefined();
    },
    ["key TTL"],
  ],
  [
    "TTL6",
    "a put with a TTL of 0 is rejected",
    async (t) => {
      await t.rejects("CONCORD_INVALID_ARGUMENT", t.put("k", "1", { ttlMs: 0 }));
      expect(await t.get("k")).toBeUndefined();
    },
    ["key TTL"],
  ],
]);

const WATCH = rules([
  [
    "WAT1",
    "a watch delivers every change after its start, in order",
    async (t) => {
      await t.put("k", "0");
      const base = await t.revision();
      const watch = await t.watch(t.one("k"));
      await t.put("k", "1");
      await t.delete(t.one("k"));
      await t.put("k", "2");
      expect(await watch.take(3, base)).toEqual(["1 put k 1", "2 delete k", "3 put k 2"]);
      watch.cancel();
    },
  ],
  [
    "WAT2",
    "a watch from an earlier revision delivers each change since then once",
    async (t) => {
      const base = await t.revision();
      for (const value of ["1", "2", "3"]) await t.put("k", value);
      const watch = await t.watch(t.all, { startRevision: base + 2 });
      await t.put("k", "4");
      expect(await watch.take(3, base)).toEqual(["2 put k 2", "3 put k 3", "4 put k 4"]);
      watch.cancel();
    },
  ],
  [
    "WAT3",
    "a watch that resumes where another one stopped misses nothing",
    async (t) => {
      const base = await t.revision();
      const first = await t.watch(t.all);
      for (const value of ["1", "2"]) await t.put("k", value);
      expect(await first.take(1, base)).toEqual(["1 put k 1"]);
      first.cancel();
      await t.put("k", "3");
      const second = await t.watch(t.all, { startRevision: base + 2 });
      expect(await second.take(2, base)).toEqual(["2 put k 2", "3 put k 3"]);
      second.cancel();
    },
  ],
  [
    "WAT4",
    "a watch of a prefix delivers only its keys",
    async (t) => {
      const base = await t.revision();
      const watch = await t.watch({ key: t.key("in/"), rangeEnd: t.key("in0") });
      await t.put("in", "1");
      await t.put("in/a", "2");
      await t.put("in0", "3");
      await t.put("in/b", "4");
      expect(await watch.take(2, base)).toEqual(["2 put in/a 2", "4 put in/b 4"]);
      watch.cancel();
    },
  ],
  [
    "WAT5",
    "a watch includes the previous value on request, and none for a new key",
    async (t) => {
      const base = await t.revision();
      const watch = await t.watch(t.all, { previous: true });
      await t.put("k", "1");
      await t.put("k", "2");
      await t.delete(t.one("k"));
      await t.put("k", "3");
      for (const each of [watch, await t.watch(t.all, { previous: true, startRevision: base + 1 })]) {
        expect(await each.take(4, base)).toEqual(["1 put k 1", "2 put k 2 (1)", "3 delete k (2)", "4 put k 3"]);
        each.cancel();
      }
    },
  ],
  [
    "WAT6",
    "puts or deletes can be filtered out",
    async (t) => {
      const base = await t.revision();
      const deletes = await t.watch(t.all, { filterPut: true, previous: true });
      const puts = await t.watch(t.all, { filterDelete: true });
      await t.put("k", "1");
      await t.delete(t.one("k"));
      await t.put("k", "2");
      expect(await deletes.take(1, base)).toEqual(["2 delete k (1)"]);
      expect(await puts.take(2, base)).toEqual(["1 put k 1", "3 put k 2"]);
      const past = await t.watch(t.all, { filterPut: true, startRevision: base + 1 });
      expect(await past.take(1, base)).toEqual(["2 delete k"]);
      for (const watch of [deletes, puts, past]) watch.cancel();
    },
  ],
  [
    "WAT7",
    "a watch from a future revision delivers nothing earlier",
    async (t) => {
      const base = await t.revision();
      const watch = await t.watch(t.all, { startRevision: base + 3 });
      for (const value of ["1", "2", "3"]) await t.put("k", value);
      expect(await watch.take(1, base)).toEqual(["3 put k 3"]);
      watch.cancel();
    },
  ],
  [
    "WAT8",
    "a watch from before the compaction fails with the compaction revision, and one from there succeeds",
    async (t) => {
      await t.put("k", "1");
      await t.put("k", "2");
      const at = await t.revision();
      await t.put("k", "3");
      await t.request("compact", { type: "compact", revision: at });
      const below = await t.watch(t.all, { startRevision: at - 1 });
      const error = await t.rejects("CONCORD_COMPACTED", below.next());
      expect(error.details["compactRevision"]).toBe(at);
      const from = await t.watch(t.all, { startRevision: at });
      expect(await from.take(2, at)).toEqual(["0 put k 2", "1 put k 3"]);
      from.cancel();
    },
  ],
  [
    "WAT9",
    "a change has the entry's new revisions and version",
    async (t) => {
      const watch = await t.watch(t.all);
      const base = await t.revision();
      await t.put("k", "1");
      await t.put("k", "2");
      await watch.next();
      expect((await watch.next()).row).toMatchObject({ createRevision: base + 1, modRevision: base + 2, version: 2 });
      watch.cancel();
    },
  ],
  [
    "WAT10",
    "a delete of many keys has one revision, and is delivered in key order",
    async (t) => {
      for (const name of ["c", "a", "b"]) await t.put(name, "1");
      const base = await t.revision();
      const watch = await t.watch(t.all);
      await t.delete(t.all);
      expect(await watch.take(3, base)).toEqual(["1 delete a", "1 delete b", "1 delete c"]);
      watch.cancel();
    },
  ],
  [
    "WAT11",
    "two hundred changes arrive without gaps or duplicates",
    async (t) => {
      const base = await t.revision();
      const watch = await t.watch(t.all);
      for (let at = 1; at <= 200; at += 1) await t.put(`k${at % 5}`, String(at));
      const seen = await watch.take(200, base);
      expect(seen).toEqual(Array.from({ length: 200 }, (_, at) => `${at + 1} put k${(at + 1) % 5} ${at + 1}`));
      watch.cancel();
    },
  ],
]);

const IDEMPOTENCY = rules([
  [
    "IDE1",
    "a write with an idempotency key is applied once, and always gets the same response",
    async (t) => {
      const settings = { idempotencyKey: t.key("key") };
      const before = await t.revision();
      const first = await t.txn([], [t.putOf("k", "1")], [], settings);
      const again = await t.txn([], [t.putOf("k", "1")], [], settings);
      expect([first.revision, again.revision]).toEqual([before + 1, before + 1]);
      expect([(await t.get("k"))?.version, await t.revision()]).toEqual([1, before + 1]);
    },
  ],
  [
    "IDE2",
    "a retry gets the same response even after other writes",
    async (t) => {
      const settings = { idempotencyKey: t.key("key") };
      const absent = { ...t.one("k"), target: "version", result: "equal", operand: 0 } as const;
      const take = () => t.txn([absent], [t.putOf("k", "1")], [t.rangeOf(t.one("k"))], settings);
      const first = await take();
      await t.put("k", "2");
      const again = await take();
      expect([again.reply.succeeded, again.revision]).toEqual([true, first.revision]);
      expect(text((await t.get("k"))?.value)).toBe("2");
    },
  ],
  [
    "IDE3",
    "a different request with the same idempotency key is rejected",
    async (t) => {
      const settings = { idempotencyKey: t.key("key") };
      await t.put("k", "1", {}, settings);
      await t.rejects("CONCORD_IDEMPOTENCY_CONFLICT", t.put("k", "2", {}, settings));
      expect(text((await t.get("k"))?.value)).toBe("1");
    },
  ],
  [
    "IDE4",
    "a retried delete returns the same count",
    async (t) => {
      await t.put("k", "1");
      const settings = { idempotencyKey: t.key("key") };
      expect((await t.delete(t.one("k"), false, settings)).reply.deleted).toBe(1);
      expect((await t.delete(t.one("k"), false, settings)).reply.deleted).toBe(1);
    },
  ],
  [
    "IDE5",
    "a replayed response is marked as replayed",
    async (t) => {
      const settings = { idempotencyKey: t.key("key") };
      const { revision, replayed = false } = await t.put("k", "1", {}, settings);
      await t.put("k", "2");
      expect([replayed, await t.put("k", "1", {}, settings)]).toMatchObject([false, { revision, replayed: true }]);
      expect(await t.get("k")).toMatchObject({ modRevision: revision + 1, version: 2 });
    },
    ["replay flag"],
  ],
  [
    "IDE6",
    "the outcome of a write can be looked up by its idempotency key",
    async (t) => {
      const key = t.key("key");
      expect((await t.request("writeRevision", { type: "writeRevision", key })).reply.writtenAt).toBeUndefined();
      await t.put("k", "1", {}, { idempotencyKey: key });
      const { writtenAt } = (await t.request("writeRevision", { type: "writeRevision", key })).reply;
      expect(writtenAt).toBe((await t.get("k"))?.modRevision);
    },
    ["history"],
  ],
  [
    "IDE7",
    "a rejected write does not use up its idempotency key",
    async (t) => {
      const settings = { idempotencyKey: t.key("key") };
      await t.rejects("CONCORD_LEASE_NOT_FOUND", t.put("k", "1", { lease: 99n }, settings));
      await t.put("k", "2", {}, settings);
      expect(text((await t.get("k"))?.value)).toBe("2");
    },
  ],
  [
    "IDE8",
    "an idempotency key of more than 255 bytes is rejected",
    async (t) => {
      await t.rejects(
        "CONCORD_INVALID_ARGUMENT",
        t.put("k", "1", {}, { idempotencyKey: new Uint8Array(256).fill(97) }),
      );
      expect(await t.get("k")).toBeUndefined();
    },
  ],
]);

const READ = rules([
  [
    "REA1",
    "a read at each linearizable level sees every write that was acknowledged before it",
    async (t) => {
      for (const level of ["strong", "leader"] as const) {
        await t.put("k", level);
        expect(text((await t.range(t.one("k"), {}, { level })).reply.rows[0]?.value)).toBe(level);
      }
    },
  ],
  [
    "REA2",
    "a response reports its consistency level and term",
    async (t) => {
      for (const level of ["strong", "leader", "eventual"] as const) {
        const { freshness } = await t.range(t.one("k"), {}, { level });
        // The two linearizable levels differ only in where the read ran, so either may be reported.
        expect(freshness?.level === "eventual").toBe(level === "eventual");
        expect(freshness?.term).toBeGreaterThan(0);
      }
    },
    ["freshness metadata"],
  ],
  [
    "REA3",
    "an eventual read honors the requested minimum revision",
    async (t) => {
      await t.put("k", "1");
      const minRevision = await t.revision();
      const { reply, revision } = await t.range(t.one("k"), {}, { level: "eventual", minRevision });
      expect(reply.rows).toHaveLength(1);
      expect(revision).toBeGreaterThanOrEqual(minRevision);
    },
    ["minimum revision"],
  ],
  [
    "REA4",
    "a minimum revision in the future is rejected",
    async (t) => {
      const minRevision = (await t.revision()) + 1000;
      await t.rejects("CONCORD_FUTURE_REVISION", t.range(t.one("k"), {}, { level: "eventual", minRevision }));
    },
    ["minimum revision"],
  ],
]);

/** The rules in the order of the printed table. */
export const RULES: readonly Rule[] = [
  ...PUT,
  ...COMPRESSION,
  ...DELETE,
  ...RANGE,
  ...HISTORY,
  ...TXN,
  ...COMPARE,
  ...LEASE,
  ...TTL,
  ...WATCH,
  ...IDEMPOTENCY,
  ...READ,
];
