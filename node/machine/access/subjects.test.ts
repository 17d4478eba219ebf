import { expect, it } from "vitest";
import { AccessFixture, allow, AUTH_ON, login, role, user } from "../../../test/model/access/fixture.ts";
import { put } from "../../../test/model/machine-fixture.ts";
import type { Actor, Issuer } from "./objects.ts";

const ISSUER: Issuer = { kind: "issuer", name: "id", definition: "{}" };
const having = (name: string, ...subjects: string[]) => user(name, ["app"], { subjects });
const withAnn = () => new AccessFixture([...AUTH_ON, ISSUER, role("app", [allow("a", "c")]), having("ann", "id:1")]);

function verified({ machine }: AccessFixture, name: string): Actor {
  return { kind: "subject", user: name, subject: "id:1", issuerEpoch: machine.access.get("issuer", "id")!.epoch };
}

it.each([
  ["its issuer's keys change", { puts: [ISSUER] }],
  ["its issuer is deleted", { deletes: [ISSUER] }],
  ["its subject moves to another user", { puts: [having("bob", "id:1"), having("ann")] }],
])("[C52] rejects a write with a JWT if %s while the write is in flight", (_what, change) => {
  const at = withAnn();
  const actor = verified(at, "ann");
  expect(at.result(actor, put("a", ""))).toBe("ok");
  expect(at.change(change)).toBe("ok");
  expect(at.result(actor, put("a", ""))).toBe("unauthenticated");
});

it("a subject belongs to one user, and can move to another in a single change", () => {
  const at = withAnn();
  expect(at.change({ puts: [having("bob", "id:1")] })).toBe("subjectTaken");
  expect(at.change({ puts: [having("bob", "id:2"), having("eve", "id:2")] })).toBe("subjectTaken");
  expect(at.change({ puts: [having("bob", "id:1")], deletes: [user("ann")] })).toBe("ok");
  expect(at.result(verified(at, "bob"), put("a", ""))).toBe("ok");
});

it("only root can add a subject to a user", () => {
  const at = withAnn();
  at.add([role("app", [allow("a", "c")], ["access"])]);
  expect(at.change({ puts: [having("bob")] }, login("ann"))).toBe("ok");
  expect(at.change({ puts: [having("bob", "id:2")] }, login("ann"))).toBe("beyondOwnRights");
  expect(at.change({ puts: [having("ann", "id:1", "id:2")] }, login("ann"))).toBe("beyondOwnRights");
});
