import { ignore } from "../../../common/concurrency.ts";
import { type Message, messageOf, newestRows, type Person } from "../../history/internal.ts";
import type { ActiveAccount } from "../accounts/accounts.ts";
import type { Context } from "../context.ts";

const TYPING_MS = 5000;
/** Bounds the search in a conversation to which the person has not written for long. */
const SEARCH_ROWS = 1000;

export async function lastReceived(person: Person, conversation: string): Promise<Message | undefined> {
  let searched = 0;
  for await (const row of newestRows(person, person.tail.changed, conversation)) {
    const message = row.status === "received" ? messageOf(row) : undefined;
    if (message !== undefined && message.reaction === undefined) return message;
    if ((searched += 1) === SEARCH_ROWS) break;
  }
  return undefined;
}

/** Shows typing. It is a hint, so a failure of the channel is not an error. */
export async function callTyping(
  { http, signal }: Context,
  account: ActiveAccount,
  address: string,
  last: Message | undefined,
): Promise<void> {
  const exchange = account.connector.typing?.(address, last, account);
  if (exchange === undefined) return;
  await http
    .run(exchange, { account, signal: AbortSignal.any([signal, AbortSignal.timeout(TYPING_MS)]) })
    .catch(ignore);
}
