import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { buffer } from "node:stream/consumers";
import { Webhook } from "standardwebhooks";
import { afterAll, describe, expect, it, onTestFinished } from "vitest";
import type { EndpointInfo, FailedEvent } from "../../hub/delivery/schema.ts";
import type { MessageEvent, Page } from "../../hub/history/model/schema.ts";
import { Child } from "../support/child.ts";
import { freePort } from "../support/free-port.ts";
import { startTestHub, type TestHub } from "../support/hub/hub.ts";
import { ROOT, textOf } from "../repository/documents.ts";

const TIMES = { retryMs: 5, retryMaxMs: 20, setAsideMs: 60, checkpointMs: 20 };
const shared = await startTestHub({ delivery: { testing: TIMES } });
afterAll(() => shared[Symbol.asyncDispose]());

async function call<Result>(hub: TestHub, method: string, path: string, json?: unknown): Promise<Result> {
  const response = await hub.fetch(method, `/v1${path}`, { json });
  const text = await response.text();
  expect(response.ok, text).toBe(true);
  return (text === "" ? undefined : JSON.parse(text)) as Result;
}

const append = (person: string, text: string, hub = shared) =>
  call<{ id: string }>(hub, "POST", `/people/${person}/messages`, { text });

type Verified = MessageEvent & { readonly id: string };
let applications = 0;

/** An application with an endpoint. An event that `standardwebhooks` rejects fails the test run. */
async function startApp(fields: object = {}, hub = shared) {
  const server = createServer((request, response) => {
    void buffer(request).then(async (body) => {
      const headers = request.headers as Record<string, string>;
      const event = { ...(new Webhook(secret).verify(body, headers) as MessageEvent), id: headers["webhook-id"] ?? "" };
      app.attempts.push(event);
      const status = await app.respond(event);
      if (status < 300) app.events.push(event);
      response.writeHead(status, { location: "/elsewhere" }).end();
    });
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  const path = `/endpoints/app${++applications}`;
  const settings = { url: `http://127.0.0.1:${(server.address() as AddressInfo).port}/events?key=URL-KEY`, ...fields };
  const { secret = "" } = await call<EndpointInfo>(hub, "PUT", path, settings);
  onTestFinished(async () => {
    if (hub === shared) await hub.fetch("DELETE", `/v1${path}`);
    server.close().closeAllConnections();
  });
  const app = {
    path,
    secret,
    attempts: [] as Verified[],
    events: [] as Verified[],
    respond: (() => 204) as (event: Verified) => number | Promise<number>,
    texts: (person: string) => app.events.filter(({ data }) => data.person === person).map(({ data }) => data.text),
    save: () => call<EndpointInfo>(hub, "PUT", path, settings),
    info: () => call<EndpointInfo>(hub, "GET", path),
    failed: (query = "") => call<Page<FailedEvent>>(hub, "GET", `${path}/failed${query}`),
    retry: (body?: object) => call(hub, "POST", `${path}/retry`, body),
  };
  return app;
}

/** Lets other events get through until this many events that start with "bad" have been set aside. */
async function setAside(app: Awaited<ReturnType<typeof startApp>>, count: number) {
  await expect.poll(async () => (await append("other", "fine"), app.info())).toMatchObject({ failed: count });
}
const rejectBad = ({ data }: Verified) => (data.text?.startsWith("bad") === true ? 500 : 200);

describe("an endpoint", () => {
  it("gets signed events for a whole conversation, in order", async () => {
    await append("before", "too early");
    const [all, some] = [await startApp(), await startApp({ types: ["message.received", "message.failed"] })];
    const text = 'Grüße 😀 "\u2028" </script>';
    await call(shared, "POST", "/hooks/sandbox", { messages: [{ from: "ann", channelId: "1", text }] });
    const { id } = await call<{ id: string }>(shared, "POST", "/messages", {
      account: "sandbox",
      to: "ann",
      text: "Hi",
    });
    await expect.poll(() => all.events.at(-1)?.type).toBe("message.read");
    await call(shared, "PATCH", `/people/sandbox:ann/messages/${id}`, { text: "Hello" });
    await call(shared, "DELETE", `/people/sandbox:ann/messages/${id}`);
    await expect.poll(() => all.events.at(-1)?.type).toBe("message.deleted");
    expect(all.events.map(({ type, data }) => [type, data.changed, data.text])).toEqual([
      ["message.received", 1, text],
      ["message.accepted", 2, "Hi"],
      ["message.sent", 3, "Hi"],
      ["message.read", 4, "Hi"],
      ["message.updated", 5, "Hello"],
      ["message.deleted", 6, undefined],
    ]);
    expect(new Set(all.events.map((event) => event.id)).size).toBe(6);

    await call(shared, "POST", "/messages", { account: "sandbox", to: "unreachable", text: "Hi" });
    await expect.poll(() => some.events.map(({ type }) => type).sort()).toEqual(["message.failed", "message.received"]);
  });

  it("gets an open message when it starts and when it ends, without its deltas", async () => {
    const app = await startApp();
    await call(shared, "POST", "/people/ai/messages", { id: "a", status: "open", text: "One" });
    await call(shared, "PATCH", "/people/ai/messages/a", { delta: " two" });
    await call(shared, "PATCH", "/people/ai/messages/a", { delta: " three", status: "complete" });
    await expect
      .poll(() => app.events.map(({ type, data }) => [type, data.text]))
      .toEqual([
        ["message.stored", "One"],
        ["message.updated", "One two three"],
      ]);
  });

  it("gets a failed event again with the same id, before the person's next one", async () => {
    const app = await startApp();
    const statuses = [500, 302, 404, 429];
    app.respond = () => statuses.shift() ?? 200;
    for (const text of ["1", "2"]) await append("bea", text);
    await expect.poll(() => app.texts("bea")).toEqual(["1", "2"]);
    expect(app.attempts.slice(0, 5)).toEqual(Array(5).fill(app.events[0]));
    await expect.poll(app.info).toMatchObject({ state: "active", waiting: 0, failed: 0 });
    expect(await app.info()).not.toHaveProperty("problem");
  });

  it("delays neither other people nor other endpoints while a call hangs", async () => {
    const [slow, quick] = [await startApp(), await startApp()];
    let release: (status: number) => void = () => undefined;
    slow.respond = ({ data }) => (data.text === "hangs" ? new Promise((resolve) => (release = resolve)) : 200);
    for (const text of ["hangs", "waits"]) await append("cem", text);
    await append("dan", "passes");
    await expect.poll(() => [slow.texts("dan"), quick.texts("cem")]).toEqual([["passes"], ["hangs", "waits"]]);
    await expect.poll(() => slow.attempts).toHaveLength(2);
    release(200);
    await expect.poll(() => slow.texts("cem")).toEqual(["hangs", "waits"]);
  });

  it("is paused while it is down, and then gets everything", async () => {
    const app = await startApp();
    app.respond = () => 503;
    for (const text of ["1", "2"]) for (const person of ["eva", "fay"]) await append(person, text);
    await expect.poll(() => app.attempts.length).toBeGreaterThan(30);
    const info = await app.info();
    expect(info).toMatchObject({ state: "paused", waiting: 4, failed: 0 });
    expect(info.problem).toContain("503");
    app.respond = () => 200;
    await expect.poll(app.info).toMatchObject({ state: "active", waiting: 0, failed: 0 });
    expect([...app.texts("eva"), ...app.texts("fay")]).toEqual(["1", "2", "1", "2"]);
    for (const secret of [app.secret, "URL-KEY"]) expect(JSON.stringify(shared.log)).not.toContain(secret);
  });

  it("drops its waiting and failed events when it is removed", async () => {
    const app = await startApp();
    app.respond = rejectBad;
    await append("gus", "bad 1");
    await setAside(app, 1);
    await append("gus", "bad 2");
    await call(shared, "DELETE", app.path);
    await expect.poll(() => shared.fetch("GET", `/v1${app.path}/failed`)).toMatchObject({ status: 404 });
    await call(shared, "PUT", app.path, { url: `${shared.url}/livez` });
    await expect.poll(app.info).toMatchObject({ waiting: 0, failed: 0 });
  });

  it("drops an event whose call fails after the endpoint has been removed and added again", async () => {
    const app = await startApp();
    const response = Promise.withResolvers<number>();
    app.respond = () => response.promise;
    await append("guy", "in flight");
    await expect.poll(() => app.attempts).toHaveLength(1);
    await call(shared, "DELETE", app.path);
    await call(shared, "PUT", app.path, { url: `${shared.url}/livez` });
    response.resolve(500);
    await expect.poll(app.info).toMatchObject({ waiting: 0, failed: 0 });
  });

  it("retries after a timeout, and is disabled if too much waits", async () => {
    const testing = { ...TIMES, webhookMs: 30, setAsideMs: 3_600_000, waitingBytesForEndpoint: 20_000 };
    await using hub = await startTestHub({ delivery: { testing } });
    const app = await startApp({}, hub);
    app.respond = () => new Promise(() => undefined);
    await append("hal", "lost", hub);
    await expect.poll(async () => (await app.info()).problem).toContain("did not respond within 0.03 s");
    await append("hal", "x".repeat(20_000), hub);
    await expect.poll(app.info).toMatchObject({ state: "disabled", waiting: 0 });
    await append("hal", "missed", hub);
    expect(await app.info()).toMatchObject({ waiting: 0 });
    expect(await app.save()).toMatchObject({ state: "active" });
    app.respond = () => 200;
    await append("hal", "new", hub);
    await expect.poll(() => app.texts("hal")).toContain("new");
    expect(app.texts("hal")).not.toContain("missed");
  });
});

describe("an event that keeps failing", () => {
  it("is set aside, listed, and sent again on request", async () => {
    const app = await startApp();
    app.respond = rejectBad;
    for (const text of ["bad 1", "bad 2", "bad 3", "good"]) await append("ida", text);
    await setAside(app, 3);
    await expect.poll(() => app.texts("ida")).toEqual(["good"]);
    const first = await app.failed("?limit=2");
    const failed = [...first.items, ...(await app.failed(`?cursor=${first.cursor ?? ""}`)).items];
    const times = failed.map(({ timestamp }) => timestamp);
    expect(times).toEqual(times.toSorted().reverse());
    failed.sort((a, b) => b.data.changed - a.data.changed);
    expect(failed.map(({ data }) => data.text)).toEqual(["bad 3", "bad 2", "bad 1"]);
    expect(failed[2]).toMatchObject(app.attempts.find(({ data }) => data.text === "bad 1") ?? expect.unreachable());
    expect(failed[2]?.problem).toContain("500");

    app.respond = () => 200;
    expect(await app.retry({ ids: [failed[1]?.id, "unknown"] })).toEqual({ retried: 1 });
    await expect.poll(() => app.texts("ida")).toEqual(["good", "bad 2"]);
    expect(await app.retry()).toEqual({ retried: 2 });
    await expect.poll(() => app.texts("ida")).toEqual(["good", "bad 2", "bad 1", "bad 3"]);
    await expect.poll(app.info).toMatchObject({ waiting: 0, failed: 0 });
  });

  it("does not bring back content that was deleted or erased meanwhile", async () => {
    const app = await startApp();
    app.respond = rejectBad;
    const { id } = await append("jan", "bad, deleted");
    await append("kim", "bad, erased");
    await setAside(app, 2);
    await call(shared, "DELETE", `/people/jan/messages/${id}`);
    await call(shared, "DELETE", "/people/kim");
    const { items } = await app.failed();
    expect(items.map(({ data }) => [data.person, data.text])).toEqual([["jan", undefined]]);
    expect(await app.info()).toMatchObject({ failed: 1 });
    app.respond = () => 200;
    await app.retry({});
    await expect.poll(app.info).toMatchObject({ waiting: 0, failed: 0 });
    expect([...app.texts("jan"), ...app.texts("kim")].join()).not.toContain("bad");
  });
});

// The Python example needs an interpreter with its packages, so it runs only if CONCORD_TEST_PYTHON names one.
const PYTHON = process.env["CONCORD_TEST_PYTHON"];
const EXAMPLES = [
  { language: "js", program: process.execPath, flag: "--eval" },
  ...(PYTHON === undefined ? [] : [{ language: "python", program: PYTHON, flag: "-c" }]),
];

it.each(EXAMPLES)("the $language example of the manual replies", async ({ language, program, flag }) => {
  const port = await freePort();
  const url = `http://127.0.0.1:${port}/events`;
  const { secret } = await call<EndpointInfo>(shared, "PUT", "/endpoints/example", { url });
  const code = textOf("docs/hub/webhooks.md").split(`\`\`\`${language}\n`)[1]?.split("```")[0] ?? "";
  const env = { WEBHOOK_SECRET: secret, HUB_URL: shared.url, TOKEN: shared.token, PORT: String(port) };
  await using _ = new Child(program, [flag, code], { cwd: ROOT, env });
  onTestFinished(async () => {
    await call(shared, "DELETE", "/endpoints/example");
  });
  const forge = () => fetch(url, { method: "POST", headers: { "content-type": "application/json" }, body: "{}" });
  await expect.poll(forge).toMatchObject({ status: 401 });
  await call(shared, "POST", "/hooks/sandbox", { messages: [{ from: language, text: "Grüße" }] });
  await expect
    .poll(() => call(shared, "GET", `/people/sandbox:${language}/messages`))
    .toMatchObject({
      items: [{ text: "You wrote: Grüße", status: "read" }, { text: "Grüße" }],
    });
});
