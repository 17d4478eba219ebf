import { ConcordError } from "../../contract/errors.ts";
import type { Names } from "./checks.ts";
import type { OWNED } from "./row.ts";
import type {
  Change as WireChange,
  Freshness,
  RequestSettings,
  SessionReply,
  SessionRequest,
  WatchRequest,
} from "../../contract/wire/types.ts";

export interface RequestOptions {
  /** Ends the wait. A write that may have been applied by then is `CONCORD_OUTCOME_UNKNOWN`. */
  readonly signal?: AbortSignal | undefined;
  /** Milliseconds until the request gives up. @default 5000 */
  readonly timeoutMs?: number | undefined;
}

export const REQUEST_OPTIONS: Names<RequestOptions> = { signal: true, timeoutMs: true };

export type BackendOptions = RequestSettings & Pick<RequestOptions, "signal">;

export interface BackendResponse {
  readonly revision: number;
  readonly reply: SessionReply;
  readonly replayed?: boolean;
  readonly freshness?: Freshness | undefined;
}

/** A watch as it comes, in order and without a gap. */
export interface BackendWatch {
  /** The first revision that this watch tells of; known when it has begun. */
  readonly started: Promise<number>;
  /** Undefined: it is over. One call at a time. */
  next(): Promise<readonly WireChange[] | undefined>;
  /** Whether more changes of the last revision follow what `next` gave last; never when there are none. */
  readonly isPartial: boolean;
  /**
   * A revision up to which `next` has given everything. It advances while nothing changes for this watch: at a member
   * elsewhere, whenever that member reports how far the watch has come.
   */
  progress(): Promise<number>;
  /** A remote watch calls this when a member accepts it, and when it loses that member or is rejected. */
  onConnection?: (isConnected: boolean) => void;
  cancel(): void;
}

/** Where a store's requests go: to a member in this process, or over a session to one elsewhere. */
export interface StoreBackend {
  /** `OWNED` if the caller may keep the bytes of the rows that a range or a query returns. */
  readonly rows?: typeof OWNED;
  /** The number of restores of the cluster that a client has followed. */
  readonly restores?: number;
  /** @throws ConcordError */
  carryOut(request: SessionRequest, options: BackendOptions): Promise<BackendResponse>;
  /** Begins before it returns, or before any request that is made later. */
  watch(request: Omit<WatchRequest, "fragment">): BackendWatch;
  close(): Promise<void>;
}

/**
 * Yields a watch's changes one by one until it ends. The watch is cancelled when `signal` aborts or the consumer stops
 * iterating.
 *
 * @param shape - makes what is yielded; a second generator for that would cost more than all the rest
 */
export async function* changesOf<T>(
  watch: BackendWatch,
  signal: AbortSignal | undefined,
  shape: (change: WireChange, isLastOfRevision: boolean) => T,
): AsyncGenerator<T, undefined> {
  const cancel = (): void => watch.cancel();
  signal?.addEventListener("abort", cancel, { once: true });
  if (signal?.aborted === true) cancel();
  try {
    for (let batch = await watch.next(); batch !== undefined; batch = await watch.next()) {
      for (let at = 0; at < batch.length; at += 1) {
        const change = batch[at] as WireChange;
        const next = batch[at + 1]?.row.modRevision;
        yield shape(change, next === undefined ? !watch.isPartial : next !== change.row.modRevision);
      }
    }
    return undefined;
  } finally {
    signal?.removeEventListener("abort", cancel);
    watch.cancel();
  }
}

/** Returns the next changes, up to the end of a revision. Returns none when the watch is over. */
export async function completeRevisions(watch: BackendWatch): Promise<WireChange[]> {
  const parts = [];
  for (let part = await watch.next(); part !== undefined; part = await watch.next()) {
    parts.push(part);
    if (!watch.isPartial && part.length > 0) return parts.flat();
  }
  return [];
}

/**
 * Carries a request out whose answer has this type.
 *
 * @throws ConcordError
 */
export async function send<T extends SessionReply["type"]>(
  backend: StoreBackend,
  type: T,
  request: SessionRequest,
  options: BackendOptions,
): Promise<ResponseOf<T>> {
  const response = await backend.carryOut(request, options);
  if (hasType(response, type)) return response;
  throw new ConcordError("CONCORD_INTERNAL", `Unexpected ${response.reply.type} response to a ${request.type} request`);
}

type ResponseOf<T> = BackendResponse & { readonly reply: Extract<SessionReply, { readonly type: T }> };

function hasType<T extends SessionReply["type"]>(response: BackendResponse, type: T): response is ResponseOf<T> {
  return response.reply.type === type;
}
