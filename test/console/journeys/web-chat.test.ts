import { readFile } from "node:fs/promises";
import type { Page } from "playwright-core";
import { expect, onTestFinished, test } from "vitest";
import { packagePath } from "../../../common/package.ts";
import { connect } from "../../../hub/client/index.ts";
import { Child } from "../../support/child.ts";
import { send, startTestHub } from "../../support/hub/hub.ts";
import { FaultProxy } from "../../support/network/fault-proxy.ts";
import { freePort } from "../../support/free-port.ts";
import { button, field } from "../support/hub.ts";
import { sees, useBrowser } from "../support/journey.ts";

// Drives examples/web-chat, whose hub is behind a proxy that can cut the connections.

const conversation = "support";
const openProfile = useBrowser();
const log = (page: Page) => page.getByRole("log");
const lines = (page: Page) => log(page).locator("article p").allTextContents();
const state = (page: Page) => page.getByRole("status");

async function say(page: Page, text: string): Promise<void> {
  await field(page, "Message").fill(text);
  await button(page, "Send").click();
}

async function startExample(tokenSeconds: number) {
  const port = await freePort();
  const url = `http://127.0.0.1:${port}`;
  const server = await startTestHub({ api: { allowOrigins: [url] } });
  const proxy = await FaultProxy.open(() => server.port);
  const hub = await connect({ url: server.url, token: server.token });
  const env = { HUB_URL: proxy.url, HUB_TOKEN: server.token, PORT: `${port}`, TOKEN_SECONDS: `${tokenSeconds}` };
  const example = Child.node([packagePath("examples/web-chat/server.ts")], { env });
  onTestFinished(async () => {
    await example.stop();
    await Promise.all([hub.close(), proxy.close()]);
    await server[Symbol.asyncDispose]();
  });
  await example.printed(/http:\S+\s/);
  expect(example.out).toContain(url);

  const { context } = await openProfile();
  const tab = async () => {
    const page = await context.newPage();
    await page.goto(url);
    await log(page).waitFor();
    return page;
  };
  const page = await tab();
  // The first token has set the visitor's cookie by then.
  await expect.poll(() => server.engine.status().followers).toBe(1);
  const newToken = async () => ((await (await context.request.post(`${url}/token`)).json()) as { token: string }).token;
  const person = String((await send(server.url, await newToken(), "GET /v1/me")).json["person"]);
  return { server, proxy, hub, context, tab, page, person, newToken };
}

test("web chat: an answer grows through a reload, a lost connection and an expired token", async () => {
  const { server, proxy, hub, context, page, person, newToken } = await startExample(3);
  await say(page, "Where is <b>my</b> parcel?");
  await expect.poll(async () => (await hub.list(person)).items).toMatchObject([{ role: "user" }]);
  await hub.append(person, { id: "answer", conversation, role: "assistant", status: "open" });
  const grow = (delta: string) => hub.update(person, "answer", { delta });
  await grow("It léft ");
  await sees(log(page), "It léft");

  await page.reload();
  await grow("Oslo 📦 ");
  await sees(log(page), "It léft Oslo 📦");

  await server.restartApi(async () => {
    proxy.cut();
    await sees(state(page), "reconnecting");
    await server.engine.update(person, "answer", { delta: "today, " });
    await say(page, "Thanks");
    await sees(page.locator(".sending"), "Thanks");
  });
  await sees(log(page), "📦 today,");
  await sees(state(page), /^$/);

  await context.route("**/token", (route) => route.abort());
  const newest = await newToken();
  await expect.poll(async () => (await send(server.url, newest, "GET /v1/me")).status).toBe(401);
  await sees(state(page), "reconnecting");
  await grow("and arrives ");
  await context.unroute("**/token");
  await sees(log(page), "and arrives");
  await hub.update(person, "answer", { delta: "tomorrow.", status: "complete" });

  const expected = ["Where is <b>my</b> parcel?", "It léft Oslo 📦 today, and arrives tomorrow.", "Thanks"];
  await expect.poll(() => lines(page)).toEqual(expected);
  await expect.poll(async () => (await hub.list(person)).items.map(({ text }) => text).reverse()).toEqual(expected);
  console.log(`After a reload, a lost connection and an expired token, the page shows:\n  ${expected.join("\n  ")}`);
});

test("web chat: an upload, older messages, ten tabs, and what the token cannot do", async () => {
  const { server, hub, tab, page, person, newToken } = await startExample(900);
  await hub.append(
    person,
    Array.from({ length: 60 }, (_, at) => ({ conversation, text: `old ${at}` })),
  );
  await page.reload();
  await expect.poll(async () => (await lines(page))[0]).toBe("old 10");
  await button(page, "Show older messages").click();
  await expect.poll(async () => (await lines(page)).length).toBe(60);

  await page
    .locator("[type=file]")
    .setInputFiles({ name: "<i>.html", mimeType: "text/html", buffer: Buffer.from("<p>10 €") });
  await say(page, "My receipt");
  const [download] = await Promise.all([
    page.waitForEvent("download"),
    button(page.locator(".complete"), "<i>.html").click(),
  ]);
  expect(await readFile(await download.path(), "utf8")).toBe("<p>10 €");

  const tabs = [page, ...(await Promise.all(Array.from({ length: 9 }, tab)))];
  for (const [at, each] of tabs.entries()) await say(each, `tab ${at}`);
  const texts = tabs.map((_, at) => `tab ${at}`);
  for (const each of tabs) await expect.poll(async () => (await lines(each)).slice(-10).sort()).toEqual(texts);
  await expect.poll(() => server.engine.status().followers).toBe(10);
  console.log(`${tabs.length} tabs have each sent one message and received all ${texts.length}, over HTTP/1.1`);

  const file = await hub.upload(person, new Blob(["internal"]), { name: "note.txt" });
  await hub.append(person, { id: "note", conversation: "notes", text: "Difficult", files: [file] });
  await hub.append(person, { id: "answer", conversation, role: "assistant", text: "We refund 5 EUR" });
  const [own, token] = [`/v1/people/${person}`, await newToken()];
  const post = (fields: object) => [`POST ${own}/messages`, { conversation, text: "x", ...fields }] as const;
  const attempts: Record<string, readonly [string, object?]> = {
    "write as the assistant": post({ role: "assistant" }),
    "write a system message": post({ role: "system" }),
    "name a sender": post({ sender: "Support" }),
    "press a button that was not offered": post({ choice: "refund", replyTo: "answer" }),
    "backdate a message": post({ time: "2020-01-01T00:00:00Z" }),
    "store a tool call": post({ content: { agentItem: { type: "function_call" } } }),
    "write to another conversation": post({ conversation: "notes" }),
    "edit the answer": [`PATCH ${own}/messages/answer`, { text: "We refund 500 EUR" }],
    "delete the answer": [`DELETE ${own}/messages/answer`],
    "list another conversation": [`GET ${own}/messages?conversation=notes`],
    "get its message": [`GET ${own}/messages/note`],
    "download its file": [`GET ${own}/files/${file.id}`],
    "run SQL": [`POST ${own}/sql`, { sql: "SELECT * FROM messages" }],
    "export the history": [`GET ${own}/export`],
    "erase the history": [`DELETE ${own}`],
    "create a token": [`POST ${own}/tokens`],
    "read another person": ["GET /v1/people/ann/messages"],
    "send on a channel": ["POST /v1/messages", { account: "sandbox", to: "ann", text: "x" }],
  };
  const report = ["The page's token cannot:"];
  for (const [what, [line, body]] of Object.entries(attempts)) {
    const { status, code } = await send(server.url, token, line, body);
    expect([403, 404], what).toContain(status);
    report.push(`  ${what.padEnd(36)} ${status} ${String(code)}`);
  }
  console.log(report.join("\n"));
});
