/** JWTs that match several users, and JWTs that are bound to a client certificate. */
import { generateKeyPairSync } from "node:crypto";
import { SignJWT } from "jose";
import { expect, test, vi } from "vitest";
import { FileSink } from "../../node/audit/file-sink.ts";
import { AuditLog } from "../../node/audit/log.ts";
import type { AccessObject, Role, User } from "../../node/machine/access/objects.ts";
import { putOf, rangeOf } from "../../node/machine/operations.ts";
import { SILENT_LOGGER } from "../support/silent-logger.ts";
import { authSetting, newUser, putting } from "../../node/service/access/changes.ts";
import { newIssuer } from "../../node/service/access/issuers.ts";
import type { Principal } from "../../node/service/principal.ts";
import { allow, tenant } from "../model/access/fixture.ts";
import { codeOf, Follower, Leader, servicesOf } from "./lagging-member.ts";
import { temporaryFolder } from "../support/folder.ts";

const ADMIN: Principal = { kind: "admin", name: "operator" };
const NOBODY: Principal = { kind: "anonymous", local: false, secure: false, clusterUid: "test-uid" };
const DENIED = "CONCORD_PERMISSION_DENIED";
const { publicKey, privateKey } = generateKeyPairSync("ed25519");
const ISSUER = newIssuer("id", {
  url: "https://id.example",
  audiences: ["concord"],
  subjectClaim: "groups",
  keys: [{ ...publicKey.export({ format: "jwk" }), kty: "OKP" }],
});

const jwt = (claims: object): Promise<string> =>
  new SignJWT({ iss: "https://id.example", aud: "concord", exp: 4_000_000_000, ...claims })
    .setProtectedHeader({ alg: "EdDSA" })
    .sign(privateKey);
const inGroups = async (...groups: string[]): Promise<Principal> => ({ ...NOBODY, token: await jwt({ groups }) });
const roleOf = (name: string, from: string, to: string): Role => ({
  kind: "role",
  name,
  permissions: [allow(from, to)],
  capabilities: [],
});
const userOf = (name: string, role = name): User => ({ ...newUser(name, [role]), subjects: [`id:${name}`] });
const putAt = (key: string, value = "v") => putOf({ key: Buffer.from(key), value: Buffer.from(value), lease: 0n });
const txnAt = (...keys: string[]) =>
  ({ type: "txn", compares: [], success: keys.map((key) => putAt(key)), failure: [] }) as const;
const between = (from: string, to: string) => ({ key: Buffer.from(from), rangeEnd: Buffer.from(to) });

/** User a may use the keys that begin with a, and user b those that begin with b. */
async function cluster() {
  const leader = new Leader();
  const follower = new Follower(leader);
  const [first, second] = [servicesOf(leader), servicesOf(follower)];
  const put = (...objects: AccessObject[]) => first.access.change(ADMIN, () => putting(...objects));
  const roles = [roleOf("a", "a", "b"), roleOf("b", "b", "c")];
  await put(ISSUER, ...roles, userOf("a"), userOf("b"), newUser("root", ["root"]), authSetting("on"));
  await follower.barrier();
  return { leader, first, second, put, both: await inGroups("b", "other", "a") };
}

test("reads, writes, transactions and watches have the union of the users' permissions, and no more", async () => {
  const { leader, first, both } = await cluster();
  const filter = { startRevision: 0, previous: false, filterPut: false, filterDelete: false };
  const watch = first.watch.open(both, { ...between("a", "c"), ...filter });
  await first.kv.put(both, putAt("b1"));
  await first.kv.txn(both, txnAt("a1", "b2"), "strong");
  // Members of version 0.1.0 know both kinds of actor.
  const actors = leader.entries.slice(-2).map(([, options]) => options?.actor);
  expect(actors).toMatchObject([{ kind: "subject", user: "b" }, { kind: "member" }]);
  const read = async (to: string) => first.kv.range(both, rangeOf({ ...between("a", to), revision: 0 }), "strong");
  expect((await read("c")).reply.count).toBe(3);
  expect((await watch.next())?.events[0]?.event.row.key).toEqual(new TextEncoder().encode("b1"));
  watch.cancel();
  expect([await codeOf(read("d")), await codeOf(first.kv.txn(both, txnAt("a1", "c1"), "strong"))]).toEqual([
    DENIED,
    DENIED,
  ]);
  expect((await first.access.self(both)).permissions?.roles.map(({ name }) => name)).toEqual(["a", "b"]);
  expect(await codeOf(first.logins.login(NOBODY, "b", both.token!))).toBe("ok");
});

test.each<[string, Partial<User>]>([
  ["disabled", { disabled: true }],
  ["without its subject", { subjects: [] }],
  ["without its role", { roles: [] }],
])("a user that is %s adds no permissions, even at a lagging member", async (_how, change) => {
  const { first, second, put, both } = await cluster();
  const filter = { startRevision: 0, previous: false, filterPut: false, filterDelete: false };
  const watch = first.watch.open(both, { ...between("a", "c"), ...filter });
  await put({ ...userOf("a"), ...change });
  expect(await codeOf(second.kv.txn(both, txnAt("a1", "b1"), "strong"))).toBe(DENIED);
  expect(await codeOf(second.kv.put(both, putAt("b1")))).toBe("ok");
  expect(await codeOf(watch.next())).toBe(DENIED);
  watch.cancel();
});

test("a write does not overtake an earlier one that needs several users", async () => {
  const { first, both } = await cluster();
  const [txn, put] = await Promise.all([
    first.kv.txn(both, txnAt("a1", "b1"), "strong"),
    first.kv.put(both, putAt("a1")),
  ]);
  expect(put.revision).toBe(txn.revision + 1);
});

test("the audit log names the user that a write acted as, and the others", async () => {
  const { leader, both } = await cluster();
  const directory = temporaryFolder();
  const log = new AuditLog("a", new FileSink(directory, { bytesMax: 1 << 20, reserveBytes: 0 }), SILENT_LOGGER);
  const record = vi.spyOn(log, "record");
  const { kv } = servicesOf(leader, { log, settings: { audit: "writes", auditKeys: "plain" } });
  await kv.put(both, putAt("b1"));
  await kv.txn(both, txnAt("a1", "b1"), "strong");
  await log.close(60_000);
  expect(record.mock.calls.flat().filter(({ event }) => event === "write")).toMatchObject([
    { user: "b", subject: "id:b", otherUsers: ["a"] },
    { user: "a", subject: "id:a", otherUsers: ["b"] },
  ]);
});

test("a tenant's limits apply to writes that need its user", async () => {
  const { first, put } = await cluster();
  await put(tenant("shop", "s/", { keys: 1, requestsPerSecond: 2 }));
  await put(userOf("shop/web", "shop"));
  const as = await inGroups("a", "shop/web");
  const writes = [txnAt("a1", "s/1"), txnAt("a1", "s/2"), txnAt("s/1"), txnAt("a1")];
  expect(await Promise.all(writes.map((txn) => codeOf(first.kv.txn(as, txn, "strong"))))).toEqual([
    "ok",
    "CONCORD_TENANT_FULL",
    "CONCORD_TOO_MANY_REQUESTS",
    "ok",
  ]);
});

test("an administrator can grant the union of its users' permissions, and no more", async () => {
  const { first, put, both } = await cluster();
  await put({ ...roleOf("b", "b", "c"), capabilities: ["access"] });
  const grant = (object: AccessObject) => codeOf(first.access.change(both, () => putting(object)));
  expect(await grant(roleOf("new", "a", "c"))).toBe("ok");
  expect([await grant(roleOf("new", "a", "d")), await grant(newUser("eve", ["root"]))]).toEqual([DENIED, DENIED]);
});

test("a JWT that is bound to a certificate works with that certificate only", async () => {
  const { first } = await cluster();
  const token = await jwt({ groups: ["a"], cnf: { "x5t#S256": "own" } });
  const putWith = (thumbprint: string) => {
    const info = { local: false, secure: true, certificate: { subject: "x", identity: undefined, thumbprint } };
    return codeOf(first.kv.put(first.principalOf(info, { token }), putAt("a1")));
  };
  expect([await putWith("own"), await putWith("other")]).toEqual(["ok", "CONCORD_TOKEN_INVALID"]);
});
