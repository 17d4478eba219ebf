import { readFile } from "node:fs/promises";
import { ByteReader, ByteWriter, CodecError, NewerFormatError } from "../../codec/bytes.ts";
import { crc32 } from "../../codec/crc.ts";
import { writeDurably } from "./durable-file.ts";

/**
 * Increment this for format changes that affect every checkpoint. It is read first, so an older release stops before
 * LevelDB touches any file. Formats that affect only some pages are declared by those pages.
 */
const WITNESS_VERSION = 1;
const BODY_BYTES = 1 + 4 + 8 + 8;
/** The CRC follows the body, in this and every later version. */
const CRC_BYTES = 4;

export interface Witnessed {
  readonly generation: number;
  /** Applied index of the checkpoint. */
  readonly index: number;
}

/**
 * Records the last committed generation outside LevelDB. Corruption in LevelDB's log silently drops the latest writes,
 * which can leave a valid older checkpoint or an empty store, and only an external record can detect that. The witness
 * is written after the commit, so it may lag by one generation but is never ahead.
 */
export class Witness {
  readonly #path: string;
  readonly #groupId: number;

  constructor(path: string, groupId: number) {
    this.#path = path;
    this.#groupId = groupId;
  }

  async write(witnessed: Witnessed): Promise<void> {
    const writer = new ByteWriter(BODY_BYTES + CRC_BYTES).u8(WITNESS_VERSION).u32(this.#groupId);
    writer.u53(witnessed.generation).u53(witnessed.index);
    await writeDurably(this.#path, writer.u32(crc32(writer.view())).finish());
  }

  /**
   * Undefined when nothing was committed yet.
   *
   * @throws CodecError when the file is damaged, cannot be read, or is of another group; NewerFormatError
   */
  async read(): Promise<Witnessed | undefined> {
    let bytes: Uint8Array;
    try {
      bytes = await readFile(this.#path);
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code === "ENOENT") return undefined;
      throw new CodecError(`Cannot read the witness file: ${(error as Error).message}`);
    }
    const body = bytes.subarray(0, Math.max(0, bytes.length - CRC_BYTES));
    const crc = new ByteReader(bytes.subarray(body.length)).u32();
    if (crc32(body) !== crc) throw new CodecError("Checksum mismatch in the witness file");
    const fields = new ByteReader(body);
    const version = fields.u8();
    if (version !== WITNESS_VERSION)
      throw new NewerFormatError(`It has format version ${version}; this member supports ${WITNESS_VERSION}`);
    const group = fields.u32();
    if (group !== this.#groupId)
      throw new CodecError(`Witness file belongs to group ${group}, expected ${this.#groupId}`);
    const witnessed = { generation: fields.u53(), index: fields.u53() };
    fields.end();
    return witnessed;
  }
}
