import { once } from "node:events";
import { request } from "node:http";
import { beforeEach, describe, expect, test, vi } from "vitest";
import { ConcordError } from "../../../common/errors.ts";
import { EMPTY } from "../../../node/machine/key-range.ts";
import { authSetting, newToken, newUser, putting } from "../../../node/service/access/changes.ts";
import { etcdForEach, serverForEach } from "../../support/server-fixture.ts";

const server = serverForEach();
const etcd = etcdForEach(server);

const auth = async (method: string, fields = {}, metadata = {}) => etcd.call("Auth", method, fields, metadata);
const status = (code: number, text: string) => ({ code, details: `etcdserver: ${text}` });

describe("a member without users", () => {
  test("responds like etcd with auth disabled, so that clients continue without their password", async () => {
    expect(await etcd.call("Auth", "AuthStatus", {})).toMatchObject({ enabled: false, authRevision: "1" });
    await expect(etcd.call("Auth", "Authenticate", { name: "root", password: "x" })).rejects.toMatchObject({
      code: 9,
      details: "etcdserver: authentication is not enabled",
    });
    for (const method of ["AuthDisable", "UserList", "RoleList"])
      expect((await etcd.call("Auth", method, {})).header.member_id).toBe("161");
  });

  test("keeps its machine version until a request changes something", async () => {
    const raise = vi.spyOn(server.node, "raiseVersion");
    await auth("AuthDisable");
    await expect(auth("AuthEnable")).rejects.toMatchObject(status(9, "root user does not exist"));
    await expect(auth("UserAdd")).rejects.toMatchObject(status(3, "user name is empty"));
    await expect(auth("RoleAdd")).rejects.toMatchObject(status(3, "role name is empty"));
    await expect(auth("RoleDelete", { role: "x" })).rejects.toMatchObject(status(9, "role name not found"));
    await expect(auth("RoleGrantPermission")).rejects.toMatchObject(status(3, "permission not given"));
    await expect(auth("UserAdd", { name: "x", hashedPassword: "eA==" })).rejects.toMatchObject({ code: 3 });
    expect(raise).not.toHaveBeenCalled();
    await auth("RoleAdd", { name: "x" });
    expect(raise).toHaveBeenCalledOnce();
  });
});

describe("with auth on", () => {
  const DENIED = "rpc error: code = PermissionDenied desc = etcdserver: permission denied";
  const tokens = { root: newToken("root"), web: newToken("web") };
  const root = { token: tokens.root.text };
  const web = { token: tokens.web.text };
  const key = (text: string) => ({ key: Buffer.from(text) });
  const create = (text: string) => ({ create_request: key(text) });
  const post = async (path: string, body: unknown, headers = {}) =>
    fetch(`${server.url}/v3/${path}`, { method: "POST", body: JSON.stringify(body), headers });

  beforeEach(async () => {
    const permissions = ["a", "b"].map((each) => ({ ...key(each), rangeEnd: EMPTY, verbs: ["read" as const] }));
    const change = putting(
      { kind: "role", name: "reader", permissions, capabilities: [] },
      newUser("root", ["root"]),
      newUser("web", ["reader"]),
      tokens.root.token,
      tokens.web.token,
      authSetting("on"),
    );
    await server.node.raiseVersion();
    await server.node.propose({ type: "access", epoch: 0, ...change });
  });

  test("an empty password is rejected, and a failed login does not reveal whether the user exists", async () => {
    await auth("UserAdd", { name: "empty" }, root);
    const failed = status(3, "authentication failed, invalid user ID or password");
    for (const login of [{ name: "empty" }, { name: "web", password: "x" }, { name: "nobody", password: "x" }])
      await expect(auth("Authenticate", login)).rejects.toMatchObject(failed);
  });

  test("the gateway supports login, and accepts the token in all common headers", async () => {
    const login = { name: "web", password: "secret" };
    await post("auth/user/changepw", login, { authorization: root.token });
    const { token } = (await (await post("auth/authenticate", login)).json()) as typeof web;
    for (const headers of [
      { authorization: token },
      { authorization: `Bearer ${token}` },
      { "x-api-key": token },
      { "grpc-metadata-token": `${token}, another` },
    ]) {
      const response = await post("auth/role/get", { role: "reader" }, headers);
      expect(await response.json()).toMatchObject({ perm: [{ key: "YQ==" }, { key: "Yg==" }] });
    }
    expect((await post("auth/user/list", {})).status).toBe(400);
    expect((await post("auth/user/list", {}, { authorization: "wrong" })).status).toBe(401);
    expect((await post("auth/user/list", {}, { authorization: token })).status).toBe(403);
  });

  test("a large request is parsed only for an authenticated user [C85]", async () => {
    const broken = `{"success":[${"0,".repeat(20_000)}]}`;
    const responseTo = async (path: string, token: string): Promise<string> => {
      const headers = { authorization: token, "content-type": "application/json" };
      return (await fetch(`${server.url}${path}`, { method: "POST", body: broken, headers })).text();
    };
    for (const path of ["/api/v1/txn", "/v3/kv/txn", "/v3/watch"]) {
      expect(await responseTo(path, "wrong"), path).toContain("invalid auth token");
      expect(await responseTo(path, web.token), path).toContain("JSON");
    }
    const tooMany = { success: Array.from({ length: 20_000 }, () => ({})) };
    await expect(etcd.call("KV", "Txn", tooMany, { token: "wrong" })).rejects.toThrow("invalid auth token");
    await expect(etcd.call("KV", "Txn", tooMany, web)).rejects.toThrow("too many operations");
    const stream = etcd.watch({ token: "wrong" });
    stream.send(create("a".repeat(30_000)));
    expect(await stream.ended).toMatchObject(status(16, "invalid auth token"));
  });

  test("the gateway does not echo a password that it cannot parse", async () => {
    for (const body of [{ password: 4711 }, '{"password":"4711"}'])
      expect(await (await post("auth/authenticate", body)).text()).toContain("is of the wrong type");
  });

  test("maintenance is denied even if there is nothing to do", async () => {
    const denied = status(7, "permission denied");
    await expect(etcd.call("Maintenance", "Alarm", { action: "DEACTIVATE" }, web)).rejects.toMatchObject(denied);
    await expect(etcd.call("Maintenance", "MoveLeader", {}, web)).rejects.toMatchObject(denied);
  });

  test("snapshot calls without credentials do not use up the backup slots", async () => {
    const options = { method: "POST", headers: { expect: "100-continue" } };
    const idle = Array.from({ length: 4 }, () => request(`${server.url}/v3/maintenance/snapshot`, options));
    await Promise.all(idle.map(async (each) => once(each, "continue")));
    const response = await post("maintenance/snapshot", {}, { authorization: root.token });
    expect(await response.text()).toContain('"blob"');
    await Promise.all(idle.map(async (each) => once(each.end(), "response")));
  });

  test("watch requests get their responses in order, even though a rejection takes longer [C36]", async () => {
    const stream = etcd.watch(web);
    const wide = { create_request: { ...key("a"), range_end: Buffer.from("c") } };
    for (const each of [wide, create("a"), create("c"), { cancel_request: { watch_id: 0 } }]) stream.send(each);
    stream.finish();
    const rejected = { watch_id: "-1", created: true, canceled: true, cancel_reason: DENIED };
    for (const each of [rejected, { watch_id: "0", canceled: false }, rejected, { watch_id: "0", canceled: true }])
      expect(await stream.next()).toMatchObject(each);
    expect(await stream.ended).toMatchObject({ code: 0 });
  });

  test("a revoked permission cancels only its watch, and a revoked credential fails the streams once [C51]", async () => {
    const stream = etcd.watch(web);
    const renewals = etcd.stream("Lease", "LeaseKeepAlive", web);
    for (const each of ["a", "b"]) stream.send(create(each));
    renewals.send({ ID: 1 });
    await Promise.all([stream.next(), stream.next(), renewals.next()]);
    await auth("RoleRevokePermission", { role: "reader", ...key("a") }, root);
    await etcd.call("KV", "Put", key("a"), root);
    expect(await stream.next()).toMatchObject({ watch_id: "0", canceled: true, cancel_reason: DENIED, events: [] });
    await etcd.call("KV", "Put", key("b"), root);
    expect(await stream.next()).toMatchObject({ watch_id: "1", events: [{ kv: key("b") }] });

    await auth("UserDelete", { name: "web" }, root);
    await etcd.call("KV", "Put", key("b"), root);
    renewals.send({ ID: 1 });
    for (const each of [stream, renewals]) {
      expect(await each.ended).toMatchObject(status(14, "invalid auth token"));
      expect(each.waiting).toBe(0);
    }
    const again = etcd.watch(web);
    again.send(create("b"));
    const cancel_reason = "rpc error: code = Unauthenticated desc = etcdserver: invalid auth token";
    expect(await again.next()).toMatchObject({ canceled: true, cancel_reason });
  });

  test("a member that cannot confirm a denial makes the client retry", async () => {
    vi.spyOn(server.node, "barrier").mockRejectedValue(new ConcordError("CONCORD_NO_LEADER"));
    const stream = etcd.watch(web);
    stream.send(create("c"));
    expect(await stream.ended).toMatchObject(status(14, "unhealthy cluster"));
  });
});

describe("gRPC's health service", () => {
  test("reports whether the member is serving, and that other service names are unknown", async () => {
    expect((await etcd.call("Health", "Check", {})).status).toBe("SERVING");
    await expect(etcd.call("Health", "Check", { service: "nonsense" })).rejects.toMatchObject({ code: 5 });
    const unknown = etcd.serverStream("Health", "Watch", { service: "nonsense" });
    expect((await unknown.next()).status).toBe("SERVICE_UNKNOWN");
    unknown.cancel();
  });

  test("notifies a watching client when the member shuts down, and does not delay the shutdown", async () => {
    const health = etcd.serverStream("Health", "Watch", {});
    expect((await health.next()).status).toBe("SERVING");
    server.leave();
    expect((await health.next()).status).toBe("NOT_SERVING");
    expect((await etcd.call("Health", "Check", {})).status).toBe("NOT_SERVING");
    await server.drain(60_000);
    expect(await health.ended).toMatchObject({ code: 14, details: "etcdserver: server stopped" });
  });
});
