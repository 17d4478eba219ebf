import { join } from "node:path";
import type { Page } from "playwright-core";
import { expect, onTestFinished, test } from "vitest";
import { Child } from "../../support/child.ts";
import { temporaryFolder } from "../../support/folder.ts";
import { freePort } from "../../support/free-port.ts";
import { button, say, startAssistant } from "../support/assistant.ts";
import { findings } from "../support/axe.ts";
import { sees, useBrowser } from "../support/journey.ts";
import { WAIT_MS } from "../support/tabs.ts";

const newProfile = useBrowser();
const PHONE = { viewport: { width: 390, height: 844 } };
const ROOT = join(import.meta.dirname, "../../..");

const log = (page: Page) => page.getByRole("log");
const poll = <Value>(read: () => Promise<Value>) => expect.poll(read, { timeout: WAIT_MS });
const answer = (question: string, count: number): unknown =>
  expect.stringMatching(new RegExp(`^You wrote: ${question}\\s+This is answer ${count} .*real one\\.$`, "s"));

/** Returns the texts of the messages from the top of the screen to its bottom. A style can reverse the DOM's order. */
const onScreen = (page: Page): Promise<string[]> =>
  page
    .locator("article .parts")
    .evaluateAll((all: HTMLElement[]) =>
      all
        .toSorted((a, b) => a.getBoundingClientRect().top - b.getBoundingClientRect().top)
        .map(({ innerText }) => innerText.trim()),
    );

async function shows(page: Page, texts: unknown[]): Promise<void> {
  await poll(() => onScreen(page)).toEqual(texts);
  await page.getByRole("button", { name: "Stop", disabled: true }).waitFor();
}

async function expectAccessible(page: Page): Promise<void> {
  for (const colorScheme of ["dark", "light"] as const) {
    await page.emulateMedia({ colorScheme });
    expect(await findings(page, colorScheme)).toEqual([]);
  }
}

test(
  "one command starts the page, whose thread and list follow on a phone and outlast a reload",
  { tags: "main" },
  async () => {
    const [port, hubPort] = [await freePort(), await freePort()];
    const flags = ["--assistant-ui", `--port=${port}`, `--hub-port=${hubPort}`, `--data-dir=${temporaryFolder()}`];
    const env = { ...process.env, MODEL_URL: undefined, no_proxy: "127.0.0.1" };
    const example = Child.node(["examples/start.ts", ...flags], { cwd: ROOT, env });
    // SIGKILL would leave the hub and the bot running.
    onTestFinished(async () => {
      await example.stop("SIGTERM");
    });
    await example.printed(/Assistant: /);
    const [page, phone] = [
      await (await newProfile()).context.newPage(),
      await (await newProfile(PHONE)).context.newPage(),
    ];
    for (const each of [page, phone]) {
      await each.addInitScript("window.confirm = () => true");
      await each.goto(`http://127.0.0.1:${port}`);
      await each.getByLabel("Your name").fill("Ann");
      await button(each, "Sign in").click();
    }

    await say(page, "Hello");
    await shows(page, ["Hello", answer("Hello", 1)]);
    await button(phone, "Chats").click();
    await button(phone, "Hello").waitFor();
    await expectAccessible(phone);
    await button(phone, "Hello").click();
    await shows(phone, ["Hello", answer("Hello", 1)]);
    await phone.getByLabel("Message", { exact: true }).fill("Fail, please");
    await button(phone, "Send").click();
    const failed = ["Hello", answer("Hello", 1), "Fail, please", "The assistant could not answer. Try again"];
    for (const each of [page, phone]) await shows(each, failed);
    await page.reload();
    await shows(page, failed);
    await expectAccessible(page);
    await expectAccessible(phone);

    await button(page, "New chat").click();
    await shows(page, []);
    await say(page, "I want a refund");
    await button(page, "Approve").click();
    await sees(log(page), "Order 1042 is refunded");
    await page.getByRole("button", { name: "Stop", disabled: true }).waitFor();
    await say(page, "A story");
    await sees(log(page), "On day 2,");
    await button(page, "Stop").click();
    await page.reload();
    await sees(log(page), /On day 2,(?!.*day 30).*Stopped/s);

    await button(phone, "Chats").click();
    await sees(phone.getByRole("navigation"), /I want a refund.*Hello/s);
    await button(phone, "Archive").first().click();
    await sees(page.getByRole("navigation"), /Hello.*I want a refund\s+Restore/s);
    await expectAccessible(page);
    await button(phone, "Delete").last().click();
    await button(page, "I want a refund").waitFor({ state: "detached" });
    await shows(page, []);
  },
);

test("the branch picker shows the stored versions, the next question keeps the chosen one, and a draft is kept", async () => {
  const { tab, hub, bot } = await startAssistant("assistant-ui.tsx");
  const profile = await newProfile();
  const [page, other] = [await tab(profile, "Ann", "#trip"), await tab(profile, undefined, "#trip")];
  const stored = async () => (await hub.engine.list("user:ann")).items.toReversed();
  await say(page, "Hello");
  await shows(page, ["Hello", answer("Hello", 1)]);
  const first = (await stored())[1]!.id;
  await button(page, "Regenerate").click();
  for (const each of [page, other]) await sees(log(each), /real one\.\s+‹\s*2 of 2/);
  await shows(page, ["Hello", answer("Hello", 1)]);
  await say(page, "Go on");
  await shows(page, ["Hello", answer("Hello", 1), "Go on", answer("Go on", 2)]);

  await page.reload();
  await sees(log(page), "2 of 2");
  await button(page, "Previous version").click();
  for (const each of [page, other]) await sees(log(each), "1 of 2");
  await shows(page, ["Hello", answer("Hello", 1)]);
  await say(page, "Shorter");
  const shorter = ["Hello", answer("Hello", 1), "Shorter", answer("Shorter", 2)];
  for (const each of [page, other]) await shows(each, shorter);
  expect(await stored()).toMatchObject([{ text: "Hello" }, { id: first }, { text: "Shorter" }, { role: "assistant" }]);

  await button(other, "Edit").last().click();
  await other.getByLabel("Edited message").fill("Longer");
  await button(other, "Save").click();
  for (const each of [page, other]) await shows(each, ["Hello", answer("Hello", 1), "Longer", answer("Longer", 2)]);
  await sees(log(other), /1 of 2.*Longer\s+‹\s*2 of 2/s);
  await expectAccessible(other);
  await button(other, "Previous version").last().click();
  for (const each of [page, other]) await shows(each, shorter);
  await button(page, "Next version").first().click();
  for (const each of [page, other]) await shows(each, ["Hello", answer("Hello", 1), "Go on", answer("Go on", 2)]);

  // Regenerating an earlier answer replaces that one, and not the last.
  await button(page, "Regenerate").first().click();
  await sees(log(page), "3 of 3");
  await shows(page, ["Hello", answer("Hello", 1)]);

  const box = (each: Page) => each.getByLabel("Message", { exact: true });
  await box(page).fill("Read this");
  const choosing = page.waitForEvent("filechooser");
  await button(page, "Attach").click();
  await (await choosing).setFiles({ name: "plan.txt", mimeType: "text/plain", buffer: Buffer.from("Take the ferry") });
  await button(other, "Remove plan.txt").waitFor();
  await button(page, "New chat").click();
  await poll(() => box(page).inputValue()).toBe("");
  await page.reload();
  await button(page, "Hello").click();
  await button(page, "Remove plan.txt").waitFor();
  expect(await box(page).inputValue()).toBe("Read this");

  // Stopping before the answer begins leaves the stored question in the thread, and no copy in the text box.
  await bot.stop();
  await button(page, "Send").click();
  await poll(async () => (await stored())[2]).toMatchObject({ text: "Read this", files: [{ name: "plan.txt" }] });
  await button(page, "Stop").click();
  for (const each of [page, other]) {
    await shows(each, ["Hello", answer("Hello", 1), expect.stringMatching(/^plan.txt\s+Read this$/)]);
    await poll(() => box(each).inputValue()).toBe("");
    await button(each, "Remove plan.txt").waitFor({ state: "detached" });
  }
  await button(page, "Sign out").click();
  for (const each of [page, other]) await each.getByLabel("Your name").waitFor();
});
