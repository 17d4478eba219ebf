import { existsSync } from "node:fs";
import { link, mkdir, readdir, rename, rm } from "node:fs/promises";
import { join } from "node:path";

/**
 * Keeps hard links to a database's original files until they have been read successfully. Opening is destructive:
 * LevelDB drops the unreadable part of its log and then deletes the file. It never modifies files in place, so the
 * links preserve the original bytes and take no extra space.
 */
export class ExistingFiles {
  readonly #database: string;
  readonly #kept: string;

  constructor(database: string, kept: string) {
    this.#database = database;
    this.#kept = kept;
  }

  /** Call before opening. Links from an earlier start are closer to the original state, so they are kept. */
  async keep(): Promise<void> {
    if (existsSync(this.#kept) || !existsSync(this.#database)) return;
    const making = `${this.#kept}.tmp`;
    await rm(making, { recursive: true, force: true });
    await mkdir(making);
    try {
      for (const name of await readdir(this.#database)) await link(join(this.#database, name), join(making, name));
    } catch (error) {
      // The file system has no hard links. Copying would double the startup time and disk usage.
      if (!["EPERM", "ENOTSUP", "EOPNOTSUPP", "ENOSYS", "EMLINK"].includes((error as NodeJS.ErrnoException).code ?? ""))
        throw error;
      await rm(making, { recursive: true, force: true });
      return;
    }
    await rename(making, this.#kept);
  }

  /** Removes the links after a successful read. */
  async forget(): Promise<void> {
    await rm(this.#kept, { recursive: true, force: true });
  }
}
