import { ignore } from "../../common/concurrency.ts";
import { ConcordError } from "../../common/errors.ts";
import type { Download } from "../history/model/backend.ts";
import type { MessageFile } from "../history/model/schema.ts";

/** A `blob:` URL has the origin of its page, so a file that can run scripts, such as HTML or SVG, must not keep its type. */
const INERT_TYPE = /^(image\/(png|jpeg|gif|webp|avif)|(audio|video)\/[\w.-]+)(;[^,]*)?$/i;
const BYTES_TYPE = "application/octet-stream";

/** The URLs under which a page shows the files of a chat. */
export class ChatFiles {
  readonly #download: (id: string) => Promise<Download>;
  /** The content of files that are not stored yet. */
  readonly #local = new WeakMap<MessageFile, Blob>();
  readonly #urls = new Map<string | MessageFile, Promise<string>>();

  constructor(download: (id: string) => Promise<Download>) {
    this.#download = download;
  }

  /** Returns the entry of a file in a message that is not stored yet. */
  describe(blob: Blob & { readonly name?: string }): { name: string; type: string; bytes: number } {
    const file = { name: blob.name ?? "file", type: blob.type || BYTES_TYPE, bytes: blob.size };
    this.#local.set(file, blob);
    return file;
  }

  async urlOf(file: MessageFile): Promise<string> {
    if (file.url !== undefined) return file.url;
    const key = file.id ?? file;
    const url = this.#urls.get(key) ?? this.#create(file);
    this.#urls.set(key, url);
    url.catch(() => this.#urls.delete(key));
    return url;
  }

  /** Frees these files, or all. */
  release(files?: readonly MessageFile[]): void {
    for (const key of files?.map((file) => file.id ?? file) ?? this.#urls.keys()) {
      this.#urls.get(key)?.then((url) => URL.revokeObjectURL(url), ignore);
      this.#urls.delete(key);
    }
  }

  async #create(file: MessageFile): Promise<string> {
    const { id, type = "" } = file;
    const parts: Blob[] = [];
    const local = this.#local.get(file);
    if (local !== undefined) parts.push(local);
    else if (id === undefined)
      throw new ConcordError("CONCORD_NOT_FOUND", "The hub has not downloaded the file. Check its pending and error");
    else for await (const chunk of (await this.#download(id)).content) parts.push(new Blob([chunk.slice()]));
    return URL.createObjectURL(new Blob(parts, { type: INERT_TYPE.test(type) ? type : BYTES_TYPE }));
  }
}
