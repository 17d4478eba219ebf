import { expect, test } from "vitest";
import { allScenes, tour } from "../scenes/tour.ts";
import { findings } from "../support/axe.ts";
import { useBrowser } from "../support/journey.ts";

const openProfile = useBrowser();

/** `CONCORD_TEST_SCENES=keys,locks` limits the check to those scenes. */
const selected = process.env["CONCORD_TEST_SCENES"]?.split(",");

test("every page passes axe in both themes at 390 and 1440 px, without horizontal scrolling", async () => {
  const scenes = (await allScenes()).filter(({ name }) => selected?.includes(name) ?? true);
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
