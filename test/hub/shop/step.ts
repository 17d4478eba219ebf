import type { Shop } from "./shop.ts";
import type { Channel, Human } from "./world.ts";

/** One thing that happens. It is plain data, and keeps its meaning when other steps are removed. */
export interface Step {
  readonly event: string;
  readonly human: Human;
  readonly channel: Channel;
  /** Selects among the variants of the event, and among the things that it can apply to. */
  readonly choice: number;
  /** The hub is killed this many milliseconds after the step's first request has begun. */
  readonly killAfterMs?: number;
}

/** Returns what has happened, or undefined if the event is impossible in this state. */
export type Event = (shop: Shop, step: Step) => Promise<string | undefined> | string | undefined;

/** Events by name, each with its relative frequency. */
export type Events = Readonly<Record<string, readonly [weight: number, event: Event]>>;

export const chosen = <Item>(items: readonly Item[], { choice }: Step): Item | undefined =>
  items[choice % items.length];
