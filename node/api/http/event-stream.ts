import type { WatchChange, WatchCompacted, WatchProgress } from "../../contract/rest.ts";
import { keyJson, rowJson } from "../../contract/rest-row.ts";
import type { Watch, WatchBatch, WatchedEvent } from "../../runtime/node-api.ts";
import { isAuthRefusal } from "../../service/access/denials.ts";
import { WatchDelivery } from "../watch-delivery.ts";
import type { HttpResponse } from "./messages.ts";
import { problemOf } from "./problem.ts";
import { waitForReader } from "./stalled-answers.ts";

export interface EventStreamOptions {
  /** First revision wanted; 0 = from the next change on. */
  readonly startRevision: number;
  /** After so long without a word the client is told how far it has come. */
  readonly progressIntervalMs: number;
  /** Newest revision of this member's store. */
  readonly revision: () => number;
}

/**
 * A watch as Server-Sent Events. All changes of a revision are one message, and the message's id is that revision: a
 * client that comes back with the last id it saw continues after it, without a gap and without a change twice.
 */
export class EventStream {
  readonly #response: HttpResponse;
  readonly #options: EventStreamOptions;
  readonly #delivery: WatchDelivery;
  #settle: () => void = () => undefined;
  #fail: (error: unknown) => void = () => undefined;
  /** Revision whose message has begun and is not written to its end; 0 for none. */
  #openRevision = 0;

  /** @param open - begins the watch; what it throws is thrown here */
  constructor(response: HttpResponse, open: (onWake: () => void) => Watch, options: EventStreamOptions) {
    this.#response = response;
    this.#options = options;
    const writer = {
      hasRoom: () => response.headersSent && !response.writableNeedDrain,
      changes: (batches: readonly WatchBatch[]) => batches.forEach((batch) => this.#changes(batch)),
      progress: (revision: number, unread?: number) => this.#progress(revision, unread),
      ended: (end: NonNullable<Watch["end"]>) => this.#ended(end),
      failed: (error: unknown) => (isAuthRefusal(error) ? this.#refused(error) : this.#fail(error)),
    };
    this.#delivery = new WatchDelivery(open, writer, { ...options, inParts: true });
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
      response.writeHead(200, {
        "content-type": "text/event-stream",
        "cache-control": "no-store",
        "x-content-type-options": "nosniff",
        // Proxies that collect answers would hold events back: nginx, and others by its example.
        "x-accel-buffering": "no",
        connection: "close",
      });
      // An id from the beginning: a client that is cut off before the first change still knows where to continue.
      const { startRevision } = this.#options;
      this.#progress(startRevision > 0 ? startRevision - 1 : this.#delivery.startedAt);
      this.#delivery.resume();
      await over;
    } finally {
      clearInterval(ticker);
      response.off("close", this.#settle).off("drain", onDrain);
      this.#delivery.cancel();
    }
    // A message that is not whole must not look like one.
    if (this.#openRevision !== 0) response.destroy();
    else response.end();
  }

  /** For a server that stops: the client finds another member and continues there. */
  end(): void {
    this.#settle();
  }

  #ended({ reason, compactRevision }: NonNullable<Watch["end"]>): void {
    // Without an id: to continue after the compaction by itself would be a gap.
    if (reason === "compacted" && this.#openRevision === 0)
      this.#response.write(messageOf("compacted", { compactRevision } satisfies WatchCompacted));
    this.#settle();
  }

  #refused(refusal: Error): void {
    if (this.#openRevision === 0) this.#response.write(messageOf("refused", problemOf(refusal)));
    this.#settle();
  }

  /** Sends an idle client the watch's progress, or only a keep-alive while the progress is uncertain. */
  #tick(): void {
    if (!this.#delivery.wasSilent() || this.#response.writableNeedDrain || this.#openRevision !== 0) return;
    if (this.#delivery.isSynced) this.#progress(this.#delivery.writtenRevision);
    else this.#response.write(":\n\n");
  }

  #progress(revision: number, unread?: number): void {
    const progress: WatchProgress = { revision, ...(unread !== undefined && { unread }) };
    this.#response.write(messageOf("progress", progress, revision));
  }

  /** A revision that is too large to be written at once is one message all the same, which is longer in coming. */
  #changes(batch: WatchBatch): void {
    if (this.#openRevision === 0 && !batch.partial) {
      this.#response.write(wholeText(batch));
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

/** Changes of one revision, as they stand in a message. */
interface RevisionText {
  readonly revision: number;
  readonly events: string;
}

const MESSAGE_END = "]}\n\n";
const headOf = (revision: number): string => `event: change\nid: ${revision}\ndata: {"revision":${revision},"events":[`;

/** JSON has no line breaks of its own, so the data is one line. */
function messageOf(event: string, data: object, id?: number): string {
  return `event: ${event}\n${id === undefined ? "" : `id: ${id}\n`}data: ${JSON.stringify(data)}\n\n`;
}

// Many clients get the same batch: its text is made once for all of them.
const texts = new WeakMap<WatchBatch, readonly RevisionText[]>();
const wholeTexts = new WeakMap<WatchBatch, Buffer>();

function wholeText(batch: WatchBatch): Buffer {
  const known = wholeTexts.get(batch);
  if (known !== undefined) return known;
  const messages = textsOf(batch).map(({ revision, events }) => `${headOf(revision)}${events}${MESSAGE_END}`);
  const text = Buffer.from(messages.join(""));
  wholeTexts.set(batch, text);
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
