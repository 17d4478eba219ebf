import { ConcordError, ERROR_TABLE, type ErrorCode } from "../../../node/contract/errors.ts";
import type { BackendResponse, BackendWatch } from "../../../node/client/store/backend.ts";
import type { RequestSettings, SessionRequest, WatchRequest } from "../../../node/contract/wire/types.ts";

/** What not every door has. */
export type Feature =
  | "sort"
  | "revision filters"
  | "count only"
  | "keep value or lease"
  | "row ttl"
  | "history"
  | "content type"
  | "what an answer is worth"
  | "minimum revision"
  | "said to be replayed"
  | "key length"
  | "progress"
  | "count of revoked keys"
  | "timed wait"
  | "observers";

/** The values of the leaders of an election. */
export interface Observer {
  next(): Promise<Uint8Array | undefined>;
  cancel(): void;
}

/** A way into the store, spoken of in one language so that one suite asks all of them the same. */
export interface Api {
  readonly name: string;
  /** Why it does not have a feature: the rules that need it are skipped there, and the table says so. */
  readonly lacks: Partial<Readonly<Record<Feature, string>>>;
  /** @throws ConcordError with the code of the one table. */
  carryOut(request: SessionRequest, settings?: RequestSettings): Promise<BackendResponse>;
  /** Resolves when it has begun. */
  watch(request: Omit<WatchRequest, "fragment">): Promise<Pick<BackendWatch, "next" | "cancel">>;
  /** Of a door that has observers. */
  observe?(name: string): Observer;
  close(): Promise<void>;
}

/** The error that a text of etcd's doors stands for: its clients know errors by their texts. */
export function errorOfText(text: string): ConcordError {
  const codes = Object.keys(ERROR_TABLE) as ErrorCode[];
  const whole = codes.find((code) => text === `etcdserver: ${ERROR_TABLE[code].message}`);
  const end = codes.find((code) => text.endsWith(ERROR_TABLE[code].message));
  return new ConcordError(whole ?? end ?? "CONCORD_INVALID_ARGUMENT", text);
}
