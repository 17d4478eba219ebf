import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import type { Message } from "../../hub/history/model/schema.ts";
import { runAtHub } from "../support/hub/command.ts";
import type { CommandOptions } from "../support/command.ts";
import { freePort } from "../support/free-port.ts";
import { startTestHub, type TestHub } from "../support/hub/hub.ts";
import { collect } from "../support/hub/imports.ts";
import { MockTelegram } from "./channels/telegram-mock.ts";

let hub: TestHub;
let telegram: MockTelegram;
let nowhere: string;

beforeAll(async () => {
  [hub, telegram] = await Promise.all([startTestHub(), new MockTelegram().start()]);
  nowhere = `http://127.0.0.1:${await freePort()}`;
});
afterAll(async () => {
  await hub[Symbol.asyncDispose]();
  await telegram[Symbol.asyncDispose]();
});

const call = (argv: readonly string[], options: CommandOptions = {}) => runAtHub(hub, argv, options);

async function json<Result = Message>(...argv: string[]): Promise<Result> {
  const { status, out, err } = await call([...argv, "-o", "json"]);
  expect({ status, err }).toEqual({ status: 0, err: "" });
  return JSON.parse(out) as Result;
}

function file(name: string, content: string): string {
  writeFileSync(join(hub.dataDir, name), content);
  return join(hub.dataDir, name);
}

test("tail without a person prints everyone's messages, each on one line and as plain text", async () => {
  const stop = new AbortController();
  let out = "";
  const tailing = call(["tail"], { interrupted: stop.signal, onOut: (text) => (out += text) });
  await expect.poll(async () => (await call(["say", "first", "Anybody there?"]), out)).toContain("sandbox:first");
  const reported = await call(["say", "ann\u202e", "a\u001b[2J\nb", "--choice=yes"]);
  expect(reported).toEqual({ status: 0, out: "Received from sandbox:ann\\u202e\n", err: "" });
  await call(["send", "sandbox", "bob", "Ready?", "--choice=yes=Yes, 1=1", "--choice", "No"]);
  await expect.poll(() => out).toContain(" sandbox:bob [sandbox] sandbox: Ready? (choices Yes, 1=1 | No) (read)\n");
  expect(out).toContain(" sandbox:ann\\u202e [sandbox] ann\\u202e: a\\u001b[2J\\nb (choice yes)\n");
  stop.abort();
  expect(await tailing).toMatchObject({ status: 0 });
  const [{ choices } = {}] = (await hub.engine.list("sandbox:bob")).items;
  expect(choices?.map(({ id }) => id)).toEqual(["yes", "No"]);
});

test("send waits for the outcome, and sends a repeated key once", async () => {
  const argv = ["send", "sandbox", "cy", "Hello", "--wait", "--idempotency-key=größe 1"];
  const sent = await json(...argv);
  expect(sent).toMatchObject({ person: "sandbox:cy", status: expect.stringMatching(/^(sent|read)$/) });
  expect(await json(...argv)).toMatchObject({ id: sent.id });
  expect(await call(["send", "sandbox", "unreachable", "Hello"], { env: { CONCORD_HUB_WAIT: "true" } })).toMatchObject({
    status: 1,
    out: expect.stringMatching(/^Message ms_\S+ to sandbox:unreachable: failed, unreachable: /),
  });
  expect((await call(["send", "nobody", "cy", "Hello"])).err).toContain('The account "nobody" does not exist');
});

test("a Telegram bot is added with a token file, sends a file to a group, and is removed", async () => {
  const settings = [`apiUrl=${telegram.url}`, "perSecond=2.5", "headers.X-A=1", "headers.X-B=a=b"];
  const token = `--set-file=token=${file("bot.token", `\ufeff${telegram.token}\r\n`)}`;
  const added = await json("account", "add", "bot", "telegram", token, ...settings.map((each) => `--set=${each}`));
  expect(added).toMatchObject({ name: "bot", type: "telegram", perSecond: 2.5 });

  const group = "-1001234567890123";
  const sent = await json("send", "bot", group, "--file", file("Übersicht.pdf", "%PDF"), "--wait");
  expect(sent).toMatchObject({ address: group, status: "sent", files: [{ type: "application/pdf" }] });
  expect(telegram.seen(group)[0]?.request).toMatchObject({
    headers: { "x-a": "1", "x-b": "a=b" },
    files: { document: { content: Buffer.from("%PDF") } },
  });

  expect((await call(["account", "list"])).out).toMatch(
    /^name +type +state +waiting +problem\nbot +telegram +active +0\n/,
  );
  expect(await call(["account", "remove", "bot"])).toMatchObject({ status: 0, out: 'Removed the account "bot"\n' });
  expect((await call(["account", "remove", "bot"])).err).toContain("does not exist");
});

test("a long id stays exact, a phone number may be typed with spaces, and a rejected message leaves no upload", async () => {
  const settings = ["phoneNumberId=122097329108006499", "token=t", "appSecret=s", "verifyToken=v", `apiUrl=${nowhere}`];
  const added = await json("account", "add", "shop", "whatsapp", ...settings.flatMap((each) => ["--set", each]));
  expect(added).toMatchObject({ phoneNumberId: "122097329108006499" });
  const rejected = await call(["send", "shop", "+49 151 2345678", "x".repeat(5000), "--file", file("gone.pdf", "1")]);
  expect(rejected).toMatchObject({ status: 64 });
  const sent = await json("send", "shop", "+49 151 2345678", "--file", file("kept.pdf", "2"));
  expect(sent).toMatchObject({ person: "whatsapp:491512345678", status: "accepted" });
  const archive = await collect(hub.engine.export(sent.person));
  expect([archive.includes("kept.pdf"), archive.includes("gone.pdf")]).toEqual([true, false]);
});

test("an endpoint is pulled or has a URL, and takes a list of conversations and a timeout", async () => {
  const settings = ["--set", "conversations=web chat, sandbox"];
  const conversations = ["web chat", "sandbox"];
  expect(await json("endpoint", "add", "bot", "--pull", ...settings)).toMatchObject({ pull: true, conversations });
  expect((await call(["endpoint", "list"])).out).toMatch(/^bot +\(pulled\) +active/m);
  expect(await json("endpoint", "add", "slow", nowhere, "--set=timeoutSeconds=60")).toMatchObject({
    timeoutSeconds: 60,
  });
  for (const target of [[], [nowhere, "--pull"]])
    expect((await call(["endpoint", "add", "bot", ...target])).err).toContain("either the endpoint's URL or --pull");
  for (const name of ["bot", "slow"]) await json("endpoint", "remove", name);
});

test("send passes a format and split", async () => {
  const sent = await json("send", "sandbox", "dan", "**Hello**", "--format=markdown", "--split");
  expect(sent).toMatchObject({ text: "**Hello**", format: "markdown", split: true });
});

test("a person is handed to a human and back", async () => {
  await call(["say", "eve", "A human, please"]);
  expect(await json("person", "handle", "sandbox:eve", "human")).toMatchObject({ handledBy: "human" });
  expect((await call(["person", "show", "sandbox:eve"])).out).toMatch(/^handledBy +human/m);
  expect((await call(["person", "handle", "sandbox:eve", "bot"])).out).toMatch(/^handledBy +bot/m);
});

test("an endpoint's secret is printed once, and a list has more than one page", async () => {
  const added = await call(["endpoint", "add", "app", nowhere, "--set", "types=message.failed, message.deleted"]);
  expect(added.out).toMatch(/secret is shown only now: whsec_\S+\n/);
  const types = ["message.deleted"];
  await Promise.all([...Array(50).keys()].map((at) => hub.delivery.endpoints.put(`z${at}`, { url: nowhere, types })));
  // A flag before the command applies to it.
  const env = { CONCORD_HUB_DATA_DIR: "" };
  const { out } = await call([`--data-dir=${hub.dataDir}`, "endpoint", "list", "-o", "json"], { env });
  const { items } = JSON.parse(out) as { items: object[] };
  expect(items).toHaveLength(51);
  expect(items[0]).toMatchObject({ name: "app", types: ["message.failed", "message.deleted"] });
  expect(out).not.toContain("whsec_");
});
