import { expect, onTestFinished, test } from "vitest";
import { AdminClient } from "../../node/client/index.ts";
import { copyUser } from "../../operator/execute/set-auth.ts";
import { FakeCluster } from "../support/fake-apiserver/index.ts";
import { serverForEach } from "../support/server-fixture.ts";

const server = serverForEach({ clusterUid: "" });

test("users are not managed on members of 0.6.0, which would give a deleted user's certificate the fallback", async () => {
  const fake = await FakeCluster.open();
  onTestFinished(() => fake.close());
  fake.members.version = "0.6.0";
  fake.startOperator();
  fake.createCluster("demo", { replicas: 1 });
  await fake.ready();
  fake.createCustom("ConcordUser", "web", { spec: { clusterRef: { name: "demo" } } });
  const stalled = expect.objectContaining({ type: "Stalled", status: "True", reason: "MembersTooOld" });
  await expect
    .poll(() => fake.get("concord.io/concordusers", "web")?.["status"])
    .toMatchObject({ conditions: expect.arrayContaining([stalled]) });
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
