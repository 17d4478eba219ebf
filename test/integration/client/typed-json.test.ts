import { inspect } from "node:util";
import { Type } from "typebox";
import { Compile } from "typebox/compile";
import { Compile as CompileSchema } from "typebox/schema";
import { afterAll, beforeAll, describe, expect, expectTypeOf, test } from "vitest";
import { z } from "zod";
import { Concord, ConcordError, type KeyValueStore, op, type StandardSchema, when } from "../../../node/index.ts";
import { STORE_APIS, storeForAll } from "../../conformance/apis/stores.ts";

const Flag = z.object({ enabled: z.boolean(), rollout: z.number().max(100).default(100), note: z.string().optional() });
type Flag = z.infer<typeof Flag>;

async function failure(call: Promise<unknown>): Promise<ConcordError> {
  const error = await call.then(
    () => undefined,
    (reason: unknown) => reason,
  );
  if (ConcordError.is(error)) return error;
  throw new Error("Expected a ConcordError", { cause: error });
}

describe.each(STORE_APIS)("%s", (transport) => {
  let store: KeyValueStore;
  let views = 0;
  const newPrefix = () => `v${(views += 1)}/`;
  const newFlags = () => store.json(newPrefix(), { schema: Flag });

  storeForAll(transport, (opened) => (store = opened));

  test("update keeps the fields that a newer deploy has written", async () => {
    const flags = newFlags();
    await store.put(`${flags.prefix}a`, '{"enabled":true,"rollout":5,"note":"x","owner":{"id":9007199254740993}}');
    const { value } = await flags.update("a", (flag) => ({ enabled: false, rollout: flag?.rollout }));
    expect(value).toEqual({ enabled: false, rollout: 5 });
    expect(await store.readText(`${flags.prefix}a`)).toBe(
      '{"enabled":false,"rollout":5,"owner":{"id":9007199254740993}}',
    );
  });

  test("a view writes and reads objects under relative keys, with inferred types", async () => {
    const flags = newFlags();
    const { revision } = await flags.put("a", { enabled: true, note: undefined });
    await flags.put("b", { enabled: false, rollout: 5 });
    const row = await store.read(`${flags.prefix}a`);
    expect([row?.text(), row?.contentType]).toEqual(['{"enabled":true}', "application/json"]);
    const flag = await flags.get("a");
    expectTypeOf(flag).toEqualTypeOf<Flag | undefined>();
    expect(flag).toEqual({ enabled: true, rollout: 100 });
    expect(await flags.read("a")).toMatchObject({ key: "a", value: flag, modRevision: revision, version: 1 });
    expect((await flags.list({ where: { "/enabled": false } })).map(({ key }) => key)).toEqual(["b"]);
    expect(await store.json<Flag>(flags.prefix, { schema: Flag }).get("a")).toEqual(flag);
    expect(await flags.delete("a")).toMatchObject({ deleted: 1 });
    expect(await flags.get("a")).toBeUndefined();
    expect(await flags.get("a", { revision })).toEqual(flag);
  });

  test("an instance of a class is stored by its fields, unless it has none", async () => {
    class Session {
      readonly user = "ann";
      touch(): void {
        throw new Error("A method must not be called");
      }
    }
    const view = store.json(newPrefix());
    await view.put("a", new Session());
    expect(await view.get("a")).toEqual({ user: "ann" });
    expect((await failure(view.put("b", new Map([["a", 1]])))).message).not.toContain("bigint");
  });

  test("every kind of write is validated, and the error names the key and the path", async () => {
    const flags = newFlags();
    await flags.put("a", { enabled: true });
    for (const write of [
      () => flags.put("a", { enabled: true, rollout: 101 }),
      () => flags.update("a", (flag) => flag && { ...flag, rollout: 101 }),
      () => flags.merge("a", { rollout: 101 }),
    ]) {
      const { code, message, details } = await failure(write());
      expect(code).toBe("CONCORD_INVALID_ARGUMENT");
      expect(message).toContain(`"${flags.prefix}a" does not match the schema, and was not written: /rollout: `);
      expect(details).toMatchObject({ key: `${flags.prefix}a`, issues: [{ path: "/rollout" }] });
    }
    // @ts-expect-error A required field cannot be removed.
    expect((await failure(flags.merge("a", { enabled: null }))).message).toContain("/enabled");
    expect((await failure(flags.merge("missing", { rollout: 1 }))).message).toContain("/enabled");
    expect(await flags.list()).toMatchObject([{ key: "a", version: 1 }]);
  });

  test("concurrent updates and merges lose nothing", async () => {
    const counts = store.json<Record<string, number>>(newPrefix());
    const increment = () => counts.update("c", (old) => ({ ...old, n: (old?.["n"] ?? 0) + 1 }));
    await Promise.all([increment(), counts.merge("c", { x: 1 }), increment(), counts.merge("c", { y: 2 })]);
    expect((await counts.merge("c", { x: null })).value).toEqual({ n: 2, y: 2 });
    expect(await counts.update("c", () => undefined)).toMatchObject({ updated: false, value: undefined });
  });

  test("a merge repairs a value, and keeps undeclared fields and large integers", async () => {
    const flags = newFlags();
    await store.put(`${flags.prefix}a`, '{"enabled":"yes","id":9007199254740993,"__proto__":{"x":1},"note":"n"}');
    await flags.merge("a", { enabled: true, note: null });
    const expected = '{"enabled":true,"id":9007199254740993,"__proto__":{"x":1}}';
    expect((await store.read(`${flags.prefix}a`))?.text()).toBe(expected);
  });

  test.each([
    ['{"enabled": tru}', "is not valid JSON"],
    ["", "is not valid JSON"],
    ['{"enabled":"yes"}', "does not match the schema: /enabled"],
  ])("the stored value '%s' is reported by every reader, and ends no watch or live map", async (text, problem) => {
    const flags = newFlags();
    const watch = flags.watch();
    await watch.started;
    const reported: unknown[] = [];
    const onInvalid = (error: unknown) => void reported.push(error);
    await flags.put("bad", { enabled: true });
    const live = await flags.live({ onInvalid });
    await store.put(`${flags.prefix}bad`, text);
    await live.waitFor((await flags.put("good", { enabled: true })).revision);
    expect([...live]).toEqual([["good", { enabled: true, rollout: 100 }]]);
    live.close();
    expect(await flags.list({ onInvalid })).toMatchObject([{ key: "good" }]);
    for (const read of [() => flags.get("bad"), () => flags.list(), () => flags.update("bad", (flag) => flag)])
      reported.push(await failure(read()));
    await flags.delete("bad");
    const seen = [];
    for await (const change of watch) {
      seen.push([change.type, change.key, change.value?.rollout]);
      if (change.type === "invalid") reported.push(change.error);
      if (change.type === "delete") break;
    }
    expect(seen).toEqual([
      ["put", "bad", 100],
      ["invalid", "bad", undefined],
      ["put", "good", 100],
      ["delete", "bad", undefined],
    ]);
    const message = expect.stringContaining(`The value of "${flags.prefix}bad" ${problem}`);
    expect(reported).toEqual(Array(6).fill(expect.objectContaining({ code: "CONCORD_VALUE_INVALID", message })));
  });

  test("ifAbsent and ifRevision report the state of the key", async () => {
    const { revision: first } = await store.put("c/a", "1", { ifAbsent: true });
    const exists = await failure(store.put("c/a", "x", { ifAbsent: true }));
    expect(exists).toMatchObject({ code: "CONCORD_CONDITION_FAILED", details: { key: "c/a", modRevision: first } });
    expect(exists.message).toContain('"c/a" already exists');
    const { revision } = await store.put("c/a", "2", { ifRevision: first });
    for (const stale of [
      () => store.put("c/a", "x", { ifRevision: first }),
      () => store.delete("c/a", { ifRevision: first }),
    ])
      expect((await failure(stale())).message).toContain(`"c/a" is at revision ${revision}, not ${first}`);
    expect((await store.read("c/a"))?.text()).toBe("2");
    expect(await store.delete("c/a", { ifRevision: revision })).toMatchObject({ deleted: 1 });
    expect((await failure(store.put("c/a", "x", { ifRevision: revision }))).message).toContain('"c/a" does not exist');
    await store.json("c/").put("a", 3, { ifRevision: 0 });
    expect((await failure(store.json("c/").put("a", 4, { ifAbsent: true }))).code).toBe("CONCORD_CONDITION_FAILED");
    await store.put("c/a", "5", { ifAbsent: false });
  });

  test("a repeated conditional put with an idempotency key succeeds again", async () => {
    const options = { ifAbsent: true, idempotencyKey: "once" };
    expect(await store.put("once", "1", options)).toEqual(await store.put("once", "1", options));
  });

  test("a condition that cannot be applied is rejected, not ignored", async () => {
    await store.put("kept/a", "{}");
    for (const write of [
      () => store.delete({ prefix: "kept/" }, { ifRevision: 1 }),
      () => store.delete("kept/a", { ifRevision: 1, where: {} }),
      () => store.put("kept/a", "x", { ifRevision: 1, ifAbsent: true }),
      () => store.put("kept/a", "x", { ifRevision: Number.NaN }),
      () => store.put("kept/a", "x", { ifAbsent: "no" as never }),
    ])
      expect((await failure(write())).code).toBe("CONCORD_INVALID_ARGUMENT");
    expect((await store.read("kept/a"))?.version).toBe(1);
  });

  test("op.delete takes a key, and deletes no other", async () => {
    for (const key of ["k", "k2"]) await store.put(key, "v");
    await store.txn({ if: [when.value("k", "v"), when.modRevision("k3", 0)], then: [op.delete("k")] });
    expect([await store.read("k"), (await store.read("k2"))?.key]).toEqual([undefined, "k2"]);
  });
});

describe("schemas and values", () => {
  let store: Concord;
  beforeAll(async () => {
    store = await Concord.open({ memory: true });
  });
  afterAll(() => store.close());

  test("both TypeBox compilers work, and the error for an uncompiled type says what to do", async () => {
    const Service = Type.Object({ port: Type.Integer() });
    const views = [
      store.json("s/", { schema: Compile(Service) }),
      store.json("s/", { schema: CompileSchema(Service) }),
    ] as const;
    expectTypeOf(await views[0].get("a")).toEqualTypeOf<{ port: number } | undefined>();
    expectTypeOf(await views[1].get("a")).toEqualTypeOf<{ port: number } | undefined>();
    for (const services of views) {
      await services.put("a", { port: 80 });
      expect(await services.get("a")).toEqual({ port: 80 });
      expect((await failure(services.put("a", { port: 0.5 }))).message).toContain("/port: must be integer");
    }
    // @ts-expect-error A type alone validates nothing.
    expect(() => store.json("s/", { schema: Service })).toThrow("Compile(schema)");
  });

  test("an async validator can report path segments as objects, and a value along with its issues", async () => {
    const issues = Array(5).fill({ message: "no", path: [{ key: "a/b" }, 0] });
    const schema: StandardSchema<string> = {
      "~standard": { version: 1, validate: (value) => Promise.resolve({ value: String(value), issues }) },
    };
    const { message } = await failure(store.json("a/", { schema }).put("k", "v"));
    expect(message).toMatch(/written: \/a~1b\/0: no; .*; and 2 more$/);
  });

  test("a write validates what a read will see, and a transform is applied once", async () => {
    const at = new Date(0);
    const unreadable = store.json("d/", { schema: z.object({ at: z.date() }) });
    expect((await failure(unreadable.put("a", { at }))).message).toContain("/at");
    const schema = z.object({ at: z.coerce.date(), tags: z.string().transform((text) => text.split(",")) });
    await store.json("d/", { schema }).put("a", { at, tags: "x,y" });
    expect(await store.json("d/", { schema }).get("a")).toEqual({ at, tags: ["x", "y"] });
  });

  test("a value that JSON would change is rejected; null is a value", async () => {
    const loop: unknown[] = [];
    loop.push(loop);
    const view = store.json("n/");
    for (const value of [undefined, { n: Number.NaN }, { n: 1n }, new Map(), [undefined], { f: () => 1 }, loop])
      expect((await failure(view.put("k", value))).message).toContain('Cannot write "n/k": value');
    await view.put("k", null);
    expect(await view.get("k")).toBeNull();
  });

  test("an unknown option suggests the right one", async () => {
    const { message } = await failure(store.json("o/").put("a", 1, { ttlSeconds: 5 } as object));
    expect(message).toContain('put does not accept "ttlSeconds" (5); did you mean ttlMs?');
  });

  test("row.json() still throws a SyntaxError, which names the key", async () => {
    await store.put("bad", "{");
    expect(() => store.get("bad")?.json()).toThrow(SyntaxError);
    expect(() => store.get("bad")?.json()).toThrow('The value of "bad" is not valid JSON');
    const cut = await store.read("bad", { valueBytesMax: 0 });
    expect(() => cut?.json()).toThrow("truncated");
  });

  test("entries and changes print as text, and binary ones as bytes", async () => {
    const watch = store.watch({ key: "p" });
    const { revision } = await store.put("p", "on\x1b");
    const print = (value: unknown) => inspect(value, { breakLength: Infinity });
    const row = `Row { key: 'p', value: 'on\\x1B', createRevision: ${revision}, modRevision: ${revision}, version: 1 }`;
    expect(print([store.get("p")])).toBe(`[ ${row} ]`);
    const change = `Change { type: 'put', key: 'p', value: ${row}, revision: ${revision}`;
    expect(print((await watch.next()).value)).toBe(`${change}, last: true, resumeFrom: ${revision + 1} }`);
    expect(print((await store.history("p")).changes[0])).toBe(`${change} }`);
    await watch.return?.();
    await store.put("p", Uint8Array.of(255));
    expect(print(store.get("p"))).toContain("value: Uint8Array(1) [ 255 ]");
  });

  test("JSON.stringify(row) adds text to the fields that it always had, and works with a lease", async () => {
    const { id } = await store.lease(60);
    const { revision } = await store.put("j", "v", { lease: id });
    expect(JSON.parse(JSON.stringify(store.get("j")))).toEqual({
      key: "j",
      valueText: "v",
      keyBytes: { 0: 106 },
      value: { 0: 118 },
      valueBytes: 1,
      createRevision: revision,
      modRevision: revision,
      version: 1,
      lease: String(id),
    });
  });
});
