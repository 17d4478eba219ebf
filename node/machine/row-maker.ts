import type { Bytes, KeyValue } from "../contract/operations.ts";
import { ContentTypes } from "./content-type.ts";
import { ByteArena } from "./tables/byte-arena.ts";
import type { KeyTable } from "./tables/keys.ts";
import type { Slab } from "./tables/slab.ts";
import type { VersionTable } from "./tables/versions.ts";

interface Tables {
  readonly keys: KeyTable;
  readonly versions: VersionTable;
  readonly slab: Slab;
}

/** Creates the row objects that readers receive. Compressed values stay compressed. */
export class RowMaker {
  readonly #tables: Tables;
  readonly #arena = new ByteArena();
  readonly #types = new ContentTypes();

  constructor(tables: Tables) {
    this.#tables = tables;
  }

  /** With a `valueBytesMax`, even an infinite one, a row that lacks some of its value reports the length. */
  copied(version: number, keysOnly: boolean, valueBytesMax?: number, arena = this.#arena): KeyValue {
    const { keys, versions, slab } = this.#tables;
    const slot = versions.key(version);
    const key = arena.allocate(keys.length(slot));
    slab.copyTo(keys.address(slot), key.length, key, 0);
    const row = this.withKey(version, key, keysOnly ? 0 : (valueBytesMax ?? Infinity), arena);
    if (valueBytesMax === undefined || row.compressed) return row;
    const valueBytes = versions.plainLength(version);
    return row.value.length === valueBytes ? row : { ...row, valueBytes };
  }

  /** A compressed value is returned in full or not at all, since it can be truncated only after decompression. */
  withKey(version: number, key: Bytes, valueBytesMax: number, arena = this.#arena): KeyValue {
    const { versions, slab } = this.#tables;
    const compressed = valueBytesMax > 0 && versions.isCompressed(version);
    const length = versions.valueLength(version);
    const value = arena.allocate(compressed || length <= valueBytesMax ? length : valueBytesMax);
    slab.copyTo(versions.valueAddress(version), value.length, value, 0);
    return this.#rowOf(version, key, value, compressed);
  }

  /** Returns a row that aliases the slab and is valid only while the version is retained. */
  inPlace(version: number): KeyValue {
    const { keys, versions, slab } = this.#tables;
    const slot = versions.key(version);
    const key = slab.view(keys.address(slot), keys.length(slot));
    const value = slab.view(versions.valueAddress(version), versions.valueLength(version));
    return this.#rowOf(version, key, value, versions.isCompressed(version));
  }

  #rowOf(version: number, key: Bytes, value: Bytes, compressed: boolean): KeyValue {
    const { versions } = this.#tables;
    const row: { -readonly [Field in keyof KeyValue]: KeyValue[Field] } = {
      key,
      value,
      createRevision: versions.createRevision(version),
      modRevision: versions.modRevision(version),
      version: versions.version(version),
      lease: versions.lease(version),
    };
    if (versions.typeLength(version) > 0) row.contentType = this.#types.textOf(versions.contentType(version));
    if (compressed) row.compressed = true;
    return row;
  }
}
