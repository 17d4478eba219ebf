import { afterAll, expect, onTestFinished, test } from "vitest";
import type { Step } from "../../../hub/cli/account-test/trial.ts";
import { runAtHub } from "../../support/hub/command.ts";
import { startTestHub } from "../../support/hub/hub.ts";
import { MockInstagram, MockMessenger } from "./messenger-mock.ts";
import { graphError } from "./meta-mock.ts";
import type { MockChannel } from "./mock.ts";
import { restOf } from "./rest.ts";
import { MockTelegram, telegramError } from "./telegram-mock.ts";
import { MockService } from "./webhook-mock.ts";
import { MockWhatsApp } from "./whatsapp-mock.ts";

const hub = await startTestHub({ delivery: { testing: { retryMs: 10 } } });
const rest = restOf(hub);
afterAll(() => hub[Symbol.asyncDispose]());

const ANN = "15555550101";
const KINDS = ["text", "image", "document", "audio", "video", "location", "choices", "reply", "quote", "reaction"];
const ALL_OK = Object.fromEntries(KINDS.map((kind) => [kind, "ok"]));
let count = 0;

async function add<Mock extends MockChannel & { readonly account: object }>(mock: Mock, settings = {}) {
  const name = `account-${++count}`;
  await mock.start();
  onTestFinished(() => hub.delivery.accounts.remove(name).then(() => mock[Symbol.asyncDispose]()));
  await rest.put(name, { ...mock.account, ...settings });
  return { name, mock };
}

const call = (...argv: string[]) => runAtHub(hub, ["account", "test", ...argv]);

async function trial(name: string, ...flags: string[]) {
  const { status, out, err } = await call(name, "--to", ANN, "-o", "json", ...flags);
  const { passed, steps } = JSON.parse(out) as { passed: boolean; steps: Step[] };
  expect(status).toBe(passed ? 0 : 1);
  return { passed, out, err, results: Object.fromEntries(steps.map(({ step, result }) => [step, result])) };
}

/** Resolves when the person has been asked for a reply. */
const asked = (mock: MockChannel) => expect.poll(() => mock.texts(ANN)).toContain("Please reply to finish the test.");

test("a sandbox passes on its own, and each step is a line", async () => {
  const { status, out } = await call("sandbox", "--to=ann");
  expect(status).toBe(0);
  expect(out).toMatch(/^ok +account +The sandbox account is active\n(ok .*\n){11}The account "sandbox" passed/);
});

test("a Telegram bot waits until the person has started it", async () => {
  const { name, mock } = await add(new MockTelegram());
  mock.blocked.add(ANN);
  const running = trial(name);
  await expect.poll(() => mock.calls("sendMessage")).toHaveLength(1);
  mock.blocked.clear();
  mock.say(ANN, "/start");
  const { results, err } = await running;
  expect(results).toMatchObject({ ...ALL_OK, token: "ok", permissions: "ok", webhook: "ok", receipts: "skipped" });
  expect(err).toContain("Send it any message from there now");
  expect(mock.seen(ANN).map(({ request }) => request.path.split("/")[2]?.replace("send", ""))).toEqual(
    "Message Photo Document Audio Video Venue Message Message setMessageReaction".split(" "),
  );
});

test.each([new MockMessenger(), new MockInstagram()])("an account of $id passes after a reply", async (given) => {
  const { name, mock } = await add(given);
  await expect.poll(() => mock.subscriptions.size).toBe(1);
  const running = trial(name);
  await asked(mock);
  await rest.hook(name, mock.hook(mock.message(ANN, "Yes")));
  expect(await running).toMatchObject({ passed: true, results: { ...ALL_OK, token: "ok", webhook: "ok" } });
});

test("WhatsApp's receipts reveal a closed window, and a file that fails later", async () => {
  const { name, mock } = await add(new MockWhatsApp());
  const running = trial(name);
  for (let at = 0; at < 9; at++) {
    await expect.poll(() => mock.seen(ANN).length).toBeGreaterThan(at);
    const seen = mock.seen(ANN)[at];
    const code = at === 0 ? 131047 : seen?.request.fields["type"] === "video" ? 131053 : undefined;
    const fields = code ? { errors: [{ code, title: "Mock error" }] } : {};
    await rest.hook(name, mock.hook(mock.receipt(ANN, code ? "failed" : "delivered", fields, seen)));
    if (at === 0) await rest.hook(name, mock.hook(mock.message(ANN, "Hi")));
  }
  const { passed, results, out, err } = await running;
  expect(err).toContain(`cannot write to ${ANN} yet`);
  expect([passed, results]).toMatchObject([false, { text: "ok", audio: "ok", reply: "ok", reaction: "ok" }]);
  expect(out).toMatch(/video.*failed as content/);
});

test("a webhook account without a reply fails", async () => {
  const { name } = await add(new MockService());
  const { results } = await trial(name, "--timeout=1s");
  expect(Object.values(results)).toContain("failed");
  expect(results).not.toHaveProperty("quote");
});

test("an invalid token ends the test, and is not shown", async () => {
  const [telegram, whatsapp] = [await add(new MockTelegram()), await add(new MockWhatsApp(), { token: "EAAwrong" })];
  const { token } = telegram.mock;
  telegram.mock.fault({ respond: telegramError(401, `Unauthorized: ${token}`) }, { when: () => true, times: Infinity });
  for (const { name, mock } of [telegram, whatsapp]) {
    const { results, out } = await trial(name);
    expect([Object.keys(results), results["token"], mock.seen(ANN)]).toEqual([["account", "token"], "failed", []]);
    expect(out).not.toContain(token);
  }
});

test("a missing permission, a short-lived token and a missing subscription are reported", async () => {
  const mock = new MockWhatsApp();
  const respond = (path: string, response: object) =>
    mock.fault({ respond: response }, { when: (request) => request.path.endsWith(path), times: Infinity });
  respond("/debug_token", { json: { data: { app_id: "1", expires_at: 2e9, scopes: ["public_profile"] } } });
  respond("/subscribed_apps", { json: { data: [{ whatsapp_business_api_data: { id: "2" } }] } });
  respond("/messages", graphError(200));
  const { name } = await add(mock, { businessAccountId: "5" });
  const { results } = await trial(name, "--timeout=200ms");
  expect(results).toMatchObject({ token: "warning", permissions: "failed", webhook: "failed", text: "failed" });
  expect(results).not.toHaveProperty("image");
});

test.each([
  [["sandbox"], "--to"],
  [["nobody", "--to=ann"], "nobody"],
  [["sandbox", "--to=ann", "--timeout=2h"], "up to an hour"],
  [["sandbox", "--to=ann", "--template=hello"], "hello_world:en_US"],
])("%j is rejected with its cause", async (argv, cause) => {
  const { status, err } = await call(...argv);
  expect(status).not.toBe(0);
  expect(err).toContain(cause);
});
