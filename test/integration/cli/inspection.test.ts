import { readFileSync } from "node:fs";
import { afterAll, beforeAll, expect, test } from "vitest";
import { HttpConnection } from "../../../node/client/http-connection.ts";
import { restCall } from "../../../node/client/rest-call.ts";
import type { CreatedToken } from "../../../node/contract/access.ts";
import type { GrantedLease, Written } from "../../../node/contract/rest.ts";
import type { ChangeOrigins, LeasePage, QueuePage } from "../../../node/contract/rest-inspection.ts";
import { SILENT_LOGGER } from "../../support/silent-logger.ts";
import { runCommand } from "../../support/command.ts";
import { ServerCluster, STEADY_LEADER } from "../../support/server-cluster.ts";

const DENIED = { code: "CONCORD_PERMISSION_DENIED" };
const LONG_TIMEOUT = { timeout: 60_000 };
const tokens = new Map<string, string>();
let rootTokenFile = "";
let cluster: ServerCluster;

/** @param line - the method and the path */
async function request<T>(user: string, at: number, line: string, json?: object): Promise<T> {
  const [method, path] = line.split(" ") as ["GET", string];
  const connection = new HttpConnection(cluster.urls[at]!);
  try {
    return await restCall<T>(connection, method, path, {
      headers: { authorization: `Bearer ${tokens.get(user)}` },
      json,
    });
  } finally {
    await connection.close();
  }
}

function lookUp(user: string, at: number, keyText: string, ...revisions: number[]): Promise<ChangeOrigins> {
  const changes = revisions.map((revision) => ({ keyText, revision }));
  return request(user, at, `POST /api/v1/changes/lookup?minRevision=${Math.max(...revisions)}`, { changes });
}

const write = async (user: string, line: string): Promise<number> =>
  (await request<Written>(user, 0, line, {})).revision;

beforeAll(async () => {
  const info = (_message: string, fields?: object): void => {
    const file = Object.values(fields ?? {}).find((each): each is string => String(each).endsWith("root-token"));
    rootTokenFile = file ?? rootTokenFile;
  };
  cluster = await ServerCluster.start({ ...SILENT_LOGGER, info }, ["--auth=on", STEADY_LEADER]);
  tokens.set("root", readFileSync(rootTokenFile, "utf8").trim());
  const permissions = [{ verbs: ["read", "write", "delete"], keyText: "shop/", prefix: true }];
  await request("root", 0, "PUT /admin/v1/roles/shop", { permissions });
  for (const user of ["ann", "bob"]) {
    await request("root", 0, `PUT /admin/v1/users/${user}`, { roles: ["shop"] });
    tokens.set(user, (await request<CreatedToken>("root", 0, "POST /admin/v1/tokens", { user })).token);
  }
});

afterAll(async () => cluster.stop());

test("every member reports who changed a key and when, to users who may read it", async () => {
  const beganMs = Date.now() - 1000;
  const first = await write("ann", "PUT /api/v1/kv/shop/price");
  const secret = await write("root", "PUT /api/v1/kv/secret");
  const second = await write("bob", "PUT /api/v1/kv/shop/price");
  const timeMs: unknown = expect.toSatisfy((time: number) => time >= beganMs && time <= Date.now());
  const items = [{ timeMs, user: "ann" }, {}, { timeMs, user: "bob" }];
  for (const at of [0, 1, 2])
    expect(await lookUp("ann", at, "shop/price", first, secret, second)).toEqual({
      items,
      oldest: { revision: first, timeMs },
      revision: second,
    });
  await expect(lookUp("ann", 0, "secret", secret)).rejects.toMatchObject(DENIED);
  const tooMany = Array.from({ length: 501 }, () => first);
  await expect(lookUp("ann", 0, "shop/price", ...tooMany)).rejects.toThrow(/500/);

  const { out } = await runCommand(["history", "shop/price", `--endpoints=${cluster.urls[1]}`], {
    env: { CONCORD_TOKEN_FILE: rootTokenFile },
  });
  expect(out).toMatch(/\n\d+ +\d{4}-\d\d-\d\dT[\d:]{8}Z +bob +put.*\n.* ann /);

  await cluster.servers[2]!.stop();
  await cluster.restart(2);
  await cluster.servers[2]!.ready();
  // Entries covered by a checkpoint are not replayed, so their origin may be missing. Any that remains must be correct.
  const { items: after, oldest } = await lookUp("ann", 2, "shop/price", second);
  expect(after).toEqual([oldest === undefined ? {} : items[2]]);
});

test("a key that was deleted automatically has a cause", async () => {
  const { id } = await request<GrantedLease>("ann", 0, "POST /api/v1/leases", { ttlSeconds: 600 });
  await write("ann", `PUT /api/v1/kv/shop/leased?lease=${id}`);
  const revoked = await write("bob", `DELETE /api/v1/leases/${id}`);
  expect((await lookUp("ann", 1, "shop/leased", revoked)).items).toMatchObject([
    { user: "bob", cause: "leaseRevoked" },
  ]);
  const expired = 1 + (await write("ann", "PUT /api/v1/kv/shop/brief?ttlSeconds=0.001"));
  await expect
    .poll(() => lookUp("ann", 1, "shop/brief", expired).then(({ items }) => items, String), LONG_TIMEOUT)
    .toEqual([{ timeMs: expect.any(Number) as number, cause: "ttlExpired" }]);
});

test("queues and leases show holders and renewers according to the caller's permissions, even without a majority", async () => {
  const lock = (user: string, name: string): Promise<{ leaseId: string; fencingToken: number }> =>
    request(user, 0, `POST /api/v1/elections/${name}`, { ttlSeconds: 600, waitMs: 0, valueText: user });
  const held = await lock("ann", "shop%2Fjob");
  await request("bob", 0, "POST /api/v1/leases", { ttlSeconds: 300, id: "00000000000000b0" });
  await write("bob", "PUT /api/v1/kv/shop/job/b0?lease=00000000000000b0");
  await request("bob", 0, `POST /api/v1/leases/${held.leaseId}/keepalive`);
  const other = await lock("root", "other");
  const leaseAt = async (at: number, id: string): Promise<LeasePage["items"]> =>
    (await request<LeasePage>("ann", at, `GET /api/v1/lease-details?id=${id}`)).items;
  await expect
    .poll(() => leaseAt(1, held.leaseId), LONG_TIMEOUT)
    .toMatchObject([{ keyCount: 1, renewer: { user: "bob", member: "a" } }]);
  expect((await leaseAt(1, held.leaseId))[0]?.renewer?.address).toBeUndefined();
  expect(await leaseAt(0, "00000000000000ff")).toEqual([]);
  expect(await request("ann", 0, "GET /api/v1/queues?prefix=shop/job/&keysOnly=true")).toMatchObject({
    items: [{ nameText: "shop/job", contenders: [{ value: "", valueBytes: 3 }, {}] }],
  });

  const { items } = await request<QueuePage>("ann", 0, "GET /api/v1/queues?prefix=shop/");
  const holder = {
    fencingToken: held.fencingToken,
    valueText: "ann",
    joined: { user: "ann" },
    lease: { id: held.leaseId, grantedTtlSeconds: 600 },
  };
  expect(items).toMatchObject([
    { nameText: "shop/job", waiting: 1, contenders: [holder, { keyText: "shop/job/b0", joined: { user: "bob" } }] },
  ]);
  const { renewer, renewedMs, ttlSeconds } = items[0]!.contenders[0]!.lease;
  expect(renewer).toEqual({ user: "bob", member: "a", timeMs: expect.any(Number) as number });
  expect(Math.abs(renewedMs - renewer!.timeMs)).toBeLessThan(60_000);
  expect(ttlSeconds).toSatisfy((left: number) => left > 500 && left <= 600);
  for (const path of ["queues", "queues?prefix=other", "lease-details", `lease-details?id=${other.leaseId}`])
    await expect(request("ann", 0, `GET /api/v1/${path}`)).rejects.toMatchObject(DENIED);
  for (const path of ["queues?cursor=*", "queues?limit=0", "lease-details?cursor=x", "lease-details?id=x"])
    await expect(request("root", 0, `GET /api/v1/${path}`)).rejects.toMatchObject({ code: "CONCORD_INVALID_ARGUMENT" });

  await Promise.all([cluster.servers[1]!.stop(), cluster.servers[2]!.stop()]);
  const page = await request<QueuePage>("root", 0, "GET /api/v1/queues?consistency=eventual&limit=1");
  expect(page.items).toMatchObject([
    { nameText: "other", contenders: [{ lease: { renewer: { address: "127.0.0.1" } } }] },
  ]);
  const rest = await request<QueuePage>("root", 0, `GET /api/v1/queues?consistency=eventual&cursor=${page.cursor}`);
  expect([rest.items.map(({ nameText }) => nameText), rest.cursor]).toEqual([["shop/job"], undefined]);
  const first = await request<LeasePage>("root", 0, "GET /api/v1/lease-details?consistency=eventual&limit=2");
  const second = await request<LeasePage>(
    "root",
    0,
    `GET /api/v1/lease-details?consistency=eventual&cursor=${first.cursor}`,
  );
  expect([first.count, first.items.length, second.items.length, second.cursor]).toEqual([3, 2, 1, undefined]);
  const waiter = [...first.items, ...second.items].find(({ id }) => id === "00000000000000b0");
  expect(waiter).toMatchObject({ keyCount: 1, keys: [{ keyText: "shop/job/b0" }], renewer: { user: "bob" } });
  const changes = [{ keyText: "shop/job/b0", revision: items[0]!.contenders[1]!.fencingToken }];
  expect(await request("ann", 0, "POST /api/v1/changes/lookup", { changes })).toMatchObject({
    items: [{ user: "bob" }],
  });
});
