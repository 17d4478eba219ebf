import type { PersonKey } from "../../history/internal.ts";

// The id of a reply names the changes that its turn covers. So the history itself records which messages have been
// answered, in the same write as the answer (ADR 35).

/** The numbers of a turn's first and last change. */
export interface Span {
  readonly first: number;
  readonly last: number;
}

const REPLY_ID = /^re_(\d+)_(\d+)_\w+-/;

/** Returns what the ids of a turn's replies start with. The digest keeps a person's token from taking one of them. */
export const replyPrefix = (key: PersonKey, endpoint: string, { first, last }: Span): string =>
  `re_${first}_${last}_${key.hash(`reply ${endpoint} ${first} ${last}`).replaceAll("-", "_")}-`;

/** Returns the span in the id of a reply, whichever endpoint has written it. */
export function spanIn(id: string): Span | undefined {
  const [, first, last] = REPLY_ID.exec(id) ?? [];
  return first === undefined ? undefined : { first: Number(first), last: Number(last) };
}

export const covers = ({ first, last }: Span, change: number): boolean => first <= change && change <= last;
