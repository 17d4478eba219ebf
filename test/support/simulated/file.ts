/** Picks one of `alternatives` outcomes of a crash, counted from 0. Outcome 0 always loses the unsynced change. */
export type Choose = (alternatives: number) => number;

export const SIM_SECTOR_BYTES = 512;
/** A killed process may have copied some pages of a write into the page cache, but never part of a page. */
export const SIM_PAGE_BYTES = 4096;

/** A file's content in the page cache and on the device, and the unsynced writes between the two. */
export class SimFile {
  #cache: Uint8Array;
  #cacheSize: number;
  #durable: Uint8Array;
  #durableSize: number;
  /** For each sector that was written since the last sync: its contents after each write, oldest first. */
  #dirty = new Map<number, Uint8Array[]>();

  constructor(bytes: Uint8Array = new Uint8Array(0)) {
    this.#cache = bytes.slice();
    this.#cacheSize = bytes.length;
    this.#durable = bytes.slice();
    this.#durableSize = bytes.length;
  }

  get size(): number {
    return this.#cacheSize;
  }

  clone(): SimFile {
    const clone = new SimFile();
    clone.#cache = this.#cache.slice();
    clone.#cacheSize = this.#cacheSize;
    clone.#durable = this.#durable.slice();
    clone.#durableSize = this.#durableSize;
    clone.#dirty = new Map([...this.#dirty].map(([sector, versions]) => [sector, [...versions]]));
    return clone;
  }

  read(): Uint8Array {
    return this.#cache.slice(0, this.#cacheSize);
  }

  write(bytes: Uint8Array, position: number): void {
    if (bytes.length === 0) return;
    const end = position + bytes.length;
    this.#cache = grown(this.#cache, end);
    this.#cacheSize = Math.max(this.#cacheSize, end);
    this.#cache.set(bytes, position);
    const first = Math.floor(position / SIM_SECTOR_BYTES);
    const last = Math.floor((end - 1) / SIM_SECTOR_BYTES);
    // One copy for all sectors is much cheaper than one for each.
    const copy = this.#cache.slice(first * SIM_SECTOR_BYTES, (last + 1) * SIM_SECTOR_BYTES);
    for (let sector = first; sector <= last; sector += 1) {
      const at = (sector - first) * SIM_SECTOR_BYTES;
      const versions = this.#dirty.get(sector) ?? [];
      versions.push(copy.subarray(at, at + SIM_SECTOR_BYTES));
      this.#dirty.set(sector, versions);
    }
  }

  /** Makes everything written so far durable. */
  sync(): void {
    for (const [sector, versions] of this.#dirty) this.#keep(sector, versions.at(-1));
    this.#durableSize = this.#cacheSize;
    this.#dirty.clear();
  }

  /** Simulates a failed sync: the kernel marks the pages as clean, but the cache still returns them. */
  failSync(choose: Choose): void {
    this.#settle(choose);
  }

  /** The device keeps some of the unsynced sectors, in any of their versions, and the cache is lost. */
  losePower(choose: Choose): void {
    this.#settle(choose);
    this.#cache = this.#durable.slice();
    this.#cacheSize = this.#durableSize;
  }

  /** Changes both the cache and the device, as a device fault or another program would. */
  overwrite(change: (bytes: Uint8Array) => Uint8Array): void {
    this.sync();
    const changed = change(this.read());
    this.#cache = changed.slice();
    this.#durable = changed.slice();
    this.#cacheSize = changed.length;
    this.#durableSize = changed.length;
  }

  #settle(choose: Choose): void {
    if (this.#cacheSize > this.#durableSize && this.#dirty.size > 0 && choose(2) === 1)
      this.#durableSize = this.#cacheSize;
    for (const [sector, versions] of this.#dirty) {
      if (sector * SIM_SECTOR_BYTES >= this.#durableSize) continue;
      const kept = choose(versions.length + 1);
      if (kept > 0) this.#keep(sector, versions[kept - 1]);
    }
    this.#dirty.clear();
  }

  #keep(sector: number, version: Uint8Array | undefined): void {
    if (version === undefined) return;
    const at = sector * SIM_SECTOR_BYTES;
    this.#durable = grown(this.#durable, Math.max(at + version.length, this.#durableSize));
    this.#durable.set(version, at);
  }
}

function grown(bytes: Uint8Array, length: number): Uint8Array {
  const rounded = Math.ceil(length / SIM_SECTOR_BYTES) * SIM_SECTOR_BYTES;
  if (rounded <= bytes.length) return bytes;
  const larger = new Uint8Array(Math.max(rounded, Math.min(2 * bytes.length, bytes.length + (1 << 20))));
  larger.set(bytes);
  return larger;
}
