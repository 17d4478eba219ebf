import { expect, test } from "vitest";
import { startTestHub } from "../../support/hub/hub.ts";

test("a cancel needs write on the message's account, and shows the content only to a reader", async () => {
  await using hub = await startTestHub();
  await hub.call(hub.token, "PUT /v1/accounts/try", { type: "sandbox" });
  const sender = await hub.user("sender", "write hub/account/try");
  const other = await hub.user("other", "write hub/account/other", "read,write,delete hub/person/sandbox:ann");
  const own = await hub.personToken("sandbox:ann", { verbs: ["read", "write", "delete"] });
  const sendAt = new Date(Date.now() + 3_600_000).toISOString();
  await hub.call(sender, "POST /v1/messages", { account: "try", to: "ann", id: "later", text: "Secret", sendAt });
  await hub.call(hub.token, "POST /v1/people/sandbox:ann/messages", { id: "note", text: "Only stored" });
  const cancel = (token: string, id: string) => hub.call(token, `POST /v1/people/sandbox:ann/messages/${id}/cancel`);

  for (const token of [other, own]) expect((await cancel(token, "later")).status).toBe(403);
  const { status, json } = await cancel(sender, "later");
  expect([status, json["status"], json["error"], json["text"]]).toEqual([
    200,
    "failed",
    { reason: "cancelled" },
    undefined,
  ]);
  expect((await cancel(hub.token, "later")).json).toMatchObject({ status: "failed", text: "Secret", sendAt });
  for (const id of ["note", "missing"]) expect((await cancel(sender, id)).status).toBe(404);
  expect((await cancel(hub.token, "note")).status).toBe(412);
});
