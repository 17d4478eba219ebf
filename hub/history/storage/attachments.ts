import { randomUUID } from "node:crypto";
import { decrypted } from "../../../common/objects/packing.ts";
import { type Folder, isMissing } from "../../../common/objects/location.ts";
import type { EncryptionKey } from "../../../common/objects/encryption-keys.ts";
import { sliced } from "../../../common/objects/slices.ts";
import { CHUNK_BYTES, Decryptor, Encryptor, HEADER_BYTES, TAG_BYTES } from "../../../common/objects/encryption.ts";
import { ConcordError, invalidArgument } from "../../../common/errors.ts";
import type { UploadOptions } from "../model/backend.ts";
import { decrypt, encrypt } from "../keys/cipher.ts";
import { tooLarge } from "../model/input.ts";
import type { PersonKey } from "../keys/keys.ts";
import { LIMITS } from "../model/limits.ts";
import { unknownFile } from "../model/visibility.ts";
import { readBytes, writeBytes } from "../../../common/objects/folder-bytes.ts";
import { attachmentsFolder } from "../parquet/layout.ts";
import type { FileInfo } from "../model/schema.ts";

const ID = /^fi_[0-9a-f]{32}$/;
const INFO = ".info";

export const newAttachmentId = (): string => `fi_${randomUUID().replaceAll("-", "")}`;
export const isNotFound = (error: unknown): boolean => ConcordError.is(error) && error.code === "CONCORD_NOT_FOUND";

export interface Attachment {
  readonly info: FileInfo;
  /** The group that has the content. Absent if the person has it. */
  readonly owner?: string;
}

/** People's attachments. Each has an encrypted file with its content, and one that describes it and makes it exist. */
export class Attachments {
  readonly #folder: Folder;

  constructor(folder: Folder) {
    this.#folder = folder;
  }

  async write(
    key: PersonKey,
    id: string,
    content: AsyncIterable<Uint8Array>,
    options: UploadOptions,
  ): Promise<FileInfo> {
    const { name, type = "application/octet-stream" } = options;
    const info = { id, name, type, bytes: 0 };
    async function* encrypted(): AsyncGenerator<Uint8Array> {
      const encryptor = new Encryptor(encryptionKeyOf(key));
      yield encryptor.header;
      for await (const chunk of content) {
        if (!(chunk instanceof Uint8Array)) throw invalidArgument("The content has a chunk that is not a Uint8Array");
        info.bytes += chunk.length;
        if (info.bytes > LIMITS.fileBytes) throw tooLarge(`The file has more than ${LIMITS.fileBytes} bytes. Split it`);
        yield* encryptor.push(chunk);
      }
      yield encryptor.finish();
    }
    await this.#folder.location(pathOf(key, id)).write(encrypted());
    await this.#describe(key, { info });
    return info;
  }

  /**
   * Reads the description of an attachment.
   *
   * @throws ConcordError `CONCORD_NOT_FOUND`
   */
  async find(key: PersonKey | undefined, id: string): Promise<Attachment> {
    if (key === undefined || !ID.test(id)) throw unknownFile(id);
    const path = pathOf(key, id) + INFO;
    const bytes = await readBytes(this.#folder, path).catch((error: unknown) => {
      throw isMissing(error) ? unknownFile(id) : error;
    });
    const json = decrypt(key.cipher, `attachment ${id}`, bytes);
    if (json !== undefined) return JSON.parse(json) as Attachment;
    throw damaged(this.#folder.name + path);
  }

  /** Yields the decrypted content of an attachment, or a part of it. The file is opened when it is first read. */
  async *read(key: PersonKey, id: string, start = 0, length = Infinity): AsyncGenerator<Uint8Array> {
    const location = this.#folder.location(pathOf(key, id));
    const skipped = Math.floor(start / CHUNK_BYTES);
    async function* stored(): AsyncGenerator<Uint8Array> {
      yield* sliced(await location.read(), 0, skipped === 0 ? Infinity : HEADER_BYTES);
      if (skipped > 0) yield* await location.read(HEADER_BYTES + skipped * (CHUNK_BYTES + TAG_BYTES));
    }
    try {
      const decryptor = new Decryptor(location.name, { file: { keys: [encryptionKeyOf(key)] } }, skipped);
      yield* sliced(decrypted(stored(), decryptor), start % CHUNK_BYTES, length);
    } catch (error) {
      if (isMissing(error)) throw unknownFile(id);
      // A failure of the storage has a cause. The decryptor's errors have none, and their advice is about backups.
      const isDecrypting = ConcordError.is(error) && error.code === "CONCORD_FILE_FAILED" && error.cause === undefined;
      throw isDecrypting ? damaged(location.name) : error;
    }
  }

  /** Lets a member read a group's attachment. An attachment that the group has deleted is skipped. */
  async share(group: PersonKey, member: PersonKey, id: string): Promise<void> {
    try {
      const { info, owner = group.name } = await this.find(group, id);
      if (owner !== member.name) await this.#describe(member, { info, owner });
    } catch (error) {
      if (!isNotFound(error)) throw error;
    }
  }

  /** Removes an attachment. The description goes last, so that an interrupted removal can be repeated. */
  async remove(key: PersonKey, id: string): Promise<void> {
    for (const path of [pathOf(key, id), pathOf(key, id) + INFO]) {
      await this.#folder.location(path).remove();
      await this.#folder.sync?.(attachmentsFolder(key.id));
    }
  }

  async ids(key: PersonKey): Promise<string[]> {
    const names = await this.#folder.list(attachmentsFolder(key.id));
    return names.flatMap((name) => (name.endsWith(INFO) ? name.slice(0, -INFO.length) : [])).sort();
  }

  #describe(key: PersonKey, attachment: Attachment): Promise<void> {
    const { id } = attachment.info;
    const bytes = encrypt(key.cipher, `attachment ${id}`, JSON.stringify(attachment));
    return writeBytes(this.#folder, pathOf(key, id) + INFO, bytes);
  }
}

const damaged = (path: string): ConcordError =>
  new ConcordError("CONCORD_STORAGE_DAMAGED", `The file "${path}" is damaged. Restore it from a backup`);
const pathOf = (key: PersonKey, id: string): string => attachmentsFolder(key.id) + id;
const encryptionKeyOf = ({ id, cipher }: PersonKey): EncryptionKey => ({ id: id.slice(0, 16), wrapping: cipher });
