import type { Transform } from "node:stream";

interface Job {
  readonly input: Uint8Array;
  /** Output size limit. */
  readonly bytesMax: number;
  /** Whether reaching the limit ends the job successfully instead of failing it. */
  readonly isHead: boolean;
  readonly done: (output: Uint8Array | undefined) => void;
}

/**
 * A zlib stream that is reused for successive frames: creating a context per frame takes several times as long as
 * compressing a value of a few KiB. libuv's threads do the work one frame at a time, so a log write never waits for
 * more than one of them, and a caller with many frames takes turns with the others. The stream holds only memory, and
 * is garbage-collected with its owner.
 */
export class FrameStream {
  readonly #make: () => Transform;
  readonly #waiting: Job[] = [];
  #stream: Transform | undefined;
  #job: Job | undefined;
  #parts: Uint8Array[] = [];
  #length = 0;

  /** @param make - creates a stream in which every write consumes or produces one complete frame */
  constructor(make: () => Transform) {
    this.#make = make;
  }

  /**
   * Transforms `input`, which must be complete: a truncated frame would corrupt the next one. Resolves with undefined
   * if the output is empty or exceeds `bytesMax`.
   */
  run(input: Uint8Array, bytesMax: number): Promise<Uint8Array | undefined> {
    return this.#add({ input, bytesMax, isHead: false });
  }

  /** Returns the start of the output: more than `bytes`, if there is that much. The rest is never produced. */
  head(input: Uint8Array, bytes: number): Promise<Uint8Array | undefined> {
    return this.#add({ input, bytesMax: bytes, isHead: true });
  }

  #add(job: Omit<Job, "done">): Promise<Uint8Array | undefined> {
    return new Promise((done) => {
      this.#waiting.push({ ...job, done });
      if (this.#job === undefined) this.#next();
    });
  }

  #next(): void {
    const job = this.#waiting.shift();
    this.#job = job;
    if (job === undefined) return;
    this.#stream ??= this.#open();
    this.#stream.write(job.input, (error) => {
      if (this.#job !== job) return;
      this.#end(job, error ? undefined : this.#output());
    });
  }

  #open(): Transform {
    const stream = this.#make();
    const fail = (): void => {
      if (this.#stream !== stream) return;
      if (this.#job === undefined) this.#drop();
      else this.#end(this.#job, undefined);
    };
    stream.on("data", (part: Uint8Array) => {
      if (this.#stream !== stream) return;
      this.#parts.push(part);
      this.#length += part.length;
      const job = this.#job;
      if (this.#length <= (job?.bytesMax ?? 0)) return;
      if (job?.isHead === true) {
        // The stream stopped in the middle of a frame and cannot be reused.
        this.#drop();
        this.#end(job, this.#output());
      } else fail();
    });
    stream.on("error", fail);
    stream.on("end", fail);
    return stream;
  }

  #output(): Uint8Array | undefined {
    return this.#parts.length > 1 ? Buffer.concat(this.#parts) : this.#parts[0];
  }

  #end({ done }: Job, output: Uint8Array | undefined): void {
    this.#parts = [];
    this.#length = 0;
    if (output === undefined) this.#drop();
    done(output);
    this.#next();
  }

  #drop(): void {
    const stream = this.#stream;
    this.#stream = undefined;
    stream?.destroy();
  }
}
