import type { Opened } from "./api/embed/monitoring.ts";
import type { Listeners } from "./listeners.ts";

/**
 * Serves an embedded member's clients, and reports its status to the other members. That code is most of the package,
 * so a member without listeners loads its part only when another member first asks.
 */
export class LazyListeners implements Listeners {
  urls: readonly string[] = [];
  readonly #opened: Opened;
  readonly #hasServers: boolean;
  readonly #serversOpened = Promise.withResolvers<undefined>();
  #running: { close(): void | Promise<void> } | undefined;
  #isClosed = false;

  constructor(opened: Opened) {
    const { listenClientUrls = [], auth } = opened.given;
    this.#opened = opened;
    this.#hasServers = listenClientUrls.length > 0 || auth === "on";
    opened.assembled.peers.handleOnDemand(() => (this.#hasServers ? this.#serversOpened.promise : this.#monitor()));
  }

  /** Opens the listeners, if there are any. */
  async open(): Promise<void> {
    if (!this.#hasServers) return;
    const listeners = await (await import("./listeners.ts")).openListeners(this.#opened);
    this.#running = listeners;
    this.urls = listeners.urls;
    this.#serversOpened.resolve(undefined);
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    await this.#running?.close();
  }

  async #monitor(): Promise<void> {
    // A deployment may have replaced the files of this process, which must not stop it.
    const loaded = await import("./api/embed/monitoring.ts").catch(() => undefined);
    if (!this.#isClosed) this.#running = loaded?.monitorOf(this.#opened);
  }
}
