import { type FSWatcher, watch } from "node:fs";
import { dirname } from "node:path";

export interface WatchedFilesOptions {
  /** Polling interval, in case the file system does not report a change. @default 60000 */
  readonly pollIntervalMs?: number | undefined;
  /** Called for a directory that cannot be watched. Polling continues. */
  readonly onUnwatched: (directory: string, reason: string) => void;
}

const POLL_INTERVAL_MS = 60_000;
/** Debounce delay, because related files are replaced one after another. */
const SETTLE_MS = 100;

/**
 * Files that may be replaced at any time: by a Kubernetes Secret or ConfigMap, by cert-manager, by an administrator.
 */
export class WatchedFiles {
  readonly #onChange: () => void;
  readonly #options: WatchedFilesOptions;
  readonly #watchers: FSWatcher[] = [];
  readonly #poll: NodeJS.Timeout;
  #settle: NodeJS.Timeout | undefined;

  /** @param onChange - called when the files may have changed, and on every poll */
  constructor(paths: readonly string[], onChange: () => void, options: WatchedFilesOptions) {
    this.#onChange = onChange;
    this.#options = options;
    // Watching the directory, not the file, sees a rename, and the swap of the `..data` link of a Kubernetes volume.
    for (const directory of new Set(paths.map((path) => dirname(path)))) this.#watch(directory);
    this.#poll = setInterval(onChange, options.pollIntervalMs ?? POLL_INTERVAL_MS);
    this.#poll.unref();
  }

  close(): void {
    clearInterval(this.#poll);
    clearTimeout(this.#settle);
    for (const watcher of this.#watchers) watcher.close();
  }

  #watch(directory: string): void {
    try {
      const watcher = watch(directory, { persistent: false }, () => {
        clearTimeout(this.#settle);
        this.#settle = setTimeout(this.#onChange, SETTLE_MS);
        this.#settle.unref();
      });
      // Some file systems cannot be watched.
      watcher.on("error", () => watcher.close());
      this.#watchers.push(watcher);
    } catch (error) {
      this.#options.onUnwatched(directory, String(error));
    }
  }
}
