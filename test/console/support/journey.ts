import type { Browser, BrowserContextOptions, Locator, Page } from "playwright-core";
import { afterAll, afterEach, beforeAll, expect } from "vitest";
import { launchBrowser } from "./browser.ts";
import { Profile, WAIT_MS } from "./tabs.ts";

/**
 * Returns a function that opens a new browser profile. Call it at the top of a test file. Profiles are closed after
 * each test, and an uncaught error or a content security policy violation fails the test.
 */
export function useBrowser(): (options?: BrowserContextOptions) => Promise<Profile> {
  let browser: Browser | undefined;
  const profiles: Profile[] = [];
  beforeAll(async () => {
    browser = await launchBrowser();
  });
  afterEach(async () => {
    const used = profiles.splice(0);
    for (const profile of used) await profile[Symbol.asyncDispose]();
    expect(used.flatMap(({ pageErrors }) => pageErrors)).toEqual([]);
  });
  afterAll(async () => browser?.close());
  return async (options) => {
    const profile = await Profile.open(browser!, options);
    profiles.push(profile);
    return profile;
  };
}

/** Waits until the visible text of an element matches. A failure shows the actual text. */
export async function sees(element: Locator, text: string | RegExp): Promise<void> {
  await expect.poll(async () => (await element.allInnerTexts()).join("\n"), { timeout: WAIT_MS }).toMatch(text);
}

/** Presses Tab until the target has the focus. */
export async function tabTo(page: Page, target: Locator): Promise<void> {
  await target.waitFor();
  for (let presses = 0; !(await target.evaluate((element) => element === document.activeElement)); presses += 1) {
    expect(presses).toBeLessThan(60);
    await page.keyboard.press("Tab");
  }
}
