import { describe, expect, test } from "vitest";
import type { Row, Touched, TxnAnswer, Written } from "../../../node/contract/rest.ts";
import { TTL_SECONDS_MAX } from "../../../node/contract/rest-limits.ts";
import { restForEach, serverForEach } from "../../support/server-fixture.ts";

const server = serverForEach();
const rest = restForEach(server);

const get = (key: string): Promise<Row> => rest.get<Row>(`/api/v1/kv/${key}`);

describe("the TTL of a key, over REST", () => {
  test("can be read, reset without a new revision, and removed", async () => {
    const { revision } = await rest.send<Written>("PUT", "/api/v1/kv/k?ttlSeconds=60", "v");
    const written = await get("k");
    expect(written).toMatchObject({ valueText: "v", modRevision: revision, version: 1 });
    expect(written.ttlSeconds).toBeGreaterThan(50);

    expect(await rest.send<Touched>("PATCH", "/api/v1/kv/k?ttlSeconds=3600")).toEqual({ revision, touched: 1 });
    const touched = await get("k");
    expect(touched).toMatchObject({ modRevision: revision, version: 1 });
    expect(touched.ttlSeconds).toBeGreaterThan(3500);

    await rest.send("PATCH", "/api/v1/kv/k?ttlSeconds=0");
    expect(await get("k")).not.toHaveProperty("ttlSeconds");
    expect(await get("k")).toMatchObject({ modRevision: revision });
  });

  test("expires as a delete with its own revision", async () => {
    const { revision } = await rest.send<Written>("PUT", "/api/v1/kv/k?ttlSeconds=1", "v");
    server.node.pass(990);
    expect(await get("k")).toMatchObject({ ttlSeconds: 0.009 });
    server.node.pass(20);
    expect(server.node.info().revision).toBe(revision + 1);
    expect((await rest.rejection("GET", "/api/v1/kv/k")).code).toBe("CONCORD_KEY_NOT_FOUND");
    // The history keeps the entry, without a TTL.
    expect(await rest.get(`/api/v1/kv/k?revision=${revision}`)).not.toHaveProperty("ttlSeconds");
    expect((await rest.rejection("PATCH", "/api/v1/kv/k?ttlSeconds=5")).code).toBe("CONCORD_KEY_NOT_FOUND");
  });

  test("has millisecond precision", async () => {
    await rest.send("PUT", "/api/v1/kv/k?ttlSeconds=1.5", "v");
    server.node.pass(1490);
    expect(await get("k")).toMatchObject({ ttlSeconds: 0.009 });
    await rest.post("/api/v1/bulk/touch", { items: [{ keyText: "k", ttlSeconds: 0.25 }] });
    expect((await get("k")).ttlSeconds).toBeGreaterThan(0.2);
    server.node.pass(260);
    expect((await rest.rejection("GET", "/api/v1/kv/k")).code).toBe("CONCORD_KEY_NOT_FOUND");
  });

  test("is supported in bulk requests and txns", async () => {
    const items = [
      { keyText: "a", valueText: "1", ttlSeconds: 100 },
      { keyText: "b", valueText: "2" },
    ];
    const { revision } = await rest.post<Written>("/api/v1/bulk/put", { items });
    const touch = { items: [{ keyText: "b", ttlSeconds: 50 }, ...[{ keyText: "none", ttlSeconds: 50 }]] };
    expect(await rest.post<Touched>("/api/v1/bulk/touch", touch)).toEqual({ revision, touched: 1 });
    expect((await get("b")).ttlSeconds).toBeGreaterThan(40);

    const txn = {
      compare: [{ keyText: "a", target: "exists", exists: true }],
      success: [
        { touch: { keyText: "a", ttlSeconds: 1000 } },
        { get: { keyText: "a" } },
        { put: { keyText: "c", valueText: "3", ttlSeconds: 10 } },
      ],
    };
    const response = await rest.post<TxnAnswer>("/api/v1/txn", txn);
    expect(response.results[0]).toEqual({ touch: { touched: true } });
    // A txn reads its own writes.
    expect(response.results[1]?.get?.items[0]?.ttlSeconds).toBeGreaterThan(900);
    expect((await get("c")).ttlSeconds).toBeGreaterThan(5);
  });

  test("can be touched conditionally, and only once per idempotency key", async () => {
    const { revision } = await rest.send<Written>("PUT", "/api/v1/kv/k", "v");
    const patch = async (headers: Record<string, string>) =>
      rest.connection.call({ method: "PATCH", path: "/api/v1/kv/k?ttlSeconds=60", headers });
    await expect(patch({ "if-match": `"${revision + 1}"` })).rejects.toMatchObject({
      code: "CONCORD_CONDITION_FAILED",
    });
    expect(await get("k")).not.toHaveProperty("ttlSeconds");
    await patch({ "if-match": `"${revision}"`, "idempotency-key": "one" });
    await rest.send("PATCH", "/api/v1/kv/k?ttlSeconds=0");
    const again = await patch({ "if-match": `"${revision}"`, "idempotency-key": "one" });
    expect(again.headers["concord-replayed"]).toBe("true");
    expect(await get("k")).not.toHaveProperty("ttlSeconds");
  });

  test("is rejected with the same code as on the other APIs if it is too large", async () => {
    const path = `/api/v1/kv/k?ttlSeconds=${TTL_SECONDS_MAX + 1}`;
    expect((await rest.rejection("PUT", path, "v")).code).toBe("CONCORD_TTL_TOO_LARGE");
    const items = [{ keyText: "k", valueText: "v", ttlSeconds: TTL_SECONDS_MAX + 1 }];
    expect((await rest.rejection("POST", "/api/v1/bulk/put", { items })).code).toBe("CONCORD_TTL_TOO_LARGE");
  });

  test.each([
    ["PUT", "/api/v1/kv/k?ttlSeconds=0", "v"],
    ["PUT", "/api/v1/kv/k?ttlSeconds=-1", "v"],
    ["PUT", "/api/v1/kv/k?ttlSeconds=1.0005", "v"],
    ["PATCH", "/api/v1/kv/k", undefined],
    ["PATCH", "/api/v1/kv/k?ttlSeconds=soon", undefined],
    ["POST", "/api/v1/bulk/touch", { items: [{ keyText: "k" }] }],
    ["POST", "/api/v1/bulk/touch", { items: [{ keyText: "k", ttlSeconds: "5" }] }],
    ["POST", "/api/v1/bulk/put", { items: [{ keyText: "k", valueText: "v", ttlSeconds: 0 }] }],
  ] as const)("%s %s is rejected without effect", async (method, path, body) => {
    const before = server.node.info().revision;
    expect((await rest.rejection(method, path, body)).code).toBe("CONCORD_INVALID_ARGUMENT");
    expect(server.node.info().revision).toBe(before);
  });
});
