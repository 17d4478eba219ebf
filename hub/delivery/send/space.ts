import { ConcordError } from "../../../common/errors.ts";
import type { Person } from "../../history/internal.ts";
import type { Context } from "../context.ts";
import type { Queue } from "../queue/queue.ts";
import { DELIVERY_LIMITS } from "../schema.ts";

// Rejects a message for which an account's queue or shelves have no space.

export const queueOf = ({ queues }: Context, account: string): Queue => queues.get(`send/${account}`);

export function checkQueue(context: Context, account: string, { key }: Person, earlier: number): void {
  const queue = queueOf(context, account);
  const { waitingInConversation, waitingForAccount } = DELIVERY_LIMITS;
  const full = (what: string, limit: number): ConcordError =>
    new ConcordError("CONCORD_TOO_MANY_REQUESTS", `At most ${limit} messages can wait ${what}. Try again later`);
  if (queue.sizeOf(key?.id ?? "") + earlier >= waitingInConversation)
    throw full("in a conversation", waitingInConversation);
  if (queue.size + earlier >= context.engine.hubs.shareOf(waitingForAccount))
    throw full(`for the account "${account}"`, waitingForAccount);
  if (context.capacity.isFull(queue))
    throw new ConcordError(
      "CONCORD_TOO_MANY_REQUESTS",
      `${queue.size} messages wait for the account "${account}", and the hub has no space for more. Try again later`,
    );
}

export function checkShelves({ capacity, engine }: Context, account: string, earlier: number): void {
  const isAtLimit = capacity.parkedFor(account) + earlier >= engine.hubs.shareOf(DELIVERY_LIMITS.parkedForAccount);
  if (!isAtLimit && capacity.mayPark(account)) return;
  const cause = isAtLimit
    ? `an account can have at most ${DELIVERY_LIMITS.parkedForAccount}`
    : "the store has no space for more";
  throw new ConcordError(
    "CONCORD_TOO_MANY_REQUESTS",
    `Too many messages of the account "${account}" are scheduled or in campaigns: ${cause}. Cancel some, or try again later`,
  );
}
