import { invariant } from "../../../common/assert.ts";
import type { Disk, DiskFile } from "../disk.ts";
import { encodeSegmentHeader, GROUPS_OFFSET, roundToSector, type SegmentHeader, segmentName } from "./format.ts";
import type { WalSettings } from "./options.ts";

/** A segment that is ready to take its first group: zero-filled, with its header, under its final name, all durable. */
export interface PreparedSegment extends SegmentHeader {
  readonly name: string;
  readonly file: DiskFile;
}

type Label = Pick<SegmentHeader, "identity" | "format">;
type Taken = (error: Error | undefined, segment: PreparedSegment | undefined) => void;
type Done = (error: Error | undefined) => void;
type Job = (done: Done) => void;

/** Name of a segment file under preparation. A leftover is removed when the log is opened. */
export const PREPARING_NAME = "preparing.tmp";
/** A segment is up to twice as large as the one before, and should be ready when that one is half full. */
const ZEROS_PER_LOGGED_BYTE = 4;
/** A write of zeros that has to catch up with the log covers up to this many slices. */
const SLICES_MAX = 16;

/**
 * Preallocates segments and recycles released ones, off the hot path and one small disk operation at a time.
 *
 * Crash safety depends on the order: a released segment is durably renamed before its contents change, and the zeros
 * and header are durable before a file gets a segment name.
 */
export class SegmentPool {
  readonly #disk: Disk;
  readonly #directory: string;
  readonly #settings: WalSettings;
  readonly #label: () => Label;
  #generation: number;
  #nextBytes: number;
  /** Minimum size of the requested segment. */
  #bytesMin = 0;
  /** The number of zero bytes that should have been written by now to the segment that is being prepared. */
  #zerosDue = 0;
  #ready: PreparedSegment | undefined;
  #requested = false;
  #taker: Taken | undefined;
  #recyclable: string | undefined;
  readonly #rewrites: { readonly name: string; readonly bytes: Uint8Array; readonly position: number }[] = [];
  readonly #removable: string[] = [];
  #running = false;
  #closed: (() => void) | undefined;

  /**
   * @param label returns the identity and the format of the log; called again for each segment
   * @param generation the highest one in use
   */
  constructor(disk: Disk, directory: string, settings: WalSettings, label: () => Label, generation: number) {
    this.#disk = disk;
    this.#directory = directory;
    this.#settings = settings;
    this.#label = label;
    this.#generation = generation;
    this.#nextBytes = Math.min(2 * settings.firstSegmentBytes, settings.segmentBytes);
  }

  /** Files beyond the segments in use. */
  get count(): number {
    return (this.#ready === undefined ? 0 : 1) + (this.#recyclable === undefined ? 0 : 1) + this.#removable.length;
  }

  get bytes(): number {
    return (this.#ready?.bytes ?? 0) + (this.#recyclable === undefined ? 0 : this.#settings.segmentBytes);
  }

  get isReady(): boolean {
    return this.#ready !== undefined;
  }

  /** Makes the next new segment small again, because a segment that is ended early wastes its zeros. */
  shrink(): void {
    this.#nextBytes = this.#settings.firstSegmentBytes;
  }

  /** Removes the segments that were given back, instead of recycling one later. Returns true once all are gone. */
  removeUnused(): boolean {
    if (this.#recyclable !== undefined) this.#removable.push(this.#recyclable);
    this.#recyclable = undefined;
    this.#run();
    return !this.#running && this.#removable.length === 0;
  }

  /**
   * Speeds up the preparation in proportion to the log's growth. Each write takes an iteration of the event loop, so at
   * one slice per write, large entries would fill a segment before the next is ready, and all writes would wait.
   */
  logged(bytes: number): void {
    this.#zerosDue += ZEROS_PER_LOGGED_BYTE * bytes;
  }

  /** Ensures that a segment is being prepared or is ready. */
  prepare(): void {
    this.#requested = true;
    this.#run();
  }

  /**
   * Supplies a prepared segment of at least `bytes`, synchronously if one is ready. An error means that none could be
   * created on demand.
   */
  take(bytes: number, taken: Taken): void {
    invariant(this.#taker === undefined, "Another request for a segment is pending");
    this.#bytesMin = roundToSector(bytes);
    this.#dropSmall();
    const ready = this.#ready;
    this.#ready = undefined;
    if (ready !== undefined) {
      taken(undefined, ready);
      this.prepare();
      return;
    }
    this.#taker = taken;
    this.prepare();
  }

  /** Discards the prepared segment if it is smaller than requested. */
  #dropSmall(): void {
    const ready = this.#ready;
    if (ready === undefined || ready.bytes >= this.#bytesMin) return;
    this.#ready = undefined;
    this.#requested = true;
    ready.file.close();
    this.#removable.push(ready.name);
  }

  /** Overwrites bytes in a sealed segment. Runs before the segment can be recycled. */
  rewrite(name: string, bytes: Uint8Array, position: number): void {
    this.#rewrites.push({ name, bytes, position });
    this.#run();
  }

  /** Takes back a segment that the log no longer needs. */
  give(name: string, bytes: number): void {
    if (bytes === this.#settings.segmentBytes && this.#recyclable === undefined) this.#recyclable = name;
    else this.#removable.push(name);
    this.#run();
  }

  /** Stops after the current step. A partly prepared file is removed when the log is next opened. */
  close(done: () => void): void {
    this.#closed = () => {
      this.#ready?.file.close();
      this.#ready = undefined;
      done();
    };
    if (!this.#running) this.#closed();
  }

  /** Starts the next job when none is running. Failures of removals are not reported: the next opening tries again. */
  #run(): void {
    if (this.#running || this.#closed !== undefined) return;
    const rewrite = this.#rewrites.shift();
    if (rewrite !== undefined) {
      this.#start((done) => this.#rewrite(rewrite.name, rewrite.bytes, rewrite.position, done));
      return;
    }
    if (this.#requested && this.#ready === undefined) {
      this.#requested = false;
      this.#start((done) => this.#makeSegment(done));
      return;
    }
    const name = this.#removable.shift();
    if (name !== undefined)
      this.#start((done) => this.#disk.removeAndSync(`${this.#directory}/${name}`, () => done(undefined)));
  }

  #start(job: Job): void {
    this.#running = true;
    const requested = this.#taker !== undefined;
    job((error) => {
      this.#running = false;
      if (this.#closed !== undefined) {
        this.#closed();
        return;
      }
      const taker = this.#taker;
      if (taker !== undefined) this.#dropSmall();
      // A background failure from before the segment was requested is retried once instead of reported.
      if (
        taker !== undefined &&
        (requested || error === undefined) &&
        (error !== undefined || this.#ready !== undefined)
      ) {
        this.#taker = undefined;
        const ready = this.#ready;
        this.#ready = undefined;
        this.#requested = error === undefined;
        taker(error, ready);
      }
      this.#run();
    });
  }

  /** A failure is not reported: the seal only adds a check. The log itself meets a failing disk soon enough. */
  #rewrite(name: string, bytes: Uint8Array, position: number, done: Done): void {
    let file: DiskFile;
    try {
      file = this.#disk.open(`${this.#directory}/${name}`);
    } catch {
      done(undefined);
      return;
    }
    file.writeAndSync([bytes], position, () => {
      file.close();
      done(undefined);
    });
  }

  #makeSegment(done: Done): void {
    const preparing = `${this.#directory}/${PREPARING_NAME}`;
    const recycled = this.#recyclable;
    const bytesMin = this.#taker === undefined ? 0 : this.#bytesMin;
    if (recycled === undefined || bytesMin > this.#settings.segmentBytes) {
      this.#fill(preparing, Math.max(this.#nextBytes, bytesMin), done);
      return;
    }
    this.#recyclable = undefined;
    this.#disk.renameAndSync(`${this.#directory}/${recycled}`, preparing, (error) => {
      if (error !== undefined) done(error);
      else this.#fill(preparing, this.#settings.segmentBytes, done);
    });
  }

  /** Writes zeros slice by slice, then the header, then gives the file its name. */
  #fill(preparing: string, bytes: number, done: Done): void {
    let file: DiskFile;
    try {
      file = this.#disk.open(preparing);
    } catch (error) {
      done(error as Error);
      return;
    }
    const generation = this.#generation + 1;
    const { zeroSliceBytes } = this.#settings;
    const zeros = new Uint8Array(Math.min(SLICES_MAX * zeroSliceBytes, bytes));
    this.#zerosDue = 0;
    const giveUp = (error: Error): void => this.#giveUp(file, preparing, error, done);
    const next = (position: number): void => {
      if (position >= bytes) {
        const header = { generation, bytes, ...this.#label() };
        file.writeAndSync([encodeSegmentHeader(header)], 0, (error) => {
          if (error !== undefined) giveUp(error);
          else this.#name(file, preparing, header, done);
        });
        return;
      }
      const dueBytes = (this.#taker === undefined ? this.#zerosDue : bytes) - position;
      const slices = Math.max(1, Math.ceil(dueBytes / zeroSliceBytes));
      const written = zeros.subarray(0, Math.min(slices * zeroSliceBytes, bytes - position));
      file.writeAndSync([written], position, (error) => {
        if (error !== undefined || this.#closed !== undefined) giveUp(error ?? new Error("Log is closed"));
        else next(position + written.length);
      });
    };
    // An old header is zeroed along with the rest, which is safe while the file has no segment name.
    next(0);
  }

  #name(file: DiskFile, preparing: string, made: SegmentHeader, done: Done): void {
    const name = segmentName(made.generation);
    this.#disk.renameAndSync(preparing, `${this.#directory}/${name}`, (error) => {
      // Even a failed rename may have become durable, so the generation is used up.
      this.#generation = made.generation;
      this.#nextBytes = Math.min(2 * made.bytes, this.#settings.segmentBytes);
      if (error === undefined) this.#ready = { name, file, ...made };
      else file.close();
      done(error);
    });
  }

  /** A file whose write or sync failed is never written again. */
  #giveUp(file: DiskFile, preparing: string, error: Error, done: Done): void {
    file.close();
    this.#disk.removeAndSync(preparing, () => done(error));
  }
}

/**
 * Synchronously creates a segment with its first group, when a log is created or opened. Both are durable on return.
 */
export function createSegment(
  disk: Disk,
  directory: string,
  settings: WalSettings,
  { group, ...header }: SegmentHeader & { readonly group: Uint8Array },
): PreparedSegment {
  const preparing = `${directory}/${PREPARING_NAME}`;
  const { generation, bytes } = header;
  const name = segmentName(generation);
  const file = disk.open(preparing);
  try {
    const zeros = new Uint8Array(Math.min(settings.zeroSliceBytes, bytes));
    for (let position = 0; position < bytes; position += zeros.length)
      file.writeSync(zeros.subarray(0, bytes - position), position);
    file.writeSync(encodeSegmentHeader(header), 0);
    file.writeSync(group, GROUPS_OFFSET);
    file.syncSync();
    disk.renameDurably(preparing, `${directory}/${name}`);
  } catch (error) {
    file.close();
    throw error;
  }
  return { ...header, name, file };
}
