import { afterAll, beforeAll, expect, test } from "vitest";
import { type Fields, type TestHub, startTestHub } from "../../support/hub/hub.ts";
import { grpcClient } from "./grpc-client.ts";

const PATH = "/v1/people/sandbox:ann/messages";
const SECRET = `whsec_${Buffer.alloc(24).toString("base64")}`;
let hub: TestHub;
const tokens = { both: "", account: "", history: "", own: "" };

beforeAll(async () => {
  hub = await startTestHub({ listenGrpc: { host: "127.0.0.1", port: 0 } });
  await hub.call(hub.token, "PUT /v1/accounts/try", { type: "sandbox" });
  const [account, history] = ["write hub/account/try", "write,delete hub/person/sandbox:ann"];
  tokens.both = await hub.user("both", account, history);
  tokens.account = await hub.user("account", account);
  tokens.history = await hub.user("history", history);
  tokens.own = await hub.personToken("sandbox:ann", { verbs: ["read", "write", "delete"] });
});
afterAll(() => hub[Symbol.asyncDispose]());

const stored = async (id: string) => (await hub.call(hub.token, `GET ${PATH}/${id}`)).json;
const send = (fields: Fields) => hub.call(tokens.both, "POST /v1/messages", { account: "try", to: "ann", ...fields });

async function sent(id: string): Promise<void> {
  await send({ id, text: "Old" });
  await expect.poll(() => stored(id)).toMatchObject({ status: "read" });
}

async function expectDenied(line: string, body?: Fields): Promise<void> {
  for (const name of ["account", "history", "own"] as const)
    expect([name, (await hub.call(tokens[name], line, body)).status]).toEqual([name, 403]);
}

test("a stream on a channel needs the permissions on its account and on its person", async () => {
  const line = `PATCH ${PATH}/stream`;
  expect(await send({ id: "stream", status: "open" })).toMatchObject({ status: 202, json: { status: "open" } });
  for (const patch of [{ delta: "Evil" }, { text: "Evil" }, { status: "complete" }]) await expectDenied(line, patch);
  await hub.call(tokens.both, line, { delta: "Half", status: "interrupted" });
  await expectDenied(line, { status: "open" });
  const { json, headers } = await hub.call(tokens.both, line, { status: "open", text: "Whole" });
  expect([json["status"], headers.get("warning")]).toEqual(["open", null]);
  expect((await hub.call(tokens.both, line, { status: "complete" })).json).toMatchObject({ status: "accepted" });
  await expect.poll(() => stored("stream")).toMatchObject({ status: "read", text: "Whole" });
});

test("onChannel needs the permissions on the account and on the person", async () => {
  await sent("both");
  const [edit, deletion] = [{ text: "New", onChannel: true }, `DELETE ${PATH}/both?onChannel=true`];
  await expectDenied(`PATCH ${PATH}/both`, edit);
  await expectDenied(deletion);
  const { json, headers } = await hub.call(tokens.both, `PATCH ${PATH}/both`, edit);
  expect([json["text"], headers.get("warning")]).toEqual([undefined, null]);
  await expect.poll(() => stored("both")).toMatchObject({ text: "New", channelChange: { status: "sent" } });
  for (let repeat = 0; repeat < 2; repeat++) expect((await hub.call(tokens.both, deletion)).status).toBe(204);
  expect((await hub.call(tokens.both, `DELETE ${PATH}/none?onChannel=true`)).status).toBe(404);
});

test("the text and content of a waiting message need the account, and so does metadata that is sent", async () => {
  const line = `PATCH ${PATH}/later`;
  const sendAt = new Date(Date.now() + 3_600_000).toISOString();
  await send({ id: "later", text: "Old", sendAt });
  for (const patch of [{ text: "Evil" }, { text: null }, { content: ["Evil"] }]) await expectDenied(line, patch);
  // The owner checks again, because the message can change after the API has read it.
  await expect(hub.engine.update("sandbox:ann", "later", { text: "Evil" }, { accounts: [] })).rejects.toMatchObject({
    code: "CONCORD_PERMISSION_DENIED",
  });
  expect((await hub.call(tokens.history, line, { metadata: { seen: "yes" } })).status).toBe(200);
  expect((await hub.call(tokens.both, line, { text: "New" })).status).toBe(200);
  expect(await stored("later")).toMatchObject({ status: "accepted", text: "New", metadata: { seen: "yes" } });
  await hub.call(hub.token, "PUT /v1/accounts/service", { type: "webhook", url: "http://127.0.0.1:9", secret: SECRET });
  await hub.call(hub.token, "POST /v1/messages", { account: "service", to: "ann", id: "a", text: "Old", sendAt });
  const [crm, tag] = [await hub.user("crm", "write hub/person/service:ann"), { metadata: { sender: "Bank" } }];
  expect((await hub.call(crm, "PATCH /v1/people/service:ann/messages/a", tag)).status).toBe(403);
  expect((await hub.call(crm, "PATCH /v1/people/service:ann/messages/a", { metadata: null })).status).toBe(200);
  await sent("past");
  expect((await hub.call(tokens.history, `PATCH ${PATH}/past`, { text: "Redacted" })).status).toBe(200);
});

test("gRPC edits and deletes on the channel", async () => {
  await sent("grpc");
  using client = grpcClient(hub.grpcAddress, hub.token);
  const item = { person: "sandbox:ann", id: "grpc", onChannel: true };
  expect(await client.ok("Update", { ...item, text: "New" })).toMatchObject({
    channelChange: { status: "accepted" },
  });
  await client.ok("Delete", item);
  expect((await hub.call(hub.token, `DELETE ${PATH}/grpc?onChannel=true`)).status).toBe(204);
});

test("a change that reaches only the history succeeds with a warning", async () => {
  await sent("quiet");
  const warningOf = async (line: string, body?: Fields) => {
    const { status, headers } = await hub.call(tokens.history, line, body);
    expect(status).toBeLessThan(300);
    return headers.get("warning");
  };
  expect(await warningOf(`PATCH ${PATH}/quiet`, { metadata: { seen: true } })).toBeNull();
  expect(await warningOf(`PATCH ${PATH}/quiet`, { text: "New", onChannel: false })).toMatch(/Only the history/);
  expect(await stored("quiet")).not.toHaveProperty("channelChange");
  expect(await warningOf(`DELETE ${PATH}/quiet`)).toMatch(/only from the history/);
  expect(await warningOf(`POST ${PATH}`, { conversation: "try", status: "open" })).toMatch(/only stored/);
  expect(await warningOf(`POST ${PATH}`, { id: "web", conversation: "web", status: "open" })).toBeNull();
  expect(await warningOf(`DELETE ${PATH}/web`)).toBeNull();
});
