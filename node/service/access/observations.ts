import type { Access } from "../../machine/access/accesses.ts";
import { BoundedMap } from "./bounded-map.ts";

const KINDS_MAX = 1_000;

/** Requests of one kind that worked, but would be refused with auth on. */
export interface Observation {
  /** Empty without a valid credential. */
  readonly user: string;
  readonly address: string;
  readonly operation: Access["type"] | "login";
  readonly count: number;
  /** Of the last one, unix ms. */
  readonly lastMs: number;
}

/** What this member has refused since its start, and what it would have refused while auth was observed. */
export class Observations {
  readonly counts = { denied: 0, wouldDeny: 0 };
  readonly #seen = new BoundedMap<string, Observation>(KINDS_MAX);

  wouldDeny(user: string, address: string, operation: Observation["operation"]): void {
    const key = `${operation} ${address} ${user}`;
    const count = (this.#seen.get(key)?.count ?? 0) + 1;
    this.#seen.set(key, { user, address, operation, count, lastMs: Date.now() });
    this.counts.wouldDeny += 1;
  }

  /** The most recent first. */
  list(): readonly Observation[] {
    return [...this.#seen.values()].reverse();
  }
}
