import type { Message, MessageChunk, MessagePart } from "../schema.ts";
import { isFinished } from "./chunks.ts";

// An answer can end with calls that wait for its person, whose next message decides them (ADR 80). It runs in browsers too.

/** The data part in which a page sends its decisions, as chunks. */
export const DECISION = "data-concord-decision";
const BUTTON = /^concord:(approve|deny):(\d+)$/;

/** Names the answer by its position, because a button's press has no `replyTo` on some channels. */
export const buttonId = (verb: "approve" | "deny", position: number): string => `concord:${verb}:${position}`;

export const isDecision = ({ choice = "", parts = [] }: Pick<Message, "choice" | "parts">): boolean =>
  BUTTON.test(choice) || parts.some(({ type }) => type === DECISION);

/** Returns the position of the answer whose button a message has pressed. */
export function pressedAt({ choice = "" }: Message): number | undefined {
  const position = BUTTON.exec(choice)?.[2];
  return position === undefined ? position : Number(position);
}

export const isWaiting = ({ waitsFor, decidedAt }: MessagePart): boolean =>
  waitsFor !== undefined && decidedAt === undefined;

/** Returns whether a call has been approved, and nobody has begun to run it. */
export const isApproved = (part: MessagePart): boolean =>
  part.decidedAt !== undefined && part.approval?.approved === true && part.started !== true && !isFinished(part);

/**
 * Returns the chunk that settles a waiting call. It takes from the person only what they may decide, so a page can
 * neither change an input nor supply the result of the bot's own tool.
 */
export function decisionOf(part: MessagePart, { choice = "", parts = [] }: Message): MessageChunk {
  const { toolCallId = "", approval } = part;
  const data = parts.find(({ type }) => type === DECISION)?.["data"];
  const chunks = Array.isArray(data) ? data.map((each) => Object(each) as MessageChunk) : [];
  if (part.waitsFor === "approval") {
    const { approved, reason } = chunks.find(({ approvalId }) => approvalId === approval?.id) ?? ({} as MessageChunk);
    return {
      type: "tool-approval-response",
      approvalId: approval?.id ?? "",
      approved: approved === true || BUTTON.exec(choice)?.[1] === "approve",
      ...(typeof reason === "string" && { reason }),
    };
  }
  const { type, output = null, errorText } = chunks.find((each) => each.toolCallId === toolCallId) ?? { type: "" };
  if (type === "tool-output-available") return { type, toolCallId, output };
  const problem = typeof errorText === "string" ? errorText : "The page has not run the tool";
  return { type: "tool-output-error", toolCallId, errorText: problem };
}
