import axe from "axe-core";
import type { Page } from "playwright-core";

const RULES = ["wcag2a", "wcag2aa", "wcag21a", "wcag21aa", "wcag22aa", "best-practice"];

/** A theme changes only colours, so the dark theme runs only the colour rules. */
export async function findings(page: Page, theme: string): Promise<string[]> {
  if (!(await page.evaluate("'axe' in window"))) await page.evaluate(axe.source);
  const runOnly = theme === "light" ? RULES : ["color-contrast", "link-in-text-block"];
  return page.evaluate(async (only) => {
    const checker = (window as unknown as { axe: typeof axe }).axe;
    const { violations } = await checker.run({ runOnly: only, resultTypes: ["violations"], preload: false });
    const found = violations.flatMap(({ id, nodes }) => nodes.map(({ html }) => `${id}: ${html.slice(0, 200)}`));
    const scrollers = [document.documentElement, ...document.querySelectorAll("dialog")];
    return scrollers.some((each) => each.scrollWidth > each.clientWidth)
      ? [...found, "the page scrolls horizontally"]
      : found;
  }, runOnly);
}
