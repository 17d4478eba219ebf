import { expect, test } from "vitest";
import { auditLines, runAtHub } from "../../support/hub/command.ts";
import { MockService } from "../channels/webhook-mock.ts";
import { startTestHub } from "../../support/hub/hub.ts";

const rejection = { respond: { status: 400, json: { reason: "template", detail: "No\u001b[2J template" } } };

test("a campaign needs permission on all of its accounts, and its changes are audited", async () => {
  await using service = await new MockService().start();
  await using hub = await startTestHub();
  for (const name of ["shop", "other"]) await hub.call(hub.token, `PUT /v1/accounts/${name}`, service.account);
  const shop = await hub.user("shop", "write hub/account/shop");
  const other = await hub.user("other", "write hub/account/other");
  const viewer = await hub.user("viewer", "read hub/admin");
  const person = await hub.personToken("shop:ann", { verbs: ["read", "write"] });
  const offer = { account: "shop", to: "ann", text: "Offer", campaign: "spring" };
  const path = "/v1/campaigns/spring";
  service.fault(rejection);
  await hub.call(shop, "POST /v1/messages", offer);
  await expect.poll(async () => (await hub.call(shop, `GET ${path}`)).json["reasons"]).toEqual({ template: 1 });
  expect((await hub.call(shop, `GET ${path}/failed`)).text).not.toContain("Offer");
  expect((await hub.call(hub.token, `GET ${path}/failed`)).json["items"]).toMatchObject([{ text: "Offer" }]);
  expect((await hub.call(other, "POST /v1/messages", { ...offer, account: "other" })).status).toBe(403);
  for (const token of [shop, viewer, other])
    expect((await hub.call(token, "GET /v1/campaigns")).json["items"]).toHaveLength(token === other ? 0 : 1);

  const changes = ["pause", "retry", "resume", "cancel"].map((verb) => `POST ${path}/${verb}`);
  for (const line of [`GET ${path}`, `GET ${path}/failed`, ...changes]) {
    const statuses = [];
    for (const token of [person, other, viewer, shop]) statuses.push((await hub.call(token, line)).status);
    expect(statuses, line).toEqual([403, 403, line.startsWith("GET") ? 200 : 403, 200]);
  }
  await hub.close();
  expect((await auditLines(hub)).filter(({ user }) => user === "shop")).toMatchObject([
    { operation: "pauseCampaign", outcome: "ok", target: { name: "spring" } },
    { operation: "retryCampaign", target: { name: "spring", retried: 1 } },
    { operation: "resumeCampaign" },
    { operation: "cancelCampaign" },
  ]);
});

test("the commands control a campaign, and print its name and the channel's errors as text", async () => {
  await using service = await new MockService().start();
  await using hub = await startTestHub();
  const name = "50% off/\u202e?#";
  const run = async (...argv: string[]) => {
    const { out, err } = await runAtHub(hub, ["campaign", ...argv]);
    return out + err;
  };
  const send = (campaign: string) =>
    hub.call(hub.token, "POST /v1/messages", { account: "shop", to: "ann", text: "Offer", campaign });
  await hub.call(hub.token, "PUT /v1/accounts/shop", service.account);
  service.fault(rejection);
  await send(name);
  expect((await send("..")).status).toBe(400);
  await expect.poll(() => run("show", name)).toMatch(/50% off\/\\u202e\?# +active +shop +\S+ +0 +0 +1 +template: 1\n$/);
  expect(await run("failed", name)).toMatch(/shop:ann +ms_\w+ +template +400 +No\\u001b\[2J template\n$/);
  expect(await run("pause", name)).toContain(" paused ");
  expect(await run("retry", name, "--reason", "content")).toContain("wait again: 0");
  expect(await run("retry", name)).toContain("wait again: 1");
  expect(await run("resume", name)).toContain(" active ");
  await expect.poll(() => run("list")).toMatch(/ 0 +1 +0\s*$/);
  expect(await run("cancel", name)).toContain(" cancelled ");
  expect(await run("resume", name)).toContain("is cancelled, which is final");
  expect(await run("show", "summer")).toContain('The campaign "summer" does not exist');
});
