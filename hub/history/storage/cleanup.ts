import { targetOfPartial } from "../../../common/objects/file-location.ts";
import type { Folder } from "../../../common/objects/location.ts";
import { op, when } from "../../../node/client/store/operations.ts";
import type { KeyValueStore } from "../../../node/client/store/store.ts";
import { ConcordError, isStoreFull } from "../../../common/errors.ts";
import type { PutOperation } from "../../../node/contract/operations.ts";
import type { Ownership } from "../../cluster/ownership.ts";
import { ignore, mapInParallel } from "../../../common/concurrency.ts";
import { attachmentsFolder, ERASED, messagesFolder, withdrawnFolder } from "../parquet/layout.ts";
import { writeErasureMarker } from "../parquet/marker.ts";

/**
 * Removes files that must not outlive a crash: those of an erased person, and those of an unfinished upload or removal.
 * A key in the store names each task until it is done: `<id of the history>` or `<id of the history>/<id of the
 * attachment>`. With several hubs, the value for an attachment is the key of its hub's registration.
 */
export class Cleanup {
  readonly #store: KeyValueStore;
  readonly #prefix: string;
  readonly #folder: Folder;
  readonly #ownership: Ownership;
  readonly #uploading = new Set<string>();

  constructor(store: KeyValueStore, prefix: string, folder: Folder, ownership: Ownership) {
    this.#ownership = ownership;
    this.#store = store;
    this.#prefix = prefix;
    this.#folder = folder;
  }

  /** Returns the write that records an erasure. It belongs in the transaction that deletes the key. */
  erasure(personId: string): PutOperation {
    return op.put(this.#prefix + personId, "");
  }

  /** Runs an upload, and removes its files if it fails. */
  async upload<Result>(personId: string, id: string, work: () => Promise<Result>): Promise<Result> {
    const task = `${personId}/${id}`;
    this.#uploading.add(task);
    const key = this.#prefix + task;
    const { registration = "" } = this.#ownership;
    try {
      await this.#store.put(key, registration);
      const result = await work();
      const conditions = [key, registration].filter((each) => each !== "").map((each) => when.exists(each));
      if ((await this.#store.txn({ if: conditions, then: [op.delete(key)] })).succeeded) return result;
      throw new ConcordError("CONCORD_UNHEALTHY", "The hub lost contact with its store during the upload. Try again");
    } catch (error) {
      // `finishAll` tries again later, and the caller needs the first error.
      await this.finish(task).catch(ignore);
      throw error;
    } finally {
      this.#uploading.delete(task);
    }
  }

  /**
   * Runs the removal of an attachment under a cleanup task, because a crash halfway would break the person's export.
   */
  async removal(personId: string, id: string, work: () => Promise<void>): Promise<void> {
    const key = `${this.#prefix}${personId}/${id}`;
    await this.#store.put(key, this.#ownership.registration ?? "").catch((error: unknown) => {
      if (!isStoreFull(error)) throw error;
    });
    await work();
    await this.#store.delete(key);
  }

  /** Returns whether an upload of this history is running at any hub. */
  async hasUploads(personId: string): Promise<boolean> {
    return (await this.#store.count({ prefix: `${this.#prefix}${personId}/` })) > 0;
  }

  async finish(task: string): Promise<void> {
    const [personId = "", attachmentId] = task.split("/");
    if (attachmentId === undefined) {
      const mark = (): Promise<void> => writeErasureMarker(this.#folder, personId);
      // On a full disk, the marker fits only after the files are gone.
      const isMarked = await mark().then(
        () => true,
        () => false,
      );
      // A second cleanup of this person may be writing the same file, so its partial file must stay too.
      await this.#remove(messagesFolder(personId), (name) => name !== ERASED);
      await this.#removeAttachments(personId, "");
      await this.#remove(withdrawnFolder(personId), () => true);
      if (!isMarked) await mark();
    } else await this.#removeAttachments(personId, attachmentId);
    await this.#store.delete(this.#prefix + task);
  }

  async finishAll(): Promise<void> {
    for (const { key } of await this.#store.list({ prefix: this.#prefix }, { keysOnly: true })) {
      const task = key.slice(this.#prefix.length);
      // An upload may have succeeded since the list was read. Its key is then gone.
      const uploader = this.#uploading.has(task) ? undefined : (await this.#store.read(key))?.text();
      if (uploader === undefined) continue;
      const isOwn = uploader === "" || uploader === this.#ownership.registration;
      if (!isOwn && (await this.#store.read(uploader)) !== undefined) continue;
      // The other hub may have finished the upload just before it stopped.
      if (isOwn || (await this.#store.read(key)) !== undefined) await this.finish(task);
    }
  }

  async #removeAttachments(personId: string, start: string): Promise<void> {
    await this.#folder.abortWrites?.(attachmentsFolder(personId) + start);
    await this.#remove(attachmentsFolder(personId), (name) => name.startsWith(start));
  }

  /** Removes the matching files from a folder. A partial file is matched by its final name. */
  async #remove(folder: string, matches: (name: string) => boolean): Promise<void> {
    const names = (await this.#folder.list(folder)).filter((name) => matches(targetOfPartial(name) ?? name));
    await mapInParallel(names, (name) => this.#folder.location(folder + name).remove());
    await this.#folder.sync?.(folder);
  }
}
