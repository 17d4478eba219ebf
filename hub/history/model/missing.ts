import { ConcordError } from "../../../common/errors.ts";

// Errors for items that do not exist in a history, or that a token limited to some conversations may not see.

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
