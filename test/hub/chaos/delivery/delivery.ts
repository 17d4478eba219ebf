import { closeSync, openSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { Prng } from "../../../support/prng.ts";
import { HUB_ENV, Load, type LoadOptions } from "./load.ts";
import { HubProcess } from "../deployment/hub-process.ts";
import type { Result } from "./ledger.ts";

export interface ChaosOptions extends LoadOptions {
  /** For how long the hub runs between kills, in total. */
  readonly seconds: number;
}

/** Runs one hub under load and faults, and checks the ledger. The seed fixes the choices, but not their timing. */
export async function runChaos(options: ChaosOptions): Promise<Result> {
  await using parts = new AsyncDisposableStack();
  const log = parts.adopt(openSync(join(options.directory, "hub.log"), "a"), closeSync);
  const flags = ["--flush-after=300ms", "--partitions=4"];
  const hub = parts.use(await HubProcess.open(join(options.directory, "data"), flags, { log, env: HUB_ENV }));
  const load = await Load.open(parts, [hub], options);

  const calmSeconds = Math.min(10, options.seconds / 4);
  await load.period("Warming up", () => delay(500 * calmSeconds));
  const alone = await load.period("Without faults", () => delay(1000 * calmSeconds));
  await load.drain();
  load.isBroken = load.isStormy = true;
  await load.period("Killing the hub", () => kill(hub, load, options));
  load.isStormy = false;
  await load.drain();
  const beside = await load.period("Beside the broken parts", () => delay(1000 * calmSeconds));
  return await load.finish({ periods: { "with nothing broken": alone, "with three parts broken": beside } });
}

/** Only the time in which the hub runs counts, so a slow machine gets the same kills. */
async function kill(hub: HubProcess, load: Load, { seed, seconds, progress }: ChaosOptions): Promise<void> {
  const random = new Prng(seed).fork("kills");
  const signals: ("SIGKILL" | "SIGTERM")[] = [];
  for (let leftMs = 1000 * seconds; leftMs > 0;) {
    const lifeMs = random.between(200, 5000);
    await delay(lifeMs);
    leftMs -= lifeMs;
    if (signals.length === 0) signals.push(...random.shuffle(["SIGKILL", "SIGKILL", "SIGTERM"] as const));
    const [signal, startedMs] = [signals.pop()!, performance.now()];
    await load.stop(hub, signal);
    progress?.(`${signal} took ${Math.round(performance.now() - startedMs)} ms`);
    load.findings.count(`stops with ${signal}`);
    // The mocks first read the requests that the old process has left in their sockets.
    await delay(random.between(100, 400));
    await hub.start();
    load.lifeOf(hub.pid).followsKill = signal === "SIGKILL";
  }
}
