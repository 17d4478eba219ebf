import type { Message, PersonKey } from "../history/internal.ts";

// A reference travels with a message to the channel, and comes back in its receipts. It reveals no name or address.

export interface Reference {
  readonly pseudonym: string;
  readonly position: number;
  /** The text without `round`. */
  readonly text: string;
  /** See `roundOf`. */
  readonly round: string;
}

/**
 * Returns the reference of a message. Its digest ties it to one history, because positions restart after an erasure.
 */
export const referenceTo = (key: PersonKey, pseudonym: string, position: number): string =>
  `${pseudonym}.${position}.${key.hash(`reference ${position}`)}`;

/** Returns the suffix of a reference that distinguishes the retries of a campaign message by their expiry times. */
export const roundOf = ({ campaign, expires = "" }: Message): string =>
  campaign === undefined ? "" : `.${Date.parse(expires) || 0}`;

/** Parses a reference. Returns undefined for data that another application has attached. */
export function parseReference(given = ""): Reference | undefined {
  const [, text, pseudonym = "", position, round = ""] =
    /^(([0-9a-f]{32})\.(\d{1,16})\.[\w-]{20})(\.\d+)?$/.exec(given) ?? [];
  return text === undefined ? undefined : { pseudonym, position: Number(position), text, round };
}
