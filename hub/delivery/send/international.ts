import { isLive, type Message, messageOf, newestRows, type Person, type Row } from "../../history/internal.ts";
import type { ActiveAccount } from "../accounts/accounts.ts";

const SEARCH_ROWS = 50;

/** Returns whether an address is a phone number for a channel that needs to know its country code. */
export const isNumber = ({ connector }: ActiveAccount, address: string): boolean =>
  connector.isInternational?.(`+${address}`) === true;

/** The last search that found nothing. The next one needs only the messages that have been added since. */
const SEARCHED = new WeakMap<Person, { readonly address: string; upTo: number }>();

/**
 * Returns whether the channel has reported this number, or an earlier message had it with its country code. The caller
 * holds the person's lock.
 */
export async function wasInternational(person: Person, address: string): Promise<boolean> {
  const { changed } = person.tail;
  const showsIt = (row: Row): boolean => {
    const message = messageOf(row);
    // Only the messages that the hub sends have `expires`.
    return message.address === address && (message.international === true || message.expires === undefined);
  };
  const added = addedSinceSearch(person, address);
  if (added === undefined) {
    let searched = 0;
    for await (const row of newestRows(person, changed)) {
      if (showsIt(row)) return true;
      if ((searched += 1) === SEARCH_ROWS) break;
    }
  } else if (added.some(showsIt)) return true;
  SEARCHED.set(person, { address, upTo: changed });
  return false;
}

/** Extends the last search over a message accepted right after it, if that message has no country code either. */
export function noteAccepted(person: Person, { position, address, international, expires }: Message): void {
  const last = SEARCHED.get(person);
  if (last?.upTo === position - 1 && last.address === address && international !== true && expires !== undefined)
    last.upTo = position;
}

/** Returns the messages added since the last search, or undefined if there are many or some have been flushed. */
function addedSinceSearch(person: Person, address: string): Row[] | undefined {
  const last = SEARCHED.get(person);
  const { tail, files } = person;
  if (last?.address !== address) return undefined;
  if (tail.lastPosition <= last.upTo) return [];
  if (tail.changed - last.upTo > SEARCH_ROWS || (files.at(-1)?.last ?? 0) > last.upTo) return undefined;
  const rows: Row[] = [];
  for (let position = last.upTo + 1; position <= tail.changed; position += 1) {
    const row = tail.rows.get(position);
    if (row !== undefined && isLive(row)) rows.push(row);
  }
  return rows;
}
