import type { Browser, BrowserContextOptions, Locator, Page } from "playwright-core";
import { afterAll, afterEach, beforeAll, expect } from "vitest";
import { launchBrowser } from "./browser.ts";
import { Profile, WAIT_MS } from "./tabs.ts";

/** A busy machine makes members stand still, and that comes before "Everything works". */
export const WELL = /Everything works|stalled|is slow|are slow/;

/**
 * Call it at the top of a file of journeys. It returns what opens a new profile. Profiles are closed after each journey, and an
 * uncaught error or a violation of the content security policy in one fails it.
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
    expect(used.flatMap(({ mishaps }) => mishaps)).toEqual([]);
  });
  afterAll(async () => browser?.close());
  return async (options) => {
    const profile = await Profile.open(browser!, options);
    profiles.push(profile);
    return profile;
  };
}

/** Waits until the text that somebody sees in an element fits. A failure shows what is there instead. */
export async function sees(element: Locator, text: string | RegExp): Promise<void> {
  await expect.poll(async () => (await element.allInnerTexts()).join("\n"), { timeout: WAIT_MS }).toMatch(text);
}

/** Moves the focus as a person without a mouse does. */
export async function tabTo(page: Page, target: Locator): Promise<void> {
  await target.waitFor();
  for (let presses = 0; !(await target.evaluate((element) => element === document.activeElement)); presses += 1) {
    expect(presses).toBeLessThan(60);
    await page.keyboard.press("Tab");
  }
}
