import { Type } from "typebox";
import { pause } from "../../../common/timers.ts";
import { WatchChanges, WatchCompacted, WatchProgress } from "../../contract/rest.ts";
import { NO_BOOKMARK } from "../../contract/wire/bookmark.ts";
import type { Watch } from "../../runtime/node-api.ts";
import type { Services } from "../../service/services.ts";
import { EventStream } from "./event-stream.ts";
import { endpoint, type EndpointGroup } from "./endpoint.ts";
import { choice, TRUNCATE_QUERY, flag, integerHeader, integerParameter } from "./parameters.ts";
import { Problem } from "./problem.ts";
import { PARTIAL_QUERY } from "./query/pages.ts";
import { whereParameter } from "./query/where.ts";
import { queriedRange, RANGE_QUERY } from "./range-query.ts";

/** Proxies close idle connections, often after a minute. */
const PROGRESS_INTERVAL_MAX_MS = 15_000;
const RETRY_MS = 1000;

const watch = endpoint({
  id: "watch",
  method: "GET",
  path: "/api/v1/watch",
  isStream: true,
  summary: "Streams the changes to a key, a range or a prefix as Server-Sent Events",
  description: [
    "Pass either `key` or `prefix`. The stream stays open indefinitely. It carries these messages:",
    "",
    "- `change` (WatchChanges): all changes of one revision, which is the message's id.",
    "- `progress` (WatchProgress): no other changes up to this revision; the first one reports where the watch starts.",
    "- `compacted` (WatchCompacted): the final message, if history that the watch has not seen was discarded, or if the",
    "  cluster was rolled back to before `Last-Event-ID`. List again, and watch from the revision after the list's.",
    "- `refused` (Problem): the final message, if the permission or the credential was revoked, or if `where` cannot",
    "  evaluate a change. A client that reconnects gets the problem as its response.",
    "",
    "A client that reconnects with the id of the last message it received resumes after that message, with no gaps",
    "and no duplicates.",
  ].join("\n"),
  query: {
    ...RANGE_QUERY,
    where: whereParameter("Reports only entries that match before or after a change; `match` indicates which"),
    revision: integerParameter("Revision to start from; 0: the next change"),
    previous: flag("Includes the previous entry in each change"),
    filter: choice("Omits puts or deletes", ["noput", "nodelete"]),
    ...TRUNCATE_QUERY,
    ...PARTIAL_QUERY,
  },
  headers: ["Last-Event-ID"],
  responses: [
    {
      description: "The event stream, until either side closes it",
      content: { "text/event-stream": Type.String() },
      messages: { change: WatchChanges, progress: WatchProgress, compacted: WatchCompacted, refused: Problem },
    },
  ],
  problems: [
    "CONCORD_PERMISSION_DENIED",
    "CONCORD_WAITING",
    "CONCORD_STOPPED",
    "CONCORD_TOO_MANY_REQUESTS",
    "CONCORD_ROWS_UNREAD",
  ],
  async handle(exchange, { query }, context) {
    const lastEventId = integerHeader(exchange, "Last-Event-ID");
    // A browser reconnects with the original URL and adds this header, so the header takes precedence.
    const startRevision = lastEventId === undefined ? (query.revision ?? 0) : lastEventId + 1;
    const requested = {
      ...queriedRange(query),
      valueBytesMax: query.valueBytesMax,
      partial: query.partial,
      startRevision,
      previous: query.previous ?? false,
      filterPut: query.filter === "noput",
      filterDelete: query.filter === "nodelete",
      ...(query.where === undefined ? {} : { where: query.where }),
    };
    const principal = exchange.principal();
    await exchange.services.watch.admit(principal, requested);
    const open = (onWake: () => void): Watch => exchange.services.watch.open(principal, requested, onWake);
    const stream = new EventStream(exchange.response, open, {
      startRevision,
      inParts: query.where === undefined || query.partial === true,
      progressIntervalMs: Math.min(context.configuration.watchProgressNotifyIntervalMs, PROGRESS_INTERVAL_MAX_MS),
      revision: () => exchange.services.header().revision,
      bookmark: exchange.bookmark && (() => exchange.services.bookmark()),
    });
    context.streams.add(stream);
    const over = new AbortController();
    try {
      const running = stream.run();
      // A watch that starts in the future gets the id before its start, which the cluster may not have reached.
      if (lastEventId !== undefined && startRevision > (query.revision ?? 0))
        void isLost(exchange.services, startRevision - 1, over.signal).then((lost) => lost && stream.endAsRolledBack());
      await running;
    } finally {
      over.abort();
      context.streams.delete(stream);
    }
  },
});

/** Returns whether the cluster lacks a revision that it has reported. That takes a quorum if this member lacks it. */
async function isLost(services: Services, revision: number, signal: AbortSignal): Promise<boolean> {
  do {
    try {
      return (await services.verdictOn({ ...NO_BOOKMARK, revision }, { signal })) === "lost";
    } catch {
      // The watch continues meanwhile, because a browser does not reconnect after an error status.
    }
  } while (await pause(RETRY_MS, signal, { background: true }));
  return false;
}

export const WATCH: EndpointGroup = {
  name: "watch",
  description: "Change streams",
  endpoints: [watch],
};
