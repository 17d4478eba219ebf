import type { Message } from "../schema.ts";

// A message's `recordFailure` is stored as a property of its metadata, because that is where the messages that
// earlier releases stored have it.

const MARK = "concordChat";

export const withFailureMark = (metadata: Message["metadata"]): Record<string, unknown> => ({
  ...metadata,
  [MARK]: true,
});

/** Returns whether a message has asked for a failure of its answer to be recorded. */
export const hasFailureMark = ({ metadata }: Message): boolean => metadata?.[MARK] === true;
