import { afterAll, beforeAll, expect, test } from "vitest";
import { SAVED_REPLIES_MAX } from "../../../hub/delivery/saved-replies.ts";
import { runAtHub } from "../../support/hub/command.ts";
import { startTestHub, type TestHub } from "../../support/hub/hub.ts";

let hub: TestHub;
beforeAll(async () => {
  hub = await startTestHub();
});
afterAll(() => hub.close());

const statusOf = async (token: string, line: string, body?: object) => (await hub.call(token, line, body)).status;

test("a site's token creates its visitors' tokens, and can neither erase them nor reach anybody else", async () => {
  const site = (line: string) => runAtHub(hub, ["site", ...line.split(" ")]);
  const token = (await site("add shop")).out.trim();
  const request = { verbs: ["read", "post"], conversations: ["support"] };
  expect(await statusOf(token, "POST /v1/people/web:1/tokens", request)).toBe(201);
  expect(await statusOf(token, "PATCH /v1/people/web:1", { displayName: "Ann", create: true })).toBe(200);
  expect(await statusOf(token, "POST /v1/people/web:1/tokens", { verbs: ["delete"] })).toBe(403);
  for (const line of ["DELETE /v1/people/web:1", "GET /v1/people/sandbox:1", "GET /v1/notes", "GET /v1/saved-replies"])
    expect(await statusOf(token, line), line).toBe(403);
  await hub.engine.append("sandbox:1", [{ text: "Hi" }]);
  expect((await hub.call(token, "GET /v1/people")).json["items"]).toMatchObject([{ name: "web:1" }]);

  expect((await site("add shop")).err).toContain("already exists");
  expect((await site("add blog")).err).toContain("Pass --people blog: for separate visitors");
  for (const people of ["blog:", "web:"]) {
    expect((await site(`add blog --people=${people}`)).status).toBe(0);
    expect((await site("list")).out).toBe(`blog  hub/person/${people}\nshop  hub/person/web:\n`);
    await site("remove blog");
  }
  expect((await site("add all --people=")).err).toContain("Expected a non-empty value");
  expect((await site("remove root")).err).toContain("is not a site");
  expect(JSON.parse((await site("list --output=json")).out)).toMatchObject({
    sites: [{ name: "shop", prefixes: ["hub/person/web:"] }],
  });
  await site("remove shop");
  expect((await site("list")).out).toBe("");
});

test("an agent can type their name with a capital letter, unless that is another agent's", async () => {
  const userOf = async (name: string, password: string) => {
    const { json } = await hub.call(undefined, "POST /v1/sign-in", { name, password });
    return json["code"] ?? (await hub.call(json["token"] as string, "GET /v1/me")).json["user"];
  };
  const [lower, upper] = [await hub.agent("maria"), await hub.agent("MARIA")];
  expect(await userOf("Maria ", lower.password)).toBe("maria");
  expect(await userOf("MARIA", upper.password)).toBe("MARIA");
  expect(await userOf("Maria", upper.password)).toBe("CONCORD_LOGIN_FAILED");
});

test("agents share their saved replies, within limits", async () => {
  const signIn = async (name: string) =>
    (await hub.call(undefined, "POST /v1/sign-in", await hub.agent(name))).json["token"] as string;
  const [ann, bob] = [await signIn("ann"), await signIn("bob")];
  const reply = { name: "<b>Größe/€", text: "<script>{{a}}\n" };
  const path = `/v1/saved-replies/${encodeURIComponent(reply.name)}`;
  await hub.call(ann, `PUT ${path}`, { text: reply.text });
  expect((await hub.call(bob, "GET /v1/saved-replies")).json).toEqual({ items: [reply] });
  for (const text of ["", "a".repeat(4097)]) expect(await statusOf(bob, `PUT ${path}`, { text })).toBe(400);
  expect(await statusOf(bob, `PUT /v1/saved-replies/${"a".repeat(65)}`, { text: "a" })).toBe(400);

  const savedReplies = hub.delivery.agents.savedRepliesOf();
  await Promise.all(Array.from({ length: SAVED_REPLIES_MAX - 1 }, (_, at) => savedReplies.put(`${at}`, { text: "a" })));
  expect(await statusOf(bob, "PUT /v1/saved-replies/more", { text: "a" })).toBe(413);
  expect(await statusOf(bob, `PUT ${path}`, { text: "Changed" })).toBe(200);
  expect(await statusOf(bob, `DELETE ${path}`)).toBe(204);
  expect(await statusOf(bob, "PUT /v1/saved-replies/more", { text: "a" })).toBe(200);
});
