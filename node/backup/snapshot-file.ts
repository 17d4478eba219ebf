import { createHash } from "node:crypto";
import type { AccessSummary } from "../contract/admin.ts";
import { ConcordError } from "../../common/errors.ts";
import { CodecError } from "../codec/bytes.ts";
import { ETCDCTL_REST_BYTES_MAX, SnapshotDecoder, type SnapshotHeader, SNAPSHOT_VERSION } from "../codec/snapshot.ts";
import { decompressValue } from "../codec/value.ts";
import { Machine, type MachineOptions, CorruptPageError } from "../machine/machine.ts";
import { LIMIT_CEILINGS } from "../machine/limits.ts";
import { decodeMeta, type Meta } from "../machine/pages/meta.ts";
import { accessSummary } from "../machine/pages/restoration.ts";
import type { Index, Term } from "../raft/types.ts";
import { decompressed } from "../../common/objects/compression.ts";
import { decrypted } from "../../common/objects/packing.ts";
import type { Source } from "../../common/objects/location.ts";
import { Decryptor, UNENCRYPTED } from "../../common/objects/encryption.ts";

/** The limits of the members that wrote a backup do not apply when reading it. */
export const BACKUP_MACHINE: MachineOptions = {
  limits: LIMIT_CEILINGS,
  quotaBytes: Number.MAX_SAFE_INTEGER,
  decompress: decompressValue,
  checkValues: true,
};

const SHA256_BYTES = 32;
/** The offset and value of the magic number in an etcd database (bbolt's first meta page). */
const BOLT_MAGIC_AT = 16;
const BOLT_MAGIC = 0xed0cdaed;

/** The metadata of a backup that has been fully verified. */
export interface SnapshotInfo {
  readonly file: string;
  readonly bytes: number;
  /** The hash of the file as stored. */
  readonly sha256: string;
  /** The id of the file's encryption key. */
  readonly sealKeyId: string | undefined;
  /** The version of the snapshot format, and the program that saved the file. */
  readonly format: { readonly version: number; readonly savedBy: "concord" | "etcdctl" };
  /** Set if it was taken without a quorum, and may lack acknowledged writes. */
  readonly stale?: true;
  readonly clusterId: string;
  /** The last included entry. Between two members, the higher term and then the higher index is more up to date. */
  readonly lastEntry: { readonly term: Term; readonly index: Index };
  readonly revision: number;
  readonly compactRevision: number;
  readonly keys: number;
  readonly leases: number;
  readonly access: AccessSummary;
  /** The in-memory size of all keys and their history. */
  readonly databaseBytes: number;
  readonly machineVersion: number;
  /** The Unix time of the last write in milliseconds, or 0 if there was none. */
  readonly wallTimeMs: number;
  readonly members: readonly { readonly id: string; readonly name: string }[];
}

/** Receives the pages of a snapshot as they are read. */
export interface PageSink {
  page(number: number, bytes: Uint8Array): void;
}

export interface ReadFile {
  readonly header: SnapshotHeader;
  readonly bytes: number;
  readonly sha256: string;
  readonly sealKeyId: string | undefined;
  readonly savedBy: "concord" | "etcdctl";
}

/**
 * Reads an entire backup and verifies every checksum.
 *
 * @param begin - called with the header before the first page
 * @throws ConcordError `CONCORD_FILE_FAILED` if it is unreadable, damaged, truncated or not a Concord backup.
 */
export async function readSnapshotFile(
  location: Source,
  begin: (header: SnapshotHeader) => PageSink,
): Promise<ReadFile> {
  const { name } = location;
  const decoder = new SnapshotDecoder({ restBytesMax: ETCDCTL_REST_BYTES_MAX });
  const stored = new Measured(await location.read());
  const decryptor = new Decryptor(name, location.encryption);
  const before = new HashBeforeEnd();
  let sink: PageSink | undefined;
  let isFirst = true;
  try {
    for await (const chunk of decompressed(decrypted(stored, decryptor))) {
      if (isFirst) rejectEtcdDatabase(name, chunk);
      isFirst = false;
      before.update(chunk);
      const pages = decoder.push(chunk);
      if (decoder.header !== undefined) sink ??= begin(decoder.header);
      for (const page of pages) sink?.page(page.number, page.bytes);
    }
    const header = decoder.finish();
    const savedBy = saverOf(decoder.rest, before.digest());
    return {
      header,
      ...stored.measure(),
      sealKeyId: decryptor.keyId === UNENCRYPTED ? undefined : decryptor.keyId,
      savedBy,
    };
  } catch (error) {
    throw unreadable(name, error);
  }
}

/** Counts and hashes the bytes that pass through. */
export class Measured implements AsyncIterable<Uint8Array> {
  readonly #source: AsyncIterable<Uint8Array>;
  readonly #hash = createHash("sha256");
  #bytes = 0;

  constructor(source: AsyncIterable<Uint8Array>) {
    this.#source = source;
  }

  async *[Symbol.asyncIterator](): AsyncGenerator<Uint8Array> {
    for await (const chunk of this.#source) {
      this.#hash.update(chunk);
      this.#bytes += chunk.length;
      yield chunk;
    }
  }

  /** Call this only once, after the last byte. */
  measure(): { readonly bytes: number; readonly sha256: string } {
    return { bytes: this.#bytes, sha256: this.#hash.digest("hex") };
  }
}

/** Computes the SHA-256 of all but the last 32 bytes of a stream of unknown length. */
class HashBeforeEnd {
  readonly #hash = createHash("sha256");
  #held: Uint8Array = new Uint8Array(0);

  update(chunk: Uint8Array): void {
    const known = Math.max(0, this.#held.length + chunk.length - SHA256_BYTES);
    const ofHeld = Math.min(known, this.#held.length);
    this.#hash.update(this.#held.subarray(0, ofHeld)).update(chunk.subarray(0, known - ofHeld));
    this.#held = Buffer.concat([this.#held.subarray(ofHeld), chunk.subarray(known - ofHeld)]);
  }

  digest(): Buffer {
    return this.#hash.digest();
  }
}

/**
 * Reads a backup and builds its state.
 *
 * @throws as `readSnapshotFile`, and also if the state is inconsistent.
 */
export async function loadSnapshotFile(location: Source): Promise<ReadFile & { readonly machine: Machine }> {
  const loader = Machine.loader(BACKUP_MACHINE);
  const file = await readSnapshotFile(location, () => loader);
  try {
    return { ...file, machine: loader.finish(file.header.machine) };
  } catch (error) {
    throw unreadable(location.name, error);
  }
}

/** Verifies that a backup is complete and consistent and that its values are readable, and describes it. */
export async function verifySnapshotFile(location: Source): Promise<SnapshotInfo> {
  const { header, bytes, sha256, sealKeyId, savedBy, machine } = await loadSnapshotFile(location);
  const stats = machine.stats();
  return {
    file: location.name,
    bytes,
    sha256,
    sealKeyId,
    format: { version: SNAPSHOT_VERSION, savedBy },
    ...(header.isStale === true && { stale: true }),
    clusterId: header.clusterId,
    lastEntry: { term: header.snapshot.term, index: header.snapshot.index },
    revision: machine.revision,
    compactRevision: machine.compactRevision,
    keys: stats.keys,
    leases: stats.leases,
    access: accessSummary(machine.access),
    databaseBytes: stats.bytes,
    machineVersion: machine.version,
    wallTimeMs: machine.wallTimeMs,
    members: machine.members().map(({ id, name }) => ({ id, name })),
  };
}

/** Checks a backup as it streams in, without retaining it, so that the caller knows it saved a complete one. */
export class SnapshotCheck {
  readonly #decoder = new SnapshotDecoder();

  /** The state that the snapshot holds, or undefined until its header has arrived. */
  get state(): SnapshotState | undefined {
    const { header } = this.#decoder;
    return header && stateOf(header);
  }

  /** @throws CodecError */
  push(chunk: Uint8Array): void {
    this.#decoder.push(chunk);
  }

  /** @throws CodecError if the stream is truncated. */
  finish(): void {
    this.#decoder.finish();
  }
}

export interface SnapshotState extends Meta {
  readonly clusterId: string;
  readonly index: Index;
  readonly isStale: boolean;
}

/** @throws CorruptPageError */
export function stateOf({ clusterId, snapshot, machine, isStale = false }: SnapshotHeader): SnapshotState {
  return { ...decodeMeta(machine, Machine.versionMax), clusterId, index: snapshot.index, isStale };
}

/** Converts decoding and decompression errors to a ConcordError. Other errors, including bugs, pass through. */
export function unreadable(file: string, error: unknown): unknown {
  if (error instanceof CodecError || error instanceof CorruptPageError)
    return new ConcordError("CONCORD_FILE_FAILED", `"${file}" is not a complete Concord backup: ${error.message}`, {
      cause: error,
    });
  const { code } = error as { readonly code?: unknown };
  if (error instanceof Error && typeof code === "string" && /^(ZSTD|Z)_/.test(code))
    return new ConcordError("CONCORD_FILE_FAILED", `"${file}" is compressed and damaged: ${error.message}`, {
      cause: error,
    });
  return error;
}

function rejectEtcdDatabase(file: string, first: Uint8Array): void {
  const view = Buffer.from(first.buffer, first.byteOffset, first.byteLength);
  if (view.length < BOLT_MAGIC_AT + 4 || view.readUInt32LE(BOLT_MAGIC_AT) !== BOLT_MAGIC) return;
  throw new ConcordError(
    "CONCORD_FILE_FAILED",
    `"${file}" is an etcd database, not a Concord backup: copy the data from a running etcd with concord migrate save`,
  );
}

/** @param before - SHA-256 of the file without its last 32 bytes */
function saverOf(rest: Uint8Array, before: Buffer): ReadFile["savedBy"] {
  if (rest.length === 0) return "concord";
  const padding = rest.subarray(0, Math.max(0, rest.length - SHA256_BYTES));
  const sum = rest.subarray(padding.length);
  if (padding.every((byte) => byte === 0) && before.equals(sum)) return "etcdctl";
  throw new CodecError(`${rest.length} bytes after the end of the snapshot are not a valid etcdctl checksum`);
}
