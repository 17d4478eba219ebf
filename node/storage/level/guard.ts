import { readFile, rm, writeFile } from "node:fs/promises";
import { basename } from "node:path";

/** Number of consecutive exits during opening or reading after which a checkpoint is considered corrupt. */
export const OPEN_ATTEMPTS_MAX = 3;

/**
 * Keeps corruption from causing a crash loop. A corrupt file can make LevelDB abort the process (a native assertion, or
 * SIGBUS on a truncated file), which cannot be caught. A marker file therefore counts the starts that died while
 * opening or reading. One may be a kill or a power loss, but `OPEN_ATTEMPTS_MAX` in a row are treated as corruption,
 * and the files are not opened again.
 *
 * Reading touches every block of every table, so anything that would abort a later compaction aborts here. The marker
 * need not be durable, because an abort leaves the page cache intact.
 */
export class OpenGuard {
  readonly path: string;
  readonly #attemptsMax: number;
  #entered = false;

  constructor(path: string, attemptsMax: number = OPEN_ATTEMPTS_MAX) {
    this.path = path;
    this.#attemptsMax = attemptsMax;
  }

  /** Call before opening. Returns why the files must not be opened, if so. */
  async enter(): Promise<string | undefined> {
    const attempts = await this.#attempts();
    if (attempts >= this.#attemptsMax)
      return `The process exited ${attempts} times in a row while opening or reading the checkpoint (remove the file "${basename(this.path)}" in it to try again)`;
    await writeFile(this.path, `${attempts + 1}\n`);
    this.#entered = true;
    return undefined;
  }

  /** Call once reading has finished or has reported corruption. Does nothing after a rejected `enter`. */
  async leave(): Promise<void> {
    // A leftover marker only uses up one later attempt.
    if (this.#entered) await rm(this.path, { force: true }).catch(() => undefined);
    this.#entered = false;
  }

  async #attempts(): Promise<number> {
    try {
      // Created but not written before a crash: that start counts.
      return Math.max(1, Number.parseInt(await readFile(this.path, "utf8"), 10) || 0);
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code === "ENOENT") return 0;
      throw error;
    }
  }
}
