import { expect, it } from "vitest";
import { AccessFixture, AUTH_ON, user } from "../../../test/model/access/fixture.ts";
import { CERTIFICATE_USER_SETTING, type Tenant } from "../../machine/access/objects.ts";
import { userOfCertificate } from "./certificates.ts";

it("a deleted tenant's certificates do not fall back to the user for unknown certificates", () => {
  const limits = { keys: 0, bytes: 0, requestsPerSecond: 0 };
  const shop: Tenant = { kind: "tenant", name: "shop", prefix: "shop/", limits };
  const at = new AccessFixture([...AUTH_ON, { kind: "setting", name: CERTIFICATE_USER_SETTING, value: "client" }]);
  at.add([shop, user("shop/web")]);
  expect(at.change({ deletes: [shop] })).toBe("ok");
  expect(userOfCertificate(at.machine.access, "shop/web")).toBe("shop/web");
  expect(userOfCertificate(at.machine.access, "team/web")).toBe("client");
});
