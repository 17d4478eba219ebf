import { basename, dirname, join } from "node:path";
import { SIM_PAGE_BYTES as PAGE, SIM_SECTOR_BYTES as SECTOR } from "../../support/simulated/file.ts";
import type { Image } from "./image.ts";
import type { Entry, Sync, Trace, TraceEvent } from "./trace.ts";

/** Picks how many versions of something reached the device, from 0 to `alternatives - 1`. `owner` is a node or -1. */
export type Choose = (alternatives: number, owner: number) => number;

/** One outcome of a power cut. The bytes are built on demand. */
export interface Outcome {
  readonly lost: readonly string[];
  image(): Image;
}

/** A change that is not durable yet, with the index of its event. */
interface Version<T> {
  readonly at: number;
  readonly value: T;
}

type Directory = Map<string, number>;
type Operation = Version<Extract<TraceEvent, { type: "names" }>>;

/** A file's content in the page cache and on the device, and the versions between the two. */
class File {
  size: number;
  #cache: Uint8Array;
  #durable: Uint8Array;
  #durableSize: number;
  #sizes: Version<number>[] = [];
  readonly #sectors = new Map<number, Version<Uint8Array>[]>();
  /** The durable content, shared by all images that lose every change. */
  #shared: Uint8Array | undefined;

  constructor(bytes: Uint8Array) {
    this.size = this.#durableSize = bytes.length;
    this.#cache = grown(new Uint8Array(0), bytes.length);
    this.#cache.set(bytes);
    this.#durable = this.#cache.slice();
  }

  write(at: number, offset: number, bytes: Uint8Array): void {
    const end = offset + bytes.length;
    this.#change(at, offset, bytes);
    // A long append can reach the device page by page.
    while (this.size < end) {
      this.size = Math.min(end, (Math.floor(Math.max(this.size, offset) / PAGE) + 1) * PAGE);
      this.#sizes.push({ at, value: this.size });
    }
  }

  resize(at: number, size: number): void {
    if (size === this.size) return;
    this.#change(at, size, new Uint8Array(Math.max(0, this.size - size)));
    this.size = size;
    this.#sizes.push({ at, value: size });
  }

  sync({ began, range: [start, end] = [0, Infinity] }: Sync): void {
    this.#shared = undefined;
    for (const [offset, versions] of this.#sectors) {
      if (offset + SECTOR <= start || offset >= end) continue;
      const covered = versions.splice(0, versions.findLastIndex(({ at }) => at < began) + 1).at(-1);
      if (covered !== undefined) this.#durable.set(covered.value, offset);
      if (versions.length === 0) this.#sectors.delete(offset);
    }
    if (end <= this.#durableSize) return;
    const covered = this.#sizes.splice(0, this.#sizes.findLastIndex(({ at }) => at < began) + 1).at(-1);
    this.#durableSize = covered?.value ?? this.#durableSize;
  }

  cut(choose: (alternatives: number) => number, lose: (what: string) => void): () => Uint8Array {
    const pick = <T>(versions: readonly Version<T>[]): T | undefined =>
      versions.length === 0 ? undefined : versions[choose(versions.length + 1) - 1]?.value;
    const size = pick(this.#sizes) ?? this.#durableSize;
    if (size !== this.size) lose(`size ${this.size} (now ${size})`);
    const kept: [number, Uint8Array][] = [];
    const lost: number[] = [];
    for (const [offset, versions] of this.#sectors) {
      if (offset >= size) continue;
      const bytes = pick(versions);
      if (bytes !== undefined) kept.push([offset, bytes]);
      if (bytes !== versions.at(-1)?.value) lost.push(offset);
    }
    if (lost.length > 0) lose(`${lost.length} sectors (the first at ${lost[0]})`);
    return () => {
      if (kept.length === 0 && size === this.#durableSize) return (this.#shared ??= this.#durable.slice(0, size));
      const bytes = this.#durable.slice(0, size);
      for (const [offset, sector] of kept) bytes.set(sector.subarray(0, size - offset), offset);
      return bytes;
    };
  }

  #change(at: number, offset: number, bytes: Uint8Array): void {
    const end = offset + bytes.length;
    this.#cache = grown(this.#cache, end);
    this.#durable = grown(this.#durable, end);
    this.#cache.set(bytes, offset);
    for (let start = offset - (offset % SECTOR); start < end; start += SECTOR) {
      const versions = this.#sectors.get(start) ?? [];
      const now = this.#cache.subarray(start, start + SECTOR);
      if (Buffer.compare(now, versions.at(-1)?.value ?? this.#durable.subarray(start, start + SECTOR)) === 0) continue;
      versions.push({ at, value: now.slice() });
      this.#sectors.set(start, versions);
    }
  }
}

/** A file system that follows a trace, and knows at each point what is durable. README.md has its assumptions. */
export class Model {
  readonly marks: string[] = [];
  /** The number of events so far. */
  position = 0;
  /** A directory is listed here with the names that processes see. */
  readonly nodes: (File | Directory)[] = [new Map()];
  readonly #durable = new Map<number, Directory>([[0, new Map()]]);
  #operations: Operation[] = [];

  constructor({ initial, events }: Trace) {
    for (const [path, content] of initial) {
      const node = this.nodes.push(content === "directory" ? new Map() : new File(content)) - 1;
      if (content === "directory") this.#durable.set(node, new Map());
      const entry = this.entry(path, node);
      assign(this.nodes[entry.directory] as Directory, entry);
      assign(this.#durable.get(entry.directory)!, entry);
    }
    for (const event of events) this.apply(event);
  }

  find(path: string): number | undefined {
    if (path === "" || path === ".") return 0;
    const parent = this.nodes[this.find(dirname(path)) ?? -1];
    return parent instanceof Map ? parent.get(basename(path)) : undefined;
  }

  entry(path: string, node: number | undefined): Entry {
    const directory = this.find(dirname(path));
    if (directory === undefined) throw new Error(`The trace never created the directory of "${path}"`);
    return { directory, name: basename(path), node };
  }

  apply(event: TraceEvent): void {
    const at = this.position;
    this.position += 1;
    if (event.type === "mark") this.marks.push(event.text);
    else if (event.type === "write") (this.nodes[event.node] as File).write(at, event.offset, event.bytes);
    else if (event.type === "resize") (this.nodes[event.node] as File).resize(at, event.size);
    else if (event.type === "create") {
      this.nodes[event.node] = event.kind === "file" ? new File(new Uint8Array(0)) : new Map();
      if (event.kind === "directory") this.#durable.set(event.node, new Map());
    } else if (event.type === "names") {
      for (const entry of event.entries) assign(this.nodes[entry.directory] as Directory, entry);
      this.#operations.push({ at, value: event });
    } else if (event.isHidden === true) return;
    else if (event.kind === "file") (this.nodes[event.node] as File).sync(event);
    else this.#syncDirectory(event);
  }

  /** Returns what running processes see, which is also the state after a kill. */
  visible(): Image {
    return this.cut((alternatives) => alternatives - 1).image();
  }

  /** Cuts the power in a copy. Build the outcome's image before the next event. */
  cut(choose: Choose): Outcome {
    const lost: string[] = [];
    const blocked = new Set<string>();
    const changed = new Map<number, Directory>();
    for (const { value } of this.#operations) {
      if (value.entries.some((entry) => blocked.has(keyOf(entry))) || choose(2, -1) === 0) {
        for (const entry of value.entries) blocked.add(keyOf(entry));
        lost.push(value.what);
        continue;
      }
      for (const entry of value.entries) {
        if (!changed.has(entry.directory)) changed.set(entry.directory, new Map(this.#durable.get(entry.directory)));
        assign(changed.get(entry.directory)!, entry);
      }
    }
    const paths: [string, (() => Uint8Array) | "directory"][] = [];
    const files = new Map<number, () => Uint8Array>();
    const visit = (parent: string, directory: number): void => {
      for (const [name, node] of changed.get(directory) ?? this.#durable.get(directory)!) {
        const [path, file] = [join(parent, name), this.nodes[node]];
        if (file instanceof File && !files.has(node)) {
          const lose = (what: string): void => void lost.push(`${what} of ${path}`);
          files.set(
            node,
            file.cut((alternatives) => choose(alternatives, node), lose),
          );
        }
        paths.push([path, files.get(node) ?? "directory"]);
        if (!(file instanceof File)) visit(path, node);
      }
    };
    visit("", 0);
    return { lost, image: () => new Map(paths.map(([path, read]) => [path, read === "directory" ? read : read()])) };
  }

  /** Makes the directory's operations durable, and the earlier ones on the same names. */
  #syncDirectory({ node, began }: Sync): void {
    const needed = new Set<string>();
    const synced = new Set<Operation>();
    for (const operation of this.#operations.toReversed()) {
      const { entries } = operation.value;
      if (operation.at >= began || !entries.some((each) => each.directory === node || needed.has(keyOf(each))))
        continue;
      synced.add(operation);
      for (const entry of entries) needed.add(keyOf(entry));
    }
    for (const { value } of [...synced].reverse())
      for (const entry of value.entries) assign(this.#durable.get(entry.directory)!, entry);
    const pending = this.#operations.filter((operation) => !synced.has(operation));
    // Operations inside a directory that is durably removed cannot show in any state.
    const reachable = new Set([0, ...pending.flatMap(({ value }) => value.entries.flatMap((each) => each.node ?? []))]);
    for (const each of reachable) for (const child of this.#durable.get(each)?.values() ?? []) reachable.add(child);
    this.#operations = pending.filter(({ value }) => value.entries.some(({ directory }) => reachable.has(directory)));
  }
}

const keyOf = ({ directory, name }: Entry): string => `${directory}/${name}`;

function assign(directory: Directory, { name, node }: Entry): void {
  if (node === undefined) directory.delete(name);
  else directory.set(name, node);
}

/** Returns the bytes in a buffer of whole sectors with at least this length. */
function grown(bytes: Uint8Array, length: number): Uint8Array {
  if (length <= bytes.length) return bytes;
  const larger = new Uint8Array(Math.ceil(Math.max(length, 2 * bytes.length) / SECTOR) * SECTOR);
  larger.set(bytes);
  return larger;
}
