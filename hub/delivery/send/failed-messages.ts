import { checked, type FeedItem, type Message, messageOf, type Page, PageOptions } from "../../history/internal.ts";
import { mapInParallel } from "../../../common/concurrency.ts";
import { decodeTask, encodeTask, taskFor } from "../queue/backlog.ts";
import { type Context, newestFirst, pointerTo } from "../context.ts";

// Each account has a list of its failed messages. The rows point to the messages, so they reveal nothing.

export const KEEP_MS = 7 * 86_400_000;
const PAGE_ITEMS = 50;

const prefixOf = ({ prefix }: Context, account: string): string => `${prefix}failed-messages/${account}/`;

export function noteFailure(context: Context, item: FeedItem): void {
  const { type, timeMs, message } = item.change;
  if (type !== "failed" || context.accounts.find(message.conversation) === undefined) return;
  const countdown = String(Number.MAX_SAFE_INTEGER - message.changed).padStart(16, "0");
  const key = `${newestFirst(timeMs)}-${item.personId}-${countdown}`;
  context.backlogs
    .find(item.pseudonym)
    ?.put(prefixOf(context, message.conversation) + key, encodeTask(taskFor("", item)));
}

/**
 * Returns a page of an account's failed messages. Those that have been delivered or deleted since are left out, so a
 * page can be shorter than its limit.
 */
export async function listFailed(context: Context, account: string, options: PageOptions): Promise<Page<Message>> {
  const { items, cursor } = await pageOfRows(context, prefixOf(context, account), options);
  const messages = await mapInParallel(items.map(decodeTask), async (task) => {
    const row = await context.findRow(task.pseudonym, pointerTo(task));
    return row?.status === "failed" ? [messageOf(row)] : [];
  });
  return { items: messages.flat(), ...(cursor !== undefined && { cursor }) };
}

/** Removes the old rows of an account, or all of them if it no longer exists. */
export async function pruneFailed(context: Context, account: string): Promise<void> {
  const prefix = prefixOf(context, account);
  const from = context.accounts.find(account) === undefined ? "" : newestFirst(Date.now() - KEEP_MS);
  await context.store.delete({ from: prefix + from, to: `${prefix}~` });
}

/** Returns the values below a prefix, after saving the rows that are waiting for a checkpoint. */
export async function pageOfRows(context: Context, prefix: string, options: PageOptions): Promise<Page<string>> {
  const { limit = PAGE_ITEMS, cursor = "" } = checked("options", PageOptions, options);
  await context.checkpointAll();
  const page = await context.store.page({ from: `${prefix}${cursor}\0`, to: `${prefix}~` }, { limit });
  const last = page.cursor === undefined ? undefined : page.rows.at(-1)?.key.slice(prefix.length);
  return { items: page.rows.map((row) => row.text()), ...(last !== undefined && { cursor: last }) };
}
