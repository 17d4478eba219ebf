import type { Page } from "playwright-core";
import { expect, test } from "vitest";
import { button, say, signIn, startAssistant } from "../support/assistant.ts";
import { findings } from "../support/axe.ts";
import { sees, useBrowser } from "../support/journey.ts";
import { WAIT_MS } from "../support/tabs.ts";

const newProfile = useBrowser();
const PHONE = { viewport: { width: 390, height: 844 } };
const PICTURE = Buffer.from("R0lGODlhAQABAIAAAP8AAAAAACwAAAAAAQABAAACAkQBADs=", "base64");

const log = (page: Page) => page.getByRole("log");
const texts = (page: Page) => page.locator("article .parts").allInnerTexts();
const poll = <Value>(read: () => Promise<Value>) => expect.poll(read, { timeout: WAIT_MS });
const box = (page: Page) => page.getByLabel("Message", { exact: true });
const attach = (page: Page, name: string, mimeType = "text/plain", buffer = Buffer.from("Take the ferry")) =>
  page.getByLabel("Files").setInputFiles({ name, mimeType, buffer });
const isIdle = (page: Page) => page.locator('[role=log][aria-busy="false"]').waitFor();

async function answered(page: Page, text: string | RegExp): Promise<void> {
  await sees(log(page), text);
  await isIdle(page);
}

async function questionsOf({ hub }: Awaited<ReturnType<typeof startAssistant>>, person: string): Promise<string[]> {
  const { items } = await hub.engine.list(person);
  const questions = items.filter(({ role }) => role === "user").reverse();
  return questions.map(({ text, files = [] }) => [text, ...files.map(({ name }) => name)].join(" "));
}

async function expectAccessible(page: Page): Promise<void> {
  for (const colorScheme of ["dark", "light"] as const) {
    await page.emulateMedia({ colorScheme });
    expect(await findings(page, colorScheme)).toEqual([]);
  }
}

test("an answer resumes after a reload, stops from another device, and outlasts its bot", async () => {
  const { tab, model, bot, startBot } = await startAssistant();
  const desk = await newProfile();
  const first = await tab(desk, "Ann", "#trip");
  const [second, phone] = [await tab(desk, undefined, "#trip"), await tab(await newProfile(PHONE), "Ann", "#trip")];
  const pages = [first, second, phone];

  // Neither story may end before it is interrupted, however slow the pages are.
  model.pausesAt = / 30,/;
  await say(first, "Tell me a story");
  await sees(log(first), "On day 2,");
  await first.reload();
  await button(first, "Stop").waitFor();
  await sees(log(second), "On day 2,");
  await button(phone, "Stop").click();
  for (const page of pages) await answered(page, "Stopped");
  const stopped = await texts(phone);
  expect(stopped).toEqual(["Tell me a story", expect.stringMatching(/^On day 1, (?!.*day 30)/)]);
  for (const page of pages) await poll(() => texts(page)).toEqual(stopped);

  await button(second, "Regenerate").click();
  await sees(log(first), /On day 2,.*2 of 2/s);
  await bot.stop("SIGKILL");
  model.pausesAt = undefined;
  startBot();
  const story = Array.from({ length: 30 }, (_, day) => `On day ${day + 1}, the ship sailed on.`).join(" ");
  for (const page of pages) await poll(() => texts(page)).toEqual(["Tell me a story", story]);
  for (const page of pages) await isIdle(page);

  await button(phone, "Previous version").click();
  for (const page of pages) await poll(() => texts(page)).toEqual(stopped);
  for (const page of [first, phone]) await expectAccessible(page);
});

test(
  "a user approves a refund on another device, gets its source, rates it, and picks a model",
  { tags: "main" },
  async () => {
    const { tab } = await startAssistant();
    const page = await tab(await newProfile(), "Ann", "#trip");
    const phone = await tab(await newProfile(PHONE), "Ann", "#trip");

    await say(page, "I want a refund");
    for (const each of [page, phone]) await answered(each, 'Allow refund with {"order":1042}?');
    await expectAccessible(phone);
    await button(phone, "Approve").click();
    for (const each of [page, phone]) await answered(each, /Tool: refund.*Refund policy.*Order 1042 is refunded/s);
    expect(await texts(page)).toHaveLength(3);

    await button(page, "Not helpful").last().click();
    await phone.getByRole("button", { name: "Not helpful", pressed: true }).waitFor();
    await page.getByLabel("Model").selectOption("large");
    await say(page, "Thanks");
    await answered(page, "of a scripted model called large");
  },
);

test("a user edits, attaches, renames, pins, searches, archives and deletes, and another device follows", async () => {
  const { tab } = await startAssistant();
  const page = await tab(await newProfile(), "Ann", "#trip");
  const phone = await tab(await newProfile(PHONE), "Ann", "#trip");

  await say(page, "What time is it?");
  await answered(page, /Reasoning.*Tool: clock.*The tool has returned/s);
  await answered(phone, /Reasoning.*Tool: clock.*The tool has returned/s);
  await button(page, "Edit").click();
  await page.getByLabel("Edited message").fill("Where is <i>Oslo</i>?");
  await button(page, "Save").click();
  for (const each of [page, phone]) await answered(each, /^Where is <i>Oslo<\/i>\?\s+‹\s+2 of 2.*This is answer 1/s);
  expect(await texts(page)).toHaveLength(2);

  await page.getByLabel("Files").setInputFiles([
    { name: "plan.txt", mimeType: "text/plain", buffer: Buffer.from("Take the ferry") },
    { name: "dot.gif", mimeType: "image/gif", buffer: PICTURE },
  ]);
  await say(page, "Read this");
  await answered(page, /Take the ferry.*This is answer 2/s);
  await phone.getByRole("img", { name: "dot.gif" }).waitFor();

  await say(page, "Fail, please");
  await sees(page.getByRole("alert"), "The assistant could not answer");
  await expectAccessible(page);

  await button(phone, "Rename").click();
  await button(phone, "Pin").click();
  await sees(page.getByRole("region", { name: "Pinned" }), "<b>Trip</b> to Oslo");
  await page.getByRole("link", { name: "New chat" }).click();
  await poll(() => texts(page)).toEqual([]);
  await say(page, "Hello");
  await sees(page.getByRole("region", { name: "Recent" }), "Hello");

  await page.getByLabel("Search").fill("time");
  await sees(page.getByRole("region", { name: "Matches" }), "No matches");
  await page.getByLabel("Search").fill("ferry");
  await page.getByRole("link", { name: /ferry/ }).click();
  await sees(page.locator(".match"), "ferry");
  await expectAccessible(page);
  await page.getByLabel("Search").fill("trip");
  await sees(page.getByRole("region", { name: "Matches" }), "<b>Trip</b> to Oslo");

  await button(page, "Archive").dblclick({ delay: 100 });
  await button(phone, "Chats").click();
  await button(phone, "Show archive").click();
  await sees(phone.getByRole("region", { name: "Archive" }), "to Oslo");
  await expectAccessible(phone);
  await button(page, "Delete").click();
  await phone.getByRole("region", { name: "Archive" }).waitFor({ state: "detached" });
  await poll(() => texts(phone)).toEqual([]);
  await sees(page.getByRole("region", { name: "Matches" }), /^No matches$/);
  await page.evaluate(() => void (location.hash = "trip/deleted"));
  await sees(page.getByRole("status"), "That no longer exists.");
});

test("what cannot be sent, shown or saved is explained, and nothing that was typed is lost", async () => {
  const { tab } = await startAssistant();
  const page = await tab(await newProfile(), "Ann", "#100%");
  await attach(page, "logo.svg", "image/svg+xml", Buffer.from('<svg xmlns="http://www.w3.org/2000/svg"/>'));
  await attach(page, "photo.gif", "image/gif", Buffer.concat([PICTURE, Buffer.alloc(6 * 2 ** 20)]));
  await sees(page.locator("form"), "cannot see a picture above 5 MB");
  await say(page, "Look");
  await answered(page, /cannot see a picture above 5 MB.*This is answer 1/s);
  await button(page, "logo.svg").waitFor();

  await page.evaluate("window.prompt = () => 'a'.repeat(201), null");
  await button(page, "Rename").click();
  await sees(page.getByRole("status"), "The title is too long");
  await button(page, "Edit").click();
  await sees(page.getByRole("status"), /^$/);
  await page.getByLabel("Edited message").fill("  ");
  expect(await button(page, "Save").isDisabled()).toBe(true);
  await page.getByLabel("Edited message").fill("Look again");

  await page.getByRole("link", { name: "New chat" }).click();
  await poll(() => texts(page)).toEqual([]);
  await box(page).fill("A first draft");
  await page.getByRole("link", { name: "Look" }).click();
  expect(await page.getByLabel("Edited message").inputValue()).toBe("Look again");
  await page.getByRole("link", { name: "New chat" }).click();
  await poll(() => box(page).inputValue()).toBe("A first draft");

  await say(page, "a".repeat(400_000));
  await sees(page.getByRole("alert"), /^Not sent. It is too large[^\n]*$/);
  const posts: string[] = [];
  page.on("request", (request) => request.method() === "POST" && posts.push(new URL(request.url()).pathname));
  await page.reload();
  await sees(page.getByRole("alert"), /^Not sent. It is too large[^\n]*$/);
  await button(page, "Discard").click();
  await poll(() => texts(page)).toEqual([]);
  expect(posts).toEqual(["/token"]);
});

test("drafts and unsent messages outlast an outage, a switch and a reload, and arrive in order from two tabs", async () => {
  const assistant = await startAssistant();
  const { tab, hub } = assistant;
  await hub.engine.append("user:ann", [{ conversation: "old", role: "assistant", text: "An old chat" }]);
  const desk = await newProfile();
  const page = await tab(desk, "Ann", "#trip");
  const other = await tab(desk, undefined, "#trip");
  await say(page, "Hello");
  for (const each of [page, other]) await answered(each, "This is answer 1");
  await page.getByRole("link", { name: "An old chat" }).waitFor();

  await hub.restartApi(async () => {
    await say(page, "Never mind");
    await say(page, "m1");
    await attach(page, "plan.txt");
    for (const text of ["m2", "m3"]) await say(page, text);
    // A page reads a message's files before it passes the message to the outbox, which fixes the order.
    await poll(() => page.getByText("Not sent yet").count()).toBe(4);
    await say(other, "m4");
    await poll(() => other.getByText("Not sent yet").count()).toBe(5);
    await say(page, "m5");
    await poll(() => page.getByText("Not sent yet").count()).toBe(6);
    await button(page, "Discard").first().click();
    await poll(async () => (await texts(page)).slice(2)).toEqual([
      "m1",
      expect.stringMatching(/plan.txt\s+m2/),
      "m3",
      "m4",
      "m5",
    ]);
    await attach(page, "draft.txt");
    await box(page).fill("A draft");
    await expectAccessible(page);

    await page.getByRole("link", { name: "An old chat" }).click();
    await sees(page.locator("main"), /^Chat not loaded\s+Reconnecting/);
    expect(await box(page).inputValue()).toBe("");
    await page.getByRole("link", { name: "Hello" }).click();
    await button(page, "Remove draft.txt").waitFor();
    await page.reload();
    await sees(page.locator("main"), "The server cannot be reached");
    await expectAccessible(page);
  });
  // The messages can be spread over any number of turns.
  await answered(page, /You wrote:.*m5/s);
  expect(await box(page).inputValue()).toBe("A draft");
  await box(page).press("Enter");
  await poll(() => questionsOf(assistant, "user:ann")).toEqual([
    "Hello",
    "m1",
    "m2 plan.txt",
    "m3",
    "m4",
    "m5",
    "A draft draft.txt",
  ]);
  await poll(() => box(other).inputValue()).toBe("");
});

test("a sign-out without a server leaves nothing in any tab, and an expired session returns to its chat", async () => {
  const assistant = await startAssistant();
  const { tab, hub, restartServer } = assistant;
  const desk = await newProfile();
  const page = await tab(desk, "Ann", "#trip");
  const other = await tab(desk, undefined, "#trip");
  await say(page, "Ann's secret");
  await answered(other, "This is answer 1");

  // The server keeps its sessions during this outage.
  const cookies = await desk.context.cookies();
  await desk.context.route(/\/(sign-out|token)$/, (route) => route.abort());
  await hub.restartApi(async () => {
    await say(other, "Ann's unsent message");
    await box(other).fill("Ann's draft");
    await sees(log(other), "Not sent yet");
    await button(page, "Sign out").click();
    for (const each of [page, other]) await sees(each.locator("body"), /^Assistant\s+Enter the same name/);
    expect([page.url(), other.url()].join()).not.toContain("trip");
  });
  await page.reload();
  await page.getByLabel("Your name").waitFor();
  await desk.context.unrouteAll();
  const cookie = cookies.map(({ name, value }) => `${name}=${value}`).join("; ");
  await poll(
    async () => (await fetch(new URL("/token", page.url()), { method: "POST", headers: { cookie } })).status,
  ).toBe(204);
  await signIn(page, "Bob");
  await say(other, "Bob's question");
  await answered(other, "This is answer 1");
  expect(await other.locator("body").innerText()).not.toContain("Ann");
  expect(await questionsOf(assistant, "user:bob")).toEqual(["Bob's question"]);

  await restartServer();
  await other.clock.setSystemTime(Date.now() + 16 * 60_000);
  await say(other, "Still there?");
  for (const each of [other, page]) await sees(each.locator("main"), "Your session has ended");
  await expectAccessible(other);
  await signIn(other, "Bob");
  await answered(other, /Bob's question.*Still there\?.*This is answer 2/s);

  await button(page, "Sign out").click();
  await signIn(page, "Ann");
  await page.getByRole("link", { name: "Ann's secret" }).click();
  // The chat changes only after the browser's next frame. Until then, the box belongs to the earlier chat.
  await answered(page, "This is answer 1");
  await say(page, "Back again");
  await answered(page, "This is answer 2");
  expect(await questionsOf(assistant, "user:ann")).toEqual(["Ann's secret", "Back again"]);
});
