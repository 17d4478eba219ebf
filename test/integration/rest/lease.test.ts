import { describe, expect, test } from "vitest";
import type { GrantedLease, LeaseInfo, LeaseList } from "../../../node/contract/rest.ts";
import { restForEach, serverForEach } from "../../support/server-fixture.ts";

const server = serverForEach();
const rest = restForEach(server);

describe("leases over REST", () => {
  test("a lease works from grant to revocation", async () => {
    const { id, ttlSeconds } = await rest.post<GrantedLease>("/api/v1/leases", { ttlSeconds: 60 });
    expect(id).toMatch(/^[0-9a-f]{16}$/);
    expect(ttlSeconds).toBe(60);
    await rest.send("PUT", `/api/v1/kv/on/it?lease=${id}`, "v");
    expect(await rest.get("/api/v1/kv/on/it")).toMatchObject({ valueText: "v", lease: id });
    expect(await rest.get<LeaseList>("/api/v1/leases")).toEqual({ leases: [{ id }] });

    const bare = await rest.get<LeaseInfo>(`/api/v1/leases/${id}`);
    expect(bare).toEqual({ id, ttlSeconds: bare.ttlSeconds, grantedTtlSeconds: 60 });
    expect(bare.ttlSeconds).toBeGreaterThan(50);
    expect(await rest.get<LeaseInfo>(`/api/v1/leases/${id}?keys=true`)).toMatchObject({
      keys: [{ key: Buffer.from("on/it").toString("base64"), keyText: "on/it" }],
    });
    expect(await rest.post(`/api/v1/leases/${id}/keepalive`)).toEqual({ id, ttlSeconds: 60 });

    expect(await rest.send("DELETE", `/api/v1/leases/${id}`)).toMatchObject({ deleted: 1, revision: 3 });
    expect((await rest.rejection("GET", "/api/v1/kv/on/it")).code).toBe("CONCORD_KEY_NOT_FOUND");
    for (const [method, path] of [
      ["GET", `/api/v1/leases/${id}`],
      ["POST", `/api/v1/leases/${id}/keepalive`],
      ["DELETE", `/api/v1/leases/${id}`],
      ["PUT", `/api/v1/kv/k?lease=${id}`],
    ] as const) {
      expect((await rest.rejection(method, path)).code).toBe("CONCORD_LEASE_NOT_FOUND");
    }
  });

  test("a client-chosen id is the one that etcd clients see, and is granted only once", async () => {
    const id = "00000000000000ff";
    expect(await rest.post("/api/v1/leases", { ttlSeconds: 1, id })).toMatchObject({ id, ttlSeconds: 2 });
    expect(server.node.leases().map((lease) => lease.id)).toEqual([255n]);
    expect((await rest.rejection("POST", "/api/v1/leases", { ttlSeconds: 1, id })).code).toBe("CONCORD_LEASE_EXISTS");
  });

  test.each<[string, "GET" | "POST" | "PUT" | "DELETE", string, unknown, string?]>([
    ["a missing TTL", "POST", "/api/v1/leases", {}],
    ["a TTL of zero", "POST", "/api/v1/leases", { ttlSeconds: 0 }],
    ["a TTL as a string", "POST", "/api/v1/leases", { ttlSeconds: "60" }],
    ["a TTL above the maximum", "POST", "/api/v1/leases", { ttlSeconds: 1e15 }, "CONCORD_LEASE_TTL_TOO_LARGE"],
    ["a misspelled field", "POST", "/api/v1/leases", { ttl: 60, ttlSeconds: 60 }],
    ["an id of zero", "POST", "/api/v1/leases", { ttlSeconds: 60, id: "0".repeat(16) }],
    ["an id in decimal", "GET", "/api/v1/leases/255", undefined],
    ["an id in uppercase", "GET", "/api/v1/leases/00000000000000FF", undefined],
    ["a missing id", "GET", "/api/v1/leases/", undefined],
    ["an unknown action", "POST", "/api/v1/leases/00000000000000ff/renew", undefined, "CONCORD_NOT_FOUND"],
    ["a put to the list", "PUT", "/api/v1/leases", {}, "CONCORD_METHOD_NOT_ALLOWED"],
    ["a keys parameter that is not a boolean", "GET", "/api/v1/leases/00000000000000ff?keys=1", undefined],
    ["a key with an invalid lease id", "PUT", "/api/v1/kv/k?lease=x", undefined],
  ])("%s is rejected", async (_what, method, path, body, code = "CONCORD_INVALID_ARGUMENT") => {
    const error = await rest.rejection(method, path, body);
    expect(error.code).toBe(code);
    expect(error.message).not.toMatch(/\n|\.ts:/);
    expect(server.node.leases()).toEqual([]);
    expect(server.node.info().revision).toBe(1);
  });
});
