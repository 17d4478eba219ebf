import { join } from "node:path";
import { expect, test } from "vitest";
import type * as Client from "../../../hub/client/index.ts";
import { HubProcess } from "../../hub/chaos/deployment/hub-process.ts";
import { IS_DEEP } from "../../support/depth.ts";
import { temporaryFolder } from "../../support/folder.ts";
import { freePort } from "../../support/free-port.ts";
import { until } from "../../support/wait.ts";
import { checkOut, ROOT } from "../released/checkout.ts";
import { Release } from "../released/release.ts";
import { type Bot, DIFFERENCES, type Outcome } from "./differences.ts";
import { LIBRARIES } from "./libraries.ts";
import { fetchFrom, PROVIDERS } from "./provider.ts";

// The same bots run with the hub and the client of each version. What the customer gets may differ only as listed.

const ATTEMPTS = 2;
const TIMEOUT_MS = 900_000;
/** The options that only 0.4.0 and later versions have. */
const CAREFUL = { wholeAnswers: true, fallbackText: "Fallback", outageMs: 5000 };

const BOTS = (["plain", "apologizing", "careful"] as const).flatMap((handler) =>
  Object.keys(LIBRARIES).flatMap((library) =>
    Object.keys(PROVIDERS).map((provider) => ({ handler, library, provider }) as Bot),
  ),
);

/** Runs bots whose handlers have the same options, and returns the texts that each one's customer gets. */
async function play(checkout: string, bots: readonly Bot[], options: object): Promise<Outcome[]> {
  const command = join(checkout, "node/cli/concord.js");
  await using server = new HubProcess(await freePort(), temporaryFolder(), ["--auth=off"], { command });
  await server.start();
  const { connect } = (await import(join(checkout, "hub/client/index.ts"))) as typeof Client;
  await using hub = await connect({ url: server.url });
  await hub.putEndpoint("bot", { pull: true });
  const fetches = bots.map(({ provider }) => fetchFrom(PROVIDERS[provider]));
  const ended = new Set<string>();
  async function handle(turn: Client.Turn): Promise<void> {
    const { library, handler } = bots[Number(turn.text)]!;
    try {
      await turn.reply(await LIBRARIES[library]!(fetches[Number(turn.text)]!));
    } catch (error) {
      if (handler === "plain" && turn.attempt >= ATTEMPTS) ended.add(turn.person);
      if (handler !== "apologizing" || turn.attempt < ATTEMPTS) throw error;
      await turn.reply("Apology");
    }
    ended.add(turn.person);
  }
  const stop = new AbortController();
  const terms = { ...options, quietMs: 0, attempts: ATTEMPTS, signal: stop.signal, onError: () => undefined };
  const running = hub.receive("bot", handle, terms);
  for (const at of bots.keys())
    await hub.receiveHook("sandbox", { messages: [{ from: `bot${at}`, text: String(at) }] });
  await until(
    async () => {
      const { items } = await server.json<{ items: { data: { person: string } }[] }>(
        "GET",
        "endpoints/bot/failed?limit=1000",
      );
      return new Set([...ended, ...items.map(({ data }) => data.person)]).size === bots.length;
    },
    { timeoutMs: TIMEOUT_MS, intervalMs: 500 },
  );
  stop.abort();
  await running;
  const outcomes: Outcome[] = [];
  for (const at of bots.keys()) {
    const { items } = await hub.list(`sandbox:bot${at}`);
    const sent = items.filter(
      ({ direction, status }) => direction === "out" && !["open", "interrupted"].includes(status),
    );
    outcomes.push(
      sent
        .map(({ text }) => text)
        .toReversed()
        .join(" | "),
    );
  }
  return outcomes;
}

async function outcomesOf(checkout: string, hasOptions: boolean): Promise<Outcome[]> {
  const careful = BOTS.filter(({ handler }) => handler === "careful");
  const simple = BOTS.filter((bot) => !careful.includes(bot));
  return [...(await play(checkout, simple, {})), ...(hasOptions ? await play(checkout, careful, CAREFUL) : [])];
}

test.runIf(IS_DEEP)(
  `${BOTS.length} bots answer as in 0.3.0, 0.4.0 and 0.5.0, except as listed`,
  { timeout: TIMEOUT_MS },
  async () => {
    const current = await outcomesOf(ROOT, true);
    const unused = new Set(DIFFERENCES);
    const unlisted: string[] = [];
    for (const release of ["0.3.0", "0.4.0", "0.5.0"] as const) {
      for (const [at, before] of (await outcomesOf(checkOut(new Release(release)), release !== "0.3.0")).entries()) {
        const [bot, now] = [BOTS[at]!, current[at]!];
        if (before === now) continue;
        const listed = DIFFERENCES.find((each) => each.releases.includes(release) && each.covers(bot, before, now));
        if (listed === undefined)
          unlisted.push([release, ...Object.values(bot), JSON.stringify([before, now])].join(", "));
        else unused.delete(listed);
      }
    }
    expect(unlisted).toEqual([]);
    expect([...unused].map(({ what }) => what)).toEqual([]);
  },
);
