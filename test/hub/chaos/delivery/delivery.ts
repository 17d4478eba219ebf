import type { Scenario } from "../driver.ts";
import { Load } from "./load.ts";

/** Stops one hub `stops` times under load, while the channels fail. It gets `messages` messages between the stops. */
export const delivery = ({ stops, messages }: { stops: number; messages: number }): Scenario => ({
  deployment: { flags: ["--flush-after=300ms", "--partitions=4"] },
  async play(run) {
    const [load, random] = [await Load.open(run), run.random.fork("stops")];
    const calm = Math.min(10 * run.options.rate, messages / 4);
    await load.period("Warming up", () => run.offered(calm / 2));
    const alone = await load.period("Without faults", () => run.offered(calm));
    await load.drain();
    load.isBroken = load.isStormy = true;
    await load.period("Killing the hub", async () => {
      const signals: ("SIGKILL" | "SIGTERM")[] = [];
      for (let stop = 0; stop < stops; stop++) {
        await run.offered((messages / stops) * (0.1 + 1.8 * random.float()));
        if (signals.length === 0) signals.push(...random.shuffle(["SIGKILL", "SIGKILL", "SIGTERM"] as const));
        await run.restart(signals.pop()!);
      }
    });
    load.isStormy = false;
    await load.drain();
    const beside = await load.period("Beside the broken parts", () => run.offered(calm));
    await load.finish({ periods: { "with nothing broken": alone, "with three parts broken": beside } });
  },
});
