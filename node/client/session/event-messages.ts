import { createParser, type EventSourceMessage } from "eventsource-parser";
import { ConcordError } from "../../../common/errors.ts";
import { keyValue } from "../../contract/rest-row.ts";
import type { WatchChange, WatchChanges, WatchCompacted, WatchProgress } from "../../contract/rest.ts";
import { type Bookmark, parseBookmark } from "../../contract/wire/bookmark.ts";
import type { Change } from "../../contract/wire/types.ts";

/** A message of a watch over Server-Sent Events. */
export type EventMessage =
  | { readonly type: "changes"; readonly revision: number; readonly changes: readonly Change[] }
  | { readonly type: "progress"; readonly revision: number; readonly unread?: number }
  | { readonly type: "compacted"; readonly compactRevision: number };

/** The longest message, which holds all changes of one txn and their previous values. */
const MESSAGE_LENGTH_MAX = 256 * 1024 * 1024;

/**
 * Parses the event stream of a watch. Bookmarks arrive as comments.
 *
 * @param onBookmark - is called before the message that follows the bookmark is yielded
 * @throws ConcordError `CONCORD_REQUEST_TOO_LARGE`, or the error that interrupts the stream.
 */
export async function* eventMessages(
  body: AsyncIterable<Uint8Array>,
  onBookmark?: (bookmark: Bookmark) => void,
): AsyncGenerator<EventMessage, undefined> {
  const decoder = new TextDecoder("utf-8", { fatal: true });
  const events: EventSourceMessage[] = [];
  const parser = createParser({
    maxBufferSize: MESSAGE_LENGTH_MAX,
    onEvent: (event) => events.push(event),
    onComment: (comment) => {
      const bookmark = parseBookmark(/^bookmark (.*)/.exec(comment)?.[1]);
      if (bookmark !== undefined) onBookmark?.(bookmark);
    },
    onError: ({ type, message }) => {
      if (type === "max-buffer-size-exceeded")
        throw new ConcordError("CONCORD_REQUEST_TOO_LARGE", `A watch message is too long: ${message}`);
    },
  });
  for await (const chunk of body) {
    parser.feed(decoder.decode(chunk, { stream: true }));
    for (const { event = "", data } of events.splice(0)) {
      // The watch then resumes as usual. It either succeeds with a new token or gets the rejection as its response.
      if (event === "refused") return undefined;
      yield messageOf(event, JSON.parse(data));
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
