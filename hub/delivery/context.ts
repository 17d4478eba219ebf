import type { KeyValueStore } from "../../node/client/store/store.ts";
import type { Logger } from "../../common/observability/log.ts";
import { type Engine, type ForPerson, isLive, type Person, type Row, rowAt, rowInMemory } from "../history/internal.ts";
import type { Accounts } from "./accounts/accounts.ts";
import type { CampaignStates } from "./registry/campaign-states.ts";
import type { Task } from "./queue/backlog.ts";
import type { Backlogs } from "./queue/backlogs.ts";
import type { AddressResolver } from "./accounts/address-resolver.ts";
import type { HttpClient } from "./http/http-client.ts";
import type { Queues } from "./queue/queues.ts";
import type { Capacity } from "./queue/capacity.ts";
import type { Refusals } from "./refusals.ts";
import type { Times } from "./times.ts";

/** The components that the delivery code shares. */
export interface Context {
  readonly engine: Engine;
  readonly store: KeyValueStore;
  /** Every key of the delivery in the store starts with this. */
  readonly prefix: string;
  readonly backlogs: Backlogs;
  readonly queues: Queues;
  readonly capacity: Capacity;
  readonly refusals: Refusals;
  readonly accounts: Accounts;
  readonly campaigns: CampaignStates;
  readonly resolver: AddressResolver;
  readonly http: HttpClient;
  readonly logger: Logger;
  readonly times: Times;
  /** Runs `rowFor` at the hub that owns the person. */
  readonly findRow: ForPerson<Pointer, Pick<Row, "status" | "json"> | undefined>;
  /** Resolves when the hubs have saved the rows that result from the changes so far. */
  readonly checkpointAll: () => Promise<unknown>;
  /** Aborts the calls that are still running when the grace period of a shutdown has passed. */
  readonly signal: AbortSignal;
}

export type Pointer = Pick<Task, "personId" | "position">;

/** Returns the fields of a task that locate its message. The rest need not travel to another hub. */
export const pointerTo = ({ personId, position }: Pointer): Pointer => ({ personId, position });

/** Returns the message that a task points to, or undefined if it was deleted or its person erased. */
export async function rowFor(person: Person, { personId, position }: Pointer): Promise<Row | undefined> {
  if (person.key?.id !== personId) return undefined;
  const row = rowInMemory(person, position) ?? (await rowAt(person, position));
  return row !== undefined && isLive(row) ? row : undefined;
}

/** Encodes a time for a key, so that the newest row sorts first. */
export const newestFirst = (timeMs: number): string => String(10 ** 14 - timeMs).padStart(15, "0");
