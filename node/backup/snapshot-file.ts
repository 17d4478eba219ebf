import { createHash } from "node:crypto";
import type { AccessSummary } from "../contract/admin.ts";
import { ConcordError } from "../contract/errors.ts";
import { CodecError } from "../codec/bytes.ts";
import { ETCDCTL_REST_BYTES_MAX, SnapshotDecoder, type SnapshotHeader, SNAPSHOT_VERSION } from "../codec/snapshot.ts";
import { decompressValue } from "../codec/value.ts";
import { Machine, type MachineOptions, CorruptPageError } from "../machine/machine.ts";
import { LIMIT_CEILINGS } from "../machine/limits.ts";
import { decodeMeta, type Meta } from "../machine/pages/meta.ts";
import { accessSummary } from "../machine/pages/restoration.ts";
import type { Index, Term } from "../raft/types.ts";
import { decompressed } from "./compression.ts";
import { opened } from "./packing.ts";
import type { Source } from "./location.ts";
import { Opener, UNENCRYPTED } from "./encryption.ts";

/** The limits of the members that wrote a backup do not apply when reading it. */
export const BACKUP_MACHINE: MachineOptions = {
  limits: LIMIT_CEILINGS,
  quotaBytes: Number.MAX_SAFE_INTEGER,
  decompress: decompressValue,
  checkValues: true,
};

const SHA256_BYTES = 32;
/** Where a database of etcd says what it is, and what it says (bbolt's first meta page). */
const BOLT_MAGIC_AT = 16;
const BOLT_MAGIC = 0xed0cdaed;

/** Everything that a file says of itself, once all of it was found to be right. */
export interface SnapshotInfo {
  readonly file: string;
  readonly bytes: number;
  /** Of the file. */
  readonly sha256: string;
  /** Of the key that the file is sealed with. */
  readonly sealKeyId: string | undefined;
  /** Of the stream, and who saved it. */
  readonly format: { readonly version: number; readonly savedBy: "concord" | "etcdctl" };
  readonly clusterId: string;
  /** Of the last entry in it: of two members, the one with the higher term, then the higher index, has more. */
  readonly lastEntry: { readonly term: Term; readonly index: Index };
  readonly revision: number;
  readonly compactRevision: number;
  readonly keys: number;
  readonly leases: number;
  readonly access: AccessSummary;
  /** Of all rows and their history in memory. */
  readonly databaseBytes: number;
  readonly machineVersion: number;
  /** Time of the last write in it, unix ms; 0 when there was none. */
  readonly wallTimeMs: number;
  readonly members: readonly { readonly id: string; readonly name: string }[];
}

/** What reads pages as they come. */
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
 * Reads a backup from its first byte to its last and checks every checksum in it.
 *
 * @param begin - called with the header before the first page
 * @throws ConcordError `CONCORD_FILE_FAILED` when it cannot be read, is damaged or cut, or is no backup of Concord
 */
export async function readSnapshotFile(
  location: Source,
  begin: (header: SnapshotHeader) => PageSink,
): Promise<ReadFile> {
  const { name } = location;
  const decoder = new SnapshotDecoder({ restBytesMax: ETCDCTL_REST_BYTES_MAX });
  const stored = new Measured(await location.read());
  const opener = new Opener(name, location.seal);
  const before = new HashBeforeEnd();
  let sink: PageSink | undefined;
  let isFirst = true;
  try {
    for await (const chunk of decompressed(opened(stored, opener))) {
      if (isFirst) rejectEtcds(name, chunk);
      isFirst = false;
      before.update(chunk);
      const pages = decoder.push(chunk);
      if (decoder.header !== undefined) sink ??= begin(decoder.header);
      for (const page of pages) sink?.page(page.number, page.bytes);
    }
    const header = decoder.finish();
    const savedBy = saverOf(decoder.rest, before.digest());
    return { header, ...stored.measure(), sealKeyId: opener.keyId === UNENCRYPTED ? undefined : opener.keyId, savedBy };
  } catch (error) {
    throw unreadable(name, error);
  }
}

/** Counts and hashes what passes. */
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

  /** Once, after the last byte. */
  measure(): { readonly bytes: number; readonly sha256: string } {
    return { bytes: this.#bytes, sha256: this.#hash.digest("hex") };
  }
}

/** SHA-256 of everything but the last 32 bytes, of a stream whose length nobody knows. */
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

/** Reads a backup and builds the state in it. @throws ConcordError as `readSnapshotFile`, also when it does not fit together */
export async function loadSnapshotFile(location: Source): Promise<ReadFile & { readonly machine: Machine }> {
  const loader = Machine.loader(BACKUP_MACHINE);
  const file = await readSnapshotFile(location, () => loader);
  try {
    return { ...file, machine: loader.finish(file.header.machine) };
  } catch (error) {
    throw unreadable(location.name, error);
  }
}

/** What is in a backup that is whole, fits together, and has values that can be read. */
export async function verifySnapshotFile(location: Source): Promise<SnapshotInfo> {
  const { header, bytes, sha256, sealKeyId, savedBy, machine } = await loadSnapshotFile(location);
  const stats = machine.stats();
  return {
    file: location.name,
    bytes,
    sha256,
    sealKeyId,
    format: { version: SNAPSHOT_VERSION, savedBy },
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

  /** What it is a snapshot of; undefined until that has come. */
  get state(): SnapshotState | undefined {
    const { header } = this.#decoder;
    return header && stateOf(header);
  }

  /** @throws CodecError */
  push(chunk: Uint8Array): void {
    this.#decoder.push(chunk);
  }

  /** @throws CodecError when the end is missing */
  finish(): void {
    this.#decoder.finish();
  }
}

export interface SnapshotState extends Meta {
  readonly clusterId: string;
  readonly index: Index;
}

/** @throws CorruptPageError */
export function stateOf({ clusterId, snapshot, machine }: SnapshotHeader): SnapshotState {
  return { ...decodeMeta(machine, Machine.versionMax), clusterId, index: snapshot.index };
}

/** Says why a backup cannot be used; a bug stays what it is. */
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

function rejectEtcds(file: string, first: Uint8Array): void {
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
