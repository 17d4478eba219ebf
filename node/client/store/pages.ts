import { ConcordError } from "../../contract/errors.ts";
import type { PagedReply } from "../../contract/wire/query-types.ts";

/** The cursor to begin with. */
export const FIRST_PAGE: Uint8Array = new Uint8Array(0);

/** Asks for one page after the other, up to the last. */
export async function* pages<T extends { readonly reply: PagedReply }>(
  requestFor: (cursor: Uint8Array) => Promise<T>,
): AsyncGenerator<T, undefined> {
  let cursor: Uint8Array | undefined = FIRST_PAGE;
  while (cursor !== undefined) {
    const page: T = await requestFor(cursor);
    yield page;
    cursor = page.reply.cursor;
  }
  return undefined;
}

/**
 * The error of a write that stopped between its pages. The outcome `failed` promises that nothing was changed, so it
 * cannot stand after the first page. Not even if that page counted no rows: its first answer may have been lost.
 *
 * @param changed - rows that the answers so far have counted; undefined before the first answer
 * @param advice - how to finish the work, as a sentence
 */
export function interrupted(error: unknown, changed: number | undefined, advice: string): unknown {
  if (!ConcordError.is(error) || (changed === undefined && error.outcome !== "unknown")) return error;
  const message = `${error.message}. Keys known to be changed so far: ${changed ?? 0}. ${advice}`;
  return new ConcordError("CONCORD_OUTCOME_UNKNOWN", message, { cause: error });
}
