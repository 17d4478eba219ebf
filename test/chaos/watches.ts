import { runScenario } from "./driver.ts";
import { watchThroughFaults } from "./watch-rounds.ts";
import type { WatchFaults } from "./watcher.ts";

// Watches through every API while members are killed, history is compacted and some readers are slow. Every watcher
// must receive every change once, in order, and in complete txns.

await runScenario({ events: 1_000_000, kills: 20 }, async (cluster, flags, report) => {
  const began = performance.now();
  const { events, revisions, readers } = await watchThroughFaults(cluster, flags.events, flags.kills);
  report.note(`${events} changes in ${revisions} txns, ${Math.round((performance.now() - began) / 1000)} s`);
  for (const { api, slow, result } of readers) {
    const { gaps, duplicates, reorderings, torn, wrongLists } = result;
    const faults = Object.entries({ gaps, duplicates, reorderings, torn, wrongLists } satisfies WatchFaults);
    const figures = [
      `${result.events} changes in ${result.revisions} txns`,
      `${result.resumed} resumes, ${result.relisted} relists that skipped ${result.skipped} txns`,
      faults.map(([kind, count]) => `${count} ${kind}`).join(", "),
    ];
    const isGood = faults.every(([, count]) => count === 0);
    report.check(`${api}, ${slow ? "slow" : "fast"}`, figures.join("; "), isGood);
    for (const example of result.examples) report.note(example);
  }
});
