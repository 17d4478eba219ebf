import type { ServerResponse } from "node:http";
import type { Page } from "playwright-core";
import { afterAll, beforeAll, expect, test } from "vitest";
import { findings } from "../support/axe.ts";
import { button, field } from "../support/hub.ts";
import { sees, useBrowser } from "../support/journey.ts";
import { conversation, type Shops, startShops, tourWidget, write } from "../support/widget.ts";

const openProfile = useBrowser();
let shops: Shops;
beforeAll(async () => {
  shops = await startShops();
});
afterAll(() => shops[Symbol.asyncDispose]());

const log = (page: Page) => page.getByRole("log");
const notice = (page: Page) => page.getByRole("status");
const hasFocus = (page: Page, name: string) => field(page, name).and(page.locator(":focus")).waitFor();
const storedTexts = async (person: string) => (await shops.hub.list(person)).items.map(({ text }) => text).reverse();
const answer = (person: string, fields: object) =>
  shops.hub.append(person, { conversation, role: "assistant", ...fields });

const attach = (page: Page, name: string) =>
  page.locator("[type=file]").setInputFiles({ name, mimeType: "text/plain", buffer: Buffer.from("a") });

const call = (page: Page, method: string) => page.evaluate(`concordChat.push((chat) => chat.${method})`);

const COUNT_STORED = `(async () => {
  const resultOf = (request) => new Promise((resolve) => (request.onsuccess = () => resolve(request.result)));
  const database = await resultOf(indexedDB.open((await indexedDB.databases())[0].name));
  return resultOf(database.transaction("unsent").objectStore("unsent").count());
})()`;

async function opened(person: string): Promise<Page> {
  const page = await shops.tab(await openProfile(), "plain", person);
  await button(page, "Open the chat").click();
  return page;
}

test("widget: three shops have no violation in either theme, and their styles do not reach it", async () => {
  await tourWidget(await openProfile(), async (page, name, { theme, width }) => {
    expect(await findings(page, theme), `${name} ${theme} ${width}`).toEqual([]);
    if (name === "widget-closed") return;
    const panel = page.getByRole("dialog");
    const font = await panel.evaluate((element) => getComputedStyle(element).font);
    expect(font).toBe("15px / 21.75px system-ui, sans-serif");
    const x = width === 390 ? 0 : name === "widget-arabic" ? 20 : 1037.5;
    expect(await panel.boundingBox()).toMatchObject({ x, height: width === 390 ? 844 : 660 });
  });
});

test(
  "widget: a keyboard opens it, writes and presses a button, and an answer is announced once",
  { tags: "main" },
  async () => {
    const page = await shops.tab(await openProfile(), "plain", "ann");
    await button(page, "Open the chat").waitFor();
    await page.keyboard.press("Tab");
    expect(shops.route.calls).toBe(0);
    await page.keyboard.press("Enter");
    await hasFocus(page, "Message");
    await page.keyboard.type("one");
    for (const key of ["Enter", "Escape"])
      await field(page, "Message").dispatchEvent("keydown", { key, isComposing: true });
    for (const key of ["Shift+Enter", "2", "Enter"]) await page.keyboard.press(key);
    const asked = await shops.answer("ann", { text: "Which?", choices: [{ id: "order", text: "My order" }] });
    expect(asked.text).toBe("one\n2");
    await button(page, "My order").press("Enter");
    await page.keyboard.press("Enter");
    const picked = await shops.answer("ann", { text: "One moment" });
    expect(picked.messages).toMatchObject([{ choice: "order", text: "My order" }]);
    await sees(log(page), "One moment");

    // This records what a screen reader would announce: additions that are not in a silenced element.
    const announced = await log(page).evaluateHandle((element) => {
      const texts: unknown[] = [];
      new MutationObserver((changes) => {
        for (const node of changes.flatMap(({ addedNodes }) => [...addedNodes]))
          if (!(node instanceof Element ? node : node.parentElement)?.closest("[aria-live=off]"))
            texts.push(node.textContent);
      }).observe(element, { childList: true, subtree: true });
      return texts;
    });
    await answer("ann", { id: "a", sender: "Maria", status: "open", text: "It " });
    await page.getByRole("img", { name: "Writing…" }).waitFor();
    await shops.hub.update("ann", "a", { delta: "costs 12" });
    await sees(log(page), "It costs 12");
    await shops.hub.update("ann", "a", { status: "interrupted" });
    await sees(log(page), "incomplete");
    expect(await announced.jsonValue()).toEqual(["MariaIt costs 12This answer was interrupted and is incomplete."]);

    await page.keyboard.press("Escape");
    await hasFocus(page, "Open the chat");
    await answer("ann", { text: "Still there?" });
    await page.reload();
    await button(page, "Open the chat New messages: 1").click();
    await sees(log(page), "Still there?");
    await page.setViewportSize({ width: 390, height: 844 });
    await page.locator("dialog:modal").waitFor();
    await page.keyboard.press("Escape");
    await hasFocus(page, "Open the chat");
  },
);

test("widget: an answer counts as read if the visitor closes the chat as soon as it appears", async () => {
  const page = await opened("eve");
  await write(page, "Hello");
  await log(page).evaluate((element) => {
    new MutationObserver(() => {
      if (element.textContent.includes("Goodbye"))
        element.dispatchEvent(new KeyboardEvent("keydown", { key: "Escape", bubbles: true }));
    }).observe(element, { childList: true, subtree: true });
  });
  await shops.answer("eve", { text: "Goodbye" });
  expect(await page.getByLabel("Open the chat").getAttribute("aria-label")).toBe("Open the chat");
});

test("widget: hostile text stays text, and limits are sentences", async () => {
  const page = await opened("bob");
  const markup = '<img src=x onerror="alert(1)"><script>alert(2)</script>';
  await write(page, `${markup} **mine**`);
  await shops.answer("bob", {
    text: `${markup}\n\n[a](javascript:alert(3)) [b](data:text/html,x) [c](ftp://x) ![chart](https://other.example/?q=secret) https://shop.example/товары/a_(b)-c。\n\n1. **重要：**请注意 ${"W".repeat(300)}`,
    choices: [{ text: markup, url: "javascript:alert(4)" }],
  });
  await write(page, "Repeat this");
  await shops.answer("bob", { text: `${"*".repeat(20_000)}deep${"*".repeat(20_000)}` });
  await answer("bob", { role: "system", text: "A secret instruction" });
  await answer("bob", { sender: markup, text: "The end" });
  await sees(log(page), "The end");
  const text = await log(page).innerText();
  expect([text.split(markup).length - 1, text.includes("**mine**"), text.includes("secret")]).toEqual([4, true, false]);
  expect(await log(page).locator("img, script").count()).toBe(0);
  expect(await log(page).locator("ol[start='1'] strong").allTextContents()).toEqual(["重要："]);
  const links = await page.getByRole("link").evaluateAll((all) => all.map((each) => each.getAttribute("href")));
  expect(links).toEqual(["https://other.example/?q=secret", "https://shop.example/товары/a_(b)-c"]);
  expect(await log(page).evaluate((element) => element.scrollWidth - element.clientWidth)).toBe(0);

  await write(page, "x".repeat(4001));
  await sees(notice(page), "Please shorten it to 4000 characters.");
  expect(await field(page, "Message").inputValue()).toHaveLength(4001);
  await page.locator("[type=file]").evaluate((input) => {
    const dataTransfer = new DataTransfer();
    dataTransfer.items.add(new File([new Uint8Array(20_000_001)], "film.mp4"));
    input.dispatchEvent(new DragEvent("drop", { dataTransfer, bubbles: true }));
  });
  await sees(notice(page), "Please choose one below 20 MB.");
  await page.locator("[type=file]").setInputFiles({ name: "n".repeat(300), mimeType: "a/b", buffer: Buffer.from("a") });
  await write(page, "With a bad file");
  await sees(page.getByRole("alert"), "This message could not be sent.");
  await button(page, "Edit").click();
  await hasFocus(page, "Message");
  expect(await field(page, "Message").inputValue()).toBe("With a bad file");
});

test("widget: it recovers from failures of the token route and the network, and loses nothing", async () => {
  const page = await shops.tab(await openProfile(), "plain", "cy");
  // The widget's pauses end at once, and each failure is tried.
  await page.clock.install();
  const hurry = async <Result>(read: () => Result) => page.clock.runFor(2000).then(read);
  const failures: ((response: ServerResponse) => unknown)[] = [
    (response) => response.writeHead(500).end(),
    (response) => response.end("<html>Sign in"),
    (response) => response.end("null"),
    (response) => response.end('{"token":"wrong"}'),
    (response) => response.destroy(),
  ];
  // A text that was written before any token has no known writer, so it does not survive a reload.
  shops.route.fail = failures[0];
  await button(page, "Open the chat").click();
  await write(page, "zero");
  await page.reload();
  await sees(notice(page), "Please write it again.");
  shops.route.fail = undefined;
  await expect.poll(() => hurry(() => page.evaluate(() => Object.values(sessionStorage).join()))).toContain('"cy"');
  shops.route.fail = failures[0];
  await write(page, "one");
  await field(page, "Message").fill("two");
  for (const fail of failures) {
    Object.assign(shops.route, { fail, calls: 0 });
    await expect.poll(() => hurry(() => shops.route.calls)).toBeGreaterThan(1);
  }
  await sees(notice(page), "The chat is reconnecting.");
  await sees(log(page), /one\s+Sending…/);
  await page.reload();
  shops.route.fail = undefined;
  await expect.poll(() => hurry(() => storedTexts("cy"))).toEqual(["one"]);

  // The stream stays connected, so only the widget's own retries can send the message.
  await page.route("**/messages", (route) => route.abort());
  await field(page, "Message").press("Enter");
  await expect.poll(() => hurry(() => button(page, "Try again").count())).toBe(1);
  await page.unroute("**/messages");
  await expect.poll(() => hurry(() => storedTexts("cy"))).toEqual(["one", "two"]);

  // A reload keeps the files of an unsent message, and those of a draft.
  await page.route("**/files?*", (route) => route.abort());
  await attach(page, "a.txt");
  await write(page, "With a file");
  await sees(log(page), "a.txt");
  await attach(page, "b.txt");
  await page.reload();
  await button(page, "Remove b.txt").click();
  await page.unroute("**/files?*");
  await expect.poll(() => hurry(() => page.locator(".complete").last().innerText())).toMatch(/With a file\s+a.txt/);

  // An erasure closes the chat, and revokes its token.
  await shops.hub.erase("cy");
  await expect.poll(() => page.getByRole("article").count()).toBe(0);
  await write(page, "three");
  await expect.poll(() => hurry(() => storedTexts("cy"))).toEqual(["three"]);
  await sees(notice(page), /^$/);
});

test("widget: messages that two tabs write without a network arrive in order, also those of a closed tab", async () => {
  const profile = await openProfile();
  const page = await shops.tab(profile, "plain", "di");
  const other = await shops.tab(profile, "plain", "di");
  for (const each of [other, page]) await call(each, "open()");
  await write(page, "Hello");
  for (const each of [page, other]) await sees(each.locator(".complete"), "Hello");

  await profile.context.setOffline(true);
  for (const text of ["m1", "m2", "m3"]) await write(page, text);
  await write(other, "m4");
  await write(page, "m5");
  await profile.context.setOffline(false);
  for (const each of [page, other]) await sees(each.locator(".complete .bubble"), /^Hello\s+m1\s+m2\s+m3\s+m4\s+m5$/);

  await other.route("**/messages?*", (route) => route.abort());
  await attach(other, "a.txt");
  await Promise.all([other.waitForRequest("**/messages?*"), write(other, "m6")]);
  await other.close();
  await write(page, "m7");
  await sees(page.locator(".complete"), /m5.*m6\s+a.txt.*m7/s);
});

test("widget: nothing of a visitor reaches the next, with or without a sign-out, in any tab", async () => {
  const profile = await openProfile();
  const page = await shops.tab(profile, "plain", "fay");
  await call(page, "open()");
  await write(page, "I live at 1 Main Street");
  await shops.answer("fay", { text: "Noted" });
  const other = await shops.tab(profile, "plain", "fay");
  await call(other, "open()");
  await sees(log(other), "Main Street");
  await field(page, "Message").fill("My card is");
  await attach(page, "card.txt");
  await call(page, "close()");
  await call(page, "open()");
  await expect.poll(() => field(page, "Message").inputValue()).toBe("My card is");

  await call(page, "close()");
  shops.route.person = "gus";
  await call(page, "open()");
  expect(await page.getByRole("dialog").ariaSnapshot()).not.toMatch(/Main|card/);
  // The message then arrives while the other tab is connecting.
  await expect.poll(() => page.evaluate(() => Object.values(sessionStorage).join())).toContain('"gus"');
  await write(page, "Cancel my order");
  await sees(log(other), "Cancel my order");
  for (const each of [page, other]) expect(await each.getByRole("dialog").ariaSnapshot()).not.toMatch(/Main|card/);
  expect(await storedTexts("gus")).toEqual(["Cancel my order"]);

  // A message takes one token, and an answer none.
  let tokens = 0;
  page.on("request", (request) => (tokens += Number(request.url().endsWith("/token"))));
  await field(page, "Message").pressSequentially("Please\n");
  await expect.poll(() => storedTexts("gus")).toContain("Please");
  await shops.answer("gus", { text: "Done" });
  await sees(log(page), "Done");
  expect(tokens).toBe(1);

  // The visitor changes while a message is being written.
  await Promise.all([page.waitForResponse("**/token"), field(page, "Message").fill("Gus again")]);
  await page.getByRole("heading", { name: "Nordlys Outdoor" }).click();
  shops.route.person = "fay";
  await field(page, "Message").press("Enter");
  await sees(notice(page), "Please write it again.");
  expect(await storedTexts("fay")).toEqual(["I live at 1 Main Street", "Noted"]);

  // The other tab must have followed the change of visitor, or it would store the file for the earlier one.
  await sees(log(other), "Main Street");
  await field(other, "Message").fill("Unsent");
  await attach(other, "unsent.txt");
  await expect.poll(() => page.evaluate(COUNT_STORED)).toBe(1);
  await call(page, "signOut()");
  for (const each of [page, other]) {
    await field(each, "Open the chat").waitFor();
    await expect.poll(() => each.evaluate(() => [localStorage, sessionStorage].flatMap(Object.entries))).toEqual([]);
  }
  await expect.poll(() => page.evaluate(COUNT_STORED)).toBe(0);
});

test("widget: what someone writes while the token route fails is sent only if they stay", async () => {
  const page = await opened("jo");
  await write(page, "Hello");
  await sees(page.locator(".complete"), "Hello");
  const signIn = async (person: string) => {
    await page.getByRole("heading", { name: "Nordlys Outdoor" }).click();
    shops.route.person = person;
  };
  shops.route.fail = (response) => response.writeHead(502).end();
  await write(page, "From Jo");
  await signIn("kim");
  await write(page, "From Kim");
  await field(page, "Message").fill("Kim's draft");
  await sees(notice(page), "stay in the chat");
  await signIn("jo");
  await sees(notice(page), "Please write it again.");
  expect(await page.getByRole("dialog").ariaSnapshot()).not.toContain("Kim");
  await write(page, "Jo again");
  shops.route.fail = undefined;
  await field(page, "Message").fill("A draft starts a check");
  await expect.poll(() => storedTexts("jo")).toEqual(["Hello", "From Jo", "Jo again"]);
});

test("widget: a token route that recognizes nobody still gives a chat for one page load", async () => {
  const page = await shops.tab(await openProfile(), "plain", "");
  let count = 0;
  shops.route.fail = async (response) =>
    response.end(JSON.stringify(await shops.hub.createToken(`guest-${(count += 1)}`, { verbs: ["read", "post"] })));
  await Promise.all([page.waitForEvent("websocket"), call(page, "open()")]);
  for (const text of ["one", "two"]) {
    await write(page, text);
    await sees(page.locator(".complete").last(), text);
  }
  await sees(log(page), /one.*two/s);
});

test("widget: a page controls it, also before it has loaded, and supplies the token", async () => {
  const profile = await openProfile();
  const token = JSON.stringify(await shops.hub.createToken("hal", { verbs: ["read", "post"] }));
  await profile.context.addInitScript(`window.concordChat = [(chat) => {
    chat.setToken(async () => (${token}));
    chat.move({ side: "left", offsetX: 8, offsetY: 100 });
    chat.onUnread((count) => (document.title = count));
  }]`);
  const page = await shops.tab(profile, "plain", "nobody");
  expect(await button(page, "Open the chat").boundingBox()).toMatchObject({ x: 8, y: 900 - 100 - 56 });
  await call(page, "hide()");
  await button(page, "Open the chat").waitFor({ state: "detached" });
  await call(page, "open()");
  await write(page, "Hello");
  const { lease } = await shops.turnOf("hal");
  await page.getByRole("img", { name: "Writing…" }).waitFor();
  await call(page, "close()");
  await shops.hub.reply("bot", { lease, text: "Hi" });
  await expect.poll(() => page.title()).toBe("1");
  await call(page, "show()");
  await button(page, "Open the chat New messages: 1").waitFor();
  await call(page, "signOut()");
  expect([await page.title(), shops.route.calls]).toEqual(["0", 0]);
});

test("widget: it works beside dialogs and routers, and follows the page's language", async () => {
  const page = await shops.tab(await openProfile(), "arabic", "ida");
  await page.evaluate(() => {
    document.documentElement.lang = "de_AT";
    document.body = document.createElement("body");
    const cart = document.body.appendChild(document.createElement("button"));
    document.addEventListener("focusin", () => cart.focus());
  });
  await button(page, "Chat öffnen").click();
  await page.keyboard.type("one");
  const dialog = await page.evaluateHandle(() => {
    const shadow = document.body.appendChild(document.createElement("div")).attachShadow({ mode: "open" });
    const element = shadow.appendChild(document.createElement("dialog"));
    element.showModal();
    return element;
  });
  await field(page, "Nachricht").click();
  await page.keyboard.type(" two");
  await page.keyboard.press("Escape");
  await button(page, "Chat öffnen").waitFor();
  expect(await dialog.evaluate((element) => element.open)).toBe(true);
  await dialog.evaluate((element) => element.close());
  await button(page, "Chat öffnen").click();
  await expect.poll(() => field(page, "Nachricht").inputValue()).toBe("one two");
  expect(await page.locator("body > concord-chat").count()).toBe(1);
});
