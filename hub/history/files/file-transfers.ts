import { ConcordError } from "../../../common/errors.ts";
import { isNotFound, newAttachmentId } from "../storage/attachments.ts";
import type { Attached, Download, UploadOptions } from "../model/backend.ts";
import { unknownFile } from "../model/visibility.ts";
import type { PersonKey } from "../keys/keys.ts";
import type { LoadedPeople } from "../partition/loaded-people.ts";
import type { ForPerson, Runner } from "../partition/runner.ts";
import type { FileInfo } from "../model/schema.ts";
import { keyForWriting } from "../partition/writes.ts";

/** Uploads and downloads attachments. Their bytes go straight to the storage, and never through a second hub. */
export class FileTransfers {
  /** Lets a hub count the files from channels against its disk. The API counts uploads by their caller. */
  admitReceived: ((personId: string, content: AsyncIterable<Uint8Array>) => AsyncIterable<Uint8Array>) | undefined;
  readonly #people: LoadedPeople;
  /** Loads the person, which finds out whether a restored key was erased. With a name, it creates the key. */
  readonly #load: ForPerson<string | undefined, void>;

  constructor(people: LoadedPeople, runner: Runner) {
    this.#people = people;
    this.#load = runner.defineUse("loadKey", async (person, name: string | undefined) => {
      if (name !== undefined) await person.writing.run(() => keyForWriting(person, name));
    });
  }

  async upload(name: string, content: AsyncIterable<Uint8Array>, options: UploadOptions): Promise<FileInfo> {
    const key = await this.#keyOf(name, true);
    if (key === undefined) throw erased();
    return this.#store(key, content, options);
  }

  /** Stores a file that an existing person has sent over a channel. */
  attach(key: PersonKey, content: AsyncIterable<Uint8Array>, options: UploadOptions): Promise<FileInfo> {
    return this.#store(key, this.admitReceived?.(key.id, content) ?? content, options);
  }

  /** Gives a person a copy of another's attachment, under the same id. It does nothing if there is none to copy. */
  async copy(from: string, to: string, id: string): Promise<void> {
    const find = (name: string): Promise<Download | undefined> =>
      this.download(name, id).catch((error: unknown) =>
        isNotFound(error) ? undefined : Promise.reject(error as Error),
      );
    const source = (await find(to)) === undefined ? await find(from) : undefined;
    const key = source && (await this.#keyOf(to, true));
    if (source !== undefined && key !== undefined) await this.#store(key, source.content, source, id);
  }

  /** Stores an attachment. It takes as long as its caller wants, so closing does not wait. */
  #store(
    key: PersonKey,
    content: AsyncIterable<Uint8Array>,
    options: UploadOptions,
    id = newAttachmentId(),
  ): Promise<FileInfo> {
    const { attachments, cleanup, keys } = this.#people.services;
    return cleanup.upload(key.id, id, async () => {
      const info = await attachments.write(key, id, content, options);
      if ((await this.#people.keyOf(keys.pseudonymOf(key.name)))?.id !== key.id) throw erased();
      return info;
    });
  }

  async download(name: string, id: string): Promise<Attached> {
    const { attachments } = this.#people.services;
    const find = async (owner: string) => {
      const key = await this.#keyOf(owner, false);
      return { key, ...(await attachments.find(key, id)) };
    };
    const { owner, ...own } = await find(name);
    const { key, info } = owner === undefined ? own : await find(owner);
    if (key === undefined) throw unknownFile(id);
    const slice = (start: number, length: number): AsyncIterable<Uint8Array> =>
      attachments.read(key, id, start, length);
    return { ...info, content: Object.assign(attachments.read(key, id), { slice }) };
  }

  async *downloadAll(key: PersonKey | undefined): AsyncGenerator<Download> {
    if (key === undefined) return;
    for (const id of await this.#people.services.attachments.ids(key))
      yield* await this.download(key.name, id).then(
        (download) => [download],
        (error: unknown) => {
          // The attachment was deleted meanwhile, or belonged to a group that was erased.
          if (isNotFound(error)) return [];
          throw error;
        },
      );
  }

  async #keyOf(name: string, mayCreate: boolean): Promise<PersonKey | undefined> {
    const pseudonym = this.#people.services.keys.pseudonymOf(name);
    await this.#load(pseudonym, mayCreate ? name : undefined);
    return this.#people.keyOf(pseudonym);
  }
}

const erased = (): ConcordError => new ConcordError("CONCORD_NOT_FOUND", "The person was erased during the upload");
