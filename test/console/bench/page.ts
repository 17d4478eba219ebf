import type { Browser } from "playwright-core";
import { Profile } from "../support/tabs.ts";
import { paced, startMembers } from "./members.ts";
import { quantile } from "../../support/quantile.ts";
import { report, spread } from "./report.ts";

const STATUS_MS = 1000;
const ROUNDS = 9;
const CHANGES = 100_000;
const TASK_MS = 100;
/** The allowed heap growth between the first and the last third of the changes. */
const GROWTH_BYTES = 2 * 2 ** 20;

/** Measures the time to the first status with an empty cache, by the page's clock, which starts at navigation. */
export async function measureStatus(browser: Browser): Promise<void> {
  await using members = await startMembers(3);
  const times = [];
  for (let round = 0; round < ROUNDS; round += 1) {
    await using profile = await Profile.open(browser);
    await profile.context.addInitScript(() => {
      const observer = new MutationObserver(() => {
        if (document.querySelector("main")?.textContent.includes("Everything works") !== true) return;
        observer.disconnect();
        requestAnimationFrame(() => performance.mark("status"));
      });
      observer.observe(document, { subtree: true, childList: true, characterData: true });
    });
    const page = await profile.tab(members.url);
    const marked = await page.waitForFunction(() => performance.getEntriesByName("status")[0]?.startTime);
    times.push((await marked.jsonValue())!);
  }
  report("from opening the page to the status", `${spread(times)} ms`, quantile(times, 0.5) <= STATUS_MS);
}

/** Measures the Live changes page under a minute of single puts, with values shown. */
export async function measureChanges(browser: Browser): Promise<void> {
  await using members = await startMembers(1);
  await using profile = await Profile.open(browser);
  const page = await profile.tab(members.url, "#/changes?values=on");
  const devtools = await profile.context.newCDPSession(page);
  const seen = page.getByLabel("Changes received");
  await page.getByText("Watching").waitFor();
  const tasks = await page.evaluateHandle(() => {
    const durations: number[] = [];
    const observer = new PerformanceObserver((list) =>
      durations.push(...list.getEntries().map((each) => each.duration)),
    );
    observer.observe({ type: "longtask" });
    return durations;
  });
  const heaps = [];
  const longTasks = [];
  const value = JSON.stringify({ zone: "eu-1a", load: 0.42, note: "x".repeat(200) });
  for (let third = 0; third < 3; third += 1) {
    await paced(Math.ceil(CHANGES / 3), 20, (n) => members.client.put(`services/payments/${n % 5000}`, value));
    longTasks.push(...(await tasks.evaluate((durations) => durations.splice(0))));
    await devtools.send("HeapProfiler.collectGarbage");
    const { usedSize, backingStorageSize } = await devtools.send("Runtime.getHeapUsage");
    heaps.push(usedSize + backingStorageSize);
    // The forced garbage collection must not count as a task of the page.
    await tasks.evaluate((durations) => durations.splice(0));
  }
  const longest = longTasks.length === 0 ? "under 50" : Math.max(...longTasks).toFixed(0);
  report(`${await seen.innerText()} in a minute, longest task`, `${longest} ms`, Math.max(0, ...longTasks) <= TASK_MS);
  const mebibytes = heaps.map((bytes) => (bytes / 2 ** 20).toFixed(1)).join(", ");
  report("memory of the page after 20, 40 and 60 s", `${mebibytes} MiB`, heaps[2]! - heaps[0]! <= GROWTH_BYTES);
}
