import { join, resolve } from "node:path";
import { ConcordError } from "../../common/errors.ts";
import { NodeDisk } from "./node-disk.ts";

export const ROOT_TOKEN_NAME = "root-token";
/** Empty marker file. While it exists, the member generates a new token at each start. */
export const ROOT_TOKEN_REQUESTED_NAME = "root-token-wanted";

/** The root token file in a data directory, and the request for a new token. Throws `CONCORD_STORAGE_FAILED`. */
export class RootTokenFile {
  /** Absolute path. */
  readonly path: string;
  readonly #directory: string;
  readonly #request: string;
  readonly #disk = new NodeDisk();

  constructor(dataDir: string) {
    this.#directory = resolve(dataDir);
    this.path = join(this.#directory, ROOT_TOKEN_NAME);
    this.#request = join(this.#directory, ROOT_TOKEN_REQUESTED_NAME);
  }

  get isRequested(): boolean {
    return this.#disk.exists(this.#request);
  }

  /** Whether the requested token must leave root's other tokens valid. */
  get isAdditionRequested(): boolean {
    return this.isRequested && attempt("read", this.#request, () => this.#disk.readFile(this.#request).length > 0);
  }

  /** Empty when there is no file. */
  read(): string {
    if (!this.#disk.exists(this.path)) return "";
    return attempt("read", this.path, () => new TextDecoder().decode(this.#disk.readFile(this.path)).trim());
  }

  /** Writes the token durably, with mode 0600. */
  write(token: string): void {
    // A file that is overwritten would keep its mode.
    this.remove();
    attempt("write", this.path, () => this.#disk.writeFileDurably(this.path, Buffer.from(`${token}\n`)));
  }

  remove(): void {
    this.#remove(this.path);
  }

  request({ isAddition = false }: { readonly isAddition?: boolean } = {}): void {
    const content = Buffer.from(isAddition ? "additional\n" : "");
    attempt("write", this.#request, () => this.#disk.writeFileDurably(this.#request, content));
  }

  clearRequest(): void {
    this.#remove(this.#request);
  }

  #remove(path: string): void {
    if (!this.#disk.exists(path)) return;
    attempt("remove", path, () => {
      this.#disk.remove(path);
      this.#disk.syncDirectory(this.#directory);
    });
  }
}

function attempt<T>(verb: string, path: string, work: () => T): T {
  try {
    return work();
  } catch (cause) {
    const message = `Cannot ${verb} "${path}": ${(cause as Error).message}`;
    throw new ConcordError("CONCORD_STORAGE_FAILED", message, { cause, details: { path } });
  }
}
