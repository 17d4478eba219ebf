import { describe, expect, it } from "vitest";
import { AccessFixture, allow, AUTH_ON, login, role, tenant, token, user } from "../../../test/model/access/fixture.ts";
import { named, put, remove } from "../../../test/model/machine-fixture.ts";
import { type AccessChange, MEMBER, ROOT } from "./objects.ts";
import { ACCESS_LIMITS } from "./shape.ts";

const SHOP = tenant("shop", "s/", { keys: 1 });
const ANN = login("shop/ann");
const withShop = (): AccessFixture =>
  new AccessFixture([
    ...AUTH_ON,
    SHOP,
    role("shop/admin", [], ["access"]),
    user("shop/ann", ["shop", "shop/admin"]),
    token("t", "shop/ann"),
    role("all", [allow("\0", "\0")], ["access"]),
    user("bob", ["all", "shop"]),
  ]);

describe("a tenant", () => {
  it.each<[string, Partial<AccessChange>, string]>([
    ["a prefix inside another", { puts: [tenant("new", "s/1")] }, "tenantConflict"],
    ["a prefix that contains another", { puts: [tenant("new", "s")] }, "tenantConflict"],
    ["a duplicate prefix", { puts: [tenant("a", "n"), tenant("b", "n")] }, "tenantConflict"],
    ["a changed prefix", { puts: [tenant("shop", "n")] }, "tenantConflict"],
    ["the name of an existing role", { puts: [tenant("all", "n")] }, "tenantConflict"],
    ["the deletion of its role", { deletes: [role("shop")] }, "tenantConflict"],
    ["a user that would outlive it", { puts: [user("shop/new")], deletes: [SHOP] }, "tenantConflict"],
    ["the name root", { puts: [tenant(ROOT, "n")] }, "accessMalformed"],
    ["an empty prefix", { puts: [tenant("new", "")] }, "accessMalformed"],
  ])("change is rejected for %s", (_, change, reason) => {
    const at = withShop();
    const { writes } = at.machine.access;
    expect([at.change(change), at.machine.access.writes, at.result(MEMBER, put("n", ""))]).toEqual([
      reason,
      writes,
      "ok",
    ]);
  });

  it("is deleted with its users, roles and tokens, if the actor may delete each of them", () => {
    const at = withShop();
    at.add([user("shop/boss", [ROOT])]);
    expect(at.change({ deletes: [SHOP] }, login("bob"))).toBe("beyondOwnRights");
    at.add([user("shop/boss")]);
    expect(at.change({ deletes: [SHOP] }, login("bob"))).toBe("ok");
    const { access } = at.machine;
    expect([access.count("user"), access.count("role"), access.count("token")]).toEqual([2, 1, 0]);
    expect(access.get("user", "bob")?.roles).toEqual(["all"]);
  });

  it("that does not exist gives its administrator no permissions", () => {
    const at = new AccessFixture([...AUTH_ON, role("shop/admin", [], ["access"]), user("shop/ann", ["shop/admin"])]);
    for (const name of ["new", "shop/new"]) expect(at.change({ puts: [user(name)] }, ANN)).toBe("beyondOwnRights");
  });

  it("can delete its own users even if unknown certificates have access to all keys", () => {
    const at = withShop();
    at.add([{ kind: "setting", name: "certificateUser", value: "bob" }, user("shop/web")]);
    expect(at.change({ deletes: [user("shop/web")] }, ANN)).toBe("ok");
  });

  it("cannot exhaust the cluster's capacity for users and roles", () => {
    const at = withShop();
    const half = [allow(`s/${"k".repeat(ACCESS_LIMITS.bytesOfTenant / 2)}`)];
    expect(["shop/a", "shop/b"].map((name) => at.change({ puts: [role(name, half)] }, ANN))).toEqual([
      "ok",
      "accessFull",
    ]);
    at.add(Array.from({ length: ACCESS_LIMITS.objectsOfTenant - 4 }, (_, n) => user(`shop/${n}`)));
    expect(["shop/more", "more"].map((name) => at.change({ puts: [user(name)] }))).toEqual(["accessFull", "ok"]);
  });

  it("has a rejected write evaluated again when it is retried", () => {
    const at = withShop();
    at.applyAs(ANN, put("s/1", ""));
    expect(at.applyAs(ANN, put("s/2", ""), named(1))).toMatchObject({ reason: "tenantFull" });
    at.applyAs(ANN, remove("s/1"));
    expect(at.applyAs(ANN, put("s/2", ""), named(1))).toMatchObject({ ok: true });
  });

  it("counts existing keys in slices, and becomes visible only when the count is complete", () => {
    const at = new AccessFixture([]);
    const { machine } = at;
    for (let n = 1000; n < 2000; n += 1) at.apply(put(`s/${n}`, "v"));
    machine.start(
      { index: machine.appliedIndex + 1, clusterTimeMs: 0, wallTimeMs: 0 },
      { type: "access", epoch: 0, puts: [SHOP], deletes: [] },
    );
    for (let slice = 0; slice < 10; slice += 1)
      expect([machine.advance(100), machine.access.writes]).toEqual([undefined, 0]);
    expect(machine.advance(100)).toMatchObject({ ok: true });
    expect(machine.access.usageOf("shop")).toEqual({ keys: 1000, bytes: 7000 });
  });
});
