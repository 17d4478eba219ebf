import type { Page } from "playwright-core";
import { expect, test } from "vitest";
import { startTestHub } from "../../support/hub/hub.ts";
import { findings } from "../support/axe.ts";
import { button, field } from "../support/hub.ts";
import { sees, useBrowser } from "../support/journey.ts";
import { WAIT_MS } from "../support/tabs.ts";

const openProfile = useBrowser();

async function type(page: Page, { name, password }: { name: string; password: string }): Promise<void> {
  await field(page, "Name").fill(name);
  await page.keyboard.press("Tab");
  await page.keyboard.insertText(password);
  await page.keyboard.press("Enter");
}

test("hub: an agent signs in, keeps a draft when the session ends, and signs out of two tabs", async () => {
  await using hub = await startTestHub();
  const ann = await hub.agent("ann");
  await hub.call(hub.token, "POST /v1/hooks/sandbox", { messages: [{ from: "bob", text: "Where is my parcel?" }] });
  const profile = await openProfile();
  const page = await profile.tab(hub.url, "#/conversations");
  await type(page, { ...ann, password: "wrong" });
  await sees(page.getByRole("alert"), "name or password is incorrect");
  const hints = await page
    .locator("input")
    .evaluateAll((inputs) => inputs.map((input) => input.getAttribute("autocomplete")));
  expect(hints).toEqual(["username", "current-password"]);
  expect(await findings(page, "light")).toEqual([]);
  await type(page, ann);
  await page.getByRole("link", { name: /bob/ }).click();
  const reply = field(page, "Reply through sandbox");
  await reply.fill("It arrives tomorrow");

  // Guesses from the same address do not keep out a browser that has signed in before.
  const guess = () => hub.call(undefined, "POST /v1/sign-in", { ...ann, password: "wrong" });
  while ((await guess()).status !== 429);
  const session = async () => (await page.waitForRequest("**/v1/people?*")).headers()["authorization"]!.slice(7);
  await hub.call(await session(), "POST /v1/sign-out");
  await sees(page.getByRole("dialog"), "Your session has ended");
  expect(await findings(page, "light")).toEqual([]);
  await type(page, ann);
  await page.getByRole("dialog").waitFor({ state: "detached" });
  await reply.press("Enter");
  await sees(page.getByRole("log"), "It arrives tomorrow");

  const token = await session();
  const second = await profile.tab(hub.url, "#/conversations");
  await button(second, "Preferences").click();
  await button(second, "Sign out").click();
  await field(page, "Password or token").waitFor({ timeout: WAIT_MS });
  expect((await hub.call(token, "GET /v1/me")).status).toBe(401);
});
