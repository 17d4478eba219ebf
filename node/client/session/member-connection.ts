import { ConcordError } from "../../contract/errors.ts";
import type {
  ResponseMessage,
  ErrorMessage,
  Lineage,
  RequestSettings,
  ServerMessage,
  SessionRequest,
  WatchRequest,
} from "../../contract/wire/types.ts";

/** How a client reaches the members: over a WebSocket each, or with requests of HTTP/1.1. */
export type Transport = "session" | "rest";

export interface Timeouts {
  /** For the member to answer at all. */
  readonly connectTimeoutMs: number;
  /** A connection on which nothing comes for as long is given up; members say something every 15 s. */
  readonly silenceMs: number;
}

/** Undefined: the connection ended first. */
export type RequestOutcome = ResponseMessage | ErrorMessage | undefined;
export type WatchMessage = Extract<
  ServerMessage,
  { readonly type: "watching" | "changes" | "progress" | "ended" | "error" }
>;
/** Told of every message of a watch; undefined when the connection ended, and then no more. */
export type WatchListener = (message: WatchMessage | undefined) => void;

/** One member, for as long as it answers. It ends once, and never comes back: see SessionLink. */
export interface MemberConnection {
  readonly url: string;
  readonly transport: Transport;
  /** 16 hex digits; empty while the member belongs to none. */
  readonly clusterId: string;
  readonly lineage?: Lineage | undefined;
  readonly open: boolean;
  /** @param settings - asked for when the request is sent, which may be later. Undefined: nobody waits for it any more. */
  request(
    request: SessionRequest,
    settings: () => RequestSettings | undefined,
  ): { readonly id: number; readonly outcome: Promise<RequestOutcome> };
  /** Begins before any request that is made later. @returns its id. */
  watch(watch: WatchRequest, listener: WatchListener): number;
  /** Nobody waits any more for the answer to a request, or for the changes of a watch. */
  cancel(id: number): void;
  /** Ends it as from the other side. */
  close(reason: ConcordError): void;
}

/** The error that a member answered with. */
export function errorOf({ code, message, revision, compactRevision }: ErrorMessage): ConcordError {
  // Such a member can name only the number of what it does not know.
  const isOlder = code === "CONCORD_UNIMPLEMENTED" && /^(Field|\w+ of kind) \d+ /.test(message);
  const text = isOlder ? `The member is too old for this request; upgrade it (${message})` : message;
  return new ConcordError(code, text, { details: { revision, compactRevision } });
}

/** @param reason - in place of the message of the cause */
export function unreachable(url: string, cause: unknown, reason?: string): ConcordError {
  const text = reason ?? (cause instanceof Error ? cause.message : String(cause));
  return new ConcordError("CONCORD_UNREACHABLE", `${url} is not responding: ${text}`, { cause });
}
