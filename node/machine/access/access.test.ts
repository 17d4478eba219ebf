import { describe, expect, it } from "vitest";
import { AccessFixture, allow, auth, AUTH_ON, login, role, token, user } from "../../../test/model/access/fixture.ts";
import { Fixture, memberOf, named, put, txn } from "../../../test/model/machine-fixture.ts";
import type { Command } from "../commands.ts";
import { type AccessChange, type AccessObject, type Actor, MEMBER, ROOT } from "./objects.ts";
import { ACCESS_LIMITS } from "./shape.ts";

const ANN = login("ann");
const TOKEN: Actor = { kind: "token", id: "t" };
const APP = role("app", [allow("a", "c")]);
const withAnn = (): AccessFixture => new AccessFixture([...AUTH_ON, APP, user("ann", ["app"]), token("t", "ann")]);
const many = <T>(count: number, one: (name: string) => T): T[] => Array.from({ length: count }, (_, n) => one(`n${n}`));

describe("an access change", () => {
  it("requires machine version 2 and the current epoch", () => {
    const at = new Fixture();
    const command: Command = { type: "access", epoch: 0, puts: [APP], deletes: [] };
    expect(at.machine.check(command)).toMatchObject({ reason: "unknownVersion" });
    expect(at.say(command)).toBe("unknownVersion");
    at.apply({ type: "raiseVersion", version: 2 });
    expect([at.say(command), at.say(command)]).toEqual([{ type: "ok" }, "accessChanged"]);
    for (const epoch of [-1, 0.5, 2 ** 53])
      expect(at.machine.check({ ...command, epoch })).toMatchObject({ reason: "numberInvalid" });
  });

  it.each<[string, Partial<AccessChange>]>([
    ["roleNotFound", { puts: [role("new"), user("bob", ["none"])] }],
    ["roleNotFound", { puts: [user("bob", ["app"])], deletes: [APP] }],
    ["userNotFound", { puts: [token("new", "ann")], deletes: [user("ann")] }],
    ["rootRequired", { deletes: [APP, user(ROOT)] }],
    ["rootRequired", { deletes: [role(ROOT)] }],
    ["rootRequired", { puts: [user(ROOT, ["app"])] }],
    ["rootRequired", { puts: [user(ROOT, [ROOT], { disabled: true })] }],
  ])("is rejected atomically: %s (%#)", (reason, change) => {
    const at = withAnn();
    const { writes, epoch, authRevision } = at.machine.access;
    expect(at.change(change)).toBe(reason);
    expect(at.machine.access).toMatchObject({ writes, epoch, authRevision });
  });

  it("enables auth only if root exists, and counts the auth revision as etcd does", () => {
    const at = new AccessFixture([]);
    const steps = [auth("on"), user(ROOT), auth("on"), user(ROOT, [ROOT]), auth("on"), auth("off")];
    expect(steps.map((object) => `${at.change({ puts: [object] })} ${at.machine.access.authRevision}`)).toEqual([
      "rootUserMissing 1",
      "ok 2",
      "rootRoleMissing 2",
      "ok 3",
      "ok 3",
      "ok 4",
    ]);
  });

  it("cannot give a certificate more permissions by deleting its user", () => {
    const at = withAnn();
    const fallback = { kind: "setting", name: "certificateUser", value: "ann" } as const;
    at.add([{ ...role("admin"), capabilities: ["access"] }, user("bob", ["admin"]), fallback]);
    const leave = (): string =>
      at.result(login("bob"), { type: "access", epoch: at.machine.access.epoch, puts: [], deletes: [user("bob")] });
    expect(leave()).toBe("beyondOwnRights");
    at.change({ deletes: [user("ann")] });
    expect(leave()).toBe("ok");
  });

  it("does not let a recreated role or user inherit anything from the deleted one", () => {
    const at = withAnn();
    at.change({ deletes: [APP] });
    at.add([APP]);
    expect(at.result(TOKEN, put("a", ""))).toBe("permissionDenied");
    at.change({ deletes: [user("ann")] });
    at.add([user("ann", ["app"])]);
    expect(at.result(TOKEN, put("a", ""))).toBe("unauthenticated");
  });

  it("to one's own password or tokens requires a login, but no capability", () => {
    const at = withAnn();
    const own = { puts: [user("ann", ["app"], { passwordHash: "new" }), token("second", "ann")] };
    expect(at.change(own, TOKEN)).toBe("beyondOwnRights");
    expect(at.change(own, { kind: "certificate", user: "ann" })).toBe("beyondOwnRights");
    expect(at.change(own, ANN)).toBe("ok");
    expect(at.change({ puts: [user("ann", ["app"], { requestsPerSecond: 9 })] }, ANN)).toBe("beyondOwnRights");
    expect(at.change({ deletes: [token("second", "ann")] }, TOKEN)).toBe("beyondOwnRights");
    expect(at.change({ deletes: [token("t", "ann")] }, TOKEN)).toBe("ok");
  });

  it("may delegate the combined permissions of the actor's roles", () => {
    const at = withAnn();
    at.add([role("admin", [allow("c", "e")], ["access"]), user("ann", ["app", "admin"])]);
    expect(at.change({ puts: [role("new", [allow("b", "e")]), user("bob", ["new"])] }, ANN)).toBe("ok");
    expect(at.change({ puts: [role("new", [allow("b", "e\0")])] }, ANN)).toBe("beyondOwnRights");
  });
});

describe("limits", () => {
  it.each<[string, AccessObject[]]>([
    ["an empty name", [user("")]],
    ["a long name", [user("n".repeat(ACCESS_LIMITS.textLength + 1))]],
    ["a line break", [user("a\nb")]],
    ["an unpaired surrogate", [user("\uD800")]],
    ["a byte order mark", [user("\uFEFFroot")]],
    ["a colon in a login id", [user("ann", [], { loginId: "a:b" })]],
    ["a duplicate object", [APP, APP]],
    ["an unknown mode", [auth("maybe")]],
    ["a negative time", [token("t", ROOT, { expiresMs: -1 })]],
    ["an empty range [C47]", [role("r", [allow("b", "b")])]],
    ["an inverted range [C47]", [role("r", [allow("b", "a")])]],
    ["too many permissions", [role("r", many(ACCESS_LIMITS.permissionsOfRole + 1, allow))]],
    ["too many objects", many(ACCESS_LIMITS.objectsOfChange + 1, user)],
    ["an oversized token", [token("t", ROOT, { roles: many(100, (name) => name.padEnd(100)) })]],
  ])("reject %s before it is proposed", (_, puts) => {
    expect(new AccessFixture().machine.check({ type: "access", epoch: 1, puts, deletes: [] })).toMatchObject({
      reason: "accessMalformed",
    });
  });

  it.each<[string, number, (name: string) => AccessObject]>([
    ["tokens of a user", ACCESS_LIMITS.tokensOfUser, (name) => token(name, ROOT)],
    ["roles", ACCESS_LIMITS.objects.role, role],
  ])("reject additional %s at the limit, but allow replacements [C93]", (_, count, one) => {
    const at = new AccessFixture();
    at.add(many(count, one));
    expect(at.change({ puts: [one("more")] })).toBe("accessFull");
    expect(at.change({ puts: [one("n0"), one("more")], deletes: [one("n1")] })).toBe("ok");
  });

  it("reject more bytes than fit in a snapshot page", () => {
    const at = new AccessFixture();
    const large = [allow("k".repeat(ACCESS_LIMITS.bytesOfChange - 100))];
    at.add(
      many(ACCESS_LIMITS.bytes / ACCESS_LIMITS.bytesOfChange, (name) => role(name, large)),
      1,
    );
    expect(at.change({ puts: [role("more", large)] })).toBe("accessFull");
    expect(at.change({ puts: [role("n0")] })).toBe("ok");
  });
});

describe("apply", () => {
  it("rejects a txn of 500 writes if one is forbidden [C38]", () => {
    const at = withAnn();
    expect(at.result(ANN, txn([], [...many(499, (name) => put(`a${name}`, "")), put("c", "")]))).toBe(
      "permissionDenied",
    );
    expect(at.machine.revision).toBe(1);
  });

  it("replays an outcome only to a user who still has the permission", () => {
    const at = withAnn();
    const retry = (): unknown => at.applyAs(ANN, put("a", "", { previous: true }), named(1));
    retry();
    at.add([role("app")]);
    expect(retry()).toMatchObject({ reason: "permissionDenied" });
    at.add([APP]);
    expect(retry()).toMatchObject({ replayed: true });
  });

  it.each(["off", "observe"])("needs no actor while auth is %s", (mode) => {
    expect(new AccessFixture([auth(mode)]).result(undefined, put("a", ""))).toBe("ok");
  });

  it("keeps a member's last two login keys until it is removed", () => {
    const at = new AccessFixture();
    const { machine } = at;
    const member = memberOf(2).id;
    expect(at.result(MEMBER, { type: "loginKey", member, publicKey: "0" })).toBe("unknownMember");
    machine.applyMembership(machine.appliedIndex + 1, { type: "addLearner", member }, memberOf(2, { learner: true }));
    for (const publicKey of ["1", "2", "3", "3"]) at.applyAs(MEMBER, { type: "loginKey", member, publicKey });
    expect(machine.access.get("loginKeys", member)?.keys).toEqual(["3", "2"]);
    machine.applyMembership(machine.appliedIndex + 1, { type: "remove", member }, undefined);
    expect(machine.access.count("loginKeys")).toBe(0);
  });

  it("records the day on which a token was used, without a new epoch", () => {
    const at = withAnn();
    at.nowMs = Date.UTC(2026, 11, 20, 13);
    at.applyAs(MEMBER, { type: "tokensUsed", ids: ["gone", "t"] });
    expect(at.machine.access.all("token")).toMatchObject([{ lastUsedMs: Date.UTC(2026, 11, 20) }]);
    expect(at.machine.access.epoch).toBe(1);
  });
});
