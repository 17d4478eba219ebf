import { afterEach, describe, expect, onTestFinished, test, vi } from "vitest";
import { encodeCommand } from "../support/command-bytes.ts";
import type { AccessObject, AuthMode, Role, Token, Verb } from "../../node/machine/access/objects.ts";
import { putOf, rangeOf } from "../../node/machine/operations.ts";
import { LoginSigner } from "../../node/security/login-token.ts";
import { hashPassword } from "../../node/security/password.ts";
import { authSetting, deleting, existing, newToken, newUser, putting } from "../../node/service/access/changes.ts";
import { describeHolder } from "../../node/service/holder.ts";
import type { Principal } from "../../node/service/principal.ts";
import type { Services } from "../../node/service/services.ts";
import { LocalNode } from "../support/local-node.ts";
import { codeOf, Follower, Leader, servicesOf } from "./lagging-member.ts";

const ADMIN: Principal = { kind: "admin", name: "operator" };
const NOBODY: Principal = { kind: "anonymous", local: false, secure: false, clusterUid: "test-uid", address: "::1" };
const HOUR_MS = 3_600_000;
const PASSWORD = "correct horse";
const HASH = await hashPassword(PASSWORD);
const KEY = { key: Buffer.from("a/1"), rangeEnd: Buffer.alloc(0) };
const GET = rangeOf({ ...KEY, revision: 0 });
const PUT = putOf({ key: KEY.key, value: Buffer.from("v"), lease: 0n });
const WATCH = { ...KEY, startRevision: 0, previous: false, filterPut: false, filterDelete: false };

const bearing = (token: string): Principal => ({ ...NOBODY, token });
const role = (...verbs: Verb[]): Role => ({
  kind: "role",
  name: "a",
  capabilities: ["operate", "backup"],
  permissions: [{ key: Buffer.from("a/"), rangeEnd: Buffer.from("a0"), verbs }],
});

async function cluster(mode: AuthMode = "on") {
  const leader = new Leader();
  const follower = new Follower(leader);
  const [first, second] = [servicesOf(leader), servicesOf(follower)];
  const put = async (...objects: AccessObject[]) => first.access.change(ADMIN, () => putting(...objects));
  const issue = async (fields: Partial<Token> = {}, user = "ann") => {
    const { text, token } = newToken(user, fields);
    await put(token);
    return { text, token, as: bearing(text), revoke: async () => first.access.change(ADMIN, () => deleting(token)) };
  };
  const ann = () => existing(leader.machine.access, "user", "ann");
  const users = [newUser("root", ["root"]), { ...newUser("ann", ["a"]), passwordHash: HASH }];
  await put(role("read", "write", "delete"), ...users, authSetting(mode));
  await follower.barrier();
  const login = async (at = first) => bearing((await at.logins.login(NOBODY, "ann", PASSWORD)).token);
  const get = async (as: Principal, at = first) => codeOf((async () => at.kv.range(as, GET, "eventual"))());
  return { leader, follower, first, second, put, issue, ann, login, get };
}

const pass = (ms: number): unknown => vi.useFakeTimers({ toFake: ["Date"], now: Date.now() + ms });
afterEach(() => vi.useRealTimers());

describe("a lagging member", () => {
  test("accepts a token and a login that it has not replicated yet [C18]", async () => {
    const { second, issue, login, get } = await cluster();
    expect(await get((await issue()).as, second)).toBe("ok");
    expect(await get(await login(), second)).toBe("ok");
  });

  const REQUESTS: [string, (services: Services, as: Principal) => Promise<unknown>][] = [
    ["a write", ({ kv }, as) => kv.put(as, PUT)],
    ["a linearizable read", async ({ kv }, as) => kv.range(as, GET, "strong")],
    ["a new lease", ({ lease }, as) => lease.grant(as, 0n, 60)],
    ["a new member", ({ cluster }, as) => cluster.addLearner(as, { name: "b", peerUrls: ["http://127.0.0.1:2"] })],
  ];

  test.each(REQUESTS)("[C10] rejects %s with a revoked token that it still considers valid", async (_, request) => {
    const { leader, follower, second, issue } = await cluster();
    const { as, revoke } = await issue();
    await follower.barrier();
    await revoke();
    expect(await codeOf(request(second, as))).toBe("CONCORD_TOKEN_INVALID");
    expect([leader.machine.revision, leader.leases().length, follower.info().members.length]).toEqual([1, 0, 1]);
  });

  test.each(REQUESTS)(
    "rejects %s without credentials before it has learned that auth is on [C19]",
    async (_, request) => {
      const { second, put } = await cluster("off");
      await put(authSetting("on"));
      expect(await codeOf(request(second, { ...NOBODY, local: true }))).toBe("CONCORD_CREDENTIALS_MISSING");
    },
  );

  test("applies a certificate's write once if auth is enabled while the write is in flight [C19]", async () => {
    const { second, put } = await cluster("off");
    await put(authSetting("on"));
    const client = { kind: "client", name: "ann", identity: undefined, clusterUid: "test-uid" } as const;
    expect((await second.kv.put(client, PUT)).revision).toBe(2);
  });

  test("shares one quorum round among concurrent rejections", async () => {
    const { follower, second, get } = await cluster();
    const { rounds } = follower;
    const codes = await Promise.all(Array.from({ length: 500 }, async () => get(NOBODY, second)));
    expect([...new Set(codes), follower.rounds - rounds]).toEqual(["CONCORD_CREDENTIALS_MISSING", 1]);
  });

  test("logs users in without a leader, and rejects unknown credentials only with a temporary error", async () => {
    const { follower, second, login, get } = await cluster();
    follower.situation.leaderless = true;
    expect(await get(await login(second), second)).toBe("ok");
    expect(await get(bearing("new"), second)).toBe("CONCORD_NO_LEADER");
    expect(await codeOf(second.logins.login(NOBODY, "ann", "new"))).toBe("CONCORD_NO_LEADER");
  });
});

describe("tokens", () => {
  test("[C9] [C12] [C13] a wrong secret, a bare id and another cluster's token do not authenticate", async () => {
    const { issue, get } = await cluster();
    const other = await cluster();
    const { token } = await issue();
    const strangers = [bearing(`cnc_${token.name}_${token.hash}`), bearing(token.name), (await other.issue()).as];
    for (const as of [...strangers, await other.login(), { ...ADMIN, token: "wrong" }])
      expect(await get(as)).toBe("CONCORD_TOKEN_INVALID");
  });

  test("a login token is rejected if it was edited or signed with another key", async () => {
    const { leader, login, get } = await cluster();
    const { loginId } = existing(leader.machine.access, "user", "root");
    const parts = (await login()).token!.split(".");
    const edited = parts.toSpliced(3, 2, loginId, Buffer.from("root").toString("base64url")).join(".");
    const claims = { member: leader.header().memberId, user: "root", loginId, expiresMs: Date.now() + HOUR_MS };
    for (const token of [edited, new LoginSigner().sign(claims)])
      expect(await get(bearing(token))).toBe("CONCORD_TOKEN_INVALID");
  });

  test("a login survives several restarts of its member", async () => {
    const { leader, login, get } = await cluster();
    const old = await login();
    for (let restarts = 0; restarts < 3; restarts += 1) {
      const restarted = servicesOf(leader);
      await login(restarted);
      expect(await get(old, restarted)).toBe("ok");
    }
  });

  test("a login stays invalid after its user is re-enabled", async () => {
    const { put, ann, login, get } = await cluster();
    const as = await login();
    await put({ ...ann(), disabled: true });
    await put({ ...ann(), disabled: false });
    expect(await get(as)).toBe("CONCORD_TOKEN_INVALID");
  });

  test("a token that is sent as a password keeps its limits, and works only for its own user", async () => {
    const { first, issue } = await cluster();
    const { text } = await issue({ roles: [] });
    expect((await first.logins.login(NOBODY, "ann", text)).token).toBe(text);
    expect(await codeOf(first.logins.login(NOBODY, "root", text))).toBe("CONCORD_LOGIN_FAILED");
  });

  test("a token's use is recorded once a day", async () => {
    pass(0);
    const { leader, issue, get } = await cluster();
    const { as } = await issue();
    for (const hours of [0, 0, 24, 0]) {
      pass(hours * HOUR_MS);
      await get(as);
    }
    await expect.poll(() => leader.entries.filter(([{ type }]) => type === "tokensUsed")).toHaveLength(2);
  });

  test("root's initial token is revoked once root has an unrestricted token that does not expire", async () => {
    const { issue, get } = await cluster();
    const { as } = await issue({ initial: true }, "root");
    await issue({ roles: [] }, "root");
    await issue({ expiresMs: Date.now() + HOUR_MS }, "root");
    expect(await get(as)).toBe("ok");
    await issue({}, "root");
    expect(await get(as)).toBe("CONCORD_TOKEN_INVALID");
  });
});

describe("a long-running request", () => {
  test("receives nothing that was written after its permission was revoked [C51]", async () => {
    const { first, put, issue } = await cluster();
    const watch = first.watch.open((await issue()).as, WATCH);
    await put(role("write"));
    await first.kv.put(ADMIN, PUT);
    expect(await codeOf(watch.next())).toBe("CONCORD_PERMISSION_DENIED");
    watch.cancel();
  });

  test("[C11] outlives its login, but ends when its API token expires, even while idle [C90]", async () => {
    const { first, issue, login, get } = await cluster();
    const as = await login();
    const ofLogin = first.watch.open({ ...as, sinceMs: Date.now() }, WATCH);
    const ended = codeOf(first.watch.open((await issue({ expiresMs: Date.now() + HOUR_MS })).as, WATCH).next());
    pass(13 * HOUR_MS);
    expect([await ended, await get(as)]).toEqual(["CONCORD_TOKEN_INVALID", "CONCORD_TOKEN_INVALID"]);
    await issue();
    await first.kv.put(ADMIN, PUT);
    expect((await ofLogin.next())?.events).toHaveLength(1);
    ofLogin.cancel();
  });

  test("ends when its token is revoked, also if it is a backup", async () => {
    const { first, issue } = await cluster();
    const { as, revoke } = await issue();
    for (const key of "abc") await first.kv.put(ADMIN, { ...PUT, key: Buffer.from(key), value: Buffer.alloc(1 << 20) });
    const pieces = first.maintenance.snapshot(as)[Symbol.asyncIterator]();
    await pieces.next();
    await revoke();
    expect(await codeOf(pieces.next())).toBe("CONCORD_TOKEN_INVALID");
  });
});

describe("access changes", () => {
  test("all take effect when made concurrently at two members", async () => {
    const { first, second, ann } = await cluster();
    const raise = async ({ access }: Services) =>
      access.change(ADMIN, (state) => {
        const user = existing(state, "user", "ann");
        return putting({ ...user, requestsPerSecond: user.requestsPerSecond + 1 });
      });
    await Promise.all([first, second, first, second, first, second].map(raise));
    expect(ann().requestsPerSecond).toBe(6);
  });

  test("do not raise the machine version when rejected, so a downgrade stays possible", async () => {
    const node = new LocalNode();
    const enabling = servicesOf(node).access.change(ADMIN, () => putting(authSetting("on")));
    expect([await codeOf(enabling), node.machine.version]).toEqual(["CONCORD_ROOT_USER_MISSING", 1]);
  });

  test("to one's own password require the current one, invalidate the login, and put no secret in the log", async () => {
    const { leader, first, issue, login, get } = await cluster();
    const [as, { text }] = [await login(), await issue()];
    expect(await codeOf(first.access.changeOwnPassword(as, "guess", "battery staple"))).toBe("CONCORD_LOGIN_FAILED");
    await first.access.changeOwnPassword(as, PASSWORD, "battery staple");
    expect([await get(as), await codeOf(login())]).toEqual(["CONCORD_TOKEN_INVALID", "CONCORD_LOGIN_FAILED"]);
    const log = Buffer.concat(leader.entries.map(([command]) => encodeCommand(command)));
    expect([HASH, "battery", text.slice(-16)].map((each) => log.includes(each))).toEqual([true, false, false]);
  });
});

test("a user cannot get the outcome of another user's write through its idempotency key", async () => {
  const { first, issue, login } = await cluster();
  const options = { idempotencyKey: Buffer.from("once") };
  await first.kv.put((await issue()).as, PUT, options);
  expect((await first.kv.put(await login(), PUT, options)).replayed).toBe(true);
  expect(await codeOf(first.kv.put((await issue({}, "root")).as, PUT, options))).toBe("CONCORD_IDEMPOTENCY_CONFLICT");
});

test("acquiring a lock counts once against a rate limit, so a failed attempt can still leave the queue", async () => {
  const { first, put, ann, issue } = await cluster();
  const { signal } = new AbortController();
  await first.lock.acquire(ADMIN, { name: "a/l", lease: { ttlSeconds: 3600 }, waitMs: 0 }, signal);
  await first.lease.grant(ADMIN, 7n, 3600);
  await put({ ...ann(), requestsPerSecond: 1 });
  const late = first.lock.acquire((await issue()).as, { name: "a/l", lease: { id: 7n }, waitMs: 0 }, signal);
  expect(await codeOf(late)).toBe("CONCORD_LOCK_HELD");
  expect((await first.lease.timeToLive(ADMIN, 7n, true)).reply.keys).toEqual([]);
});

test("the holder of a lock is named only to callers who may read the lock", async () => {
  const { first, issue } = await cluster();
  const request = { name: "a/l", holder: "nightly", lease: { ttlSeconds: 3600 }, waitMs: 0 };
  const { signal } = new AbortController();
  const { as } = await issue();
  const { fencingToken } = await first.lock.acquire(as, request, signal);
  await expect(first.lock.acquire(as, request, signal)).rejects.toThrow('held by "nightly" (user "ann", lease');
  const blind = (await issue({ roles: [] })).as;
  expect(await codeOf(first.lock.acquire(blind, request, signal))).toBe("CONCORD_PERMISSION_DENIED");
  // A caller can lose the permission during its wait.
  expect(await describeHolder(first, blind, Buffer.from("a/l"), fencingToken + 1)).toBe("another client");
});

test("wrong passwords from its address do not stop a logged-in client from logging in at another member", async () => {
  const { second, login } = await cluster();
  const signedIn = await login();
  const clock = vi.spyOn(performance, "now").mockReturnValue(performance.now());
  onTestFinished(() => clock.mockRestore());
  await Promise.all(["1", "2", "3", "4", "5"].map((guess) => codeOf(second.logins.login(NOBODY, "ann", guess))));
  expect(await codeOf(login(second))).toBe("CONCORD_TOO_MANY_LOGINS");
  expect(await codeOf(second.logins.login(signedIn, "ann", PASSWORD))).toBe("ok");
});

test("observe mode rejects nothing, and lists the requests that would be denied", async () => {
  const { first, issue, get } = await cluster("observe");
  for (const as of [NOBODY, NOBODY, (await issue()).as, (await issue({ roles: [] })).as])
    expect(await get(as)).toBe("ok");
  expect(await codeOf(first.logins.login(NOBODY, "ann", "wrong"))).toBe("CONCORD_AUTH_NOT_ENABLED");
  expect(await first.access.observations(ADMIN)).toMatchObject([
    { user: "ann", address: "::1", operation: "login", count: 1 },
    { user: "ann", operation: "read", count: 1 },
    { user: "", operation: "read", count: 2 },
  ]);
});
