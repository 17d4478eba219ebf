import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { HubProcess } from "../../hub/chaos/deployment/hub-process.ts";
import { cpuSecondsOf } from "../system.ts";
import { ask, startScript } from "../child.ts";
import { until } from "../../support/wait.ts";
import type { Durations } from "./channels.ts";
import type { Figures } from "./subjects.ts";
import { inFlight, openLoop, percentiles, timed } from "./timing.ts";
import { accountName, addAccount, addressOf, CHECKED, incoming, numberIn, sent } from "./whatsapp.ts";
import { BareClient, serveBare } from "./wire.ts";

// Measures one bot process that answers people on WhatsApp through `hub.receive`.

export const HANDLERS = ["no reply", "a reply", "the history and a streamed reply"] as const;
const DRAIN = { timeoutMs: 600_000, intervalMs: 20 };
export const BOT_TIME = "CPU time of the bot per turn (µs)";
export const HUB_TURN_TIME = "CPU time of the hub per turn (µs)";

const STEADY_PER_SECOND = 200;
const PEOPLE_PER_SECOND = 500;

export async function bots(
  dataDir: string,
  handler: (typeof HANDLERS)[number],
  { seconds, steadySeconds }: Durations,
): Promise<Figures> {
  using mock = await serveBare((_, body) => {
    const number = numberIn(body);
    return number === undefined ? CHECKED : sent(number);
  });
  await using hub = await HubProcess.open(dataDir);
  await addAccount(hub, mock.url, 0);
  await hub.json("PUT", "endpoints/bot", { pull: true });
  await using bot = startScript(join(import.meta.dirname, "bot.ts"), hub.url, hub.authorization.slice(7), handler);
  await bot.message();
  const toggleBot = async () => new Map(await ask<[number, number][]>(bot, ""));
  const drained = async (): Promise<void> => {
    for (const path of ["endpoints/bot", `accounts/${accountName(0)}`])
      await until(async () => (await hub.json<{ waiting: number }>("GET", path)).waiting === 0, DRAIN);
  };

  using client = new BareClient(hub.port);
  const people = PEOPLE_PER_SECOND * seconds;
  let count = 0;
  const post = (): Promise<unknown> => client.postUntilAccepted(...incoming(0, addressOf(count % people), count++));
  /** Lets every person write while the bot is stopped, and then measures how it answers them all. */
  const round = async (): Promise<Figures> => {
    await inFlight(64, (index) => index < people, post);
    const before = [bot.pid, hub.pid].map(cpuSecondsOf);
    const ms = await timed(() => toggleBot().then(drained));
    const [ofBot, ofHub] = [bot.pid, hub.pid].map((pid, at) => (1e6 * (cpuSecondsOf(pid) - before[at]!)) / people);
    await toggleBot();
    return { "turns/s": (1000 * people) / ms, [BOT_TIME]: ofBot!, [HUB_TURN_TIME]: ofHub! };
  };
  // The first rounds create the people, and let the compiler optimize.
  await round().then(round);
  const saturated = await round();

  await toggleBot();
  const [first, offsetMs] = [count, Number(process.hrtime.bigint()) / 1e6 - performance.now()];
  const steady = await openLoop(STEADY_PER_SECOND, steadySeconds, post);
  await drained();
  // The garbage collector works for some seconds after the load.
  await delay(1000 * seconds);
  const idleFrom = cpuSecondsOf(bot.pid);
  await delay(1000 * steadySeconds);
  const idleMs = 1000 * (cpuSecondsOf(bot.pid) - idleFrom);
  const starts = await toggleBot();
  const untilTurn = (from: "dueMs" | "endMs") =>
    steady.map((hook, at) => Math.max(0, starts.get(first + at)! - offsetMs - hook[from]));
  return {
    ...saturated,
    ...percentiles(`at ${STEADY_PER_SECOND}/s, from the hook's response to the turn`, untilTurn("endMs"), 50, 99),
    ...percentiles(`at ${STEADY_PER_SECOND}/s, from its request to the turn`, untilTurn("dueMs"), 50, 99),
    [`CPU time of the idle bot in ${steadySeconds} s (ms)`]: idleMs,
  };
}
