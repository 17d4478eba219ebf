import type { Page } from "playwright-core";
import { expect, test } from "vitest";
import { MockWhatsApp, mockTemplate } from "../../hub/channels/whatsapp-mock.ts";
import { startTestHub } from "../../support/hub/hub.ts";
import { findings } from "../support/axe.ts";
import { addShop, ANN, photo, voiceNote } from "../support/hub-shop.ts";
import { button, field, hubWithService, signInToHub } from "../support/hub.ts";
import { sees, tabTo, useBrowser } from "../support/journey.ts";
import { goTo } from "../support/tabs.ts";

const openProfile = useBrowser();
const log = (page: Page) => page.getByRole("log");
const main = (page: Page) => page.getByRole("main");
const rows = (page: Page) => page.getByRole("navigation", { name: "People list" }).getByRole("link");
const names = (page: Page) => expect.poll(() => rows(page).locator("b").allTextContents());

async function signedIn({ url, token }: { url: string; token: string }, view: string): Promise<Page> {
  const page = await (await openProfile()).tab(url, view);
  await signInToHub(page, token);
  return page;
}

test("hub: the inbox shows new customers first, ignores a campaign, and finds names and numbers", async () => {
  await using mock = await new MockWhatsApp().start();
  await using hub = await hubWithService();
  const shop = await addShop(hub, mock);
  await shop.write(ANN, "Ann Müller", "Where is my parcel?", 60_000);
  await shop.write("4915100000002", "Ben", "Thanks", 50_000);
  await shop.answer("4915100000002", "You are welcome", 40_000);
  const page = await signedIn(hub, "#/conversations");
  await sees(rows(page), /Ben.*You are welcome.*Ann Müller.*Where is my parcel\?.*Waiting 1 min/s);

  const requests: string[] = [];
  page.on("request", (request) => requests.push(request.url()));
  const startMs = Date.now();
  const messages = Array.from({ length: 100 }, (_, to) => ({ account: "sandbox", to, text: "Sale", campaign: "sale" }));
  await hub.call("POST", "/v1/messages", { messages });
  const hostile = `<b>Eve</b>\u202e 👩‍👩‍👧 ${"W".repeat(200)}`;
  const escaped = hostile.replace("\u202e", "\\u202e");
  await hub.say("eve", { senderName: hostile, text: "<i>Hi</i>" });
  await names(page).toEqual([expect.stringContaining(escaped.slice(0, 40)), "Ben", "Ann Müller"]);
  // The list and the alerts are each polled every three seconds.
  expect(requests.filter((url) => url.includes("/v1/")).length).toBeLessThan(2 * (2 + (Date.now() - startMs) / 3000));
  await rows(page).first().click();
  await button(page, "Details").click();
  await page.setViewportSize({ width: 390, height: 844 });
  expect(await findings(page, "light")).toEqual([]);
  await page.getByRole("link", { name: "All people" }).click();

  await button(page, "Waiting").click();
  await names(page).toEqual([expect.stringContaining("Eve"), "Ann Müller"]);
  await button(page, "All").click();
  for (const [search, found] of Object.entries({ mul: "Ann Müller", BE: "Ben", "0151 23456789": "Ann Müller" })) {
    await field(page, "Search").fill(search);
    await names(page).toEqual([found]);
  }
  await page.keyboard.press("Enter");
  await sees(page.getByRole("region", { name: "Details" }), `whatsapp:${ANN}`);
  await button(page, "Opt out").click();
  await expect.poll(() => hub.call("GET", `/v1/people/whatsapp:${ANN}`)).toMatchObject({ optedOut: true });
  await hub.call("DELETE", `/v1/people/whatsapp:${ANN}`);
  await expect.poll(() => main(page).textContent()).not.toMatch(/Müller|parcel/);
});

test(
  "hub: an agent plays files, replies by keyboard, follows a failure to a template, and cancels a reminder",
  { tags: "main" },
  async () => {
    await using mock = await new MockWhatsApp().start();
    mock.templates.push(mockTemplate("refund", "Hi {{name}}, we owe you {{amount}}."));
    await using hub = await hubWithService();
    const shop = await addShop(hub, mock);
    const page = await signedIn(hub, "#/conversations");
    const svg = Buffer.from(`<svg xmlns="http://www.w3.org/2000/svg" width="9" height="9" onload="alert(1)"/>`);
    for (const file of [
      shop.file("image", "drawing.svg", "image/svg+xml", svg),
      shop.file("image", "disguised.png", "image/png", svg),
      shop.file("image", "lamp.jpg", "image/jpeg", await photo(page)),
      shop.file("audio", "note.wav", "audio/wav", voiceNote(2)),
    ])
      await shop.write(ANN, "Ann", file);
    await button(page, "Preferences").click();
    await field(page, "Your name").fill("Maria");
    await button(page, "Done").click();
    await field(page, "Search").fill("ann");
    await rows(page).press("Enter");
    const shown = () =>
      log(page)
        .locator("img, audio")
        .evaluateAll((all) =>
          all.map((each) => (each as HTMLImageElement).naturalWidth || (each as HTMLAudioElement).duration),
        );
    await expect.poll(shown).toEqual([480, 2]);

    await page
      .locator("input[type=file]")
      .setInputFiles({ name: "label.pdf", mimeType: "application/pdf", buffer: Buffer.from("%PDF") });
    await tabTo(page, field(page, "Reply through shop"));
    await page.keyboard.type("Sorry!");
    await page.keyboard.press("Shift+Enter");
    await page.keyboard.type("Here is a label.\n");
    await expect
      .poll(() => mock.sent)
      .toMatchObject([{ document: { filename: "label.pdf", caption: "Sorry!\nHere is a label." } }]);
    await sees(log(page), /Here is a label.*Maria/s);
    await hub.delivery.receive("shop", mock.hook(mock.receipt(ANN, "delivered")), () => expect.unreachable());

    mock.closedWindows.add(ANN);
    await page.keyboard.type("Are you there?\n");
    await button(page, "Send a template …").click();
    await field(page, "Template").selectOption("refund (en_US)");
    expect(await page.getByRole("option").allInnerTexts()).not.toContain("winter_sale (en_US)");
    await field(page, "{{name}}").fill("Ann");
    await field(page, "{{amount}}").fill("$& 20");
    await sees(page.getByRole("figure", { name: "Preview" }), "Hi Ann, we owe you $& 20.");
    await page.keyboard.press("Enter");
    const parameters = [{ text: "Ann" }, { parameter_name: "amount", text: "$& 20" }];
    await expect
      .poll(() => mock.sent.at(-1))
      .toMatchObject({ template: { name: "refund", components: [{ parameters }] } });

    await hub.call("POST", "/v1/messages", {
      account: "shop",
      to: `+${ANN}`,
      text: "Reminder",
      sendAt: new Date(Date.now() + 3_600_000),
    });
    await sees(log(page), /Reminder\s+Scheduled for/);
    await button(page, "Cancel message").click();
    await sees(log(page), /Reminder.*cancelled$/s);
    await field(page, "Reply through shop").press("Escape");
    await sees(page.locator("a:focus"), "Ann");
  },
);

test("hub: a campaign is paused, resumed, retried and cancelled, and the overview counts its messages", async () => {
  await using hub = await hubWithService();
  await hub.say("ann", { text: "Hello", time: new Date(Date.now() - 150_000) });
  await hub.send("ann", { text: "Hi" });
  const question = { role: "user", text: "Hello", time: new Date(Date.now() - 330_000) };
  await hub.call("POST", "/v1/people/web:1/messages", { messages: [question, { role: "assistant", text: "Hi" }] });
  for (const to of ["ben", "unreachable"]) await hub.send(to, { text: "Sale", campaign: "spring" });
  await hub.send("cem", { text: "Sale", campaign: "spring", sendAt: new Date(Date.now() + 3_600_000) });
  await expect.poll(() => hub.call("GET", "/v1/campaigns/spring")).toMatchObject({ counts: { sent: 1, failed: 1 } });
  const page = await signedIn(hub, "#/activity");
  await sees(main(page), /Messages\s+6\s.*first reply\s+4 min.*Failed messages\s+1\s.*sandbox\s+4\s.*Unreachable\s+1/s);
  for (const [code, status, text] of [
    ["CONCORD_REQUEST_TOO_LARGE", 413, /Choose a shorter range\s+The hub's explanation/],
    ["CONCORD_TIMEOUT", 504, /Choose a shorter range\s+The query took too long/],
    ["CONCORD_UNIMPLEMENTED", 501, /needs SQL\s+The hub's explanation/],
  ] as const) {
    const json = { code, detail: "The hub's explanation" };
    await page.route("**/v1/sql", (route) => route.fulfill({ status, json }), { times: 1 });
    await button(page, "Refresh").click();
    await sees(main(page), text);
  }

  await goTo(page, "#/campaigns");
  await sees(main(page), /spring\s+Active.*1 of 3.*Unreachable: 1/s);
  await button(page, "Pause spring").click();
  await sees(page.getByRole("table"), /spring\s+Paused/);
  await button(page, "Resume spring").click();
  await page.getByRole("link", { name: "1 recipient" }).click();
  await sees(main(page), /sandbox:unreachable.*Check the address/s);
  await page.getByRole("button", { name: "Retry" }).click();
  await sees(main(page), "Queued 1 message again.");
  await button(page, "Cancel spring").click();
  await page.getByLabel("to confirm").fill("spring");
  await page.keyboard.press("Enter");
  await sees(main(page), /spring\s+Cancelled.*Cancelled: \d/s);
  await page.getByRole("button", { name: "Retry" }).waitFor({ state: "detached" });
});

test("hub: a token that may only read one person is offered nothing else", async () => {
  await using hub = await startTestHub();
  const messages = ["ann", "bob"].map((from) => ({ from, text: "Hello" }));
  await hub.call(hub.token, "POST /v1/hooks/sandbox", { messages });
  const token = await hub.user("reader", "read hub/person/sandbox:ann");
  const page = await signedIn({ url: hub.url, token }, "#/accounts");
  const pages = page.getByRole("navigation", { name: "Pages", exact: true });
  await sees(pages, /^Conversations\s+(1\s+)?Overview\s+Concord/);
  // No link appears before the permissions are known, because it could move while it is being clicked.
  await page.route("**/v1/me/permissions*", (route) => route.abort());
  await page.reload();
  await sees(pages, /^Concord/);
  await page.unrouteAll();
  await page.getByRole("link", { name: /sandbox:ann/ }).click();
  expect(await main(page).innerText()).not.toContain("bob");
  await sees(main(page), /Hello.*You may not reply through sandbox/s);
  await button(page, "Details").click();
  expect(await page.getByRole("region", { name: "Conversation" }).getByRole("button").allInnerTexts()).toEqual([
    "Details",
  ]);
});
