import { ConcordError } from "../../../common/errors.ts";
import {
  checkedName,
  type Failure,
  findRow,
  type ForPerson,
  isLive,
  type Message,
  messageOf,
  partsOf,
  type Person,
  unknownMessage,
} from "../../history/internal.ts";
import type { Context } from "../context.ts";
import { commitProgress } from "../progress.ts";

export const CANCELLED: Failure = { reason: "cancelled" };
/** The error for a late cancellation. The reason `cancelled` would promise that nothing was sent. */
const CANCELLED_LATE: Failure = {
  reason: "expired",
  code: "cancelled",
  detail: "The campaign was cancelled after an attempt, so the message or a part of it may have arrived",
};
const MAY_HAVE_ARRIVED = "The message or a part of it may have arrived in an earlier attempt";

interface Target {
  readonly id: string;
  /** The account for which the caller has the permission. */
  readonly account: string | undefined;
}

/** Returns when a message may be sent. A `sendAt` in the past means the time at which it was accepted. */
export const dueMsOf = ({ time, sendAt = time }: Message): number => Math.max(Date.parse(time), Date.parse(sendAt));

/** Returns whether a message may have been attempted after the backup from which the store was restored. */
const mayPrecedeRestore = ({ engine }: Context, message: Message): boolean =>
  message.position <= engine.restoredAt && dueMsOf(message) <= Date.now();

/** Returns whether a cancellation has ended a message, which is then never sent again. */
export const isCancellation = (error: Failure | undefined): boolean =>
  error?.reason === CANCELLED.reason || (error?.reason === CANCELLED_LATE.reason && error.code === CANCELLED_LATE.code);

/**
 * Returns the error for a waiting message that fails. It sets `mayHaveArrived` if the person may have received it
 * anyway.
 *
 * @param isAttempted - an earlier attempt may have reached the channel
 */
export function reportOf(context: Context, message: Message, error: Failure, isAttempted: boolean): Failure {
  if (!isAttempted && partsOf(message).length === 0 && !mayPrecedeRestore(context, message)) return error;
  const cause = isCancellation(error) ? CANCELLED_LATE : error;
  return { ...cause, detail: cause.detail ?? MAY_HAVE_ARRIVED, mayHaveArrived: true };
}

/** Cancels messages that have certainly not reached their channel. */
export class Cancels {
  readonly #context: Context;
  readonly #cancel: ForPerson<Target, Message>;

  constructor(context: Context) {
    this.#context = context;
    const routing = { isRepeatable: true };
    this.#cancel = context.engine.runner.defineWrite("cancel", (person, id) => cancel(context, person, id), routing);
  }

  /** @throws ConcordError `CONCORD_CONDITION_FAILED` if it is too late */
  async cancel(name: string, { id, account }: Target): Promise<Message> {
    const { engine } = this.#context;
    return this.#cancel(engine.pseudonymOf(name), { id: checkedName("id", id), account });
  }
}

async function cancel(context: Context, person: Person, { id, account }: Target): Promise<Message> {
  // After a crash, the replay records the messages that may have been attempted.
  const backlog = context.backlogs.of(person.pseudonym);
  await backlog.feed.caughtUp();
  const row = await findRow(person, id);
  if (row === undefined || !isLive(row) || messageOf(row).account !== account) throw unknownMessage(id);
  const message = messageOf(row);
  const recorded = (cancelled: Message): Message => {
    person.withdraw({ type: "cancellation", positions: [row.position] });
    return cancelled;
  };
  if (message.error?.reason === "cancelled") return recorded(message);
  // A send is registered as running before it reads its message, so nothing may be awaited from here to the commit.
  if (context.backlogs.of(person.pseudonym) !== backlog) return cancel(context, person, { id, account });
  const obstacle = obstacleTo(context, person, message);
  if (obstacle !== undefined)
    throw new ConcordError("CONCORD_CONDITION_FAILED", `Cannot cancel the message "${id}": ${obstacle}`);
  return recorded(commitProgress(person, row, { status: "failed", error: CANCELLED }));
}

function obstacleTo(context: Context, person: Person, message: Message): string | undefined {
  const { account, direction, status, position, previewId } = message;
  const { attempts } = context.backlogs.of(person.pseudonym);
  const target = { personId: person.existingKey.id, position };
  const remove = "If its channel can delete messages, delete it with onChannel";
  if (account === undefined || direction !== "out") return "no account sends it. To remove it, delete it";
  if (status === "failed") return "it has failed already. Its error has the reason";
  if (!["accepted", "open", "interrupted"].includes(status)) return `it has been sent. ${remove}`;
  if (partsOf(message).length > 0 || previewId !== undefined) return `a part or a preview has been sent. ${remove}`;
  if (attempts.isRunning(target)) return "it is being sent. If it is still accepted in a moment, try again";
  if (attempts.has(target) || mayPrecedeRestore(context, message))
    return "an earlier attempt may have reached the channel. To stop further attempts, delete the message";
  return undefined;
}
