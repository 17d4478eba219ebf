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

type Rejection = Readonly<{ index?: number; code: string; detail: string }>;

/** A conflict shows that a row has changed since its recipient got the message. */
const CONFLICT = "CONCORD_IDEMPOTENCY_CONFLICT";
const CODES_OF_ROWS = new Set([
  CONFLICT,
  "CONCORD_INVALID_ARGUMENT",
  "CONCORD_REQUEST_TOO_LARGE",
  "CONCORD_STORAGE_DAMAGED",
]);

/** Hands the messages of a list to the hub, one batch at a time, and waits for as long as the hub is busy. */
export async function submit(
  connection: RemoteConnection,
  list: List,
  progress: Progress,
  show: () => void,
  warn: (text: string) => void,
): Promise<void> {
  async function post(batch: readonly Recipient[], retry = 0): Promise<void> {
    if (batch.length === 0) return;
    const json = { messages: batch.map((recipient) => list.requestOf(recipient)) };
    try {
      const call = { method: "POST", path: "/v1/messages", json, effect: "repeatable" } as const;
      const added = await connection.call(call, (response) =>
        response.text().then(() => Number(response.header("concord-added"))),
      );
      progress.accepted += added;
      progress.known += batch.length - added;
    } catch (error) {
      if (ConcordError.is(error) && CODES_OF_ROWS.has(error.code)) return postValid(batch, error);
      if (!ConcordError.is(error) || error.code !== "CONCORD_TOO_MANY_REQUESTS") throw error;
      // Some limits last until the user acts, and the connection has already retried.
      if (retry === 0) warn(`Waiting for the hub: ${error.message}`);
      await connection.pause(pauseMs(retry), undefined);
      await post(batch, retry + 1);
    }
  }

  /** Repeats a batch without its rejected rows. If the error does not name them, it tries each half. */
  async function postValid(batch: readonly Recipient[], error: ConcordError): Promise<void> {
    const { code, message: detail, details } = error;
    const named = batch.length === 1 ? [{ index: 0, code, detail }] : (details["errors"] as Rejection[] | undefined);
    const rejections = new Map(named?.map((each) => [each.index, each]));
    const rest = batch.filter(({ line }, index) => {
      const rejection = rejections.get(index);
      if (rejection?.code === CONFLICT) progress.known += 1;
      else if (rejection)
        progress.rejected.push({ line, cause: rejection.detail.replace(/^messages\[\d+]/, "message") });
      return rejection === undefined;
    });
    if (rest.length < batch.length) return post(rest);
    await post(batch.slice(0, batch.length >> 1));
    await post(batch.slice(batch.length >> 1));
  }

  for (let at = 0; at < list.recipients.length; at += LIMITS.batchMessages) {
    show();
    await post(list.recipients.slice(at, at + LIMITS.batchMessages));
    // If the whole first batch fails in one way, the cause is in the command and not in the rows.
    const [cause, another] = new Set(at === 0 ? progress.rejected.map((each) => each.cause) : []);
    if (cause !== undefined && another === undefined && progress.accepted + progress.known === 0) {
      progress.rejected.length = 0;
      throw new ConcordError("CONCORD_INVALID_ARGUMENT", cause);
    }
  }
}
