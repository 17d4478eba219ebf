import { previewOf } from "../history/client/describe.ts";
import type { Message } from "../history/model/schema.ts";
import { withoutMarkdown } from "../message-text/message-text.tsx";
import { isOutgoing, readable } from "./text.ts";

const PREVIEW_SOURCE_LENGTH = 2000;

/**
 * Returns the format in which the customer saw a message. A customer's messages stay plain text, because Markdown could
 * disguise a link.
 */
export const formatOf = (message: Message): string | undefined => (isOutgoing(message) ? message.format : undefined);

/** Returns a message as plain text, for previews and quotes. Only its beginning is needed. */
export const plain = (message: Message): Message =>
  formatOf(message) === "markdown" && message.text !== undefined
    ? { ...message, text: withoutMarkdown(message.text.slice(0, PREVIEW_SOURCE_LENGTH)) }
    : message;

/** Describes a message in one line. */
export const summary = (message: Message): string => readable(previewOf(plain(message)));
