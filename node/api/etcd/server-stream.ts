import type { MessageStream, StreamListener } from "../grpc/method.ts";
import { STATUS } from "../grpc/status.ts";
import { type EtcdCalls, wantsLeader } from "./calls.ts";
import { grpcStatus } from "./status.ts";

/** A server-streaming call with backpressure. If the client disconnects, the work stops at the next response. */
export abstract class ServerStream<Request, Response> implements StreamListener<Request> {
  protected readonly calls: EtcdCalls;
  protected readonly call: MessageStream<Response>;
  readonly #onClosed: () => void;
  readonly #requests: Request[] = [];
  #closed = false;
  /** Set while a write waits for the stream to drain. */
  #continue: (() => void) | undefined;

  constructor(call: MessageStream<Response>, calls: EtcdCalls, onClosed: () => void) {
    this.call = call;
    this.calls = calls;
    this.#onClosed = onClosed;
  }

  /** Writes responses until it is done or the client is gone. A thrown error becomes the call's status. */
  protected abstract answer(request: Request): Promise<void>;

  /** Whether this stream must fail if the member has no leader. */
  get wantsLeader(): boolean {
    return wantsLeader(this.call);
  }

  protected get isClosed(): boolean {
    return this.#closed;
  }

  fail(error: unknown): void {
    if (!this.#closed) this.call.fail(grpcStatus(error));
  }

  receive(request: Request): void {
    // Two requests are enough to detect a protocol violation.
    if (this.#requests.length < 2) this.#requests.push(request);
  }

  ended(): void {
    const [request, another] = this.#requests;
    if (request !== undefined && another === undefined) void this.#run(request);
    else this.call.fail({ code: STATUS.unimplemented, details: "grpc: this method accepts only one request message" });
  }

  drained(): void {
    this.#continue?.();
  }

  closed(): void {
    this.#closed = true;
    this.#continue?.();
    this.#onClosed();
  }

  /** Resolves when the stream accepts more data or the call has ended. */
  protected async write(response: Response): Promise<void> {
    if (this.call.write(response) || this.#closed) return;
    await new Promise<void>((resolve) => {
      this.#continue = resolve;
    });
    this.#continue = undefined;
  }

  async #run(request: Request): Promise<void> {
    try {
      await this.answer(request);
      if (!this.#closed) this.call.end();
    } catch (error) {
      this.fail(error);
    }
  }
}
