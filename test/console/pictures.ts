import { copyFileSync, mkdirSync } from "node:fs";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { allScenes, type Visitor, tour } from "./scenes/tour.ts";
import { launchBrowser } from "./support/browser.ts";
import { tourHub } from "./support/hub-tour.ts";
import { Profile } from "./support/tabs.ts";
import { tourWidget } from "./support/widget.ts";

// `npm run console:pictures -- [--readme] [--only=PATTERN] [scene …]` takes screenshots of every view in both themes
// and at both widths, for manual review. No test compares them. `--readme` also replaces the screenshots in the manual,
// and `--only` selects views by name. The scene `hub` is the hub's console, and `widget` its chat widget.

const ROOT = join(import.meta.dirname, "../..");
const FOLDER = join(ROOT, "coverage/console");
const IN_MANUAL: Record<string, string> = {
  "overview-member-down-1440-light.png": "docs/operate/console.png",
  "hub-inbox-1440-light.png": "docs/hub/console.png",
  "widget-plain-390-light.png": "docs/hub/web-chat.png",
};

const { values, positionals } = parseArgs({
  options: { readme: { type: "boolean" }, only: { type: "string", default: "" } },
  allowPositionals: true,
});
const scenes = (await allScenes()).filter(({ name }) => positionals.length === 0 || positionals.includes(name));
mkdirSync(FOLDER, { recursive: true });
await using browser = await launchBrowser();
await using profile = await Profile.open(browser);
const photograph: Visitor = async (page, name, { theme, width }) => {
  if (!new RegExp(values.only).test(name)) return;
  const file = `${name}-${width}-${theme}.png`;
  const fullPage = (await page.getByRole("dialog").count()) === 0;
  // In a full-page screenshot, the fixed bottom bar would cover the middle of the page.
  const bar = page.getByRole("navigation", { name: "Main pages" });
  const place = (position: string) =>
    bar.evaluateAll((all, value) => all.map((each) => (each.style.position = value)), position);
  await place(fullPage ? "static" : "");
  await page.screenshot({ path: join(FOLDER, file), fullPage });
  await place("");
  const target = IN_MANUAL[file];
  if (target !== undefined && values.readme === true) copyFileSync(join(FOLDER, file), join(ROOT, target));
  console.log(join(FOLDER, file));
};
await tour(profile, scenes, photograph);
if (positionals.length === 0 || positionals.includes("hub")) await tourHub(profile, photograph);
if (positionals.length === 0 || positionals.includes("widget")) await tourWidget(profile, photograph);
if (profile.pageErrors.length > 0) throw new Error(profile.pageErrors.join("\n"));
