/** These tests use the real APIs and the command line against one member that two tenants share. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from "vitest";
import type { AccessClient } from "../../../node/client/access-client.ts";
import { AdminClient } from "../../../node/client/index.ts";
import { put } from "../../model/machine-fixture.ts";
import { runCommand } from "../../support/command.ts";
import { etcdClient, type EtcdTestClient } from "../../support/test-server.ts";
import { serverForAll } from "../../support/server-fixture.ts";
import { SessionTester } from "../../support/session-tester.ts";
import { temporaryFolder } from "../../support/folder.ts";

const TIMEOUT_MS = 60_000;
const DENIED = { code: "CONCORD_PERMISSION_DENIED" };
const FULL = { code: "CONCORD_TENANT_FULL" };
const directory = temporaryFolder();
const tokens = { root: "", "shop/ann": "", "blog/bob": "" };
type Who = keyof typeof tokens;
const server = serverForAll();
let etcd: EtcdTestClient;

const bearer = (who: Who) => ({ authorization: `Bearer ${tokens[who]}` });

/** Runs a command, and returns its output or its error. */
async function concord(line: string, who: Who = "root", succeeds = true): Promise<string> {
  const file = join(directory, crypto.randomUUID());
  writeFileSync(file, tokens[who]);
  const env = tokens[who] === "" ? {} : { CONCORD_TOKEN_FILE: file };
  const { status, out, err } = await runCommand([...line.split(" "), `--timeout=${TIMEOUT_MS}`], {
    endpoints: server.url,
    env,
  });
  expect(status === 0, err).toBe(succeeds);
  return succeeds ? out : err;
}

function accessAs(who: Who): AccessClient {
  const admin = new AdminClient(server.url, { credentials: { token: tokens[who] }, timeoutMs: TIMEOUT_MS });
  onTestFinished(() => admin.close());
  return admin.access;
}

async function rest(who: Who, method: string, path: string, body?: object): Promise<object> {
  const headers = { ...bearer(who), "content-type": "application/json", connection: "close" };
  const response = await fetch(server.url + path, {
    method,
    headers,
    body: body === undefined ? null : JSON.stringify(body),
  });
  return { ...((await response.json()) as object), status: response.status };
}

beforeAll(async () => {
  etcd = etcdClient(`127.0.0.1:${server.port}`);
  for (const line of [
    "put shop/1 old",
    "tenant add shop shop/ --keys 1",
    "tenant add blog blog/",
    "role add shop/admin",
    "role grant-capability shop/admin access",
    "user add shop/ann --no-password --roles shop,shop/admin",
    "user add blog/bob --no-password --roles blog",
    "user add root --no-password",
  ])
    await concord(line);
  for (const who of ["shop/ann", "blog/bob", "root"] as const)
    tokens[who] = (await concord(`token create ${who}`)).trim();
  await rest("root", "PUT", "/admin/v1/auth", { mode: "on" });
});

afterAll(() => etcd.close());

test("a tenant counts the keys that existed before it, and keeps limits that are not specified", async () => {
  expect(await concord("tenant limit shop --bytes 2KiB")).toMatch(/shop +shop\/ +1 of 1 +9 \w+ of 2(\.0)? KiB +-/);
  expect(await concord("tenant list")).toMatch(/^NAME.*\nblog.*\nshop.*\n$/);
  expect(await concord("tenant get blog", "blog/bob")).toContain("blog/");
  expect(await accessAs("root").tenant("shop")).toMatchObject({ usage: { keys: 1, bytes: 9 } });
});

test.each([
  ["tenant add shop other/", "already exists"],
  ["tenant add carts shop/carts/", 'overlaps the prefix of the tenant "shop"'],
  ["tenant add a/b ab/", "slash"],
  ["tenant get none", "concord tenant list"],
  ["tenant limit shop", "Give at least one of --keys"],
  ["role grant-capability shop access", '"shop/admin"'],
  ["tenant limit shop --bytes much", "a size such as"],
  ["put shop/2 new", "concord tenant get"],
  ["put shop/2 new", 'The tenant "shop" uses 1 of its 1 keys, and the write adds 1'],
  [`put shop/1 ${"x".repeat(2048)}`, "uses 9 of its 2048 bytes, and the write adds 2045"],
  ["user add ann --no-password --roles blog,none", 'role name not found: "none"'],
  ["user get none", 'user name not found: "none"'],
])("`concord %s` reports what is wrong", async (line, text) => {
  expect(await concord(line, "root", false)).toContain(text);
});

test("a prefix without a slash is accepted with a warning", async () => {
  const run = (line: string) =>
    runCommand(line.split(" "), { endpoints: server.url, env: { CONCORD_TOKEN: tokens.root } });
  expect(await run("tenant add search search")).toMatchObject({
    status: 0,
    err: expect.stringContaining('"search/"') as string,
  });
  await concord("tenant delete search");
  expect(await run("tenant add search search/ --bytes 1MiB")).toMatchObject({ status: 0, err: "" });
  await concord("tenant delete search");
});

test("an administrator other than root sets a history limit, which lasts until it is changed or the tenant is deleted", async () => {
  const root = accessAs("root");
  await root.putRole("ops", {
    capabilities: ["access"],
    permissions: [{ verbs: ["read", "write", "delete"], keyText: "wiki/", prefix: true }],
  });
  await root.putUser("ops", { roles: ["ops"] });
  await using admin = new AdminClient(server.url, {
    credentials: { token: (await root.tokens.create({ user: "ops" })).token },
  });
  const limitAfter = async (limits = {}) =>
    (await admin.access.putTenant("wiki", { prefix: "wiki/", limits })).limits.historyBytes;
  expect([await limitAfter({ historyBytes: 100 }), await limitAfter({ keys: 5 })]).toEqual([100, 100]);
  expect(await concord("tenant limit wiki --history-bytes 1MiB")).toMatch(/HISTORY\n.* 0 bytes of 1 MiB\n/);
  const foreign = { prefix: "blog/", limits: { historyBytes: 1 } };
  await expect(admin.access.putTenant("blog", foreign)).rejects.toThrow(/permissions that you lack/);
  await expect(accessAs("shop/ann").putTenant("shop", { ...foreign, prefix: "shop/" })).rejects.toThrow(
    /cluster administrator/,
  );
  await admin.access.deleteTenant("wiki");
  expect(await limitAfter()).toBe(0);
  await root.deleteTenant("wiki");
});

test("every API rejects the entire write to a full tenant", async () => {
  const { revision } = server.node.machine;
  const key = Buffer.from("shop/2");
  const items = ["blog/1", "shop/2"].map((keyText) => ({ keyText, valueText: "" }));
  const full = { ...FULL, status: 507 };
  expect(await rest("shop/ann", "PUT", "/api/v1/kv/shop%2f2", {})).toMatchObject(full);
  expect(await rest("root", "POST", "/api/v1/bulk/put", { items })).toMatchObject(full);
  expect(await rest("shop/ann", "POST", "/api/v1/locks/shop%2fl", { ttlSeconds: 60 })).toMatchObject(full);
  expect(await rest("shop/ann", "POST", "/v3/kv/put", { key: key.toString("base64") })).toMatchObject({ code: 8 });
  await expect(etcd.call("KV", "Put", { key }, bearer("shop/ann"))).rejects.toMatchObject({ code: 8 });
  const session = await SessionTester.connect(server.url, { headers: bearer("shop/ann") });
  expect(await session.request(put("shop/2", ""))).toMatchObject(FULL);
  await session.close();
  expect(server.node.machine.revision).toBe(revision);
});

describe("the administrator of a tenant", () => {
  test("manages its users, roles and tokens", async () => {
    for (const line of [
      "role add shop/reader",
      "role grant-permission shop/reader read shop/ --prefix",
      "user add shop/web --no-password --roles shop/reader",
      "user grant-role shop/web shop",
      "token create shop/web",
      "auth can shop/web read shop/1",
      "role delete shop/reader",
    ])
      await concord(line, "shop/ann");
    await etcd.call("Auth", "UserDelete", { name: "shop/web" }, bearer("shop/ann"));
  });

  test("sees nothing of other tenants, not even which names are in use", async () => {
    const ann = accessAs("shop/ann");
    const call = (method: string, request = {}) => etcd.call("Auth", method, request, bearer("shop/ann"));
    expect(await ann.users()).toMatchObject([{ name: "shop/ann" }]);
    expect(await ann.tenants()).toMatchObject([{ name: "shop" }]);
    expect(await ann.tokens.list()).toMatchObject([{ user: "shop/ann" }]);
    expect(await call("UserList")).toMatchObject({ users: ["shop/ann"] });
    expect(await call("RoleList")).toMatchObject({ roles: ["shop", "shop/admin"] });
    for (const name of ["blog", "blog/bob", "none", "shopping/ann"]) {
      await expect(ann.user(name)).rejects.toMatchObject(DENIED);
      await expect(ann.tenant(name)).rejects.toMatchObject(DENIED);
      await expect(ann.putRole(name, {}, { ifEpoch: 0 })).rejects.toMatchObject(DENIED);
      await expect(ann.putUser("shop/new", { roles: [name] })).rejects.toMatchObject(DENIED);
      await expect(call("UserAdd", { name })).rejects.toMatchObject({ code: 7 });
    }
    const [foreign] = await accessAs("root").tokens.list("blog/bob");
    await expect(ann.tokens.revoke(foreign!.id)).rejects.toMatchObject({ code: "CONCORD_TOKEN_NOT_FOUND" });
    await expect(ann.tokens.create({ token: tokens["blog/bob"] })).rejects.toMatchObject(DENIED);
    await expect(ann.issuers()).rejects.toMatchObject(DENIED);
  });

  test("can change neither its limits nor subjects", async () => {
    const ann = accessAs("shop/ann");
    await expect(ann.putTenant("shop", { prefix: "shop/" })).rejects.toMatchObject(DENIED);
    await expect(ann.putUser("shop/new", { roles: [], subjects: ["ci:job"] })).rejects.toMatchObject(DENIED);
  });
});

test("a tenant's rate limit applies only to its users", async () => {
  await concord("tenant limit blog --requests-per-second 1");
  // On a clock that stands still, nothing is refilled however slow the requests are.
  const clock = vi.spyOn(performance, "now").mockReturnValue(performance.now());
  onTestFinished(() => clock.mockRestore());
  const responses = [];
  for (const who of ["blog/bob", "blog/bob", "shop/ann"] as const) responses.push(await rest(who, "GET", "/api/v1/me"));
  expect(responses).toMatchObject([{ status: 200 }, { code: "CONCORD_TOO_MANY_REQUESTS" }, { status: 200 }]);
});

test("deleting a tenant lists what will be deleted, and prompts on a terminal", async () => {
  const plan =
    /user shop\/ann\n {2}role shop\n {2}role shop\/admin\n {2}token \w{12} of shop\/ann\n.*keys are kept \(1 under/;
  expect(await concord("tenant delete shop --dry-run")).toMatch(plan);
  const options = { endpoints: server.url, env: { CONCORD_TOKEN: tokens.root }, typed: "n\n" };
  expect(await runCommand(["tenant", "delete", "shop"], options)).toMatchObject({
    status: 130,
    err: expect.stringMatching(plan) as string,
  });
  expect(await concord("tenant list")).toContain("shop/");
});

test("deleting a tenant removes its users and limits, and keeps its keys", async () => {
  await concord("tenant delete shop");
  expect(await rest("shop/ann", "GET", "/api/v1/me")).toMatchObject({ status: 401 });
  await concord("put shop/2 new");
  expect(await accessAs("root").putTenant("shop", { prefix: "shop/" })).toMatchObject({ usage: { keys: 2 } });
});
