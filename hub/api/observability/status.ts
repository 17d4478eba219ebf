import { setTimeout as sleep } from "node:timers/promises";
import { gathered } from "../../cluster/hubs.ts";
import type { Delivery } from "../../delivery/delivery.ts";
import type { Scope } from "../../delivery/registry/registry.ts";
import type { AccountInfo, EndpointInfo } from "../../delivery/schema.ts";
import { OTHER_HUBS_MS } from "../../delivery/times.ts";
import type { Engine } from "../../history/engine.ts";
import { LIMITS } from "../../history/model/limits.ts";
import type { Page, PageOptions } from "../../history/model/schema.ts";
import type { Status } from "../../delivery/status-schema.ts";

export { Status } from "../../delivery/status-schema.ts";

// Collects the state of the hubs and their queues for `GET /v1/status` and for the metrics.

/** How long to wait for the state of the queues. Prometheus abandons a scrape after 10 seconds. */
const HEALTH_MS = 5000;

export interface DeliveryHealth {
  readonly accounts: readonly AccountInfo[];
  readonly endpoints: readonly EndpointInfo[];
  readonly problem?: string | undefined;
}

/** Reads the state of all queues. It never rejects or hangs, because monitoring is needed most during a failure. */
export async function healthOf(delivery: Delivery, scope: Scope): Promise<DeliveryHealth> {
  const failed = (problem: string): DeliveryHealth => ({ accounts: [], endpoints: [], problem });
  const lists = Promise.all([listAll(delivery.accounts, scope), listAll(delivery.endpoints, scope)]);
  return Promise.race([
    lists.then(([accounts, endpoints]) => ({ accounts, endpoints, problem: delivery.problem })),
    sleep(HEALTH_MS, failed("The queues are more than 5 seconds behind the journal. Check the load"), { ref: false }),
  ]).catch((error: unknown) => failed((error as Error).message));
}

/** The numbers that each hub counts for itself. */
const SUMMED = [
  "failedPartitions",
  "waitingPeople",
  "waitingMessages",
  "journalBytes",
  "cachedPeople",
  "followers",
  "ownedPartitions",
] as const;

/** Returns a function that describes all hubs together. A hub that does not respond is left out of the numbers. */
export function statusOfAll(engine: Engine, delivery: Delivery): () => Promise<Status> {
  const atEach = engine.hubs.atEach("status", () =>
    Promise.resolve({ ...engine.status(), hubs: [], problem: delivery.problem }),
  );
  return async () => {
    const [health, all] = await Promise.all([
      healthOf(delivery, "all hubs"),
      gathered(atEach(undefined), OTHER_HUBS_MS),
    ]);
    const { accounts, endpoints, problem = all.find((each) => each.problem !== undefined)?.problem } = health;
    return {
      ...engine.status(),
      ...Object.fromEntries(SUMMED.map((field) => [field, all.reduce((sum, each) => sum + each[field], 0)])),
      flushFailing: all.some(({ flushFailing }) => flushFailing),
      damagedFiles: all.flatMap(({ damagedFiles }) => damagedFiles),
      queuedMessages: accounts.reduce((sum, { waiting }) => sum + waiting, 0),
      queuedEvents: endpoints.reduce((sum, { waiting }) => sum + waiting, 0),
      failedEvents: endpoints.reduce((sum, { failed }) => sum + failed, 0),
      accountProblems: namesWithProblems(accounts),
      endpointProblems: namesWithProblems(endpoints),
      ...(problem === undefined ? {} : { deliveryProblem: problem }),
    };
  };
}

const namesWithProblems = (all: readonly (AccountInfo | EndpointInfo)[]): string[] =>
  all.filter(({ state, problem }) => state !== "active" || problem !== undefined).map(({ name }) => name);

async function listAll<Item>(
  source: { list(options: PageOptions, scope: Scope): Promise<Page<Item>> },
  scope: Scope,
): Promise<Item[]> {
  const items: Item[] = [];
  let cursor: string | undefined;
  do {
    const page = await source.list({ limit: LIMITS.pageItems, cursor }, scope);
    items.push(...page.items);
    cursor = page.cursor;
  } while (cursor !== undefined);
  return items;
}
