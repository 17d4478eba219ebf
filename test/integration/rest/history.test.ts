import { describe, expect, test } from "vitest";
import type { History, Written } from "../../../node/contract/rest.ts";
import { restForEach, serverForEach } from "../../support/server-fixture.ts";

const server = serverForEach();
const rest = restForEach(server);

async function put(key: string, value: string): Promise<number> {
  return (await rest.send<Written>("PUT", `/api/v1/kv/${key}`, value)).revision;
}

const history = (query = ""): Promise<History> => rest.get<History>(`/api/v1/history/k${query}`);
const reported = ({ items }: History): unknown => items.map(({ type, valueText }) => valueText ?? type);

describe("the history of a key, over REST", () => {
  test("lists every put and delete of that key only, newest first", async () => {
    const first = await put("k", "1");
    await put("kk", "other");
    await put("k", "2");
    const deleted = await rest.send<Written>("DELETE", "/api/v1/kv/k");
    const last = await put("k", "3");
    const { items, revision } = await history();
    expect(revision).toBe(last);
    expect(items).toMatchObject([
      { type: "put", keyText: "k", valueText: "3", modRevision: last, createRevision: last, version: 1 },
      { type: "delete", keyText: "k", modRevision: deleted.revision },
      { type: "put", valueText: "2", createRevision: first, version: 2 },
      { type: "put", valueText: "1", createRevision: first, modRevision: first, version: 1 },
    ]);
    expect(items[1]).not.toHaveProperty("value");
    expect(items[1]).not.toHaveProperty("version");
    expect(await history(`?from=${first}&to=${first}`)).toMatchObject({ items: [{ valueText: "1" }] });
    expect((await rest.get<History>("/api/v1/history/never")).items).toEqual([]);
  });

  test("is paginated", async () => {
    for (const value of ["1", "2", "3", "4", "5"]) await put("k", value);
    const pages: unknown[] = [];
    for (let to: number | undefined = 0; to !== undefined;) {
      const page: History = await history(`?limit=2&to=${to}`);
      pages.push(reported(page));
      to = page.next;
    }
    expect(pages).toEqual([["5", "4"], ["3", "2"], ["1"]]);
  });

  test("reaches back to the compaction, including the version that it kept", async () => {
    await put("k", "1");
    await put("k", "2");
    const compacted = await put("other", "x");
    await put("k", "3");
    await server.node.propose({ type: "compact", revision: compacted });
    expect(reported(await history())).toEqual(["3", "2"]);
    expect((await rest.rejection("GET", "/api/v1/history/k?from=2")).code).toBe("CONCORD_COMPACTED");
    expect((await rest.rejection("GET", "/api/v1/history/k?to=99")).code).toBe("CONCORD_FUTURE_REVISION");
    expect(reported(await history(`?from=${compacted}`))).toEqual(["3"]);
  });

  test("rejects invalid parameters", async () => {
    for (const path of ["?from=-1", "?limit=-1", "?since=1", "?to=x"])
      expect((await rest.rejection("GET", `/api/v1/history/k${path}`)).code).toBe("CONCORD_INVALID_ARGUMENT");
    expect((await rest.rejection("GET", "/api/v1/history/")).code).toBe("CONCORD_KEY_EMPTY");
    expect((await rest.rejection("DELETE", "/api/v1/history/k")).code).toBe("CONCORD_METHOD_NOT_ALLOWED");
  });
});
