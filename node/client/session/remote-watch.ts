import { ConcordError } from "../../../common/errors.ts";
import { isRejection } from "../../../common/rejections.ts";
import { type BackendWatch, rolledBack, type WatchMode } from "../store/backend.ts";
import type { KeyValue } from "../../contract/operations.ts";
import { rowsUnread } from "../../contract/unread.ts";
import type { Change, WatchRequest } from "../../contract/wire/types.ts";
import { Deadline } from "./deadline.ts";
import type { SessionLink } from "./link.ts";
import { errorOf, type MemberConnection, type WatchListener, type WatchMessage } from "./member-connection.ts";
import { WatchReplay } from "./watch-replay.ts";

/** The limit on changes that the program has not consumed. Above it, the watch is suspended until they are. */
const QUEUE_BYTES_MAX = 8 * 1024 * 1024;
/** The delay before an interrupted watch resumes. */
const RESUME_MS = 20;
/** Delay before a watch that a limit has rejected tries again. */
const LIMITED_MS = 250;

/**
 * A watch that survives reconnects: it resumes at any member, with no gaps and no duplicates. A slow consumer keeps a
 * bounded queue and its position in the history.
 */
export class RemoteWatch implements BackendWatch {
  readonly started: Promise<number>;
  /** This class reassembles fragmented revisions, so a batch is never partial. */
  readonly isPartial = false;
  onConnection?: (isConnected: boolean) => void;
  readonly #link: SessionLink;
  readonly #request: Omit<WatchRequest, "fragment">;
  readonly #mode: WatchMode | undefined;
  readonly #guard: Disposable | undefined;
  readonly #stop = new AbortController();
  #begun: (revision: number) => void = () => undefined;
  #failed: (error: unknown) => void = () => undefined;
  #queue: (readonly Change[])[] = [];
  #queuedBytes = 0;
  /** The changes received so far of a fragmented revision. */
  #partial: Change[] = [];
  /** The next revision to deliver, or 0 until the watch has started at some member. */
  #next: number;
  /** The number of rollbacks that preceded the history in which `#next` is a position. */
  #rollbacks: number;
  /** The number of possible rollbacks that this watch has checked. */
  #possibleRollbacks: number;
  #replay: WatchReplay | undefined;
  /** The first revision that the watch has covered, or 0 until it has started. */
  #first = 0;
  #lastChange: KeyValue | undefined;
  #id = 0;
  #connection: MemberConnection | undefined;
  #suspended = false;
  #over = false;
  #error: Error | undefined;
  #wake: (() => void) | undefined;

  constructor(link: SessionLink, request: Omit<WatchRequest, "fragment">, mode?: WatchMode) {
    this.#link = link;
    this.#request = request;
    this.#mode = mode;
    this.#next = request.startRevision;
    this.#rollbacks = link.cluster.rollbacks;
    this.#possibleRollbacks = link.cluster.possibleRollbacks;
    this.started = new Promise((resolve, reject) => {
      this.#begun = resolve;
      this.#failed = reject;
    });
    // A member that hangs or has lost its quorum keeps the watch open, but delivers nothing.
    this.#guard = link.guard(Infinity);
    const { current } = link;
    // The watch opens synchronously if possible, so that no later request overtakes it.
    if (current === undefined) this.#resume(0);
    else this.#open(current);
  }

  async next(): Promise<readonly Change[] | undefined> {
    for (;;) {
      const batch = this.#queue.shift();
      if (batch !== undefined) {
        this.#queuedBytes -= sizeOf(batch);
        return batch;
      }
      if (this.#suspended) {
        this.#suspended = false;
        this.#resume(0);
      }
      if (this.#error !== undefined) throw this.#error;
      if (this.#over) return undefined;
      await new Promise<void>((resolve) => (this.#wake = resolve));
    }
  }

  async progress(): Promise<number> {
    await this.started;
    return (this.#queue[0]?.[0]?.row.modRevision ?? this.#next) - 1;
  }

  cancel(): void {
    if (this.#over) return;
    this.#connection?.cancel(this.#id);
    this.#end(undefined);
  }

  /** Ends the watch. Changes that are already queued are still delivered. */
  #end(error: Error | undefined): void {
    if (this.#over) return;
    this.#over = true;
    this.#error = error;
    this.#guard?.[Symbol.dispose]();
    this.#stop.abort();
    this.#failed(error ?? new ConcordError("CONCORD_CANCELLED"));
    this.#wake?.();
  }

  #resume(afterMs: number): void {
    this.#connection = undefined;
    this.#partial = [];
    const find = async (): Promise<void> => {
      using deadline = new Deadline(Infinity, this.#stop.signal);
      if (afterMs > 0) await deadline.pause(afterMs);
      const connection = await this.#link.connection(deadline);
      if (!this.#over) this.#open(connection);
    };
    find().catch((error: unknown) => {
      // Closing a client ends its watches without an error, as closing an embedded store does.
      const stopped = ConcordError.is(error) && error.code === "CONCORD_STOPPED";
      this.#end(stopped ? undefined : error instanceof Error ? error : new Error(String(error)));
    });
  }

  #open(connection: MemberConnection): void {
    const { rollbacks, possibleRollbacks } = this.#link.cluster;
    if (this.#next > 0 && rollbacks !== this.#rollbacks) {
      this.#end(rolledBack());
      return;
    }
    this.#rollbacks = rollbacks;
    const mayBeRolledBack =
      possibleRollbacks !== this.#possibleRollbacks && this.#first > 0 && this.#first < this.#next;
    this.#replay = mayBeRolledBack ? new WatchReplay(this.#first, this.#next, this.#lastChange) : undefined;
    if (!mayBeRolledBack) this.#possibleRollbacks = possibleRollbacks;
    this.#connection = connection;
    const request = { ...this.#request, startRevision: this.#replay?.startRevision ?? this.#next, fragment: true };
    const listener: WatchListener = (message) => {
      // Late messages from a previous connection or watch id are ignored.
      if (!this.#over && this.#connection === connection && this.#id === id) this.#take(connection, message);
    };
    const id = connection.watch(request, listener, this.#mode);
    this.#id = id;
  }

  #take(connection: MemberConnection, message: WatchMessage | undefined): void {
    if (message === undefined || message.type === "ended" || message.type === "error") this.onConnection?.(false);
    switch (message?.type) {
      case undefined:
        this.#resume(RESUME_MS);
        return;
      case "watching":
        if (this.#next === 0) this.#advance(message.revision);
        this.#first ||= this.#next;
        if (this.#replay !== undefined) connection.requestProgress?.(this.#id);
        this.#begun(this.#next);
        this.onConnection?.(true);
        return;
      case "progress":
        if (!this.#hasReplayed(connection, message.revision)) return;
        // A client cannot refuse an outdated member, which skips such changes without being asked.
        if (message.unread !== undefined && this.#request.partial !== true) {
          connection.cancel(this.#id);
          this.#end(rowsUnread(message.unread));
        } else this.#advance(message.revision);
        return;
      case "changes":
        for (const change of message.changes) this.#partial.push(change);
        if (!message.fragment) this.#deliver(connection, message.revision);
        return;
      case "ended":
        this.#ended(connection, message.reason, message.nextRevision);
        return;
      case "error": {
        const error = errorOf(message);
        // If the session has lost its credential, the next one may have another.
        const mayPass = error.retryable || (isRejection(error.code) && !connection.open);
        if (error.code === "CONCORD_STOPPED" || error.code === "CONCORD_WAITING") this.#link.leave(connection, error);
        // A limit may reject a new watch. One that is resuming keeps trying, so that a reconnect does not end it.
        else if (!mayPass || (error.code === "CONCORD_TOO_MANY_REQUESTS" && this.#first === 0)) {
          this.#end(error);
          return;
        }
        this.#resume(error.code === "CONCORD_TOO_MANY_REQUESTS" ? LIMITED_MS : RESUME_MS);
        return;
      }
    }
  }

  #advance(revision: number): void {
    this.#next = Math.max(this.#next, revision + 1);
    this.#link.cluster.saw(revision);
  }

  /** Returns whether any replay is over at this revision. If it has shown another history, the watch ends. */
  #hasReplayed(connection: MemberConnection, revision: number): boolean {
    if (this.#replay === undefined) return true;
    const matches = this.#replay.matchesAt(revision);
    if (matches === true) this.#endReplay();
    if (matches === false) {
      connection.cancel(this.#id);
      this.#end(rolledBack());
    }
    return matches === true;
  }

  #endReplay(): void {
    this.#replay = undefined;
    this.#possibleRollbacks = this.#link.cluster.possibleRollbacks;
  }

  #deliver(connection: MemberConnection, revision: number): void {
    const batch = this.#replay?.skip(this.#partial) ?? this.#partial;
    this.#partial = [];
    if (!this.#hasReplayed(connection, revision)) return;
    this.#advance(revision);
    if (batch.length === 0) return;
    this.#lastChange = batch.at(-1)?.row;
    this.#queue.push(batch);
    this.#queuedBytes += sizeOf(batch);
    this.#wake?.();
    if (this.#queuedBytes <= QUEUE_BYTES_MAX) return;
    connection.cancel(this.#id);
    this.#connection = undefined;
    this.#suspended = true;
  }

  #ended(connection: MemberConnection, reason: string, nextRevision: number): void {
    // A compaction of the repeated revisions leaves nothing to compare, but the watch may not need them.
    if (reason === "compacted" && this.#replay !== undefined) this.#endReplay();
    else if (reason === "compacted") {
      this.#end(new ConcordError("CONCORD_COMPACTED", undefined, { details: { compactRevision: nextRevision } }));
      return;
    }
    if (reason === "stopped") this.#link.leave(connection, new ConcordError("CONCORD_STOPPED"));
    this.#resume(RESUME_MS);
  }
}

function sizeOf(batch: readonly Change[]): number {
  return batch.reduce((sum, { row }) => sum + row.key.length + row.value.length + 64, 0);
}
