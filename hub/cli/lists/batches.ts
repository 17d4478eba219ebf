import { ConcordError } from "../../../common/errors.ts";
import { pauseMs, type RemoteConnection } from "../../history/client/remote-connection.ts";
import { LIMITS } from "../../history/model/limits.ts";
import type { List, Recipient, Remark } from "./recipients.ts";

export interface Progress {
  accepted: number;
  /** The number of recipients who had a message of the campaign already. */
  known: number;
  readonly rejected: Remark[];
}

type EntryError = Readonly<{ index: number; code: string; detail: string }>;

/** Hands the messages of a list to the hub, one batch at a time, and waits for as long as the hub is busy. */
export async function submit(
  connection: RemoteConnection,
  list: List,
  progress: Progress,
  show: (note: string) => void,
): Promise<void> {
  async function post(batch: readonly Recipient[], retry = 0): Promise<void> {
    if (batch.length === 0) return;
    const json = { messages: batch.map((recipient) => list.requestOf(recipient)) };
    try {
      const call = { method: "POST", path: "/v1/messages", json, effect: "repeatable" } as const;
      const added = await connection.call(call, async (response) => {
        await response.text();
        return Number(response.header("concord-added"));
      });
      progress.accepted += added;
      progress.known += batch.length - added;
      show("");
    } catch (error) {
      if (!ConcordError.is(error)) throw error;
      if (error.code === "CONCORD_TOO_MANY_REQUESTS") {
        show(", waiting for the hub");
        await connection.pause(pauseMs(retry));
        return post(batch, retry + 1);
      }
      if (error.code === "CONCORD_REQUEST_TOO_LARGE" && batch.length > 1) {
        await post(batch.slice(0, batch.length >> 1));
        return post(batch.slice(batch.length >> 1));
      }
      const errors = new Map((error.details["errors"] as EntryError[] | undefined)?.map((each) => [each.index, each]));
      const isConflict = ({ code }: EntryError): boolean => code === "CONCORD_IDEMPOTENCY_CONFLICT";
      // If the first batch fails as a whole, the cause is in the command and not in the rows.
      const isFirst = batch[0] === list.recipients[0] && progress.known === 0;
      if (errors.size === 0 || (isFirst && errors.size === batch.length && ![...errors.values()].some(isConflict)))
        throw error;
      const rest = batch.filter(({ line }, index) => {
        const entry = errors.get(index);
        // A conflict shows that the row has changed since its recipient got the message.
        if (entry !== undefined && isConflict(entry)) progress.known += 1;
        else if (entry !== undefined)
          progress.rejected.push({ line, cause: entry.detail.replace(/^messages\[\d+]/, "message") });
        return entry === undefined;
      });
      if (rest.length === batch.length) throw error;
      await post(rest);
    }
  }
  show("");
  for (let at = 0; at < list.recipients.length; at += LIMITS.batchMessages)
    await post(list.recipients.slice(at, at + LIMITS.batchMessages));
}
