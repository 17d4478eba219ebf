import type { WatchBatch } from "../node-api.ts";
import type { WatchGroup } from "./watch-group.ts";
import type { WatchHub } from "./watch-hub.ts";

export interface WatchEnd {
  readonly reason: "cancelled" | "compacted" | "stopped";
  readonly compactRevision: number;
}

/**
 * One watch: a position among the changes. It takes them when its reader has room, so a slow reader holds no events but its
 * position alone.
 */
export class WatchCursor {
  readonly group: WatchGroup;
  /** Revision of the store when the watch began. */
  readonly startedAt: number;
  /** Of the first change that was not taken. */
  position: number;
  /**
   * `waiting`: everything was taken, the hub looks out for the next change; `called`: `onWake` is about to be called, and
   * until then others have their turn.
   */
  state: "free" | "called" | "waiting" = "free";
  readonly #hub: WatchHub;
  readonly #onWake: () => void;
  readonly #startRevision: number;
  /** Up to here everything was taken. */
  #revision: number;
  /** A part of a revision was taken: the next batch is due, even an empty one. */
  #inRevision = false;
  /** Skipped changes that the next complete batch reports. */
  #unread = 0;
  #end: WatchEnd | undefined;

  constructor(hub: WatchHub, group: WatchGroup, startRevision: number, onWake: () => void) {
    const { revision, changes, compactRevision } = hub.machine();
    this.#hub = hub;
    this.group = group;
    this.#onWake = onWake;
    this.startedAt = revision;
    this.#startRevision = startRevision;
    const isPast = startRevision > 0 && startRevision <= revision;
    this.#revision = isPast ? startRevision - 1 : revision;
    this.position = isPast && startRevision >= compactRevision ? changes.positionOf(startRevision) : changes.end;
  }

  /** Revision up to which everything was taken, or looked at and found to concern others. */
  get deliveredRevision(): number {
    return this.state === "waiting" ? Math.max(this.#revision, this.#hub.seenRevision) : this.#revision;
  }

  get end(): WatchEnd | undefined {
    return this.#end;
  }

  /** The next batch. Undefined: there is none now. After it, and when there is none, `onWake` tells when to ask again. */
  take(): WatchBatch | undefined {
    if (this.#end !== undefined || this.state !== "free") return undefined;
    const { batch, next, unread } = this.#hub.read(this);
    this.position = next;
    this.#revision = batch.partial ? batch.revision - 1 : batch.revision;
    this.#hub.callAgain(this);
    const events = this.#wanted(batch);
    if (batch.revision >= this.#startRevision) this.#unread += unread;
    if (events.length === 0 && (batch.partial || (!this.#inRevision && this.#unread === 0))) return undefined;
    this.#inRevision = batch.partial;
    this.#hub.events += events.length;
    if (batch.partial || this.#unread === 0) return events === batch.events ? batch : { ...batch, events };
    const reported = { ...batch, events, unread: this.#unread };
    this.#unread = 0;
    return reported;
  }

  /** Has `onWake` called for what comes next, by a reader that did not take it when it was called. */
  callAgain(): void {
    if (this.state === "free" && this.#end === undefined) this.#hub.callAgain(this);
  }

  /** Has `onWake` called once everything that is there now was looked at, even if nothing of it concerns this watch. */
  callWhenSeen(): void {
    if (this.state === "waiting") this.#hub.callWhenSeen(this);
  }

  cancel(): void {
    this.close("cancelled", 0);
  }

  /** For the hub: the change at `position` may concern this watch, none before it does. */
  hit(position: number, revision: number): void {
    this.position = Math.max(this.position, position);
    this.#revision = Math.max(this.#revision, revision - 1);
  }

  wake(): void {
    if (this.state === "called") this.state = "free";
    this.#onWake();
  }

  close(reason: WatchEnd["reason"], compactRevision: number): void {
    if (this.#end !== undefined) return;
    this.#end = { reason, compactRevision };
    this.#hub.forget(this);
  }

  /** A watch that begins in the future gets nothing earlier. */
  #wanted({ events }: WatchBatch): WatchBatch["events"] {
    const first = events[0]?.event.row.modRevision ?? this.#startRevision;
    if (first >= this.#startRevision) return events;
    return events.filter(({ event }) => event.row.modRevision >= this.#startRevision);
  }
}
