import type { RequestKind } from "../../observability/events.ts";
import type { RequestLoad } from "../../service/load/load.ts";
import type { ConnectionFacts } from "../../service/principal.ts";
import type { HeaderText } from "../http2/headers.ts";
import type { GrpcStatus } from "./status.ts";

/** What a call tells about itself. */
export interface CallFacts {
  /** Metadata are HTTP/2 headers. */
  readonly headers: HeaderText;
  readonly connection: ConnectionFacts;
  /** When the client gives up, milliseconds since the epoch; infinite when it did not say. */
  readonly deadlineAt: number;
  /** Aborts when either side ends the call. */
  readonly signal: AbortSignal;
  /** What the call holds of the member's memory. */
  readonly load: RequestLoad;
}

/** How a method's messages are read and written. */
export interface MethodCodec<Request, Response> {
  /** @throws Anything, for bytes that are no such message. */
  readonly decode: (bytes: Buffer) => Request;
  /** The most fields that a request may have, counting those of nested messages. */
  readonly fieldsMax?: () => number;
  /** Counts the objects that `decode` would create. @throws ConcordError if they are too many */
  readonly countFields?: (bytes: Buffer) => number;
  /** @returns The message with its prefix; a long one may be in pieces. */
  readonly frame: (response: Response) => Buffer | readonly Buffer[];
  /** Does the same as `frame` for a large response, in short steps. */
  readonly frameInSteps?: (response: Response) => Generator<undefined, readonly Buffer[], undefined>;
}

/** What every method is called, for those who measure. */
export interface MethodName {
  /** With its package: `etcdserverpb.KV`. */
  readonly service: string;
  readonly name: string;
  readonly kind: RequestKind;
  /** The method never proposes anything. */
  readonly isRead?: boolean;
}

/** One request, one response. */
export interface UnaryMethod<Request = never, Response = unknown> extends MethodName {
  readonly type: "unary";
  readonly codec: MethodCodec<Request, Response>;
  /** Asked before a large request is decoded. It rejects to refuse the call. */
  readonly screen?: (call: CallFacts) => Promise<void>;
  /** What it throws, or rejects with, becomes the call's status. */
  readonly handle: (request: Request, call: CallFacts) => Response | Promise<Response>;
}

/** Any number of either, at any time. */
export interface StreamMethod<Request = never, Response = unknown> extends MethodName {
  readonly type: "stream";
  readonly codec: MethodCodec<Request, Response>;
  /** Asked before a large request is decoded. It throws to end the call. */
  readonly screen?: (call: CallFacts) => void;
  /** Begins a call. What it throws becomes the call's status. */
  readonly open: (call: MessageStream<Response>) => StreamListener<Request>;
}

export type Method = UnaryMethod | StreamMethod;

/** The server's side of a streaming call. Once the call is over, nothing here does anything. */
export interface MessageStream<Response> extends CallFacts {
  /** @returns False when the client reads slower than it is written to: wait for `drained`. */
  write(response: Response): boolean;
  /** Encodes what will be written later as a part of a larger message, so that this is not all done at once then. */
  prepare(response: Response): void;
  /** Receives nothing until `resume`; the client's window fills meanwhile. */
  pause(): void;
  resume(): void;
  /** Ends the call well, behind what was written. */
  end(): void;
  /** Ends the call with a status, behind what was written. */
  fail(status: GrpcStatus): void;
}

/** What a streaming method is told. */
export interface StreamListener<Request> {
  receive(request: Request): void;
  /** The client sends no more, and still listens. */
  ended(): void;
  /** What was written is on its way. */
  drained(): void;
  /** Either side has ended the call. Called once, and last. */
  closed(): void;
}
