import { beforeEach, describe, expect, test } from "vitest";
import { HttpConnection } from "../../../node/client/http-connection.ts";
import { Concord } from "../../../node/index.ts";
import { etcdForEach, serverForEach } from "../../support/server-fixture.ts";
import { temporaryFolder } from "../../support/folder.ts";
import { closeAfterTest } from "../fixtures.ts";

type Reply = Awaited<ReturnType<HttpConnection["call"]>>;

const server = serverForEach();
let http: HttpConnection;
const etcd = etcdForEach(server);

beforeEach(() => {
  http = closeAfterTest(new HttpConnection(server.url));
});

const put = (key: string, body: string, headers: Record<string, string>): Promise<Reply> =>
  http.call({ method: "PUT", path: `/api/v1/kv/${key}`, body, headers });
const json = ({ body }: Reply): unknown => JSON.parse(body.toString());

describe("the Idempotency-Key header", () => {
  test("evaluates a condition once, so a retried create does not conflict with its first attempt", async () => {
    const headers = { "idempotency-key": "create-1", "if-none-match": "*" };
    const first = await put("a", "1", headers);
    expect(json(await put("a", "1", headers))).toEqual(json(first));
    await expect(put("a", "1", { "if-none-match": "*" })).rejects.toMatchObject({ code: "CONCORD_CONDITION_FAILED" });
  });

  test("deletes once", async () => {
    await put("a", "1", {});
    const remove = { method: "DELETE", path: "/api/v1/kv/a", headers: { "idempotency-key": "d" } } as const;
    const first = await http.call(remove);
    await put("a", "2", {});
    expect(json(await http.call(remove))).toEqual(json(first));
    expect(json(first)).toEqual({ revision: 3, deleted: 1 });
  });

  test("applies txns, bulk writes and lease requests once", async () => {
    const send = (path: string, body: object): Promise<Reply> =>
      http.call({
        method: "POST",
        path,
        body: JSON.stringify(body),
        headers: { "content-type": "application/json", "idempotency-key": path },
      });
    const bodies: [string, object][] = [
      ["/api/v1/txn", { success: [{ put: { keyText: "a", valueText: "1" } }, { get: { keyText: "a" } }] }],
      ["/api/v1/bulk/put", { items: [{ keyText: "b", valueText: "1" }] }],
      ["/api/v1/bulk/delete", { keys: [{ keyText: "b" }] }],
      ["/api/v1/leases", { ttlSeconds: 60 }],
    ];
    for (const [path, body] of bodies) {
      const first = await send(path, body);
      const retry = await send(path, body);
      expect(json(retry)).toEqual(json(first));
      expect([first.headers["concord-replayed"], retry.headers["concord-replayed"]]).toEqual([undefined, "true"]);
    }
  });

  test("is rejected for a lock, whose request can be retried with its lease", async () => {
    const request = { method: "POST", path: "/api/v1/locks/l", body: JSON.stringify({ ttlSeconds: 60 }) } as const;
    const headers = { "content-type": "application/json" };
    await expect(http.call({ ...request, headers: { ...headers, "idempotency-key": "k" } })).rejects.toMatchObject({
      code: "CONCORD_INVALID_ARGUMENT",
    });
    const first = json(await http.call({ ...request, headers })) as { leaseId: string };
    const again = { ...request, body: JSON.stringify({ leaseId: first.leaseId }), headers };
    expect(json(await http.call(again))).toEqual(first);
  });

  test("conflicts if reused for another write, and is rejected if empty or too long", async () => {
    await put("a", "1", { "idempotency-key": "k" });
    await expect(put("a", "2", { "idempotency-key": "k" })).rejects.toMatchObject({
      code: "CONCORD_IDEMPOTENCY_CONFLICT",
    });
    await expect(put("a", "2", { "idempotency-key": "" })).rejects.toMatchObject({
      code: "CONCORD_INVALID_ARGUMENT",
      message: "The idempotency key has 0 bytes, expected 1 to 255",
    });
    await expect(put("a", "2", { "idempotency-key": "k".repeat(256) })).rejects.toMatchObject({
      code: "CONCORD_INVALID_ARGUMENT",
      message: "The idempotency key has 256 bytes, expected 1 to 255",
    });
    const readOnly = { method: "POST", path: "/api/v1/txn", body: '{"success":[{"get":{"keyText":"a"}}]}' } as const;
    const headers = { "content-type": "application/json", "idempotency-key": "k".repeat(256) };
    await expect(http.call({ ...readOnly, headers })).rejects.toMatchObject({ code: "CONCORD_INVALID_ARGUMENT" });
    await expect(http.call({ method: "GET", path: "/api/v1/idempotency/unknown" })).rejects.toMatchObject({
      code: "CONCORD_NOT_FOUND",
    });
  });
});

test("etcd clients send the key as metadata, and share it with the other APIs", async () => {
  const metadata = { "idempotency-key": "k" };
  const request = { key: Buffer.from("a"), value: Buffer.from("1") };
  const first = await etcd.call("KV", "Put", request, metadata);
  const retry = await etcd.call("KV", "Put", request, metadata);
  expect([first.header.revision, retry.header.revision]).toEqual(["2", "2"]);
  const again = await put("a", "1", { "idempotency-key": "k" });
  expect(again.headers["concord-replayed"]).toBe("true");
  const granted = await etcd.call("Lease", "LeaseGrant", { TTL: 60 }, metadata).catch((error: unknown) => error);
  expect(granted).toMatchObject({ code: 9, details: "etcdserver: another request had the same idempotency key" });
  const other = { "idempotency-key": "l" };
  const lease = await etcd.call("Lease", "LeaseGrant", { TTL: 60 }, other);
  expect(await etcd.call("Lease", "LeaseGrant", { TTL: 60 }, other)).toMatchObject({ ID: lease.ID, TTL: "60" });
});

test("an embedded store remembers idempotency keys across a restart", async () => {
  const dataDir = temporaryFolder();
  const options = { idempotencyKey: Buffer.from("k") };
  const first = await (async () => {
    await using store = await Concord.open({ dataDir });
    return await store.put("a", "1", options);
  })();
  await using store = await Concord.open({ dataDir });
  await store.put("a", "2");
  expect(await store.put("a", "1", options)).toEqual(first);
  expect(store.get("a")?.text()).toBe("2");
});
