import { type Static, Type } from "typebox";
import type { Delivery } from "../../delivery/delivery.ts";
import type { Engine } from "../../history/engine.ts";
import { LIMITS } from "../../history/limits.ts";
import { count, type Page, type PageOptions, Status as HistoryStatus } from "../../history/schema.ts";

export type Managed = Pick<Delivery, "accounts" | "endpoints">;

export const Status = Type.Object({
  ...HistoryStatus.properties,
  queuedMessages: count("Messages that wait for a channel."),
  queuedEvents: count("Events that wait for an endpoint."),
  failedEvents: count("Events that were set aside."),
  accountProblems: Type.Array(Type.String(), { description: "Accounts that are not active, or have a problem." }),
  endpointProblems: Type.Array(Type.String(), { description: "Endpoints that are not active, or have a problem." }),
});

export async function hubStatus(engine: Engine, delivery: Managed): Promise<Static<typeof Status>> {
  const [accounts, endpoints] = await Promise.all([listAll(delivery.accounts), listAll(delivery.endpoints)]);
  const namesWithProblems = (all: readonly { name: string; state: string; problem?: string }[]): string[] =>
    all.filter(({ state, problem }) => state !== "active" || problem !== undefined).map(({ name }) => name);
  return {
    ...engine.status(),
    queuedMessages: accounts.reduce((sum, { waiting }) => sum + waiting, 0),
    queuedEvents: endpoints.reduce((sum, { waiting }) => sum + waiting, 0),
    failedEvents: endpoints.reduce((sum, { failed }) => sum + failed, 0),
    accountProblems: namesWithProblems(accounts),
    endpointProblems: namesWithProblems(endpoints),
  };
}

export async function listAll<Item>(source: { list(options: PageOptions): Promise<Page<Item>> }): Promise<Item[]> {
  const items: Item[] = [];
  let cursor: string | undefined;
  do {
    const page = await source.list({ limit: LIMITS.pageItems, cursor });
    items.push(...page.items);
    cursor = page.cursor;
  } while (cursor !== undefined);
  return items;
}
