import axe from "axe-core";
import type { Page } from "playwright-core";
import { expect, test } from "vitest";
import { allScenes, tour } from "../scenes/tour.ts";
import { useBrowser } from "../support/journey.ts";

const openProfile = useBrowser();

/** `CONCORD_SCENES=keys,locks` checks only these. */
const wanted = process.env["CONCORD_SCENES"]?.split(",");
const RULES = ["wcag2a", "wcag2aa", "wcag21a", "wcag21aa", "wcag22aa", "best-practice"];

/** A theme changes only colours, so the dark one is asked only about them. */
async function findings(page: Page, theme: string): Promise<string[]> {
  if (!(await page.evaluate("'axe' in window"))) await page.evaluate(axe.source);
  const runOnly = theme === "light" ? RULES : ["color-contrast", "link-in-text-block"];
  return page.evaluate(async (only) => {
    const checker = (window as unknown as { axe: typeof axe }).axe;
    const { violations } = await checker.run({ runOnly: only, resultTypes: ["violations"], preload: false });
    const found = violations.flatMap(({ id, nodes }) => nodes.map(({ html }) => `${id}: ${html.slice(0, 200)}`));
    const scrollers = [document.documentElement, ...document.querySelectorAll("dialog")];
    return scrollers.some((each) => each.scrollWidth > each.clientWidth) ? [...found, "it scrolls sideways"] : found;
  }, runOnly);
}

test("16. axe finds nothing on any page, in both themes, at 390 and 1440 px, and none scrolls sideways", async () => {
  const scenes = (await allScenes()).filter(({ name }) => wanted?.includes(name) ?? true);
  const found: string[] = [];
  const views = new Set<string>();
  await tour(await openProfile(), scenes, async (page, name, { theme, width }) => {
    views.add(name);
    for (const each of await findings(page, theme)) found.push(`${name}, ${width} px, ${theme}: ${each}`);
  });
  console.log(`axe: ${found.length} findings in ${views.size} views, each in 2 themes at 2 widths`);
  expect(views.size).toBeGreaterThan(0);
  expect(found).toEqual([]);
}, 900_000);
