import { ConcordError } from "../../../common/errors.ts";
import type { PersonInfo } from "./schema.ts";

// Hides what a person's token may not see. An item outside its conversations gets the error of one that does not exist.

const INTERNAL = [
  "attributes",
  "heldBy",
  "handoverReason",
  "conversation",
  "waitingIn",
  "lastAgentReply",
  "silentUntil",
];

/** Removes the fields that only staff may see. */
export const withoutInternals = (info: PersonInfo): PersonInfo =>
  Object.fromEntries(Object.entries(info).filter(([field]) => !INTERNAL.includes(field))) as PersonInfo;

export const unknownMessage = (id: string): ConcordError =>
  new ConcordError(
    "CONCORD_NOT_FOUND",
    `The message "${id}" is not in this person's history. Check the id and the person`,
  );

export const unknownFile = (id: string): ConcordError =>
  new ConcordError(
    "CONCORD_NOT_FOUND",
    `The file "${id.slice(0, 256)}" is not in this person's history. Upload it first`,
  );

export const conversationDenial = (conversation: string): ConcordError =>
  new ConcordError(
    "CONCORD_PERMISSION_DENIED",
    `The person's token does not reach the conversation ${JSON.stringify(conversation.slice(0, 256))}. Use one that it names`,
  );
