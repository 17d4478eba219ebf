import type { Duplex } from "node:stream";
import type { ErrorCode } from "../../common/errors.ts";

/** An error as it travels between hubs. One without a code is a bug in the other hub. */
export interface Failure {
  readonly code?: ErrorCode;
  readonly message: string;
  readonly details?: Record<string, unknown>;
}

/** A message between two hubs. The caller sends the first three kinds. A hub ignores kinds that it does not know. */
export type Frame =
  | { kind: "call"; id: number; name: string; value: unknown; partition?: number | undefined; mayCancel?: boolean }
  /** The caller has consumed this many bytes of a stream. */
  | { kind: "consumed"; id: number; value: number }
  | { kind: "cancel"; id: number; value?: undefined }
  /** `head` is the result of a call whose items follow, until `result` or `error`. */
  | { kind: "result" | "head" | "item"; id: number; value?: unknown }
  | { kind: "error"; id: number; value: Failure }
  /** After `goodbye`, the calls that have no response yet will never start. */
  | { kind: "ping" | "goodbye"; id: 0; value?: undefined };

export interface FrameListener {
  frame(frame: Frame, bytes: number): void;
  closed(): void;
}

const HEADER_BYTES = 8;
const PING_MS = 1000;
/**
 * The connection closes after this many pings without a frame from the other hub. Pings are counted instead of time, so
 * that a pause of this process is not mistaken for silence from the other hub.
 */
const SILENT_PINGS = 5;

/**
 * Exchanges frames over a connection, and closes it when the other side falls silent. Frames that are sent in one
 * iteration of the event loop share one write.
 *
 *     frame: u32 length of JSON │ u32 length of bytes │ JSON │ bytes, which replace `value`
 */
export class Frames {
  readonly #socket: Duplex;
  readonly #listener: FrameListener;
  #output: Uint8Array[] = [];
  #input: Buffer[] = [];
  #inputBytes = 0;
  #neededBytes = HEADER_BYTES;
  #silentPings = 0;

  constructor(socket: Duplex, listener: FrameListener) {
    this.#socket = socket;
    this.#listener = listener;
    const timer = setInterval(() => {
      if (++this.#silentPings > SILENT_PINGS) socket.destroy();
      else this.send({ kind: "ping", id: 0 });
    }, PING_MS).unref();
    socket.on("data", (chunk: Buffer) => this.#receive(chunk));
    socket.on("error", () => socket.destroy()).on("end", () => socket.destroy());
    socket.on("close", () => {
      clearInterval(timer);
      listener.closed();
    });
  }

  /** Returns the size of the frame. */
  send(frame: Frame): number {
    const bytes = frame.value instanceof Uint8Array ? frame.value : undefined;
    const json = JSON.stringify(bytes === undefined ? frame : { ...frame, value: undefined, isBinary: true });
    const length = Buffer.byteLength(json);
    const start = Buffer.allocUnsafe(HEADER_BYTES + length);
    start.writeUInt32LE(length, 0);
    start.writeUInt32LE(bytes?.length ?? 0, 4);
    start.write(json, HEADER_BYTES);
    if (this.#output.push(start) === 1) setImmediate(() => this.#flush());
    if (bytes !== undefined) this.#output.push(bytes);
    return start.length + (bytes?.length ?? 0);
  }

  /** Sends the waiting frames, and closes the connection. */
  end(): void {
    this.#flush();
    this.#socket.end();
  }

  destroy(): void {
    this.#socket.destroy();
  }

  #flush(): void {
    const output = this.#output;
    this.#output = [];
    if (output.length > 0 && this.#socket.writable) this.#socket.write(Buffer.concat(output));
  }

  #receive(chunk: Buffer): void {
    this.#silentPings = 0;
    this.#input.push(chunk);
    if ((this.#inputBytes += chunk.length) < this.#neededBytes) return;
    let rest = this.#input.length === 1 ? chunk : Buffer.concat(this.#input);
    for (;;) {
      const hasHeader = rest.length >= HEADER_BYTES;
      const jsonEnd = HEADER_BYTES + (hasHeader ? rest.readUInt32LE(0) : 0);
      this.#neededBytes = jsonEnd + (hasHeader ? rest.readUInt32LE(4) : 0);
      if (rest.length < this.#neededBytes) break;
      const frame = JSON.parse(rest.toString("utf8", HEADER_BYTES, jsonEnd)) as Frame;
      if ("isBinary" in frame) frame.value = rest.subarray(jsonEnd, this.#neededBytes);
      this.#listener.frame(frame, this.#neededBytes);
      rest = rest.subarray(this.#neededBytes);
    }
    this.#input = rest.length === 0 ? [] : [rest];
    this.#inputBytes = rest.length;
  }
}
