import { copyFileSync, mkdirSync } from "node:fs";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { allScenes, tour } from "./scenes/tour.ts";
import { launchBrowser } from "./support/browser.ts";
import { Profile } from "./support/tabs.ts";

// `npm run console:pictures -- [--readme] [scene …]`: every view of the console in both themes and at both widths, for people to
// look at. No test compares them. `--readme` also replaces the picture in the README.

const ROOT = join(import.meta.dirname, "../..");
const FOLDER = join(ROOT, "coverage/console");
const IN_README = "overview-member-down-1440-light.png";

const { values, positionals } = parseArgs({ options: { readme: { type: "boolean" } }, allowPositionals: true });
const scenes = (await allScenes()).filter(({ name }) => positionals.length === 0 || positionals.includes(name));
mkdirSync(FOLDER, { recursive: true });
await using browser = await launchBrowser();
await using profile = await Profile.open(browser);
await tour(profile, scenes, async (page, name, { theme, width }) => {
  const file = `${name}-${width}-${theme}.png`;
  const fullPage = (await page.getByRole("dialog").count()) === 0;
  // In a picture of the whole page, the bar at the bottom of a phone would lie across the middle.
  const bar = page.getByRole("navigation", { name: "Main pages" });
  const place = (position: string) =>
    bar.evaluateAll((all, value) => all.map((each) => (each.style.position = value)), position);
  await place(fullPage ? "static" : "");
  await page.screenshot({ path: join(FOLDER, file), fullPage });
  await place("");
  if (file === IN_README && values.readme === true) copyFileSync(join(FOLDER, file), join(ROOT, "docs/console.png"));
  console.log(join(FOLDER, file));
});
if (profile.mishaps.length > 0) throw new Error(profile.mishaps.join("\n"));
