import { setTimeout as sleep } from "node:timers/promises";
import { type Static, Type } from "typebox";
import type { Delivery } from "../../delivery/delivery.ts";
import type { AccountInfo, EndpointInfo } from "../../delivery/schema.ts";
import type { Engine } from "../../history/engine.ts";
import { LIMITS } from "../../history/limits.ts";
import { count, optional, type Page, type PageOptions, Status as HistoryStatus, text } from "../../history/schema.ts";

/** Shorter than the 10 seconds after which Prometheus abandons a scrape. */
const HEALTH_MS = 5000;

export const Status = Type.Object({
  ...HistoryStatus.properties,
  queuedMessages: count("Messages that wait for a channel."),
  queuedEvents: count("Events that wait for an endpoint."),
  failedEvents: count("Events that were set aside."),
  accountProblems: Type.Array(Type.String(), { description: "Accounts that are not active, or have a problem." }),
  endpointProblems: Type.Array(Type.String(), { description: "Endpoints that are not active, or have a problem." }),
  deliveryProblem: optional(text("Why the queues cannot be read or saved. The numbers above may be incomplete.")),
});

export interface DeliveryHealth {
  readonly accounts: readonly AccountInfo[];
  readonly endpoints: readonly EndpointInfo[];
  readonly problem?: string | undefined;
}

/** Never rejects or hangs, because monitoring is needed most when the journal or the store has failed. */
export async function healthOf(delivery: Delivery): Promise<DeliveryHealth> {
  const failed = (problem: string): DeliveryHealth => ({ accounts: [], endpoints: [], problem });
  const lists = Promise.all([listAll(delivery.accounts), listAll(delivery.endpoints)]);
  return Promise.race([
    lists.then(([accounts, endpoints]) => ({ accounts, endpoints, problem: delivery.problem })),
    sleep(HEALTH_MS, failed("The queues are more than 5 seconds behind the journal. Check the load"), { ref: false }),
  ]).catch((error: unknown) => failed((error as Error).message));
}

export async function hubStatus(engine: Engine, delivery: Delivery): Promise<Static<typeof Status>> {
  const { accounts, endpoints, problem } = await healthOf(delivery);
  return {
    ...engine.status(),
    queuedMessages: accounts.reduce((sum, { waiting }) => sum + waiting, 0),
    queuedEvents: endpoints.reduce((sum, { waiting }) => sum + waiting, 0),
    failedEvents: endpoints.reduce((sum, { failed }) => sum + failed, 0),
    accountProblems: namesWithProblems(accounts),
    endpointProblems: namesWithProblems(endpoints),
    ...(problem === undefined ? {} : { deliveryProblem: problem }),
  };
}

const namesWithProblems = (all: readonly (AccountInfo | EndpointInfo)[]): string[] =>
  all.filter(({ state, problem }) => state !== "active" || problem !== undefined).map(({ name }) => name);

async function listAll<Item>(source: { list(options: PageOptions): Promise<Page<Item>> }): Promise<Item[]> {
  const items: Item[] = [];
  let cursor: string | undefined;
  do {
    const page = await source.list({ limit: LIMITS.pageItems, cursor });
    items.push(...page.items);
    cursor = page.cursor;
  } while (cursor !== undefined);
  return items;
}
