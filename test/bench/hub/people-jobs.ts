import { Session } from "node:inspector/promises";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { BUILT_IN } from "../../../hub/connectors/index.ts";
import { Delivery } from "../../../hub/delivery/delivery.ts";
import { openEngine } from "../../../hub/history/open.ts";
import type { Partition } from "../../../hub/history/partition/partition.ts";
import { Cards } from "../../../hub/history/people/cards.ts";
import { Roster } from "../../../hub/history/people/roster.ts";
import { Concord } from "../../../node/index.ts";
import { SILENT_LOGGER } from "../../support/silent-logger.ts";
import { numberOf } from "./population.ts";
import { forSeconds, inFlight } from "./timing.ts";

// The parts of `people.ts` that need a process of their own. Each prints one number.

const [name, dataDir = "", count] = process.argv.slice(2);
const people = Number(count);
const OWN_CODE = /hub\/history\/(people\/|partition\/activity\.ts)/;

function usedBytes(): number {
  globalThis.gc!();
  globalThis.gc!();
  return process.memoryUsage().heapUsed;
}

/** Measures what is freed when the cards of all partitions are dropped. */
async function memory(): Promise<number> {
  const engine = await openEngine({ dataDir });
  await engine.people({ sort: "active", limit: 1 });
  const partitions = new Set<Partition>();
  for (let at = 0; partitions.size < engine.hubs.ownership.partitions; at++)
    await engine.runner.use(engine.pseudonymOf(String(at)), ({ partition }) => partitions.add(partition));
  await delay(100);
  const before = usedBytes();
  for (const partition of partitions) Object.assign(await Roster.of(partition), { cards: new Cards() });
  const bytes = before - usedBytes();
  await engine.close();
  return bytes / people;
}

/**
 * Profiles sends while a console lists the newest people every 3 s. No HTTP is involved, so the share is higher than
 * in a hub.
 */
async function share(): Promise<number> {
  await using store = await Concord.open({ dataDir: join(dataDir, "store") });
  const engine = await openEngine({ dataDir, store });
  const options = { engine, store, prefix: "hub/", connectors: BUILT_IN, isOnLoopback: true, logger: SILENT_LOGGER };
  const delivery = await Delivery.open(options);
  await delivery.accounts.put("shop", { type: "sandbox", perSecond: 1e6, perSecondInConversation: 1e6 });
  const send = (index: number): Promise<unknown> =>
    delivery.send([{ account: "shop", to: numberOf(index % people), text: `Your order ${index} has left` }]);
  await inFlight(64, (index) => index < people, send);
  const session = new Session();
  session.connect();
  await session.post("Profiler.enable");
  await session.post("Profiler.start");
  const polling = setInterval(() => void engine.people({ sort: "active", last: true }), 3000);
  await inFlight(64, forSeconds(7), send);
  clearInterval(polling);
  const { nodes } = (await session.post("Profiler.stop")).profile;
  await delivery.close();
  await engine.close();

  const byId = new Map(nodes.map((node) => [node.id, node]));
  const samples = (id: number, isCounted: boolean): number => {
    const { callFrame, hitCount = 0, children = [] } = byId.get(id)!;
    const counts = (isCounted || OWN_CODE.test(callFrame.url)) && callFrame.functionName !== "(idle)";
    return children.reduce((sum, child) => sum + samples(child, counts), counts ? hitCount : 0);
  };
  return (100 * samples(nodes[0]!.id, false)) / samples(nodes[0]!.id, true);
}

console.log(await (name === "memory" ? memory() : share()));
