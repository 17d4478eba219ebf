import { buffer } from "node:stream/consumers";
import { tableFromIPC } from "apache-arrow";
import { unzipSync } from "fflate";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { History, type HistoryEvent, LIMITS } from "../../../hub/history/index.ts";
import { startTestHub } from "../../support/hub/hub.ts";

// The same cases run against a history in this process and against one behind the HTTP API.

const WAYS = {
  "History.open": () => History.open({ memory: true }),
  async "History.connect"(parts: AsyncDisposableStack) {
    const { url, token } = parts.use(await startTestHub());
    return History.connect({ url, token });
  },
};

const texts = ({ items }: { items: { text?: string }[] }) => items.map(({ text }) => text);
/** Passes what the types forbid, as a JavaScript caller can. */
const wrong = (value: unknown) => value as never;

describe.each(Object.entries(WAYS))("%s", (_, open) => {
  const parts = new AsyncDisposableStack();
  let history: History;
  beforeAll(async () => void (history = parts.use(await open(parts))));
  afterAll(() => parts.disposeAsync());

  test("a message is returned as it was stored", async () => {
    const fields = {
      id: "m",
      conversation: "a+b &c=d",
      role: "user",
      sender: "Zoë",
      text: "a\u0000b\u2028 😀 <b>\r\n",
      content: JSON.parse('{"__proto__": [1e21, 0.1, null], "id": "122097329108006499"}'),
      metadata: { model: "small" },
    };
    const time = new Date("2024-02-29T12:00:00.123Z");
    const message = await history.append("exact", { ...fields, time, replyTo: wrong(undefined) });
    expect(message).toEqual({
      ...fields,
      person: "exact",
      position: 1,
      changed: 1,
      status: "complete",
      time: time.toISOString(),
    });
    expect(await history.get("exact", "m")).toEqual(message);
    expect(await history.list("exact", { conversation: fields.conversation })).toEqual({
      items: [message],
      changed: 1,
    });
  });

  test.each([".", "..", "-", "a/b", "100%", "?#&+ ", "Zoë 😀", "é".repeat(128)])("%s is a valid name", async (name) => {
    await history.append(name, [{ id: name, text: "a" }, { conversation: name, text: "b" }, { text: "c" }]);
    expect(await history.update(name, name, { text: "A" })).toMatchObject({ person: name, id: name });
    await history.delete(name, name);
    await history.deleteConversation(name, name);
    expect(texts(await history.list(name))).toEqual(["c"]);
    await history.erase(name);
    expect(await history.list(name)).toEqual({ items: [], changed: 0 });
  });

  test("lists are paginated", async () => {
    const roles = ["user", "assistant", "tool"];
    await history.append(
      "pages",
      roles.map((role) => ({ role, text: role, conversation: role === "tool" ? "b" : "a" })),
    );
    const first = await history.list("pages", { limit: 2, cursor: undefined });
    expect([texts(first), texts(await history.list("pages", { cursor: first.cursor }))]).toEqual([
      ["tool", "assistant"],
      ["user"],
    ]);
    expect(texts(await history.list("pages", { limit: 1, wholeTurns: true }))).toHaveLength(3);
    const { items, cursor } = await history.conversations("pages", { limit: 1 });
    expect([...items, ...(await history.conversations("pages", { cursor })).items]).toMatchObject([
      { name: "b", count: 1 },
      { name: "a", count: 2, last: { text: "assistant" } },
    ]);
    expect((await history.people()).items).toContainEqual(expect.objectContaining({ name: "pages", changed: 3 }));
    expect(await history.append("pages", [])).toEqual([]);
    expect(await history.get("nobody", "m")).toBeUndefined();
  });

  test.each(["order-17", " Zoë ", ":YQ==:"])("the idempotency key %j adds one message", async (idempotencyKey) => {
    const first = await history.append("keys", { text: "a" }, { idempotencyKey });
    expect(await history.append("keys", { text: "a" }, { idempotencyKey })).toEqual(first);
    expect(await history.append("keys", { text: "b" }, { idempotencyKey, onConflict: "skip" })).toEqual(first);
  });

  test("a follower gets stored messages, then deltas, deletions and the erasure", async () => {
    await history.append("live", { id: "q", text: "Where?" });
    const following = history.follow("live", { after: 0 });
    const iterator = following[Symbol.asyncIterator]();
    const next = async () => (await iterator.next()).value as HistoryEvent;
    expect([await following.started, (await next()).data.text]).toEqual([0, "Where?"]);
    expect(await history.stream("live", { id: "a" }, ["In Norway"])).toMatchObject({
      text: "In Norway",
      status: "complete",
    });
    await history.delete("live", "q");
    expect([await next(), await next(), await next(), await next()]).toMatchObject([
      { type: "message.stored", data: { changed: 2, status: "open" } },
      { type: "message.delta", data: { changed: 3, offset: 0, text: "In Norway" } },
      { type: "message.updated", data: { changed: 4, status: "complete" } },
      { type: "message.deleted", data: { changed: 5, id: "q" } },
    ]);
    await history.erase("live");
    await history.append("live", { text: "again" });
    expect([await next(), await next()]).toMatchObject([{ type: "person.erased" }, { data: { changed: 6 } }]);
    const waiting = iterator.next();
    await iterator.return?.();
    expect(await waiting).toMatchObject({ done: true });
  });

  test("a signal ends a follower without an error", async () => {
    const controller = new AbortController();
    const following = history.follow("quiet", { signal: controller.signal });
    await following.started;
    const waiting = following[Symbol.asyncIterator]().next();
    controller.abort();
    expect(await waiting).toMatchObject({ done: true });
  });

  test("a group's message reaches its members", async () => {
    await history.append("team", { text: "a", copyTo: ["member"] });
    expect((await history.list("member")).items).toMatchObject([{ text: "a", group: "team" }]);
  });

  test("SQL gives JSON and Arrow, also after a flush", async () => {
    await history.append("query", [{ text: "a" }, { text: "b" }]);
    await history.flush();
    expect(await history.sql("query", "select position from messages where text = ?", ["b"])).toEqual({
      columns: [{ name: "position", type: "BIGINT" }],
      rows: [{ position: 2 }],
    });
    const table = tableFromIPC(await history.arrow("query", "select position from messages order by 1"));
    expect([...table.getChild("position")!]).toEqual([1n, 2n]);
  });

  test.each([0, 200_000])("a file of %i bytes is stored, exported and deleted", async (bytes) => {
    const [person, content] = [`files-${bytes}`, Buffer.alloc(bytes, "concord")];
    const options = { name: 'a/Grüße "+1".txt', type: "application/x-www-form-urlencoded" };
    const file = await history.upload(person, content, options);
    expect(file).toEqual({ ...options, id: expect.any(String), bytes });
    const { content: chunks, ...info } = await history.download(person, file.id);
    expect([info, (await buffer(chunks)).equals(content)]).toEqual([file, true]);
    const entries = Object.entries(unzipSync(await buffer(history.export(person))));
    expect(entries.some(([name, data]) => name.includes(file.id) && content.equals(data))).toBe(true);
    await history.deleteFile(person, file.id);
    await expect(history.download(person, file.id)).rejects.toMatchObject({ code: "CONCORD_NOT_FOUND" });
  });

  test("an upload fails with the error of its source", async () => {
    async function* failing() {
      yield await Promise.resolve(Buffer.alloc(10));
      throw new Error("The disk is gone");
    }
    await expect(history.upload("files", failing(), { name: "a" })).rejects.toThrow("The disk is gone");
  });

  describe("rejects", () => {
    beforeAll(() =>
      history.append("bad", [
        { id: "closed", text: "a" },
        { id: "open", text: "a", status: "open" },
      ]),
    );
    const large = { text: "a".repeat(250_000) };
    const CASES: Record<string, Record<string, () => Promise<unknown>>> = {
      CONCORD_INVALID_ARGUMENT: {
        "an empty person": () => history.erase(""),
        "an empty id": () => history.delete("bad", ""),
        "a missing conversation": () => history.deleteConversation("bad", wrong(undefined)),
        "half a surrogate pair in a name": () => history.list("\ud83d"),
        "half a surrogate pair in a filter": () => history.list("bad", { conversation: "\ud83d" }),
        NaN: () => history.append("bad", { content: [NaN] }),
        "a bigint": () => history.append("bad", { content: 1n }),
        "a Map": () => history.update("bad", "closed", { content: new Map() }),
        "a field named messages": () => history.append("bad", wrong({ messages: [{ text: "a" }] })),
        "an unknown option": () => history.append("bad", { text: "a" }, wrong({ key: "a" })),
        "an empty idempotency key": () => history.append("bad", { text: "a" }, { idempotencyKey: "" }),
        "a limit as text": () => history.list("bad", { limit: wrong("5") }),
        "a wrong cursor": () => history.list("bad", { cursor: "?" }),
        "a negative after": () => history.follow("bad", { after: -1 }).started,
        "following a long name": () => history.follow("n".repeat(257))[Symbol.asyncIterator]().next(),
        "exporting an empty name": () => buffer(history.export("")),
        "a statement that writes": () => history.sql("bad", "delete from messages"),
        "an infinite parameter": () => history.sql("bad", "select ?", [Infinity]),
        "a wrong media type": () => history.upload("bad", Buffer.alloc(1), { name: "a", type: "png" }),
        "text as a file's chunk": () => history.upload("bad", wrong(ReadableStream.from(["a"])), { name: "a" }),
      },
      CONCORD_REQUEST_TOO_LARGE: {
        "a large message": () => history.append("bad", { text: "a".repeat(LIMITS.messageBytes) }),
        "a large batch": () => history.append("bad", Array<typeof large>(17).fill(large)),
      },
      CONCORD_NOT_FOUND: {
        "editing an unknown message": () => history.update("bad", "missing", { text: "a" }),
        "deleting an unknown message": () => history.delete("bad", "missing"),
        "deleting an unknown file": () => history.deleteFile("bad", "missing"),
      },
      CONCORD_IDEMPOTENCY_CONFLICT: { "a known id": () => history.append("bad", { id: "closed", text: "b" }) },
      CONCORD_CONDITION_FAILED: {
        "a wrong offset": () => history.update("bad", "open", { delta: "b", offset: 2 }),
        "a delta for a closed message": () => history.update("bad", "closed", { delta: "b" }),
      },
      CONCORD_CANCELLED: {
        "an aborted query": () => history.sql("bad", "select 1", [], { signal: AbortSignal.abort() }),
      },
    };
    for (const [code, calls] of Object.entries(CASES))
      test.each(Object.entries(calls))(`%s with ${code}`, async (_, call) => {
        await expect(call()).rejects.toMatchObject({ code });
        expect((await history.list("bad")).changed).toBe(2);
      });
  });

  test("closing ends followers, and rejects later calls", async () => {
    const following = history.follow("closing");
    await following.started;
    const waiting = following[Symbol.asyncIterator]().next();
    await history.close();
    expect(await waiting).toMatchObject({ done: true });
    await expect(history.append("closing", { text: "a" })).rejects.toMatchObject({ code: "CONCORD_STOPPED" });
  });
});
