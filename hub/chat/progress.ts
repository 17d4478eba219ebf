import type { ChatMessage } from "../client/chat.ts";
import { isTurnReply } from "../history/model/author.ts";
import type { ConversationInfo } from "../history/model/schema.ts";

/** The state of the answer at the end of a conversation. */
export interface Progress {
  readonly state: "pending" | "done" | "failed";
  /** The last message, if it is an answer. */
  readonly answer?: ChatMessage | undefined;
  /** The number of the change that has asked for the answer, or 0 if that is not stored yet. */
  readonly askedAt: number;
}

/** Tells from stored facts whether an answer is still to come, so that every device agrees, also after a reload. */
export function progressOf(messages: readonly ChatMessage[], details: ConversationInfo | undefined): Progress {
  const last = messages.at(-1);
  const question = messages.findLast(({ role }) => role === "user");
  const askedAt = question?.asked ?? question?.position ?? last?.position ?? 0;
  const answer = last === question ? undefined : last;
  const is = (state: Progress["state"]): Progress => ({ state, answer, askedAt });
  if (last === undefined) return is("done");
  if (askedAt === 0) return is("pending");
  if (answer?.status === "open") return is("pending");
  // A bot that has crashed starts its interrupted answer again.
  const isUnfinished = answer === undefined || (answer.status === "interrupted" && isTurnReply(answer.id));
  if (!isUnfinished || answer?.stopped === true || askedAt <= (details?.stopped ?? 0)) return is("done");
  return is(askedAt <= (details?.failed ?? 0) ? "failed" : "pending");
}
