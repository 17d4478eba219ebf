import type { WatchChange, WatchCompacted, WatchProgress } from "../../contract/rest.ts";
import { keyJson, rowJson } from "../../contract/rest-row.ts";
import { isRowsUnread } from "../../contract/unread.ts";
import { type Bookmark, bookmarkText } from "../../contract/wire/bookmark.ts";
import type { Watch, WatchBatch, WatchedEvent } from "../../runtime/node-api.ts";
import { isAuthRejection } from "../../service/access/denials.ts";
import { WatchDelivery } from "../watch-delivery.ts";
import type { HttpResponse } from "./messages.ts";
import { problemOf } from "./problem.ts";
import { waitForReader } from "./stalled-responses.ts";

export interface EventStreamOptions {
  /** First revision to deliver; 0 starts at the next change. */
  readonly startRevision: number;
  /** Whether a large revision is written as it is read. A message that has begun cannot be followed by a refusal. */
  readonly inParts: boolean;
  /** Idle time after which a progress message is sent. */
  readonly progressIntervalMs: number;
  /** Newest revision of this member's store. */
  readonly revision: () => number;
  /** Set if the client wants bookmarks. */
  readonly bookmark?: (() => Bookmark) | undefined;
}

/**
 * A watch as Server-Sent Events. All changes of a revision form one message whose id is that revision, so a client that
 * reconnects with its last id resumes without gaps or duplicates.
 *
 * Clients such as `EventSource` reconnect after any stream, and stop only at an error status. A watch that may be refused
 * therefore examines its first revision before the response begins.
 */
export class EventStream {
  readonly #response: HttpResponse;
  readonly #options: EventStreamOptions;
  readonly #delivery: WatchDelivery;
  #isRunning = false;
  #hasBegun = false;
  #settle: () => void = () => undefined;
  #fail: (error: unknown) => void = () => undefined;
  /** Revision of the partly written message; 0 if there is none. */
  #openRevision = 0;
  #bookmarkedRevision = 0;

  /** @param open - starts the watch; its errors propagate */
  constructor(response: HttpResponse, open: (onWake: () => void) => Watch, options: EventStreamOptions) {
    this.#response = response;
    this.#options = options;
    const writer = {
      hasSpace: () => this.#isRunning && !response.writableNeedDrain,
      changes: (batches: readonly WatchBatch[]) => batches.forEach((batch) => this.#changes(batch)),
      progress: (revision: number, unread?: number) => this.#progress(revision, unread),
      ended: (end: NonNullable<Watch["end"]>) => this.#ended(end),
      failed: (error: unknown) => this.#failed(error),
    };
    const openAndBegin = (onWake: () => void): Watch =>
      open(() => {
        onWake();
        this.#beginIfExamined();
      });
    this.#delivery = new WatchDelivery(openAndBegin, writer, options);
  }

  /** Resolves when the client, the watch or the server ended it. */
  async run(): Promise<void> {
    const response = this.#response;
    waitForReader(response);
    const over = new Promise<void>((resolve, reject) => {
      this.#settle = resolve;
      this.#fail = reject;
    });
    const onDrain = (): void => this.#delivery.resume();
    const ticker = setInterval(() => this.#tick(), this.#options.progressIntervalMs);
    ticker.unref();
    response.once("close", this.#settle).on("drain", onDrain);
    try {
      if (response.destroyed) return;
      this.#isRunning = true;
      this.#beginIfExamined();
      this.#delivery.resume();
      await over;
    } finally {
      this.#isRunning = false;
      clearInterval(ticker);
      response.off("close", this.#settle).off("drain", onDrain);
      this.#delivery.cancel();
    }
    // An incomplete message must not look complete.
    if (this.#openRevision !== 0) response.destroy();
    else response.end();
  }

  /** Ends the stream on shutdown. The client resumes at another member. */
  end(): void {
    this.#begin();
    this.#settle();
  }

  /** Ends the stream as after a compaction, because the client has to list again. */
  endAsRolledBack(): void {
    if (this.#isRunning) this.#ended({ reason: "compacted", compactRevision: 0 });
  }

  #beginIfExamined(): void {
    if (this.#hasBegun) return;
    const { inParts, startRevision } = this.#options;
    const { writtenRevision, startedAt } = this.#delivery;
    if (inParts || writtenRevision >= Math.min(startRevision, startedAt)) this.#begin();
  }

  #begin(): void {
    if (this.#hasBegun || !this.#isRunning) return;
    this.#hasBegun = true;
    this.#response.writeHead(200, {
      "content-type": "text/event-stream",
      "cache-control": "no-store",
      "x-content-type-options": "nosniff",
      // nginx and similar proxies would otherwise buffer events.
      "x-accel-buffering": "no",
      connection: "close",
    });
    // Send an id immediately, so that a client that disconnects before the first change can still resume.
    const { startRevision } = this.#options;
    this.#progress(startRevision > 0 ? startRevision - 1 : this.#delivery.startedAt);
  }

  #ended({ reason, compactRevision }: NonNullable<Watch["end"]>): void {
    this.#begin();
    // This message has no id, because resuming automatically after the compaction would skip changes.
    if (reason === "compacted" && this.#openRevision === 0)
      this.#response.write(messageOf("compacted", { compactRevision } satisfies WatchCompacted));
    this.#settle();
  }

  #failed(error: unknown): void {
    this.#isRunning = false;
    if (!this.#hasBegun || !(isAuthRejection(error) || isRowsUnread(error))) {
      this.#fail(error);
      return;
    }
    // A client that reconnects then starts at the refused change, and gets the error as its response.
    const { writtenRevision } = this.#delivery;
    if (isRowsUnread(error) && writtenRevision >= this.#options.startRevision) this.#progress(writtenRevision);
    if (this.#openRevision === 0) this.#response.write(messageOf("refused", problemOf(error)));
    this.#settle();
  }

  /** Sends an idle client the watch's progress, or only a keep-alive while the progress is uncertain. */
  #tick(): void {
    this.#begin();
    if (!this.#delivery.wasSilent() || this.#response.writableNeedDrain || this.#openRevision !== 0) return;
    if (this.#delivery.isSynced) this.#progress(this.#delivery.writtenRevision);
    else this.#response.write(":\n\n");
  }

  /** A bookmark precedes the messages that it covers. It is a comment, because it is not an event of the watch. */
  #bookmark(): void {
    const bookmark = this.#openRevision === 0 ? this.#options.bookmark?.() : undefined;
    if (bookmark === undefined || bookmark.revision <= this.#bookmarkedRevision) return;
    this.#bookmarkedRevision = bookmark.revision;
    this.#response.write(`: bookmark ${bookmarkText(bookmark)}\n`);
  }

  #progress(revision: number, unread?: number): void {
    this.#bookmark();
    const progress: WatchProgress = { revision, ...(unread !== undefined && { unread }) };
    this.#response.write(messageOf("progress", progress, revision));
  }

  /** A revision that is too large for one write is still one message, sent in several writes. */
  #changes(batch: WatchBatch): void {
    this.#begin();
    this.#bookmark();
    if (this.#openRevision === 0 && !batch.partial) {
      this.#response.write(completeText(batch));
      return;
    }
    for (const { revision, events } of textsOf(batch)) {
      if (revision !== this.#openRevision) this.#closeMessage();
      this.#response.write(this.#openRevision === 0 ? `${headOf(revision)}${events}` : `,${events}`);
      this.#openRevision = revision;
    }
    if (!batch.partial) this.#closeMessage();
  }

  #closeMessage(): void {
    if (this.#openRevision !== 0) this.#response.write(MESSAGE_END);
    this.#openRevision = 0;
  }
}

/** The changes of one revision, as serialized in a message. */
interface RevisionText {
  readonly revision: number;
  readonly events: string;
}

const MESSAGE_END = "]}\n\n";
const headOf = (revision: number): string => `event: change\nid: ${revision}\ndata: {"revision":${revision},"events":[`;

/** `JSON.stringify` emits no line breaks, so the data is one line. */
function messageOf(event: string, data: object, id?: number): string {
  return `event: ${event}\n${id === undefined ? "" : `id: ${id}\n`}data: ${JSON.stringify(data)}\n\n`;
}

// Many clients get the same batch, so it is serialized only once.
const texts = new WeakMap<WatchBatch, readonly RevisionText[]>();
const completeTexts = new WeakMap<WatchBatch, Buffer>();

function completeText(batch: WatchBatch): Buffer {
  const known = completeTexts.get(batch);
  if (known !== undefined) return known;
  const messages = textsOf(batch).map(({ revision, events }) => `${headOf(revision)}${events}${MESSAGE_END}`);
  const text = Buffer.from(messages.join(""));
  completeTexts.set(batch, text);
  return text;
}

function textsOf(batch: WatchBatch): readonly RevisionText[] {
  const known = texts.get(batch);
  if (known !== undefined) return known;
  const found: { revision: number; events: string }[] = [];
  for (const event of batch.events) {
    const text = JSON.stringify(changeOf(event));
    const revision = event.event.row.modRevision;
    const last = found.at(-1);
    if (last?.revision === revision) last.events += `,${text}`;
    else found.push({ revision, events: text });
  }
  texts.set(batch, found);
  return found;
}

function changeOf({ event: { type, row }, previous, match }: WatchedEvent): WatchChange {
  const details = {
    ...(previous === undefined ? {} : { previous: rowJson(previous, false) }),
    ...(match === undefined ? {} : { match }),
  };
  if (type === "put") return { type, row: rowJson(row, false), ...details };
  return { type, ...keyJson(row.key), ...details };
}
