import type { Duplex } from "node:stream";
import { InFlight } from "../../common/in-flight.ts";
import { ConcordError } from "../../common/errors.ts";
import { type Failure, type Frame, Frames } from "./frames.ts";
import { movedError } from "./ownership.ts";
import { Stream, WINDOW_BYTES } from "./stream.ts";

const DONE = { done: true, value: undefined } as const;

/** Checks for an error after which the other hub may or may not have done the work. */
export const isDisconnected = (error: unknown): boolean =>
  ConcordError.is(error) && error.details["isDisconnected"] === true;

const disconnectedError = (): ConcordError =>
  new ConcordError("CONCORD_UNHEALTHY", "The connection to another hub was lost. Try again", {
    details: { isDisconnected: true },
  });

const errorOf = ({ code, message, details = {} }: Failure): Error =>
  code === undefined ? new Error(message) : new ConcordError(code, message, { details });

interface Receiver {
  resolve(value: unknown): void;
  reject(error: Error): void;
  /** Delivers the next item of a stream. Other calls do not have this method. */
  push?(value: unknown, bytes: number): void;
}

/** The side of a connection that passes work to another hub. */
export class Caller {
  readonly #frames: Frames;
  readonly #calls = new InFlight<number, Receiver>();
  #lastId = 0;
  isOpen = true;

  constructor(socket: Duplex) {
    this.#frames = new Frames(socket, {
      frame: (frame, bytes) => this.#receive(frame, bytes),
      closed: () => this.#end(disconnectedError),
    });
  }

  /**
   * Runs named work at the other hub. The arguments travel as JSON, and so does the result unless it is bytes or a
   * `Stream`.
   */
  call(name: string, value: unknown, partition?: number, signal?: AbortSignal): Promise<unknown> {
    if (!this.isOpen) return Promise.reject(movedError());
    const id = ++this.#lastId;
    const result = new Promise((resolve, reject) => {
      this.#frames.send({ kind: "call", id, name, value, partition, ...(signal && { mayCancel: true }) });
      this.#calls.set(id, { resolve, reject });
    });
    if (signal === undefined) return result;
    const cancel = (): void => void this.#frames.send({ kind: "cancel", id });
    if (signal.aborted) cancel();
    signal.addEventListener("abort", cancel);
    return result.finally(() => signal.removeEventListener("abort", cancel));
  }

  close(): void {
    this.#frames.destroy();
  }

  #receive(frame: Frame, bytes: number): void {
    if (frame.kind === "goodbye") this.#end(movedError);
    const { id } = frame;
    const receiver = this.#calls.get(id);
    if (receiver === undefined) return;
    if (frame.kind === "item") receiver.push?.(frame.value, bytes);
    else if (frame.kind === "head") {
      const items = new RemoteItems(id, this.#frames, this.#calls);
      this.#calls.set(id, items);
      receiver.resolve(new Stream(frame.value, items));
    } else if (frame.kind === "result" || frame.kind === "error") {
      this.#calls.delete(id);
      if (frame.kind === "error") receiver.reject(errorOf(frame.value));
      else receiver.resolve(frame.value);
    }
  }

  #end(reason: () => Error): void {
    this.isOpen = false;
    const error = reason();
    for (const receiver of this.#calls.values()) receiver.reject(error);
    this.#calls.clear();
  }
}

/** The items of a stream that have arrived. It is small, because a hub has one for each of 50,000 followers. */
class RemoteItems implements AsyncIterator<unknown>, Receiver {
  readonly #id: number;
  readonly #frames: Frames;
  readonly #calls: InFlight<number, Receiver>;
  #queue: { readonly value: unknown; readonly bytes: number }[] = [];
  #consumedBytes = 0;
  #end: Error | "done" | undefined;
  #wake: (() => void) | undefined;

  constructor(id: number, frames: Frames, calls: InFlight<number, Receiver>) {
    this.#id = id;
    this.#frames = frames;
    this.#calls = calls;
  }

  push(value: unknown, bytes: number): void {
    this.#queue.push({ value, bytes });
    this.#wake?.();
  }

  resolve(): void {
    this.#end ??= "done";
    this.#wake?.();
  }

  reject(error: Error): void {
    this.#end ??= error;
    this.#wake?.();
  }

  async next(): Promise<IteratorResult<unknown>> {
    if (this.#queue.length === 0 && this.#end === undefined) await new Promise<void>((wake) => (this.#wake = wake));
    const item = this.#queue.shift();
    if (item === undefined) return this.#end instanceof Error ? Promise.reject(this.#end) : DONE;
    if ((this.#consumedBytes += item.bytes) >= WINDOW_BYTES / 2) {
      this.#frames.send({ kind: "consumed", id: this.#id, value: this.#consumedBytes });
      this.#consumedBytes = 0;
    }
    return { done: false, value: item.value };
  }

  return(): Promise<IteratorResult<unknown>> {
    if (this.#calls.delete(this.#id)) this.#frames.send({ kind: "cancel", id: this.#id });
    this.#queue = [];
    this.#end = "done";
    this.resolve();
    return Promise.resolve(DONE);
  }
}
