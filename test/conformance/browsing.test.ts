import { beforeAll, describe, expect, test } from "vitest";
import { type Folder, type KeyValueStore, op, type Row } from "../../node/index.ts";
import { STORE_APIS, storeForAll } from "./apis/stores.ts";

// Tests folders and truncated values with the same library calls over every native API.

const INVALID = { code: "CONCORD_INVALID_ARGUMENT" };
const LONG = Array.from({ length: 100_000 }, (_, at) => at).join();

const names = ({ entries }: Folder): string[] =>
  entries.map((each) => (each.type === "key" ? each.row.key : each.prefix));
const cut = (row: Row | undefined): unknown => row && [row.text(), row.valueBytes];

describe.each(STORE_APIS)("browsing: %s", (api) => {
  let store: KeyValueStore;

  storeForAll(api, (opened) => (store = opened));
  beforeAll(async () => {
    const keys = ["f/", "f//x", "f/a", "f/a/1", "f/a/b/2", "f/b+ c", "f/gone/1"];
    await store.txn({ then: keys.map((key) => op.put(key, "123")) });
    await store.delete("f/gone/1");
  });

  test("a folder lists its keys, its subfolders and its size", async () => {
    const folder = await store.folder("f/", { consistency: "eventual" });
    expect(names(folder)).toEqual(["f/", "f//", "f/a", "f/a/", "f/b+ c"]);
    expect(folder).toMatchObject({ keys: 6, bytes: 45, consistency: "eventual" });
    expect(folder.cursor).toBeUndefined();
    expect(folder.entries[3]).toMatchObject({ type: "folder", keys: 2, bytes: 18 });
    expect(await store.folder("f/gone/")).toMatchObject({ entries: [], keys: 0, bytes: 0 });
    expect(names(await store.folder("", { separator: "/a", startAt: "f/a", limit: 1 }))).toEqual(["f/a"]);
  });

  test("pages start at startAt and continue with the cursor", async () => {
    const first = await store.folder("f/", { startAt: "a", limit: 2 });
    const second = await store.folder("f/", { startAt: "a", cursor: first.cursor });
    expect([names(first), names(second), second.keys]).toEqual([["f/a", "f/a/"], ["f/b+ c"], 6]);
    await expect(store.folder("g/", { cursor: first.cursor })).rejects.toMatchObject(INVALID);
    for (const options of [
      { separator: "" },
      { limit: 1001 },
      { limit: -1 },
      { cursor: "x" },
      { startAt: "a".repeat(1025) },
    ])
      await expect(store.folder("f/", options)).rejects.toMatchObject(INVALID);
  });

  test("a folder entry has a key's metadata but not its value, and names may be binary", async () => {
    const { id: lease } = await store.lease(3600);
    const { revision } = await store.put("r/k", LONG, { lease, contentType: "a/b", compress: true });
    await store.put("r/t", "", { ttlMs: 3_600_000 });
    const odd = Uint8Array.of(0x72, 0x2f, 0xff, 0x2f);
    await store.put(odd, "");
    expect(await store.folder("r/")).toMatchObject({
      bytes: 13 + LONG.length,
      entries: [
        {
          row: { value: new Uint8Array(0), valueBytes: LONG.length, lease, contentType: "a/b", modRevision: revision },
        },
        { row: { valueBytes: 0, ttlMs: expect.any(Number) as number } },
        { prefixBytes: odd, keys: 1 },
      ],
    });
  });

  test.each([
    ["short", "0,", false],
    ["plain", LONG, false],
    ["compressed", LONG, true],
    ["small and compressed", "0,1,".repeat(100), true],
  ])("reads and watches truncate a value that is %s", async (key, value, compress) => {
    const { revision } = await store.put(key, value, { compress });
    await store.put(key, value, { compress });
    for (const valueBytesMax of [0, 5, 200_000]) {
      const expected = [value.slice(0, valueBytesMax), value.length];
      // The filter sees the whole value.
      const where = { value: { gt: value.slice(0, Math.min(value.length - 1, 20)) } };
      expect(cut(await store.read(key, { valueBytesMax }))).toEqual(expected);
      for (const options of [{}, { where }, { where, sortBy: "mod" } as const])
        expect((await store.list({ key }, { ...options, valueBytesMax })).map(cut)).toEqual([expected]);
      expect((await store.history(key, { valueBytesMax })).changes.map((each) => cut(each.value))).toEqual([
        expected,
        expected,
      ]);
      for (const filter of [{}, { where }])
        for await (const change of store.watch(
          { key },
          { ...filter, fromRevision: revision + 1, previous: true, valueBytesMax },
        )) {
          expect([cut(change.value), cut(change.previous)]).toEqual([expected, expected]);
          break;
        }
    }
    expect(cut(await store.read(key))).toEqual([value, value.length]);
    for (const options of [{}, { where: {} }])
      expect((await store.list({ key }, { ...options, keysOnly: true })).map(cut)).toEqual([["", value.length]]);
    await expect(store.read(key, { valueBytesMax: -1 })).rejects.toMatchObject(INVALID);
  });

  test("a search by name reports how many keys it examined", async () => {
    const page = await store.page({ prefix: "f/" }, { keysOnly: true, where: { key: { contains: "/b" } } });
    expect([page.rows.map(({ key }) => key), page.looked]).toEqual([["f/a/b/2", "f/b+ c"], 6]);
  });
});
