import { ConcordError } from "../../contract/errors.ts";
import { keyValue } from "../../contract/rest-row.ts";
import type { WatchChange, WatchChanges, WatchCompacted, WatchProgress } from "../../contract/rest.ts";
import type { Change } from "../../contract/wire/types.ts";

/** What a watch over Server-Sent Events tells. */
export type EventMessage =
  | { readonly type: "changes"; readonly revision: number; readonly changes: readonly Change[] }
  | { readonly type: "progress"; readonly revision: number; readonly unread?: number }
  | { readonly type: "compacted"; readonly compactRevision: number };

/** Longest message: all changes of one txn, with the rows before them. */
const MESSAGE_LENGTH_MAX = 256 * 1024 * 1024;

/**
 * The messages of a stream of events. The door sends each with its name and one line of data; comments are passed over.
 *
 * @throws ConcordError `CONCORD_REQUEST_TOO_LARGE`, and whatever ends the stream too early.
 */
export async function* eventMessages(body: AsyncIterable<Uint8Array>): AsyncGenerator<EventMessage, undefined> {
  const decoder = new TextDecoder("utf-8", { fatal: true });
  let pieces: string[] = [];
  let length = 0;
  for await (const chunk of body) {
    const text = decoder.decode(chunk, { stream: true });
    pieces.push(text);
    length += text.length;
    if (length > MESSAGE_LENGTH_MAX)
      throw new ConcordError(
        "CONCORD_REQUEST_TOO_LARGE",
        `A watch message is longer than ${MESSAGE_LENGTH_MAX} characters`,
      );
    // Joined only when something can end in it: a large message comes in many pieces.
    if (!text.includes("\n")) continue;
    const blocks = pieces.join("").split("\n\n");
    const rest = blocks.pop() ?? "";
    pieces = [rest];
    length = rest.length;
    for (const block of blocks) {
      const data = /^data: (.*)$/m.exec(block)?.[1];
      const event = /^event: (.*)$/m.exec(block)?.[1] ?? "";
      // The watch is resumed as after any other end: with a new token, or to get the refusal as the answer.
      if (event === "refused") return undefined;
      if (data !== undefined) yield messageOf(event, JSON.parse(data));
    }
  }
  return undefined;
}

function messageOf(event: string, data: unknown): EventMessage {
  switch (event) {
    case "change": {
      const { revision, events } = data as WatchChanges;
      return { type: "changes", revision, changes: events.map((change) => changeOf(change, revision)) };
    }
    case "progress":
      return { type: "progress", ...(data as WatchProgress) };
    case "compacted":
      return { type: "compacted", compactRevision: (data as WatchCompacted).compactRevision };
    default:
      throw new ConcordError("CONCORD_INTERNAL", `The watch received an unknown event of type "${event}"`);
  }
}

function changeOf(change: WatchChange, modRevision: number): Change {
  const previous = change.previous && keyValue(change.previous);
  const match = change.match === undefined ? {} : { match: change.match };
  if (change.type === "put") return { type: "put", row: keyValue(change.row), previous, ...match };
  return { type: "delete", row: keyValue({ key: change.key, modRevision }), previous, ...match };
}
