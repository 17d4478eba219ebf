import { encodeLogHeader, encodeLogMark, type LogMark, type LogRecord } from "../codec/log-stream.ts";
import type { Index } from "../raft/types.ts";
import { GROUP_ID } from "../runtime/constants.ts";
import { named, type Point, type Stored } from "./archive.ts";
import { packed } from "./packing.ts";
import type { Folder } from "./location.ts";

/**
 * A segment that has come to this size is not touched any more. Until then a longer one takes its place again and again, so
 * that a quiet cluster does not fill a bucket with small objects.
 */
const SEGMENT_BYTES = 1 << 20;
/** A segment says until when nothing more happened. While nothing happens it is written so often. */
const QUIET_MS = 15_000;

/** The end of a cluster's log on its way into a folder. */
export class LogTail {
  readonly clusterId: string;
  readonly #folder: Folder;
  /** The segment that is being filled begins behind it. */
  #after: Index;
  /** Of entries, as they came. */
  #records: Uint8Array[] = [];
  #bytes = 0;
  #last: Index;
  /** The last mark, and how many records are in front of it. */
  #mark: LogMark | undefined;
  #marked = 0;
  /** The last segment that was written, and whether it is the one that is being filled. */
  #saved: Stored | undefined;
  #isOpen = false;

  /** @param after - the first entry that comes is the one behind it */
  constructor(folder: Folder, clusterId: string, after: Index) {
    this.#folder = folder;
    this.clusterId = clusterId;
    this.#after = after;
    this.#last = after;
  }

  /** Index of the last entry that has come. */
  get index(): Index {
    return this.#last;
  }

  /** In memory. */
  get bytes(): number {
    return this.#bytes;
  }

  /** Everything up to the last mark is in the folder. */
  get isSaved(): boolean {
    return this.#mark === undefined || this.#saved?.index === this.#mark.index;
  }

  /** What is in the folder: revision of the last state, and until when nothing more happened, unix ms. */
  get saved(): Pick<Point, "revision" | "timeMs"> | undefined {
    const saved = this.#saved;
    if (saved === undefined || this.#mark?.index !== saved.index) return saved;
    return { revision: saved.revision, timeMs: this.#mark.wallTimeMs };
  }

  add(record: LogRecord): void {
    if (record.type === "mark") {
      const { mark } = record;
      const known = this.#mark;
      // Another member may not know yet that nothing has happened since.
      if (known?.index !== mark.index || known.wallTimeMs < mark.wallTimeMs) this.#mark = mark;
      this.#marked = this.#records.length;
      return;
    }
    this.#records.push(record.bytes);
    this.#bytes += record.bytes.length;
    this.#last = record.entries.at(-1)?.index ?? this.#last;
  }

  /** Writes what has come up to the last mark. More may come meanwhile. */
  async save(): Promise<void> {
    const [mark, last, records] = [this.#mark, this.#saved, this.#records.slice(0, this.#marked)];
    if (mark === undefined) return;
    if (last?.index === mark.index && mark.wallTimeMs < last.timeMs + QUIET_MS) return;
    const former = this.#isOpen ? last : undefined;
    const { clusterId } = this;
    const { index, revision, wallTimeMs: timeMs } = mark;
    const segment = named({ type: "log", clusterId, after: this.#after, index, revision, timeMs });
    const header = encodeLogHeader({ groupId: GROUP_ID, clusterId, after: this.#after });
    const location = this.#folder.place(segment.name);
    await location.write(packed(location, [header, ...records, encodeLogMark(mark)]));
    this.#saved = segment;
    this.#isOpen = !this.#finish(records, index);
    if (former !== undefined) await this.#folder.place(former.name).remove();
  }

  /** Begins the next segment when this one is full. */
  #finish(records: readonly Uint8Array[], last: Index): boolean {
    const bytes = records.reduce((sum, { length }) => sum + length, 0);
    if (bytes < SEGMENT_BYTES) return false;
    this.#records.splice(0, records.length);
    this.#marked -= records.length;
    this.#bytes -= bytes;
    this.#after = last;
    return true;
  }
}
