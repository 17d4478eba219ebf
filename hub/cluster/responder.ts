import type { Duplex } from "node:stream";
import { InFlight } from "../../common/in-flight.ts";
import { ConcordError } from "../../common/errors.ts";
import { InvariantError } from "../../common/assert.ts";
import { type Failure, type Frame, Frames } from "./frames.ts";
import { movedError } from "./ownership.ts";
import { Stream, WINDOW_BYTES } from "./stream.ts";
import { within } from "../../common/timers.ts";

/** How long a closing connection waits for its calls, and then for the other side to close. */
const CLOSE_MS = 2000;

type Call = Extract<Frame, { kind: "call" }>;
export type Serve = (call: Call, signal: AbortSignal | undefined) => Promise<unknown>;

interface Outgoing {
  readonly items: AsyncIterator<unknown>;
  unconsumedBytes: number;
  resume: (() => void) | undefined;
}

/** The side of a connection that does work for another hub. */
export class Responder {
  readonly closed: Promise<unknown>;
  readonly #frames: Frames;
  readonly #serve: Serve;
  readonly #running = new InFlight<Promise<void>, true>();
  readonly #controllers = new Map<number, AbortController>();
  readonly #streams = new Map<number, Outgoing>();
  #isClosing = false;

  constructor(socket: Duplex, serve: Serve) {
    this.#serve = serve;
    this.closed = new Promise((resolve) => socket.once("close", resolve));
    this.#frames = new Frames(socket, {
      frame: (frame) => this.#receive(frame),
      closed: () => {
        this.#isClosing = true;
        for (const id of [...this.#controllers.keys(), ...this.#streams.keys()]) this.#cancel(id);
      },
    });
  }

  /** Lets the running calls finish, so that the caller learns the outcome of every write. */
  async close(): Promise<void> {
    this.#isClosing = true;
    await within(CLOSE_MS, Promise.all(this.#running.keys()));
    if (this.#running.size === 0) this.#frames.send({ kind: "goodbye", id: 0 });
    this.#frames.end();
    await within(CLOSE_MS, this.closed);
    this.#frames.destroy();
  }

  #receive(frame: Frame): void {
    if (frame.kind === "call" && this.#isClosing) this.#fail(frame.id, movedError());
    else if (frame.kind === "call") {
      const running: Promise<void> = this.#respond(frame).then(() => void this.#running.delete(running));
      this.#running.set(running, true);
    } else if (frame.kind === "cancel") this.#cancel(frame.id);
    else if (frame.kind === "consumed") {
      const stream = this.#streams.get(frame.id);
      if (stream !== undefined && (stream.unconsumedBytes -= frame.value) < WINDOW_BYTES) stream.resume?.();
    }
  }

  async #respond(call: Call): Promise<void> {
    const { id } = call;
    if (call.mayCancel === true) this.#controllers.set(id, new AbortController());
    try {
      const value = await this.#serve(call, this.#controllers.get(id)?.signal);
      if (value instanceof Stream) void this.#send(id, value);
      else this.#frames.send({ kind: "result", id, value });
    } catch (error) {
      this.#fail(id, error);
    } finally {
      this.#controllers.delete(id);
    }
  }

  async #send(id: number, { head, items }: Stream<unknown, unknown>): Promise<void> {
    const stream: Outgoing = { items, unconsumedBytes: 0, resume: undefined };
    this.#streams.set(id, stream);
    try {
      if (this.#isClosing) throw movedError();
      this.#frames.send({ kind: "head", id, value: head });
      // No variable holds the last item, which could be large, while the stream waits for the next.
      while (this.#streams.has(id) && this.#sendItem(id, stream, await items.next()))
        if (stream.unconsumedBytes >= WINDOW_BYTES) await new Promise<void>((resume) => (stream.resume = resume));
    } catch (error) {
      this.#fail(id, error);
    } finally {
      this.#cancel(id);
    }
  }

  #sendItem(id: number, stream: Outgoing, next: IteratorResult<unknown>): boolean {
    if (!this.#streams.has(id)) return false;
    if (next.done === true) this.#frames.send({ kind: "result", id });
    else stream.unconsumedBytes += this.#frames.send({ kind: "item", id, value: next.value });
    return next.done !== true;
  }

  #cancel(id: number): void {
    this.#controllers.get(id)?.abort(new ConcordError("CONCORD_CANCELLED", "The caller has cancelled the request"));
    const stream = this.#streams.get(id);
    this.#streams.delete(id);
    stream?.resume?.();
    stream?.items.return?.().catch(() => undefined);
  }

  #fail(id: number, error: unknown): void {
    if (error instanceof InvariantError) throw error;
    const { message } = error as Error;
    const value: Failure = ConcordError.is(error) ? { code: error.code, message, details: error.details } : { message };
    this.#frames.send({ kind: "error", id, value });
  }
}
