import type { PersonKey } from "../history/internal.ts";

// A reference travels with a message to the channel, and comes back in its receipts. It reveals no name or address.

export interface Reference {
  readonly pseudonym: string;
  readonly position: number;
  readonly text: string;
}

/**
 * Returns the reference of a message. Its digest ties it to one history, because positions restart after an erasure.
 */
export const referenceTo = (key: PersonKey, pseudonym: string, position: number): string =>
  `${pseudonym}.${position}.${key.hash(`reference ${position}`)}`;

/** Parses a reference. Returns undefined for data that another application has attached. */
export function parseReference(text = ""): Reference | undefined {
  const [, pseudonym, position] = /^([0-9a-f]{32})\.(\d{1,16})\.[\w-]{20}$/.exec(text) ?? [];
  return pseudonym === undefined ? undefined : { pseudonym, position: Number(position), text };
}
