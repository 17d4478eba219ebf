import { describe, expect, test, vi } from "vitest";
import { describeMessage, filesOf } from "../../../hub/history/client/describe.ts";
import { TURN_LIMITS } from "../../../hub/delivery/turn-limits.ts";
import { SILENT_LOGGER } from "../../support/silent-logger.ts";
import { MockInstagram, MockMessenger } from "./messenger-mock.ts";
import { startWith } from "./meta-hub.ts";
import { graphError } from "./meta-mock.ts";
import type { MockRequest } from "./mock.ts";

const [ANN, BOB, CAT] = ["20000000000000011", "20000000000000012", "20000000000000013"];
const isForProfile = ({ path }: MockRequest): boolean => /\/2\d{16}$/.test(path);

describe.each([MockMessenger, MockInstagram])("the names of $name", (Mock) => {
  async function start() {
    const warn = vi.fn<typeof SILENT_LOGGER.warn>();
    const hub = await startWith<MockMessenger>(new Mock(), {}, { ...SILENT_LOGGER, warn });
    const { mock } = hub;
    for (const id of [ANN, BOB]) mock.profiles.set(id, { name: `Name ${id.at(-1)}`, username: `user_${id.at(-1)}` });
    const personOf = (id: string) => `${mock.account.type}:${id}`;
    const nameOf = async (id: string) => (await hub.engine.getPerson(personOf(id))).displayName;
    return {
      hub,
      mock,
      personOf,
      nameOf,
      named: (id: string) => expect.poll(() => nameOf(id)).toBe(`Name ${id.at(-1)}`),
      write: (id: string) => hub.deliver(mock.message(id, "Hello")),
      asked: (id: string) => mock.requests.filter(({ path }) => path.endsWith(`/${id}`)).length,
      warnings: () => warn.mock.calls.filter(([, fields]) => fields?.["step"] === "profile"),
    };
  }

  test("one request names a person, also across a restart, and a name that was set stays", async () => {
    const { hub, mock, personOf, nameOf, named, write, asked, warnings } = await start();
    await Promise.all([write(ANN), write(ANN), write(CAT)]);
    await named(ANN);
    await Promise.all([write(CAT), expect.poll(() => asked(CAT)).toBe(1)]);
    const { items } = await hub.engine.directory.list({ search: "name 1" });
    expect(items.map(({ name, username }) => [name, username])).toEqual([
      [personOf(ANN), mock instanceof MockInstagram ? "user_1" : undefined],
    ]);
    await hub.restart();
    await write(ANN);
    const respond = mock.hold({ when: isForProfile });
    await write(BOB);
    await expect.poll(() => asked(BOB)).toBe(1);
    await hub.engine.updatePerson(personOf(BOB), { displayName: "Bob (VIP)" });
    respond();
    await expect.poll(async () => (await hub.engine.directory.list({ search: "name 2" })).items).toHaveLength(1);
    expect([await nameOf(ANN), await nameOf(BOB), await nameOf(CAT)]).toEqual(["Name 1", "Bob (VIP)", undefined]);
    expect([asked(ANN), warnings()]).toEqual([1, []]);
  });

  test("an outage affects no message, and the name follows it", async () => {
    const { hub, mock, named, write, asked } = await start();
    const ends = [{ respond: graphError(190, 463, 401) }, "rate-limit" as const, "fail" as const].map((fault, at) =>
      mock.fault(fault, { when: isForProfile, times: at === 2 ? Infinity : 1 }),
    );
    await write(ANN);
    await expect.poll(() => asked(ANN), { timeout: 20_000 }).toBeGreaterThan(2);
    expect(await hub.settle(ANN, { text: "Hi" })).toMatchObject({ status: "sent" });
    expect(await hub.delivery.accounts.get("shop")).toMatchObject({ state: "active" });
    for (const end of ends) end();
    await named(ANN);
  });

  test("a missing permission is reported once, and a new token names people at their next message", async () => {
    const { hub, mock, named, write, asked, warnings } = await start();
    mock.hasProfileAccess = false;
    for (const id of [ANN, BOB]) await write(id);
    await expect.poll(() => asked(ANN) + asked(BOB)).toBe(2);
    const account = () => hub.delivery.accounts.get("shop");
    await expect.poll(warnings).toHaveLength(1);
    expect(await account()).toMatchObject({ state: "active", problem: expect.any(String) });
    for (const id of [ANN, BOB, CAT]) await write(id);
    await expect.poll(() => asked(CAT)).toBe(1);
    expect([asked(ANN), asked(BOB), warnings().length]).toEqual([1, 1, 1]);

    [mock.hasProfileAccess, mock.token] = [true, "EAAnew-token"];
    await hub.delivery.accounts.put("shop", mock.account);
    await write(ANN);
    await named(ANN);
  });

  test("a person who is erased during the request does not come back", async () => {
    const { hub, mock, personOf, named, write, asked } = await start();
    const respond = mock.hold({ when: isForProfile });
    await write(ANN);
    await expect.poll(() => asked(ANN)).toBe(1);
    await hub.engine.erase(personOf(ANN));
    respond();
    await write(BOB);
    await named(BOB);
    await hub.restart();
    expect((await hub.engine.directory.list({})).items).toMatchObject([{ name: personOf(BOB) }]);
  });
});

test("a model gets Instagram's pictures as bytes, and none is stored", async () => {
  const hub = await startWith(new MockInstagram());
  const { mock, delivery } = hub;
  await delivery.endpoints.put("bot", { pull: true });
  const served = { photo: "image/jpeg", story: "image/png", ours: "image/webp", page: "text/html", huge: "image/png" };
  for (const [name, type] of Object.entries(served)) {
    const content = name === "huge" ? Buffer.alloc(TURN_LIMITS.pictureBytes + 1) : Buffer.from(name);
    mock.media.set(name, { name, type, content });
  }
  const cdn = (name: string) => `${mock.url}/cdn/${name}`;
  const attachments = [
    ...["photo", "expired", "huge"].map((name) => ["image", cdn(name)]),
    ["image", cdn("foreign").replace("127.0.0.1", "localhost")],
    ["video", cdn("film")],
    ["story_mention", cdn("story")],
    ["share", cdn("page")],
  ].map(([type, url]) => ({ type, payload: { url } }));
  await hub.deliver(mock.message(ANN, { attachments, reply_to: { story: { url: cdn("ours") } } }));
  const { lease } = (await delivery.turns.next("bot", { quietMs: 0 }, new AbortController().signal)).items[0]!;
  const fetched = () => mock.requests.filter(({ path }) => path.startsWith("/cdn/"));

  const links = `[story: ${cdn("story")}]\n[post: ${cdn("page")}]\n[story: ${cdn("ours")}]`;
  const text = `${"[photo]\n".repeat(4)}[video]\n${links}`;
  expect(await delivery.turns.context("bot", { lease, pictures: false })).toEqual({ items: [{ role: "user", text }] });
  expect(fetched()).toEqual([]);
  const pictures = (["photo", "story", "ours"] as const).map((name) => ({ type: served[name], data: btoa(name) }));
  expect(await delivery.turns.context("bot", { lease })).toEqual({ items: [{ role: "user", text, pictures }] });
  expect(fetched().map(({ path }) => path.slice(5))).toEqual(["photo", "expired", "huge", "story", "page", "ours"]);
  expect(fetched().filter(({ headers }) => headers.authorization)).toEqual([]);
  const [message] = await hub.messages();
  expect(message?.files?.filter(({ id }) => id)).toEqual([]);

  // Release 0.4.0 stored no type.
  const old = { ...message!, files: message!.files!.map(({ url = "" }) => ({ url })) };
  expect([filesOf(old), describeMessage(old)]).toEqual([message?.files, text]);
});

test("a received link can be sent on by its extension, as before it had a type", async () => {
  const hub = await startWith(new MockInstagram());
  const files = [{ url: "https://files.example/cat.png", type: "image/*" }];
  expect(await hub.settle(ANN, { files })).toMatchObject({ status: "sent" });
});
