import { expect, test } from "vitest";
import { AccessFixture, tenant } from "../../../test/model/access/fixture.ts";
import { userOfCertificate } from "./certificates.ts";

test("a certificate with the name of a tenant's user never counts as the user of unknown certificates", () => {
  const { machine } = new AccessFixture([
    tenant("shop", "s/"),
    { kind: "setting", name: "certificateUser", value: "all" },
  ]);
  expect(["shop/gone", "other/gone", "shop"].map((name) => userOfCertificate(machine.access, name))).toEqual([
    "shop/gone",
    "all",
    "all",
  ]);
});
