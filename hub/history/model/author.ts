import type { Message } from "./schema.ts";

// Says who wrote a message, from the facts that are stored with it (ADR 57). It runs in browsers too.

export type Author = "customer" | "agent" | "bot" | "automatic" | "unknown";

/** The fields that `authorOf` reads. */
export const AUTHOR_FIELDS = [
  ...(["id", "time", "direction", "role", "sender", "postedBy", "automatic"] as const),
  ...(["bulk", "campaign", "sendAt", "transactional"] as const),
];
type Facts = Pick<Message, (typeof AUTHOR_FIELDS)[number]>;

/** Matches the ids that `replyId` gives to the replies of turns, and captures the fallback slot. */
const TURN_REPLY = /^re_\d+_\d+_(fallback_)?/;

export const isTurnReply = (id: string): boolean => TURN_REPLY.test(id);

/** Returns whether a message is the text with which the hub has given up on a turn. */
export const isFallback = (id: string): boolean => TURN_REPLY.exec(id)?.[1] !== undefined;

/** Returns whether a message was sent in bulk or on a schedule, and so not in response to anything. */
export const isPlanned = ({ bulk, campaign, time, sendAt = time }: Facts): boolean =>
  bulk === true || campaign !== undefined || sendAt > time;

/** @param message - as it is stored, without the role that readers get for its direction */
export function authorOf(message: Facts): Author {
  const { id, direction, role, sender, postedBy, automatic, transactional } = message;
  if (postedBy !== undefined) return postedBy === "human" ? "agent" : automatic === true ? "automatic" : "bot";
  if (direction === undefined ? role === "user" : direction === "in") return "customer";
  if (direction === undefined && role !== "assistant") return role === "system" ? "automatic" : "unknown";
  if (isFallback(id) || transactional === true || isPlanned(message)) return "automatic";
  if (isTurnReply(id)) return "bot";
  if (sender !== undefined) return "agent";
  // In a web chat, every reply has this role.
  return direction === "out" && role === "assistant" ? "bot" : "unknown";
}
