import { describe, expect, test } from "vitest";
import type { StreamClient } from "../../support/test-server.ts";
import { etcdForEach, serverForEach } from "../../support/server-fixture.ts";

type Request = Readonly<Record<string, unknown>>;

const server = serverForEach();
const etcd = etcdForEach(server);

const bytes = (text: string): Buffer => Buffer.from(text);
const put = (key: string, value: string) => etcd.call("KV", "Put", { key: bytes(key), value: bytes(value) });
const rows = { key: bytes("r/"), range_end: bytes("r0") };
const name = (at: number): string => `r/${String(at).padStart(3, "0")}`;

interface Part {
  readonly header: { readonly revision: string } | null;
  readonly kvs: readonly { readonly value: Buffer }[];
  readonly more: boolean;
  readonly count: string;
}

interface Parts {
  readonly parts: readonly Part[];
  readonly code: number;
  readonly details: string;
}

/** Returns all parts of the response, and the final status of the call. */
async function partsOf(stream: StreamClient): Promise<Parts> {
  const { code, details } = await stream.ended;
  const parts: Part[] = [];
  while (stream.waiting > 0) parts.push(((await stream.next()) as unknown as { range_response: Part }).range_response);
  return { parts, code, details };
}

const stream = (request: Request): StreamClient => etcd.serverStream("KV", "RangeStream", request);
const parts = (request: Request): Promise<Parts> => partsOf(stream(request));

describe("RangeStream", () => {
  test("the parts together equal the response of Range", async () => {
    for (let at = 0; at < 45; at += 1) await put(name(at), "v");
    const unstreamed = await etcd.call("KV", "Range", rows);
    const response = await parts(rows);
    expect(response.code).toBe(0);
    expect(response.parts.map(({ kvs }) => kvs.length)).toEqual([10, 20, 15]);
    expect(response.parts.flatMap(({ kvs }) => kvs)).toEqual(unstreamed.kvs);
    expect(response.parts.slice(0, -1)).toMatchObject([
      { header: null, more: false, count: "0" },
      { header: null, more: false, count: "0" },
    ]);
    expect(response.parts.at(-1)).toMatchObject({ header: unstreamed.header, more: false, count: "45" });
  });

  test("large entries are sent in small parts", async () => {
    for (let at = 0; at < 18; at += 1) await put(name(at), "v".repeat(400_000));
    const response = await parts(rows);
    expect(response.parts.map(({ kvs }) => kvs.length)).toEqual([10, 5, 3]);
  });

  test.each([9, 10, 11, 30])("a limit of %s keys applies across all parts", async (limit) => {
    for (let at = 0; at < 31; at += 1) await put(name(at), "v");
    const response = await parts({ ...rows, limit });
    expect(response.parts.flatMap(({ kvs }) => kvs)).toHaveLength(limit);
    expect(response.parts.at(-1)).toMatchObject({ more: true, count: "31" });
  });

  test("a single key, an empty result, a count and a past revision each take one part", async () => {
    const { header } = await put(name(1), "old");
    await put(name(1), "new");
    const revision = Number(header.revision);
    expect((await parts({ key: bytes(name(1)), revision })).parts).toMatchObject([{ kvs: [{ value: bytes("old") }] }]);
    expect((await parts({ ...rows, count_only: true })).parts).toMatchObject([{ kvs: [], count: "1", more: false }]);
    expect((await parts({ key: bytes("none") })).parts).toMatchObject([{ kvs: [], count: "0" }]);
  });

  test("concurrent writes are not included", async () => {
    for (let at = 0; at < 30; at += 1) await put(name(at), "x".repeat(400_000));
    const reading = stream(rows);
    reading.pause();
    const { header } = await put(name(29), "new");
    reading.resume();
    const last = (await partsOf(reading)).parts.at(-1);
    // The write races with the read of the first part. Either way, the response comes from a single revision.
    const isOlder = Number(last?.header?.revision) < Number(header.revision);
    expect(last?.kvs.at(-1)?.value).toHaveLength(isOlder ? 400_000 : 3);
  });

  test.each<[string, Request, number, string]>([
    ["an empty key", { key: bytes("") }, 3, "etcdserver: key is not provided"],
    ["another sort order", { ...rows, sort_order: 2 }, 12, "RangeStream does not support custom sort orders"],
    ["another sort target", { ...rows, sort_target: 1 }, 12, "RangeStream does not support custom sort orders"],
    ["a revision filter", { ...rows, min_mod_revision: 3 }, 12, "RangeStream does not support revision filters"],
    ["a future revision", { ...rows, revision: 99 }, 11, "etcdserver: mvcc: required revision is a future revision"],
  ])("%s is rejected", async (_what, request, code, details) => {
    expect(await parts(request)).toEqual({ parts: [], code, details });
  });

  test("a learner serves serializable requests", async () => {
    await put(name(1), "v");
    server.node.situation.learner = true;
    expect(await parts(rows)).toMatchObject({ code: 9, details: "etcdserver: rpc not supported for learner" });
    expect((await parts({ ...rows, serializable: true })).parts).toMatchObject([{ count: "1" }]);
  });
});
