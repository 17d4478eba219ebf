import { readdirSync } from "node:fs";
import type { Page } from "playwright-core";
import { ConsoleCluster, PASSWORD } from "../support/cluster.ts";
import { goTo, type Profile, signIn } from "../support/tabs.ts";
import type { Scene } from "./scene.ts";

interface Look {
  readonly theme: "light" | "dark";
  readonly width: number;
}

const WIDE = { width: 1440, height: 900 };
const NARROW = { width: 390, height: 844 };
const FLAGS = [
  "--auto-compaction-retention=1h",
  "--console-label=production",
  "--console-links=Grafana=https://grafana.example.org",
];

/** Loads the scene of every file in this folder that exports one. */
export async function allScenes(): Promise<Scene[]> {
  const files = readdirSync(import.meta.dirname).filter((name) => name !== "tour.ts");
  const modules = await Promise.all(files.map(async (name) => (await import(`./${name}`)) as { scene?: Scene }));
  return modules.flatMap(({ scene }) => scene ?? []);
}

export type Visitor = (page: Page, name: string, look: Look) => Promise<void>;

/** Calls `look` for the current view in both themes and at both widths. */
export async function visit(page: Page, name: string, look: Visitor): Promise<void> {
  for (const size of [NARROW, WIDE]) {
    await page.setViewportSize(size);
    for (const theme of ["dark", "light"] as const) {
      await page.emulateMedia({ colorScheme: theme });
      await look(page, name, { theme, width: size.width });
    }
  }
}

/** Calls `look` for every view of the scenes. */
export async function tour(profile: Profile, scenes: readonly Scene[], look: Visitor): Promise<void> {
  const together = scenes.filter(({ alone }) => alone !== true);
  for (const group of [together, ...scenes.filter(({ alone }) => alone).map((scene) => [scene])]) {
    if (group.length === 0) continue;
    await using cluster = await ConsoleCluster.start({
      auth: true,
      elections: group !== together,
      flags: FLAGS,
      names: ["shop-m1", "shop-m2", "shop-m3"],
    });
    const over = new AbortController();
    try {
      for (const scene of group) await scene.fill?.(cluster, over.signal);
      const page = await profile.tab(cluster.url);
      await page.getByRole("heading", { name: "Sign in" }).waitFor();
      if (group.some(({ name }) => name === "frame")) await visit(page, "sign-in", look);
      await signIn(page, "root", PASSWORD);
      for (const { name, address, reach } of group.flatMap(({ views }) => views)) {
        await goTo(page, address);
        await reach(page, cluster);
        await visit(page, name, look);
        if ((await page.getByRole("dialog").count()) > 0) await page.keyboard.press("Escape");
      }
      await page.close();
    } finally {
      over.abort();
    }
  }
}
