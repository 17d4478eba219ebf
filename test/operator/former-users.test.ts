import { expect, onTestFinished, test } from "vitest";
import { AdminClient } from "../../node/client/index.ts";
import { copyUser } from "../../operator/execute/set-auth.ts";
import { removeFormerUsers } from "../../operator/execute/user.ts";
import { userRoleName } from "../../operator/resources/names.ts";
import { serverForEach } from "../support/server-fixture.ts";

const server = serverForEach({ clusterUid: "" });

test("a deleted ConcordUser stays without access while members of 0.6.0 would give its certificate the fallback", async () => {
  const admin = new AdminClient(server.url);
  onTestFinished(() => admin.close());
  const { access } = admin;
  const role = userRoleName("web");
  await access.putRole(role, { permissions: [{ verbs: ["read"], keyText: "orders/", prefix: true }] });
  await access.putRole("extra", {});
  await access.putUser("web", { roles: [role, "extra"], subjects: ["kubernetes:web"] });
  await access.tokens.create({ user: "web" });
  const old = { mode: "on", certificates: { user: "demo-client", optional: true } } as const;
  const signal = AbortSignal.timeout(60_000);

  await removeFormerUsers({ access, signal, auth: old }, () => false);
  expect(await access.user("web")).toMatchObject({ roles: [role], subjects: [] });
  expect([(await access.role(role)).permissions, await access.tokens.list("web")]).toEqual([[], []]);

  await removeFormerUsers({ access, signal, auth: { ...old, unknownNames: [] } }, () => false);
  expect((await access.users()).map(({ name }) => name)).not.toContain("web");
  expect((await access.roles()).map(({ name }) => name)).not.toContain(role);
});

test("the client Secret of a renamed cluster keeps the access that the fallback user gave it, and gains none", async () => {
  const admin = new AdminClient(server.url);
  onTestFinished(() => admin.close());
  const { access } = admin;
  const copy = (from: string) => copyUser(access, from, "copy-client", AbortSignal.timeout(60_000));
  await access.putRole("reader", {});
  await access.putUser("demo-client", { roles: ["reader"] });
  await access.putUser("other-client", { roles: [] });

  await copy("deleted-client");
  expect((await access.users()).map(({ name }) => name)).not.toContain("copy-client");
  for (const from of ["demo-client", "other-client"]) {
    await copy(from);
    expect(await access.user("copy-client")).toMatchObject({ roles: ["reader"], disabled: false });
  }
});
