import { pause } from "../../../common/timers.ts";

/** How long to wait before asking a hub again after a failure. */
const RETRY_MS = 250;

/** The URL of another hub, or undefined for this one. */
export type HubUrl = string | undefined;

/**
 * The workers that wait at this hub for the turns of one endpoint. While there are any, each hub is asked to report when
 * it has a turn ready. The hubs that have one are served in rotation, and one that hangs delays no other.
 */
export class Waiters {
  readonly #hubs: () => readonly HubUrl[];
  readonly #whenReady: (hub: HubUrl) => Promise<boolean>;
  readonly #asked = new Set<HubUrl>();
  readonly #ready = new Set<HubUrl>();
  readonly #waiting = new Set<(found?: { readonly hub: HubUrl }) => void>();

  /** @param whenReady - resolves with false after a short time, so that new hubs are noticed */
  constructor(hubs: () => readonly HubUrl[], whenReady: (hub: HubUrl) => Promise<boolean>) {
    this.#hubs = hubs;
    this.#whenReady = whenReady;
  }

  /** Resolves with a hub that has reported a turn, or with undefined after `waitMs` or an abort. */
  next(waitMs: number, signal: AbortSignal | undefined): Promise<{ readonly hub: HubUrl } | undefined> {
    if (signal?.aborted === true) return Promise.resolve(undefined);
    return new Promise((resolve) => {
      const end = (found?: { readonly hub: HubUrl }): void => {
        clearTimeout(timer);
        signal?.removeEventListener("abort", giveUp);
        this.#waiting.delete(end);
        resolve(found);
      };
      const giveUp = (): void => end();
      const timer = setTimeout(giveUp, waitMs);
      signal?.addEventListener("abort", giveUp);
      this.#waiting.add(end);
      this.#ask();
      this.#serve();
    });
  }

  /** Ends all waits. */
  release(): void {
    for (const end of this.#waiting) end();
  }

  #ask(): void {
    for (const hub of this.#hubs()) {
      if (this.#asked.has(hub) || this.#ready.has(hub)) continue;
      this.#asked.add(hub);
      const failed = (): Promise<boolean> => pause(RETRY_MS, undefined, { background: true }).then(() => false);
      void this.#whenReady(hub)
        .catch(failed)
        .then((isReady) => {
          this.#asked.delete(hub);
          if (isReady) this.#ready.add(hub);
          this.#serve();
          // The worker that was served must take its turns first, or the hub would report the same ones again.
          setImmediate(() => this.#waiting.size > 0 && this.#ask());
        });
    }
  }

  #serve(): void {
    for (const hub of this.#ready) {
      const [end] = this.#waiting;
      if (end === undefined) return;
      this.#ready.delete(hub);
      end({ hub });
    }
  }
}
