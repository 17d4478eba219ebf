import type { Page } from "playwright-core";
import { expect, test } from "vitest";
import { button, field, hubWithService, signInToHub } from "../support/hub.ts";
import { sees, useBrowser } from "../support/journey.ts";

const openProfile = useBrowser();
const main = (page: Page) => page.getByRole("main");
const title = (page: Page) => expect.poll(() => page.title());
const names = (page: Page) =>
  expect.poll(() => page.getByRole("navigation", { name: "People list" }).locator("b").allTextContents());

interface Probe {
  sounds: number;
  notifications: { title: string; body: string; isClosed: boolean; onclick?: () => void }[];
  hide: () => void;
}
declare const probe: Probe;

/** Runs in the page. A headless browser has no notifications and no hidden tabs, so this supplies both. */
function installProbe(): void {
  const own: Probe = {
    sounds: 0,
    notifications: [],
    hide() {
      Object.defineProperty(document, "hidden", { value: true });
      document.dispatchEvent(new Event("visibilitychange"));
    },
  };
  const later = setTimeout;
  Object.assign(window, {
    probe: own,
    // No timer of a second or more fires in a hidden tab, which is worse than in any browser.
    setTimeout: (run: () => void, ms = 0) => later(() => (document.hidden && ms >= 1000 ? undefined : run()), ms),
    OscillatorNode: class extends OscillatorNode {
      override start(): void {
        own.sounds += 1;
        super.start();
      }
    },
    Notification: class {
      static get permission(): string {
        return localStorage.getItem("permission") ?? "default";
      }
      static requestPermission(): Promise<void> {
        localStorage.setItem("permission", "granted");
        return Promise.resolve();
      }
      isClosed = false;
      constructor(heading: string, { body }: { body: string }) {
        own.notifications.push(Object.assign(this, { title: heading, body }));
      }
      close(): void {
        this.isClosed = true;
      }
    },
  });
}

test("hub: hidden tabs without timers alert once, and tell when they are offline", async () => {
  await using hub = await hubWithService();
  const profile = await openProfile();
  await profile.context.addInitScript(installProbe);
  const first = await profile.tab(hub.url, "#/campaigns");
  await signInToHub(first, hub.token);
  await button(first, "Set up alerts").click();
  expect(await first.evaluate(() => Notification.permission)).toBe("default");
  await field(first, "Show a notification").click();
  await button(first, "Done").click();
  const second = await profile.tab(hub.url, "#/accounts");
  await button(second, "Alerts").click();
  const tabs = [first, second];
  const following = profile.context.waitForEvent("response", (response) => response.url().includes("/v1/events"));
  for (const tab of tabs) await tab.evaluate(() => probe.hide());
  await following;
  const alerts = async () => {
    const all = await Promise.all(tabs.map((tab) => tab.evaluate(() => JSON.stringify(probe))));
    const [a, b] = all.map((each) => JSON.parse(each) as Probe) as [Probe, Probe];
    return { sounds: a.sounds + b.sounds, notifications: [...a.notifications, ...b.notifications] };
  };

  await hub.say("eve", { senderName: "<b>Eve</b>\u202e", text: "<i>A human, please</i>" });
  await hub.call("PATCH", "/v1/people/sandbox:eve", { handledBy: "human", reason: "loop" });
  await title(first).toBe("(1) Campaigns · Concord hub");
  await title(second).toBe("(1) Accounts · Concord hub");
  const body = "Unassigned · The bot was in a loop\n<i>A human, please</i>";
  await expect
    .poll(alerts)
    .toEqual({ sounds: 1, notifications: [{ title: "<b>Eve</b>\\u202e", body, isClosed: false }] });
  for (const tab of tabs) await tab.evaluate(() => probe.notifications[0]?.onclick?.());
  await expect.poll(() => tabs.filter((tab) => /conversations\?person=sandbox.+eve/.test(tab.url()))).toHaveLength(1);

  await field(second, "Play a sound").uncheck();
  await hub.say("ben", { senderName: "Ben", text: "Anybody?", time: new Date(Date.now() - 60_000) });
  for (const tab of tabs) await title(tab).toMatch(/^\(2\)/);
  const toBen = async () => (await alerts()).notifications.filter((each) => each.title === "Ben");
  await expect.poll(toBen).toMatchObject([{ body: "No bot has answered\nAnybody?", isClosed: false }]);
  expect(await alerts()).toMatchObject({ sounds: 1 });

  await hub.call("DELETE", "/v1/people/sandbox:ben");
  await hub.say("eve", { text: "Hello?" });
  await expect.poll(toBen).toMatchObject([{ isClosed: true }]);
  await hub.restartApi(() => title(first).toMatch(/^\(Offline\)/));
});

test("hub: a colleague takes a customer, keeps a draft, pastes a picture, and marks them as done", async () => {
  await using hub = await hubWithService();
  for (const [name, heldBy] of Object.entries({ ann: "Maria", ben: null })) {
    await hub.call("POST", `/v1/people/${name}/messages`, { role: "user", text: "Hello" });
    await hub.call("PATCH", `/v1/people/${name}`, { handledBy: "human", heldBy, reason: "failed" });
  }
  await hub.call("POST", "/v1/people/cem/messages", { role: "assistant", text: "Half an", status: "interrupted" });
  const page = await (await openProfile()).tab(hub.url);
  await signInToHub(page, hub.token);
  await title(page).toBe("(2) Conversations · Concord hub");
  await sees(main(page), /cem.*Interrupted: Half an.*ben.*Unassigned.*ann.*Maria/s);
  const box = page.getByLabel(/^(Reply in the web chat|Add to this conversation)$/);
  const open = async (name: string): Promise<void> => {
    await page.getByRole("link", { name: new RegExp(`^${name}`) }).click();
    await page.getByRole("heading", { name }).waitFor();
  };
  for (const name of ["cem", "ben", "ann"]) {
    await open(name);
    await box.fill(`Dear ${name}`);
  }
  await page.reload();
  expect(await box.inputValue()).toBe("Dear ann");
  await sees(main(page), "Held by Maria · The bot could not answer");
  await button(page, "Take over").click();
  await sees(main(page), "Held by you");
  for (const [holder, found] of Object.entries({ Mine: ["ann"], Unassigned: ["ben"], "All held": ["ben", "ann"] })) {
    await field(page, "Holder").selectOption(holder);
    await names(page).toEqual(found);
  }

  await box.evaluate((element) => {
    const clipboardData = new DataTransfer();
    clipboardData.items.add(new File(["picture"], "image.png", { type: "image/png" }));
    element.dispatchEvent(new ClipboardEvent("paste", { clipboardData }));
  });
  await button(page, "Remove image.png").waitFor();
  await box.press("Enter");
  await sees(page.getByRole("log"), /Dear ann.*image\.png/s);
  await hub.call("DELETE", "/v1/people/cem");
  await open("ben");
  const storage = () => expect.poll(() => page.evaluate(() => JSON.stringify([sessionStorage, localStorage])));
  await storage().not.toMatch(/Dear (ann|cem)/);
  await button(page, "Mark as done").click();
  await title(page).toBe("Conversations · Concord hub");
  expect(await hub.call("GET", "/v1/people/ben")).toMatchObject({ handledBy: "bot" });

  await storage().toMatch("Dear ben");
  await button(page, "Preferences").click();
  await button(page, "Sign out").click();
  await button(page, "Sign in").waitFor();
  await storage().not.toMatch("Dear");
});

test("hub: the overview counts the days of the viewer's time zone", async () => {
  await using hub = await hubWithService();
  // Noon is near in this zone, so the test does not run across its midnight.
  const hours = 12 - new Date().getUTCHours() || 1;
  const timezoneId = `Etc/GMT${hours > 0 ? "-" : "+"}${Math.abs(hours)}`;
  const midnightMs = new Date().setUTCHours(0, 0, 0, 0) - hours * 3_600_000;
  for (const ms of [-1000, 1000, 2000]) await hub.say("ann", { text: "Hello", time: new Date(midnightMs + ms) });
  const page = await (await openProfile({ timezoneId })).tab(hub.url, "#/activity?days=1");
  await signInToHub(page, hub.token);
  await sees(main(page), `Days are in ${timezoneId}`);
  await sees(main(page), /Messages\s+2\s+\d+ \w+\s+max 2\s/);
});
