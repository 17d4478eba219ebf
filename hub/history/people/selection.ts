import { invalidArgument } from "../../../common/errors.ts";
import type { PeopleOptions } from "../model/schema.ts";
import { personTurn } from "../model/turns.ts";
import type { Partition } from "../partition/partition.ts";
import { type Card, cardsOf, LANE } from "./roster.ts";
import { matcherFor } from "./search.ts";

// Selects the first people of a list in one partition.

/** A place in a list. It stays valid when the person who had it moves or is erased. */
interface Place {
  readonly pseudonym: string;
  readonly activeMs?: number;
}

export interface Query extends Pick<PeopleOptions, "search" | "waiting" | "optedOut" | "sort"> {
  readonly partition: number;
  readonly after: Place | undefined;
  readonly limit: number;
  /** See `cardsOf`. */
  readonly waitMs?: number | undefined;
}

export interface Found {
  readonly places: (Place & Pick<Card, "name">)[];
  /** The entries of some people are still being built. */
  readonly isIncomplete: boolean;
}

const byPseudonym = (a: Place, b: Place): number =>
  a.pseudonym < b.pseudonym ? -1 : Number(a.pseudonym > b.pseudonym);
const byActivity = (a: Place, b: Place): number => (b.activeMs ?? 0) - (a.activeMs ?? 0) || byPseudonym(a, b);

export const orderOf = (sort: Query["sort"]): typeof byActivity => (sort === "active" ? byActivity : byPseudonym);

export const cursorOf = ({ pseudonym, activeMs }: Place, sort: Query["sort"]): string =>
  sort === "active" ? `${pseudonym}_${activeMs}` : pseudonym;

export function placeIn(cursor: string | undefined, sort: Query["sort"]): Place | undefined {
  if (cursor === undefined || cursor === "") return undefined;
  const [, pseudonym, activeMs] = /^([0-9a-f]{32})(?:_(-?\d{1,16}))?$/.exec(cursor) ?? [];
  if (pseudonym === undefined || (activeMs === undefined) === (sort === "active"))
    throw invalidArgument("The cursor does not belong to this list. Pass the cursor of the previous page");
  return { pseudonym, activeMs: Number(activeMs ?? 0) };
}

export async function select(partition: Partition, query: Query): Promise<Found> {
  const { search, waiting, optedOut, sort, after, limit, waitMs } = query;
  const matches = search === undefined ? undefined : await matcherFor(search);
  const cards = await cardsOf(partition, waitMs);
  const isIncomplete = (partition.roster?.unchecked.size ?? 0) > 0;
  await personTurn(LANE);
  const order = orderOf(sort);
  let best: Card[] = [];
  // Once enough people have been found, most others are ruled out by one comparison with the last of them.
  let worst: Card | undefined;
  for (const card of cards) {
    if ((worst !== undefined && order(card, worst) > 0) || (after !== undefined && order(card, after) <= 0)) continue;
    if (waiting === !card.isWaiting || optedOut === !card.isOptedOut || matches?.(card.words) === false) continue;
    if (best.push(card) < 2 * limit) continue;
    best = best.sort(order).slice(0, limit);
    worst = best.at(-1);
  }
  const places = best.sort(order).slice(0, limit);
  return { places: places.map(({ pseudonym, name, activeMs }) => ({ pseudonym, name, activeMs })), isIncomplete };
}
