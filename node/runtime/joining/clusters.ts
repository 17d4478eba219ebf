import type { Card } from "../../codec/card.ts";
import type { Environment } from "../environment.ts";
import { HEARD_MS } from "./contacts.ts";
import { hasLeader, type KnownCluster } from "./rules/rivals.ts";

/** A cluster that has had no leader for this long has stopped serving. */
const INTERRUPTION_MS = 60_000;

/** Tracks since when each cluster that a replica hears of has been without a leader. */
export class ClusterTracker {
  readonly #environment: Pick<Environment, "now">;
  readonly #times = new Map<string, { readonly ledAt: number; readonly heardAt: number }>();

  constructor(environment: Pick<Environment, "now">) {
    this.#environment = environment;
  }

  record(card: Card): void {
    const now = this.#environment.now();
    for (const [id, { heardAt }] of this.#times) if (heardAt <= now - HEARD_MS) this.#times.delete(id);
    if (!canHaveData(card)) return;
    // A member that is still starting may complete a majority.
    const ledAt = hasLeader(card) || card.stage !== undefined ? now : (this.#times.get(card.clusterId)?.ledAt ?? now);
    this.#times.set(card.clusterId, { ledAt, heardAt: now });
  }

  /** Groups the cards by cluster, and leaves out the clusters that are stopping. */
  of(heard: readonly Card[]): KnownCluster[] {
    return [...this.#times].flatMap(([id, { ledAt, heardAt }]) => {
      const cards = heard.filter((card) => card.clusterId === id && canHaveData(card));
      const isGone = cards.length === 0 || cards.some(({ supersededBy }) => supersededBy !== undefined);
      return isGone ? [] : { id, cards, leaderlessMs: heardAt - ledAt };
    });
  }
}

const canHaveData = ({ clusterId, isFounding }: Card): boolean => clusterId !== "" && !isFounding;

/**
 * Tracks an upper bound on the age of a member's cluster, and a lower bound on how long it has served. Members exchange
 * durations, so clocks are never compared. The durations are lost if all members restart at once. After that, the
 * cluster neither yields to another cluster nor makes one yield.
 */
export class Seniority {
  readonly #environment: Pick<Environment, "now" | "wallTime">;
  /** The earliest time at which the cluster can have been founded, by both clocks. */
  #founding: { readonly clusterId: string; readonly at: number; readonly wallAt: number } | undefined;
  #servingSince = Infinity;
  #ledAt: number;

  constructor(environment: Pick<Environment, "now" | "wallTime">) {
    this.#environment = environment;
    this.#ledAt = environment.now();
  }

  /** Returns the durations for the card of a member of `clusterId`. */
  durations(clusterId: string): Pick<Card, "ageMs" | "servingMs"> {
    const isServing = this.#servingSince < Infinity && !this.#isInterrupted;
    return {
      ageMs: this.#ageMs(clusterId),
      servingMs: isServing ? Math.floor(this.#environment.now() - this.#servingSince) : undefined,
    };
  }

  /** Records that the cluster was founded empty, at most `ageMs` ago. */
  founded(clusterId: string, ageMs: number): void {
    if (ageMs >= (this.#ageMs(clusterId) ?? Infinity)) return;
    this.#founding = { clusterId, at: this.#environment.now() - ageMs, wallAt: this.#environment.wallTime() - ageMs };
  }

  /** Records that the cluster has a leader now. */
  led(): void {
    const now = this.#environment.now();
    this.#servingSince = this.#isInterrupted ? now : Math.min(this.#servingSince, now);
    this.#ledAt = now;
  }

  /** Records how long the cluster has served, as reported by another member. */
  served(servingMs: number): void {
    if (this.#isInterrupted) this.#servingSince = Infinity;
    this.#servingSince = Math.min(this.#servingSince, this.#environment.now() - servingMs);
  }

  get #isInterrupted(): boolean {
    return this.#environment.now() > this.#ledAt + INTERRUPTION_MS;
  }

  /** The monotonic clock stands still while a machine is suspended, and the wall clock can be set back. */
  #ageMs(clusterId: string): number | undefined {
    if (this.#founding?.clusterId !== clusterId) return undefined;
    const { at, wallAt } = this.#founding;
    return Math.ceil(Math.max(this.#environment.now() - at, this.#environment.wallTime() - wallAt));
  }
}
