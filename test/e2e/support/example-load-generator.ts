/**
 * Runs in a pod. It writes to the application in examples/cluster until /tmp/stop exists, then reads everything back.
 * It prints JSON lines, the last of which is the result.
 *
 * Usage: node load-generator.mjs <url>
 */
import { existsSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { ExampleLoad } from "./example-load.ts";

const load = new ExampleLoad(process.argv[2] ?? "", 50);
const report = (type: string, more: object = {}): void =>
  console.log(JSON.stringify({ type, ...load.figures, errors: load.errors, ...more }));

while (!existsSync("/tmp/stop")) {
  report("progress");
  await sleep(500);
}
await load.stop();
const lost = await load.lost();
report("result", { lost: lost.slice(0, 20), lostCount: lost.length });
