import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { readdir, readFile } from "node:fs/promises";
import { type AddressInfo, connect, createServer } from "node:net";
import { join } from "node:path";
import { connect as connectTls } from "node:tls";
import { credentials, status } from "@grpc/grpc-js";
import descriptors from "protobufjs/ext/descriptor.js";
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from "vitest";
import { Overload } from "../../../hub/load/overload.ts";
import type { ApiOptions } from "../../../hub/api/server.ts";
import { ConcordError } from "../../../common/errors.ts";
import { until } from "../../support/wait.ts";
import { exportKeyOf } from "../../support/hub/backups.ts";
import { startTestHub, type TestHub } from "../../support/hub/hub.ts";
import { serverTls } from "../../support/server-tls.ts";
import { type Fields, type GrpcClient, grpcClient, HUB_METHODS, struct, value } from "./grpc-client.ts";
import { proxyOf } from "../../support/hub/servers.ts";

const LOOPBACK = { host: "127.0.0.1", port: 0 };
/** Only the hub knows of a deadline that is set this way, so it cannot pass before the call is sent. */
const DEADLINE = { "grpc-timeout": "50m" };
const MIB = 2 ** 20;
let hub: TestHub;
let client: GrpcClient;
let address: string;

beforeAll(async () => {
  hub = await startTestHub({ api: { grpc: LOOPBACK } });
  address = hub.grpcAddress ?? "";
  client = grpcClient(address, hub.token);
});
afterAll(async () => {
  client[Symbol.dispose]();
  await hub[Symbol.asyncDispose]();
});

const rest = async (path: string) => (await (await hub.fetch("GET", path)).json()) as Fields;
const bearer = (token: unknown) => ({ authorization: `Bearer ${token as string}` });
const dataOf = (chunks: Fields[]) => Buffer.concat(chunks.map(({ data = Buffer.alloc(0) }) => data as Buffer));
/** Protobuf cannot distinguish an empty list from an absent one. */
const withoutEmptyLists = (json: Fields) =>
  Object.fromEntries(Object.entries(json).filter(([, field]) => !Array.isArray(field) || field.length > 0));

async function serve(testing: ApiOptions["testing"]) {
  const api = await hub.serve({ grpc: LOOPBACK, testing: { graceMs: 10, ...testing } });
  const other = grpcClient(api.grpcAddress, hub.token);
  onTestFinished(other[Symbol.dispose]);
  return { ...other, api };
}

describe("history", () => {
  test("Append, Get and List return what REST returns", async () => {
    const content = { parts: [0, "", false, null, {}, [], 1.5, "\ufeffé😀"] };
    const files = [{ url: "https://example.org/a.png", bytes: 2 ** 40 }];
    const fields = { text: "", role: "user", content: value(content), metadata: struct({ n: 0 }), files };
    const message = await client.ok("Append", { person: "a/b", id: "m", ...fields });
    expect(message).toMatchObject({ person: "a/b", text: "", content, metadata: { n: 0 }, files, position: 1 });
    expect(message).toEqual(await rest("/v1/people/a%2Fb/messages/m"));
    expect(await client.ok("Get", { person: "a/b", id: "m" })).toEqual(message);
    const batch = await client.ok("Append", { person: "a/b", messages: [{ text: "b" }, { content: value(null) }] });
    expect(batch).toEqual({
      messages: [expect.objectContaining({ text: "b" }), expect.objectContaining({ content: null })],
    });
    const page = await client.ok("List", { person: "a/b", limit: 2 });
    expect(page).toEqual(await rest("/v1/people/a%2Fb/messages?limit=2"));
    expect(await client.ok("List", { person: "a/b", cursor: page["cursor"] })).toEqual({
      items: [message],
      changed: 3,
    });
    expect(await client.ok("List", { person: "nobody" })).toEqual({ changed: 0 });
    expect(await client.ok("ListConversations", { person: "a/b" })).toEqual(
      await rest("/v1/people/a%2Fb/conversations"),
    );
  });

  test("an idempotency key makes a retry safe, and the metadata says so", async () => {
    const headers = { "idempotency-key": "k", "x-request-id": "retry-1" };
    const first = await client.call("Append", { person: "retry", text: "a" }, headers);
    const second = await client.call("Append", { person: "retry", text: "a" }, headers);
    expect(first.metadata).toMatchObject({ "concord-added": "1", "x-request-id": "retry-1" });
    expect(first.metadata).not.toHaveProperty("concord-replayed");
    expect(second).toMatchObject({ messages: first.messages, metadata: { "concord-replayed": "true" } });
    const other = { person: "retry", text: "b" };
    expect((await client.call("Append", other, headers)).code).toBe("CONCORD_IDEMPOTENCY_CONFLICT");
    expect(await client.ok("Append", { ...other, onConflict: "skip" }, headers)).toMatchObject({ text: "a" });
    expect((await client.call("Erase", { person: "retry" }, headers)).metadata["warning"]).toContain("was ignored");
  });

  test("Update distinguishes 0, an empty string and a removal from an absent field", async () => {
    const item = { person: "edit", id: "m" };
    await client.ok("Append", { ...item, status: "open", metadata: struct({ a: 1 }) });
    await client.ok("Update", { ...item, delta: "ab", offset: 0 });
    expect(await client.ok("Update", { ...item, delta: "ab", offset: 0 })).toMatchObject({ text: "ab" });
    expect(await client.ok("Update", { ...item, delta: "ab", status: "complete" })).toMatchObject({ text: "abab" });
    expect(await client.ok("Update", { ...item, text: "" })).toMatchObject({ text: "", metadata: { a: 1 } });
    const removed = await client.ok("Update", { ...item, content: value(1), remove: ["text", "metadata"] });
    expect([removed["text"], removed["metadata"], removed["content"]]).toEqual([undefined, undefined, 1]);
  });

  test("Delete, DeleteConversation and Erase remove messages, and the audit log has the erasure", async () => {
    const person = "removed";
    const messages = ["a", "b", "c"].map((id) => ({ id, conversation: id, text: id }));
    await client.ok("Append", { person, messages });
    expect(await client.ok("Delete", { person, id: "a" })).toEqual({});
    await client.ok("DeleteConversation", { person, name: "b" });
    expect(await client.ok("List", { person })).toMatchObject({ items: [{ id: "c" }] });
    await client.ok("Erase", { person });
    expect(await client.ok("List", { person })).toEqual({ changed: 0 });
    const { pseudonym } = await client.ok("Pseudonym", { person });
    const erasureLine = async () => {
      const [file = ""] = await readdir(join(hub.dataDir, "audit"));
      const lines = (await readFile(join(hub.dataDir, "audit", file), "utf8")).split("\n");
      return lines.find((line) => line.includes('"erase"') && line.includes(pseudonym as string));
    };
    await expect.poll(erasureLine).toContain("127.0.0.1");
  });

  test("Query returns rows, or Arrow", async () => {
    await client.ok("Append", { person: "sql", text: "a" });
    const query = { person: "sql", sql: "SELECT text, $n AS n, NULL AS z FROM messages", params: value({ n: 0 }) };
    const { columns, rows } = await client.ok("Query", query);
    expect([(columns as Fields[])[0], rows]).toEqual([
      { name: "text", type: "VARCHAR" },
      [{ text: "a", n: 0, z: null }],
    ]);
    const { arrow } = await client.ok("Query", query, { accept: "application/vnd.apache.arrow.stream" });
    expect((arrow as Buffer).readInt32LE(0)).toBe(-1);
  });

  test("Query rejects rows that would block the hub while they are converted", async () => {
    const outcome = await client.call("Query", { person: "sql", sql: "SELECT repeat('x', 1000) FROM range(20000)" });
    expect(outcome).toMatchObject({
      code: "CONCORD_REQUEST_TOO_LARGE",
      details: expect.stringContaining("Arrow") as unknown,
    });
  });

  test("the methods for administrators", async () => {
    await client.ok("Append", { person: "admin", text: "a" });
    expect(await client.ok("ImportSalt", { person: "admin" })).toEqual(await rest("/v1/people/admin/import-salt"));
    // gRPC has no empty lists.
    const { items, cursor } = await rest("/v1/people?limit=1");
    expect(await client.ok("ListPeople", { limit: 1 })).toEqual({
      items: [{ ...(items as Fields[])[0], linked: undefined }],
      cursor,
    });
    await client.ok("Append", { person: "admin2", text: "b" });
    expect(await client.ok("LinkPerson", { person: "admin", other: "admin2" })).toMatchObject({ linked: ["admin2"] });
    await client.ok("UnlinkPerson", { person: "admin", other: "admin2" });
    await client.ok("UpdatePerson", { person: "admin", displayName: "Ann" });
    const cleared = await client.ok("UpdatePerson", { person: "admin", remove: ["displayName"] });
    expect(cleared).not.toHaveProperty("displayName");
    await client.ok("Flush");
    expect(await client.ok("Convert")).toMatchObject({ fileFormat: 2 });
    const report = await client.ok("Status");
    expect(report).toMatchObject({ waitingMessages: 0, flushFailing: false });
    expect(Object.keys(report).sort()).toEqual(Object.keys(withoutEmptyLists(await rest("/v1/status"))).sort());
    await exportKeyOf(hub.dataDir);
    expect((await client.ok("Backup", { target: join(hub.dataDir, "backup") }))["files"]).toBeGreaterThan(0);
  });
});

describe("delivery", () => {
  test("Send takes one message or a batch, and Follow without a person sees all", async () => {
    const all = await client.follow({});
    const to = { account: "sandbox", to: "1" };
    const location = { latitude: 0, longitude: 0 };
    const message = await client.ok("Send", { ...to, id: "hi", text: "Hi", choices: [{ id: "y", text: "Yes" }] });
    expect(message).toMatchObject({ address: "1", status: "accepted", choices: [{ id: "y", text: "Yes" }] });
    const messages = [
      { ...to, reaction: "", replyTo: "hi" },
      { ...to, to: "2", location },
    ];
    expect(await client.ok("Send", { messages })).toMatchObject({ messages: [{ reaction: "" }, { location }] });
    await client.ok("Typing", to);
    expect(await client.ok("CheckMessages", { messages })).toMatchObject({ outcomes: ["send", "send"] });
    await until(() => all.events.filter(({ type }) => type === "message.read").length === 3);
    all.stream.cancel();
  });

  test("accounts", async () => {
    const settings = { type: "webhook", url: "http://127.0.0.1:9/", perSecond: 0.5 };
    const secrets = { headers: { "x-key": "k" }, settings: struct({ secret: `whsec_${"A".repeat(32)}` }) };
    const account = await client.ok("PutAccount", { name: "own", ...settings, ...secrets });
    expect(account).toEqual({ name: "own", ...settings, state: "active", waiting: 0 });
    expect(await client.ok("GetAccount", { name: "own" })).toEqual(await rest("/v1/accounts/own"));
    expect(await client.ok("ListAccounts")).toEqual(await rest("/v1/accounts"));
    expect(await client.ok("CheckAccount", { name: "own" })).not.toHaveProperty("findings.0");
    await client.ok("DeleteAccount", { name: "own" });
    expect((await client.call("GetAccount", { name: "own" })).status).toBe(status.NOT_FOUND);
    await client.ok("Send", { account: "sandbox", to: "unreachable", text: "a" });
    const failed = await until(async () => (await client.ok("ListFailedMessages", { name: "sandbox" }))["items"]);
    expect(failed).toMatchObject([{ status: "failed", error: { reason: "unreachable" } }]);
  });

  test("endpoints", async () => {
    const request = { name: "app", url: "http://127.0.0.1:9/", types: ["message.received"] };
    expect(await client.ok("PutEndpoint", request)).toMatchObject({
      ...request,
      secret: expect.any(String) as unknown,
    });
    expect(await client.ok("GetEndpoint", { name: "app" })).toEqual(await rest("/v1/endpoints/app"));
    expect(await client.ok("ListEndpoints")).toEqual(await rest("/v1/endpoints"));
    expect(await client.ok("ListFailed", { name: "app" })).toEqual({});
    expect(await client.ok("Retry", { name: "app" })).toEqual({ retried: 0 });
    await client.ok("DeleteEndpoint", { name: "app" });
    expect(await client.ok("ListEndpoints")).toEqual({});
  });
});

describe("an empty list does not mean all", () => {
  test("Retry and RetryCampaign pass it on", async () => {
    const { webhooks, campaigns } = hub.delivery;
    const spies = [vi.spyOn(webhooks, "retry"), vi.spyOn(campaigns, "retry")];
    onTestFinished(() => spies.forEach((spy) => spy.mockRestore()));
    await client.ok("PutEndpoint", { name: "none", pull: true });
    await client.ok("Send", { account: "sandbox", to: "listed", text: "a", campaign: "none" });
    await client.ok("Retry", { name: "none", ids: [] });
    await client.ok("RetryCampaign", { name: "none", reasons: [] });
    await client.ok("DeleteEndpoint", { name: "none" });
    expect(spies.map(({ mock }) => mock.lastCall?.[1])).toEqual([{ ids: [] }, { reasons: [] }]);
  });

  test.each([
    ["CreateToken", { person: "ann" }],
    ["PutEndpoint", { name: "everything", pull: true }],
    ["Next", { name: "everything", waitMs: 0 }],
  ])("%s rejects it as `conversations`", async (method, request) => {
    const { code, details } = await client.call(method, { ...request, conversations: [] });
    expect([code, details]).toEqual(["CONCORD_INVALID_ARGUMENT", expect.stringContaining("conversations")]);
  });

  test("UpdateConversation removes the last member", async () => {
    const room = { person: "club", name: "room" };
    expect(await client.ok("UpdateConversation", { ...room, members: ["ann"] })).toMatchObject({ members: ["ann"] });
    expect(await client.ok("UpdateConversation", { ...room, title: "a", members: [] })).not.toHaveProperty("members");
  });

  test("an account can have no opt-out words", async () => {
    await client.ok("PutAccount", { name: "wordless", type: "sandbox", settings: struct({ optOutWords: [] }) });
    expect(hub.delivery.accounts.require("wordless").optOutWords.size).toBe(0);
    await client.ok("DeleteAccount", { name: "wordless" });
  });
});

describe("files", () => {
  test("Upload, Download, Export and DeleteFile", async () => {
    const [person, content] = ["files", randomBytes(MIB)];
    const parts = [{ data: content.subarray(0, 10) }, {}, { person, data: content.subarray(10) }];
    const file = await client.ok("Upload", [{ person, name: "é.png", type: "image/png", bytes: MIB }, ...parts]);
    expect(file).toMatchObject({ name: "é.png", type: "image/png", bytes: MIB });
    const { messages: chunks } = await client.call("Download", { person, id: file["id"] });
    expect(chunks[0]).toMatchObject(file);
    expect(dataOf(chunks).equals(content)).toBe(true);
    await client.ok("Append", { person, files: [file] });
    const { messages: archive } = await client.call("Export", { person });
    expect([archive[0]?.["name"], dataOf(archive).toString("latin1", 0, 2)]).toEqual(["history.zip", "PK"]);
    await client.ok("DeleteFile", { person, id: file["id"] });
    expect((await client.call("Download", { person, id: file["id"] })).code).toBe("CONCORD_NOT_FOUND");
    const empty = await client.ok("Upload", { person, name: "empty" });
    expect((await client.call("Download", { person, id: empty["id"] })).messages).toEqual([empty]);
  });

  test.each(["cancel", "deadline", "disconnect"])("an upload that ends by %s stores nothing", async (how) => {
    const proxy = await proxyOf({ port: Number(address.split(":")[1]) });
    using other = grpcClient(new URL(proxy.url).host, hub.token);
    await other.ok("Check");
    const upload = vi.spyOn(hub.engine, "upload");
    onTestFinished(() => upload.mockRestore());
    const { stream } = other.open("Upload", { "x-request-id": how, ...(how === "deadline" && DEADLINE) });
    stream.write({ person: "partial", name: "a", data: Buffer.from("half") });
    if (how !== "deadline") await until(() => upload.mock.calls.length > 0);
    if (how === "cancel") stream.cancel();
    if (how === "disconnect") proxy.cut();
    expect(await hub.finished(how)).toHaveProperty("code");
    expect(upload.mock.settledResults.map(({ type }) => type)).not.toContain("fulfilled");
  });

  test("an upload stores nothing if its client ends it and then cancels, as Node.js 22 does", async () => {
    const resetOfSecondCall = Buffer.from([0, 0, 4, 3, 0, 0, 0, 0, 3, 0, 0, 0, 8]);
    const toHub = connect(Number(address.split(":")[1]), LOOPBACK.host);
    const proxy = createServer((socket) => socket.pipe(toHub).pipe(socket)).listen(LOOPBACK);
    await once(proxy, "listening");
    onTestFinished(() => void (toHub.destroy(), proxy.close()));
    using other = grpcClient(`${LOOPBACK.host}:${(proxy.address() as AddressInfo).port}`, hub.token);
    await other.ok("Check");
    const upload = vi.spyOn(hub.engine, "upload");
    onTestFinished(() => upload.mockRestore());
    // The reset is as late as it can be: just before the client's response to whatever the hub sends next.
    toHub.prependOnceListener("data", () => toHub.write(resetOfSecondCall));
    const { stream } = other.open("Upload", { "x-request-id": "ended" });
    stream.end({ person: "partial", name: "a", data: Buffer.from("half") });
    expect(await hub.finished("ended")).toMatchObject({ code: "CONCORD_CANCELLED" });
    expect(upload.mock.settledResults).toMatchObject([{ type: "rejected" }]);
  });

  test("many uploads without a size can end at once on one connection", async () => {
    const request = { person: "many", name: "a", data: Buffer.from("whole") };
    const files = await Promise.all(Array.from({ length: 15 }, () => client.ok("Upload", request)));
    expect(files).toMatchObject(files.map(() => ({ bytes: 5 })));
  });

  test("a client that stops sending or reading is dropped", async () => {
    const other = await serve({ stalledMs: 50 });
    const upload = other.open("Upload");
    upload.stream.write({ person: "stalled", name: "a" });
    expect((await upload.outcome()).code).toBe("CONCORD_REQUEST_TOO_SLOW");
    const parts = Array.from({ length: 8 }, () => ({ data: Buffer.alloc(MIB) }));
    const { id } = await client.ok("Upload", [{ person: "stalled", name: "a" }, ...parts]);
    other.open("Download", { "x-request-id": "unread" }).stream.end({ person: "stalled", id }).read();
    const line = await hub.finished("unread");
    expect(line).toMatchObject({ code: "CONCORD_REQUEST_TOO_SLOW" });
    expect(line["bytes"]).toBeLessThan(8 * MIB);
  });
});

describe("Follow", () => {
  test("`after: 0` starts with the stored messages, and no `after` with new events", async () => {
    const item = { person: "followed", id: "m" };
    await client.ok("Append", { ...item, status: "open" });
    const all = await client.follow({ person: "followed", after: 0 }, { "x-request-id": "all" });
    const live = await client.follow({ person: "followed" });
    expect(live.headers).toMatchObject({ "concord-changed": "1" });
    await until(() => all.events.length === 1);
    await client.ok("Update", { ...item, delta: "a" });
    await until(() => all.events.length === 2 && live.events.length === 1);
    await client.ok("Erase", { person: "followed" });
    await until(() => all.events.length === 3 && live.events.length === 2);
    expect(all.events[0]).toMatchObject({ type: "message.stored", data: item });
    expect(live.events.map(({ data }) => data)).toEqual([
      { ...item, changed: 2, offset: 0, text: "a" },
      { person: "followed", changed: 0 },
    ]);
    for (const { stream } of [all, live]) stream.cancel();
    expect(await hub.finished("all")).toMatchObject({ operation: "follow", status: 200, rows: 3 });
    await until(() => hub.engine.status().followers === 0);
  });

  test("a deadline releases the subscription", async () => {
    const { ended } = await client.follow({ person: "late" }, DEADLINE);
    expect((await ended).status).toBe(status.DEADLINE_EXCEEDED);
    await until(() => hub.engine.status().followers === 0);
  });

  test("it ends when its token expires or fails a recheck", async () => {
    const { token } = await client.ok("CreateToken", { person: "ann", ttlSeconds: 60 });
    const expiring = await client.follow({ person: "ann" }, bearer(token));
    const now = vi.spyOn(Date, "now").mockReturnValue(Date.now() + 120_000);
    await hub.engine.append("ann", [{ text: "too late" }]);
    const outcome = await expiring.ended.finally(() => now.mockRestore());
    expect(outcome).toMatchObject({ status: status.UNAUTHENTICATED, code: "CONCORD_TOKEN_INVALID", messages: [] });

    const revoked = await (await serve({ tickMs: 1 })).follow({ person: "ann" });
    const recheck = vi.spyOn(hub.access, "recheck").mockRejectedValue(new ConcordError("CONCORD_PERMISSION_DENIED"));
    expect((await revoked.ended.finally(() => recheck.mockRestore())).status).toBe(status.PERMISSION_DENIED);
  });

  test("a follower that stops reading is dropped", async () => {
    const other = await serve({ tickMs: 5 });
    const messages = Array.from({ length: 100 }, () => ({ text: "x".repeat(20_000) }));
    await hub.engine.append("slow", messages);
    other.open("Follow", { "x-request-id": "slow" }).stream.end({ person: "slow", after: 0 }).read();
    expect(await hub.finished("slow")).toMatchObject({ code: "CONCORD_REQUEST_TOO_SLOW" });
    await until(() => hub.engine.status().followers === 0);
  });
});

describe("errors", () => {
  test("every method requires a token, and a person's token grants access to nothing else", async () => {
    const { token } = await client.ok("CreateToken", { person: "ann", verbs: ["read", "write", "delete"] });
    for (const method of HUB_METHODS) {
      // The response comes before the client has sent its request.
      const missing = await client.open(method, { authorization: "" }).outcome();
      expect(missing, method).toMatchObject({ status: status.UNAUTHENTICATED, code: "CONCORD_CREDENTIALS_MISSING" });
      if (method === "Me") continue;
      const denied = await client.call(method, { person: "bob", name: "a", id: "a", other: "a" }, bearer(token));
      expect(denied, method).toMatchObject({ status: status.PERMISSION_DENIED, code: "CONCORD_PERMISSION_DENIED" });
    }
    expect((await client.call("Follow", {}, bearer(token))).status).toBe(status.PERMISSION_DENIED);
    expect((await client.call("List", { person: "ann" }, bearer(token))).status).toBe(status.OK);
    expect((await client.call("List", { person: "ann" }, bearer("wrong"))).code).toBe("CONCORD_TOKEN_INVALID");
  });

  const person = "errors";
  const file = { person, name: "a" };
  test.each<[string, Fields | Fields[] | Buffer, string, string]>([
    ["Erase", {}, "INVALID_ARGUMENT", "person is empty"],
    ["Erase", [], "INVALID_ARGUMENT", "no request message"],
    ["Erase", [{ person }, { person }], "INVALID_ARGUMENT", "more than one request"],
    ["Erase", Buffer.from("0a01617801", "hex"), "INVALID_ARGUMENT", "unknown field 15"],
    ["GetPerson", { person, keepOptOut: true }, "INVALID_ARGUMENT", "not a field of this method"],
    ["Follow", { person: "" }, "INVALID_ARGUMENT", "person is empty"],
    ["Follow", { after: 0 }, "INVALID_ARGUMENT", "after needs a person"],
    ["Follow", { person, after: "9007199254740993" }, "INVALID_ARGUMENT", "after"],
    ["List", { person, limit: 0 }, "INVALID_ARGUMENT", "limit"],
    ["Append", { person, text: "a", messages: [{ text: "b" }] }, "INVALID_ARGUMENT", "no other field"],
    ["Append", { person, content: value(NaN) }, "INVALID_ARGUMENT", "NaN"],
    ["Append", { person, text: "x".repeat(5 * MIB) }, "REQUEST_TOO_LARGE", "4 MiB"],
    ["Update", { person, id: "a", text: "a", remove: ["text"] }, "INVALID_ARGUMENT", "Send it once"],
    ["Get", { person, id: "😀" }, "NOT_FOUND", "😀"],
    ["Send", { account: "none", to: "1", text: "a" }, "NOT_FOUND", "none"],
    ["Send", { messages: [{ messages: [{}] }] }, "INVALID_ARGUMENT", "message"],
    ["PutAccount", { name: "a", type: "sandbox", settings: struct({ typo: 1 }) }, "INVALID_ARGUMENT", "typo"],
    ["Upload", { person }, "INVALID_ARGUMENT", "name"],
    ["Upload", [file, { name: "b" }], "INVALID_ARGUMENT", "name changed"],
    ["Upload", { ...file, bytes: 2, data: Buffer.from("a") }, "INVALID_ARGUMENT", "1 bytes, not 2"],
    ["Upload", { ...file, bytes: 2 ** 32 }, "REQUEST_TOO_LARGE", "2048 MiB"],
  ])("%s, case %#", async (method, request, code, text) => {
    const outcome = await client.call(method, request);
    expect(outcome).toMatchObject({ code: `CONCORD_${code}`, metadata: { "concord-outcome": "failed" } });
    expect(outcome.details).toContain(text);
    expect(await hub.finished(outcome.metadata["x-request-id"] as string)).toMatchObject({ code: `CONCORD_${code}` });
  });

  test("a write with an unknown outcome does not get a status that clients retry", async () => {
    vi.spyOn(hub.engine, "erase").mockRejectedValueOnce(new ConcordError("CONCORD_OUTCOME_UNKNOWN", "😀".repeat(5000)));
    const expected = { status: status.DEADLINE_EXCEEDED, metadata: { "concord-outcome": "unknown" } };
    expect(await client.call("Erase", { person })).toMatchObject(expected);
  });

  test("overload rejects calls by priority", async () => {
    const overload = new Overload();
    const other = await serve({ overload });
    for (let sample = 0; sample < 9; sample++) overload.record(600, 600);
    const expected = { status: status.UNAVAILABLE, code: "CONCORD_UNHEALTHY", metadata: { "retry-after": "1" } };
    expect(await other.call("List", { person })).toMatchObject(expected);
    await other.ok("Append", { person, text: "a" });
  });

  test("logs and metrics count calls with REST's operations, and have no names", async () => {
    await client.ok("Append", { person: "Confidential", text: "Confidential" }, { "x-request-id": "logged" });
    const route = "/concord.hub.v1.Hub/Append";
    expect(await hub.finished("logged")).toMatchObject({ operation: "append", route, status: 201, rows: 1 });
    expect(JSON.stringify(hub.log)).not.toContain("Confidential");
    expect(await (await hub.fetch("GET", "/metrics")).text()).toContain('{operation="append",status="201"}');
  });
});

describe("the server", () => {
  test.each(["v1", "v1alpha"])("reflection %s describes the services without a token", async (version) => {
    const path = `/grpc.reflection.${version}.ServerReflection/ServerReflectionInfo`;
    const { stream, outcome } = client.open("ServerReflectionInfo", { authorization: "" }, path);
    stream.write({ listServices: "" });
    stream.write({ fileContainingSymbol: "concord.hub.v1.Hub.Send" });
    stream.end({ fileByFilename: "none.proto" });
    const [list, found, missing] = (await outcome()).messages;
    expect(JSON.stringify(list)).toContain('"concord.hub.v1.Hub"');
    expect(missing).toMatchObject({ errorResponse: { errorCode: status.NOT_FOUND } });
    const { fileDescriptorProto } = found?.["fileDescriptorResponse"] as { fileDescriptorProto: Buffer[] };
    const files = fileDescriptorProto.map((bytes) => descriptors.FileDescriptorProto.decode(bytes).toJSON());
    expect(files.map(({ name }) => name as string)).toEqual([
      "concord/hub/v1/hub.proto",
      "google/protobuf/empty.proto",
      "google/protobuf/struct.proto",
    ]);
    const [{ field }] = files[0]?.["messageType"] as [{ field: Fields[] }];
    expect(field[10]).toMatchObject({ name: "reply_to", jsonName: "replyTo", proto3Optional: true });
  });

  test("health checks need no token", async () => {
    expect(await client.ok("Check", {}, { authorization: "" })).toEqual({ status: "SERVING" });
    expect((await client.call("Check", { service: "other" })).status).toBe(status.NOT_FOUND);
  });

  test("a stop ends subscriptions and lets other calls finish", async () => {
    const other = await serve({ graceMs: 600_000 });
    const [upload, watch] = [other.open("Upload"), other.open("Watch")];
    upload.stream.write({ person: "stop", name: "a" });
    watch.stream.end({});
    const following = await other.follow({ person: "stop" });
    const watched = watch.outcome();
    await until(() => watch.messages.length > 0);
    const closed = other.api.close();
    expect(await following.ended).toMatchObject({ status: status.UNAVAILABLE, code: "CONCORD_STOPPED" });
    expect(await watched).toMatchObject({ status: status.UNAVAILABLE, messages: [{ status: "SERVING" }] });
    upload.stream.end({ data: Buffer.from("a") });
    expect(await upload.outcome()).toMatchObject({ status: status.OK, messages: [{ bytes: 1 }] });
    await closed;
  });

  test("a stop disconnects a call that outlasts the grace period", async () => {
    const other = await serve({ graceMs: 10 });
    other.open("Upload", { "x-request-id": "outlasting" }).stream.write({ person: "stop", name: "a" });
    await other.ok("Status");
    await other.api.close();
    expect(hub.log.find((line) => line["requestId"] === "outlasting")).toMatchObject({ status: 499 });
  });

  test("with a certificate, it speaks only TLS 1.3 and uses a renewed one", async () => {
    const [first, second] = [await serverTls(undefined, "TLSv1.3"), await serverTls()];
    const { grpcAddress = "" } = await hub.serve({ grpc: LOOPBACK, tls: first.tls });
    const trusting = (ca: string) => grpcClient(grpcAddress, hub.token, credentials.createSsl(Buffer.from(ca)));
    using before = trusting(first.ca);
    await before.ok("Status");
    const old = connectTls({ host: "127.0.0.1", port: Number(grpcAddress.split(":")[1]), maxVersion: "TLSv1.2" });
    await expect(once(old, "secureConnect")).rejects.toThrow(/protocol version/);
    vi.spyOn(first.tls, "material").mockReturnValue(second.tls.material());
    first.tls.emit("changed");
    using after = trusting(second.ca);
    await Promise.all([before.ok("Status"), after.ok("Status")]);
  });

  test("an address that is taken or open to other machines stops the start", async () => {
    const taken = { host: "127.0.0.1", port: hub.port };
    await expect(hub.serve({ grpc: taken })).rejects.toThrow("Choose another address with --listen-grpc");
    await expect(startTestHub({ listenGrpc: { host: "0.0.0.0", port: 0 } })).rejects.toThrow("needs TLS");
  });

  test("both transports share one rate limit", async () => {
    await using limited = await startTestHub({ listenGrpc: LOOPBACK, userRate: 2 });
    using other = grpcClient(limited.grpcAddress, limited.token);
    await limited.call(limited.token, "GET /v1/status");
    await other.ok("Status");
    const expected = { status: status.RESOURCE_EXHAUSTED, code: "CONCORD_TOO_MANY_REQUESTS" };
    expect(await other.call("Status")).toMatchObject(expected);
  });
});
