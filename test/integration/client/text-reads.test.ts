import * as fc from "fast-check";
import { describe, expect, expectTypeOf, test } from "vitest";
import { Concord, type KeyValueStore, op, type Row, type TextRow } from "../../../node/index.ts";
import { STORE_APIS, storeForAll } from "../../conformance/apis/stores.ts";

const VALUES: readonly (readonly [name: string, value: string | Uint8Array, text: string])[] = [
  ["empty", "", ""],
  ["Unicode", "Grüße 😀\0", "Grüße 😀\0"],
  ["byte order marks", "\ufeff\ufeffa", "\ufeffa"],
  ["only a byte order mark", "\ufeff", ""],
  ["a cut byte order mark", Uint8Array.of(0xef, 0xbb), "\ufffd"],
  ["invalid UTF-8", Uint8Array.of(0x61, 0xff, 0xed, 0xa0, 0x80), "a\ufffd\ufffd\ufffd\ufffd"],
  ["larger than a shared block", "é".repeat(40_000), "é".repeat(40_000)],
];

function textRowOf(row: Row): TextRow {
  const { key, valueBytes, createRevision, modRevision, version, lease, ttlMs, contentType } = row;
  return { key, value: row.text(), valueBytes, createRevision, modRevision, version, lease, ttlMs, contentType };
}

describe.each(STORE_APIS)("%s", (transport) => {
  let store: KeyValueStore;

  storeForAll(transport, (opened) => (store = opened));

  test.each(VALUES)("every method decodes a value as a row does: %s", async (key, value, text) => {
    for (const compress of [false, true]) {
      const { revision } = await store.put(key, value, { compress });
      const texts = [
        (await store.read(key))?.text(),
        await store.getText(key),
        await store.getText(key, { revision }),
        await store.readText(key),
        (await store.listText({ key }))[0]?.value,
        (await store.pageText({ key })).rows[0]?.value,
      ];
      expect(texts).toEqual(Array(6).fill(text));
    }
  });

  test.each(["ascii", "clé", "k".repeat(40), "é".repeat(500), Uint8Array.of(0xff, 0)])(
    "getText follows the changes of key %#, and its results do not",
    async (key) => {
      const texts = [await store.getText(key)];
      const { revision } = await store.put(key, "one");
      texts.push(await store.getText(key));
      await store.put(key, "two");
      texts.push(await store.getText(key), await store.getText(key, { revision }));
      expect([await store.readText(key, { revision }), (await store.read(key, { revision }))?.text()]).toEqual([
        "one",
        "one",
      ]);
      await store.compact((await store.delete(key)).revision);
      texts.push(await store.getText(key), await store.readText(key));
      expect(texts).toEqual([undefined, "one", "two", "one", undefined, undefined]);
      await expect(async () => store.getText(key, { revision })).rejects.toMatchObject({ code: "CONCORD_COMPACTED" });
    },
  );

  test("ranges have the metadata, filters and pages of rows", async () => {
    const lease = await store.lease(600);
    await store.put("r/a", '{"n":1}', { lease: lease.id, contentType: "application/json" });
    await store.put("r/b", '{"n":2}', { contentType: "text/plain" });
    await store.put("r/c", '{"n":3}');
    const selection = { prefix: "r/" };
    for (const options of [{}, { where: { "/n": { gt: 1 } } }, { valueBytesMax: 2 }, { keysOnly: true }])
      expect(await store.listText(selection, options)).toEqual((await store.list(selection, options)).map(textRowOf));
    const { cursor, more } = await store.pageText(selection, { limit: 2 });
    const { rows } = await store.pageText(selection, { cursor });
    expect([more, rows.map(({ key }) => key)]).toEqual([true, ["r/c"]]);
    await store.touch("r/c", 600_000);
    expect((await store.listText({ key: "r/c" }))[0]?.ttlMs).toBeGreaterThan(0);
    expect(await store.readText("r/c", { valueBytesMax: 1 })).toBe("{");
  });

  test("invalid arguments are rejected", async () => {
    const calls = [
      () => store.getText(""),
      () => store.getText(7 as never),
      () => store.getText("k".repeat(5000)),
      () => store.getText("k", { revision: -1 }),
      () => store.getText("k", { revison: 1 } as never),
      () => store.readText("k", { limit: 1 } as never),
      () => store.listText("k" as never),
    ];
    for (const call of calls) await expect(async () => call()).rejects.toMatchObject({ outcome: "failed" });
  });
});

test("an embedded getText is synchronous, is counted, and decodes any bytes as a row does", async () => {
  const store = await Concord.open({ memory: true });
  const byte = fc.constantFrom(0, 0x61, 0x80, 0x9f, 0xa0, 0xbb, 0xbf, 0xc0, 0xc3, 0xe0, 0xed, 0xef, 0xf0, 0xf4, 0xff);
  const values = await fc.sample(fc.array(byte), { numRuns: 400, seed: 1 });
  await store.txn({ then: values.map((value, at) => op.put(`${at}`, Uint8Array.from(value))) });
  expect(values.map((_, at) => store.getText(`${at}`))).toEqual(values.map((_, at) => store.get(`${at}`)?.text()));
  await store.metrics();
  expectTypeOf(store.getText("0")).toEqualTypeOf<string | undefined>();
  expect(await store.metrics()).toMatch(/^concord_\w+\{.*operation="get".*\} 1$/m);
  await store.close();
  expect(() => store.getText("0")).toThrow(expect.objectContaining({ code: "CONCORD_STOPPED" }));
});
