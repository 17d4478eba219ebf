import { setTimeout as sleep } from "node:timers/promises";
import { ConcordError, type ErrorCode } from "../../../common/errors.ts";
import type { Backend } from "../model/backend.ts";
import type { ListOptions, Message, MessagePage } from "../model/schema.ts";

/** The history that an import writes to. */
export interface Target {
  readonly backend: Backend;
  readonly person: string;
}

export const hasCode = (error: unknown, ...codes: ErrorCode[]): error is ConcordError =>
  ConcordError.is(error) && codes.includes(error.code);
export const isBadInput = (error: unknown): error is ConcordError =>
  hasCode(error, "CONCORD_INVALID_ARGUMENT", "CONCORD_REQUEST_TOO_LARGE", "CONCORD_NOT_FOUND");

/**
 * Retries a request while the hub is busy. An import easily reaches a rate limit, so it waits longer than a client does
 * by itself.
 */
export async function withBackoff<Result>(request: () => Promise<Result>): Promise<Result> {
  for (let pauseMs = 250; ; pauseMs *= 2) {
    try {
      return await request();
    } catch (error) {
      if (pauseMs > 64_000 || !hasCode(error, "CONCORD_TOO_MANY_REQUESTS", "CONCORD_UNHEALTHY")) throw error;
      await sleep(pauseMs);
    }
  }
}

/**
 * Returns the message with an id, even if it was deleted. Reads omit deleted messages, so this sends an append, which
 * returns them in every hub version. If the id is new, the append stores nothing, because its attachment does not
 * exist.
 */
export async function findStored({ backend, person }: Target, id: string): Promise<Message | undefined> {
  try {
    const probe = { id, files: [{ id: "none" }] };
    return (await withBackoff(() => backend.append(person, [probe], { onConflict: "skip" }))).messages[0];
  } catch (error) {
    if (hasCode(error, "CONCORD_NOT_FOUND")) return undefined;
    throw error;
  }
}

/**
 * Lists the target's stored messages. A bare phone number without a history resolves to a channel's history on reads,
 * so such results are discarded.
 */
export async function listStored(
  { backend, person }: Target,
  options: ListOptions,
): Promise<Pick<MessagePage, "items" | "cursor">> {
  const page = await withBackoff(() => backend.list(person, options));
  return page.items.every((message) => message.person === person) ? page : { items: [] };
}
