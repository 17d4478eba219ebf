import { beforeEach, describe, expect, test } from "vitest";
import type { ConcordError } from "../../../common/errors.ts";
import { ENDPOINT_GROUPS } from "../../../node/api/http/endpoints.ts";
import { URL_BYTES_MAX } from "../../../node/api/http/exchange.ts";
import type { Call } from "../../../node/client/http-connection.ts";
import type { RowRead, Written } from "../../../node/contract/rest.ts";
import type { DiffPage, QueryPage } from "../../../node/contract/rest-query.ts";
import { restForEach, serverForEach } from "../../support/server-fixture.ts";

const server = serverForEach();
const rest = restForEach(server);
/** The revision at the start of each test. */
let start: number;

const where = (filter: object): string => `where=${encodeURIComponent(JSON.stringify(filter))}`;
const PROD = where({ "/env": "prod" });
const put = (path: string, value: unknown): Promise<Written> => rest.send("PUT", `/api/v1/kv/${path}`, value);
const get = (path: string): Promise<RowRead> => rest.get(`/api/v1/kv/${path}`);
const list = (query = ""): Promise<QueryPage> => rest.get(`/api/v1/kv?${query}`);
const keysOf = ({ items }: QueryPage): string => items.map(({ keyText }) => keyText).join(" ");

/** @param line - the method, and the URL below /api/v1 */
async function expectInvalid(line: string, message: RegExp, more: Partial<Call> = {}): Promise<void> {
  const [method, path] = line.split(" ") as [Call["method"], string];
  const before = server.node.machine.revision;
  await expect(rest.connection.call({ method, path: `/api/v1${path}`, ...more }), line).rejects.toMatchObject({
    code: "CONCORD_INVALID_ARGUMENT",
    message: expect.stringMatching(message) as string,
  });
  expect(server.node.machine.revision, line).toBe(before);
}

beforeEach(async () => {
  await server.node.raiseVersion();
  await put("a", { env: "prod", port: 3 });
  await put("b", { env: "test", port: 1 });
  start = (await put("c", { env: "prod", port: 2 })).revision;
});

describe("queries over REST", () => {
  test("filter, sort, count and explain", async () => {
    expect(keysOf(await list(PROD))).toBe("a c");
    expect(keysOf(await list("key=b&rangeEnd=%00"))).toBe("b c");
    expect(keysOf(await list("sortBy=/port&limit=2"))).toBe("b c");
    expect(keysOf(await list(`${PROD}&sortBy=modRevision&sortOrder=descend`))).toBe("c a");
    expect(await list(`${PROD}&countOnly=true&explain=true`)).toMatchObject({
      items: [],
      count: 2,
      explanation: { looked: 3, matched: 2, unread: 0 },
    });
    expect(await get(`a?${PROD}`)).toMatchObject({ keyText: "a", revision: start });
    await expect(get(`b?${PROD}`)).rejects.toMatchObject({ code: "CONCORD_KEY_NOT_FOUND" });
  });

  test("report keys that cannot be evaluated", async () => {
    await put("huge", { port: Array<number>(10_001).fill(3) });
    const filter = where({ "/port": { gt: 2 } });
    await expect(list(filter)).rejects.toMatchObject({ code: "CONCORD_ROWS_UNREAD" });
    expect(await list(`${filter}&partial=true`)).toMatchObject({ count: 1, unread: 1 });
    await expect(get(`huge?${filter}`)).rejects.toThrow("Cannot evaluate the filter");
  });

  test("end the example's watch at a change that cannot be evaluated", async () => {
    const example = new URL("../../../examples/watch.js", import.meta.url).href;
    const { watch } = (await import(example)) as { watch: (url: string, getToken: () => string) => AsyncGenerator };
    const { revision } = await put("huge", { port: Array<number>(10_001).fill(3) });
    const changes = watch(
      `${server.url}/api/v1/watch?key=huge&revision=${revision}&${where({ "/port": { gt: 2 } })}`,
      () => "",
    );
    await expect(changes.next()).rejects.toThrow("Cannot evaluate the filter");
  });

  test.each([
    ["at once", 0],
    ["after many other changes", 5000],
  ])("end a watch that only reconnects, at a change that cannot be evaluated %s", async (_, others) => {
    const url = `${server.url}/api/v1/watch?prefix=huge&${where({ "/port": { gt: 2 } })}`;
    const live = await fetch(url);
    for (let at = 0; at < others; at += 100) {
      const success = Array.from({ length: 100 }, (_, key) => ({ put: { keyText: `huge/${key}`, valueText: "{}" } }));
      await rest.send("POST", "/api/v1/txn", { success });
    }
    await put("huge", { port: Array<number>(10_001).fill(3) });
    const reconnect = async (previous: Response): Promise<Response> => {
      const messages = await previous.text();
      expect(messages).toContain("event: refused");
      const lastId = [...messages.matchAll(/^id: (\d+)$/gm)].at(-1)?.[1] ?? "";
      return await fetch(url, { headers: { "Last-Event-ID": lastId } });
    };
    const resumed = await fetch(url, { headers: { "Last-Event-ID": String(start) } });
    expect(resumed.status).toBe(others === 0 ? 400 : 200);
    for (const response of [await reconnect(live), resumed.ok ? await reconnect(resumed) : resumed]) {
      expect(response.status).toBe(400);
      expect(await response.json()).toMatchObject({
        type: "urn:concord:error:CONCORD_ROWS_UNREAD",
        // REST reports the general code here, and the exact one in `type`.
        code: "CONCORD_INVALID_ARGUMENT",
      });
    }
  });

  test("read a plus sign as a space in a where, and literally in a key", async () => {
    await put("x+1", { name: "a b+c" });
    const query = new URLSearchParams({ where: '{"/name": "a b+c"}' });
    expect(keysOf(await list(`prefix=x+&${query.toString()}`))).toBe("x+1");
  });

  test("reject the cursor of another request [C76]", async () => {
    const { cursor } = await list(`${PROD}&limit=1`);
    for (const line of [
      "GET /kv?",
      `GET /kv?${where({ "/env": "test" })}`,
      `GET /kv?${PROD}&prefix=a`,
      `GET /kv?${PROD}&sortOrder=descend`,
      `GET /kv?${PROD}&sortBy=/port`,
      `GET /kv?${PROD}&revision=1`,
      `GET /diff?${PROD}&prefix=&from=1`,
      `POST /revert?${PROD}&prefix=&all=true&revision=1`,
      `DELETE /kv?${PROD}&prefix=&all=true`,
      "DELETE /kv?prefix=&all=true",
    ])
      await expectInvalid(`${line}&cursor=${cursor}`, /cursor/);
    for (const damaged of ["", "AAAA", `${cursor}!`, cursor!.slice(0, 12)])
      await expectInvalid(`GET /kv?${PROD}&cursor=${damaged}`, /cursor/);
  });

  test("accept the longest where, two keys and a cursor, all escaped", async () => {
    const key = "%FF".repeat(1023);
    for (const last of ["%F1", "%F2"]) await put(key + last, {});
    const filter = Buffer.from("{}".padEnd(4096)).toString("hex").replace(/../g, "%$&");
    const query = `key=${key}%F0&rangeEnd=${key}%FF%FF&where=${filter}&limit=1`;
    expect((await list(`${query}&cursor=${(await list(query)).cursor}`)).items).toHaveLength(1);
    await expect(list("&".repeat(URL_BYTES_MAX))).rejects.toMatchObject({ code: "CONCORD_URI_TOO_LONG" });
  });
});

describe("writes", () => {
  test("change only matching keys", async () => {
    for (const key of ["b", "missing"]) {
      expect((await rest.rejection("PUT", `/api/v1/kv/${key}?${PROD}`, {})).code).toBe("CONCORD_CONDITION_FAILED");
      expect((await rest.rejection("POST", `/api/v1/merge/${key}?${PROD}`, {})).code).toBe("CONCORD_CONDITION_FAILED");
      expect(await rest.send("DELETE", `/api/v1/kv/${key}?${PROD}`)).toMatchObject({ deleted: 0 });
    }
    expect(await put(`a?${PROD}&previous=true&contentType=a/b`, {})).toMatchObject({ previous: { version: 1 } });
    expect(await get("a")).toMatchObject({ valueText: "{}", contentType: "a/b" });
    expect(await rest.send("DELETE", `/api/v1/kv?prefix=&all=true&${PROD}`)).toMatchObject({ deleted: 1, unread: 0 });
    expect(keysOf(await list())).toBe("a b");
  });

  test("merge once per idempotency key, and preserve large numbers", async () => {
    const headers = { "content-type": "application/merge-patch+json", "idempotency-key": "once" };
    const body = '{"env":null,"id":9007199254740993}';
    const call = { method: "POST", path: `/api/v1/merge/a?${PROD}`, headers, body } as const;
    await rest.connection.call(call);
    expect((await rest.connection.call(call)).headers["concord-replayed"]).toBe("true");
    expect(await get("a")).toMatchObject({ valueText: '{"port":3,"id":9007199254740993}', version: 2 });
    await expect(rest.connection.call({ ...call, headers: {} })).rejects.toThrow("content type");
  });

  test("appear in a paginated diff, and can be reverted", async () => {
    await rest.send("DELETE", "/api/v1/kv/a");
    const { revision: until } = await put("d", {});
    const path = `/api/v1/diff?prefix=&from=${start}&limit=1`;
    const first = await rest.get<DiffPage>(path);
    await put("b", {});
    expect(first.items).toMatchObject([{ before: { keyText: "a" } }]);
    expect(await rest.get(`${path}&cursor=${first.cursor}`)).toMatchObject({
      items: [{ after: { keyText: "d" } }],
      to: until,
    });
    expect(await rest.post(`/api/v1/revert?prefix=&all=true&revision=${start}&until=${until}`)).toMatchObject({
      reverted: 2,
    });
    expect(keysOf(await list())).toBe("a b c");
    expect((await get("b")).valueText).toBe("{}");
  });

  test("add, count keys and keep a TTL in a txn", async () => {
    await put("a?ttlSeconds=600", {});
    const txn = {
      compare: [{ prefix: true, target: "count", count: 3 }],
      success: [
        { add: { keyText: "n", delta: "9007199254740993" } },
        { put: { keyText: "a", valueText: "", keepTtl: true } },
      ],
      failure: [{ add: { keyText: "n", delta: 2 } }],
    };
    expect(await rest.post("/api/v1/txn", txn)).toMatchObject({ succeeded: true });
    expect(await rest.post("/api/v1/txn", txn)).toMatchObject({ results: [{ add: { sum: "9007199254740995" } }] });
    expect(await get("a")).toHaveProperty("ttlSeconds");
  });
});

const asJson = (body: string): Partial<Call> => ({
  headers: { "content-type": "application/json", "content-length": String(body.length) },
  body,
});

describe("a filter is never ignored", () => {
  const READS = ["GET /kv?", "GET /kv/a?", "GET /watch?key=a", "GET /diff?key=a&from=1"];
  const WITHOUT_BODY = ["DELETE /kv/a?", "DELETE /kv?prefix=&all=true", "POST /revert?prefix=&all=true&revision=1"];
  const WRITES = ["PUT /kv/a?", "POST /merge/a?", ...WITHOUT_BODY];

  test("if it is empty, malformed, misspelled or repeated", async () => {
    const texts = ["", "+", "null", "[]", "%22%22", "{", "%FF"].map((text) => `where=${text}`);
    for (const line of [...READS, ...WRITES])
      for (const query of [...texts, "where", "Where={}", `${PROD}&where={}`, where({ "/env": { ne: 1 } })])
        await expectInvalid(`${line}&${query}`, /where/, asJson("{}"));
  });

  test("by a route that does not support one", async () => {
    const others = ENDPOINT_GROUPS.flatMap(({ endpoints }) => endpoints).filter(({ query }) => !("where" in query));
    for (const { method, path } of [...others, { method: "POST", path: "/v3/kv/deleterange" } as const])
      await expectInvalid(`${method} ${path}`, /where/, { path: `${path.replace(/\{\w+\}/g, "a")}?${PROD}` });
  });

  test("in a body, or next to another condition", async () => {
    for (const line of [...WITHOUT_BODY, ...READS]) await expectInvalid(line, /in the query/, asJson(PROD));
    await expectInvalid("POST /txn", /where/, asJson('{"success":[{"delete":{"keyText":"a","where":{}}}]}'));
    await expectInvalid("POST /bulk/delete", /where/, asJson('{"keys":[{"keyText":"a"}],"where":{}}'));
    for (const line of WRITES) await expectInvalid(`${line}&${PROD}`, /If-Match/, { headers: { "if-match": "*" } });
  });
});

test("an until in the body of a revert is rejected, because ignoring it would undo newer writes", async () => {
  await expectInvalid("POST /revert?prefix=&all=true&revision=1", /until.*in the query string/, asJson('{"until":2}'));
});

test("etcd's JSON gateway rejects a where, although it ignores other unknown fields", async () => {
  const deletion = '{"key":"YQ==","where":{"/env":"test"}}';
  for (const [path, body] of [
    ["/v3/kv/deleterange", deletion],
    ["/v3/kv/txn", `{"success":[{"request_delete_range":${deletion}}]}`],
  ] as const) {
    const response = await fetch(server.url + path, { method: "POST", body });
    expect([response.status, await response.text()]).toEqual([
      400,
      expect.stringContaining("The etcd API does not support where"),
    ]);
  }
  expect(keysOf(await list())).toBe("a b c");
});

test.each([
  ["GET", "/kv?prefix="],
  ["GET", "/diff?prefix=&from=1"],
  ["POST", "/revert?prefix=none&revision=1"],
  ["DELETE", `/kv?prefix=none&${PROD}`],
] as const)("%s %s accepts the shortest deadline, and either meets it or times out", async (method, path) => {
  const outcome = await rest.connection.call({ method, path: `/api/v1${path}&timeoutMs=1` }).then(
    () => "met",
    (error: unknown) => (error as ConcordError).code,
  );
  expect(outcome).toBeOneOf(["met", "CONCORD_TIMEOUT"]);
});

test("invalid input is named in the error, and changes nothing", async () => {
  await expectInvalid("GET /kv?sortBy=constructor", /sortBy.*a path such as/);
  await expectInvalid("GET /kv?sortBy=/~2", /sortBy/);
  await expectInvalid("GET /kv?sortOrder=down", /ascend or descend/);
  await expectInvalid("GET /kv?rangeEnd=b", /key or a prefix/);
  await expectInvalid("GET /kv?prefix=a&key=a", /cannot be combined with/);
  await expectInvalid("GET /kv?timeoutMs=0", /timeoutMs/);
  await expectInvalid("GET /diff?prefix=", /from/);
  await expectInvalid("POST /revert?prefix=&all=true", /revision/);
  await expectInvalid("POST /revert?prefix=&all=true&revision=0", /revision/);
  await expectInvalid("POST /revert?revision=1", /key or a prefix/);
  await expectInvalid(`DELETE /kv?${PROD}`, /key or a prefix/);
  await expectInvalid(`DELETE /kv?prefix=&all=true&${PROD}`, /idempotency key/, {
    headers: { "idempotency-key": "k" },
  });
  await expectInvalid("PUT /kv/a?keepTtl=true&ttlSeconds=1", /ttl|time to live/i);
  await expectInvalid("PUT /kv/a?contentType=a%0D%0Ab", /printable/);
  for (const patch of ["", "{", '{"a":1,"a":2}']) await expectInvalid("POST /merge/a", /patch/, asJson(patch));
  for (const delta of ["1.5", "9007199254740993", '"9223372036854775808"', '"0x1"', '""', "null"])
    await expectInvalid("POST /txn", /delta/, asJson(`{"success":[{"add":{"keyText":"n","delta":${delta}}}]}`));
  for (const compare of ['"target":"count"', '"target":"count","count":-1', '"target":"version","count":1'])
    await expectInvalid("POST /txn", /count/, asJson(`{"compare":[{"keyText":"a",${compare}}]}`));
});
