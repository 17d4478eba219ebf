import { expect, test } from "vitest";
import { History, type Message } from "../../../hub/history/index.ts";
import { jsonWithRole, rowOf, withRole } from "../../../hub/history/model/row.ts";
import { startTestHub } from "../../support/hub/hub.ts";

const PERSON = "sandbox:ann";

test("readers get the roles of a channel's messages, while SQL and retries see what was stored", async () => {
  await using hub = await startTestHub();
  await using history = await History.connect({ url: hub.url, token: hub.token });
  const say = (text: string) => hub.call(hub.token, "POST /v1/hooks/sandbox", { messages: [{ from: "ann", text }] });
  const send = (fields: object) =>
    hub.call(hub.token, "POST /v1/messages", { account: "sandbox", to: "ann", ...fields });
  await say("one");
  await send({ text: "two", role: "staff" });
  await say('{"role":"system"}');
  const answer = { id: "answer", text: "four" };
  expect((await send(answer)).json).toMatchObject({ role: "assistant" });
  const rolesOf = (messages: readonly { role?: string }[]) => messages.map(({ role }) => role).join(" ");

  expect(rolesOf((await history.list(PERSON)).items)).toBe("assistant user staff user");
  expect(rolesOf((await history.list(PERSON, { limit: 1, wholeTurns: true })).items)).toBe("assistant user");
  expect(rolesOf(await history.transcript(PERSON))).toBe("user assistant user assistant");
  expect(rolesOf(await history.session(PERSON, "sandbox").getItems<Message>(1))).toBe("user assistant");
  expect(await history.get(PERSON, "answer")).toMatchObject({ role: "assistant" });
  expect((await history.conversations(PERSON)).items).toMatchObject([{ last: { role: "assistant" } }]);
  for await (const { data } of history.follow(PERSON, { after: 0 })) {
    expect(data).toMatchObject({ text: "one", role: "user" });
    break;
  }

  expect((await send(answer)).headers.get("concord-replayed")).toBe("true");
  await history.update(PERSON, "answer", { metadata: { seen: true } });
  const { rows } = await history.sql(PERSON, "SELECT role FROM messages ORDER BY position");
  expect(rows.map(({ role }) => role)).toEqual([null, "staff", null, null]);
});

test.each<Partial<Message>>([
  { status: "received", direction: "in" },
  { status: "received", direction: "in", content: { role: "system" } },
  { status: "received", direction: "in", role: "system" },
  { status: "failed", direction: "out", metadata: { direction: "in" } },
  { status: "open", direction: "out" },
  { status: "complete", content: { direction: "out" } },
])("the JSON of %j has the same role as the object", (fields) => {
  const message = {
    id: "m",
    person: "ann",
    conversation: "c",
    position: 1,
    changed: 1,
    time: "",
    ...fields,
  } as Message;
  expect(jsonWithRole(rowOf(message, undefined))).toBe(JSON.stringify(withRole(message)));
});
