import { ConcordError } from "../../common/errors.ts";
import type { SessionRequest, SessionStatus, WatchRequest } from "../contract/wire/types.ts";
import type { SessionLink } from "./session/link.ts";
import type { Transport } from "./session/member-connection.ts";
import { RemoteWatch } from "./session/remote-watch.ts";
import {
  type BackendResponse,
  type BackendOptions,
  type BackendWatch,
  REQUEST_OPTIONS,
  type RequestOptions,
  type StoreBackend,
  type WatchMode,
} from "./store/backend.ts";
import { type Bytes, checkedOptions, checkedRequest, checkedWatch, optionsOf } from "./store/checks.ts";
import { bound, CONVERTERS, lenientOptions } from "./store/lenient.ts";
import { RANGE_OPTIONS } from "./store/operations.ts";
import { GET_OPTIONS, type GetOptions } from "./store/reads.ts";
import type { Row } from "./store/row.ts";
import { KeyValueStore } from "./store/store.ts";

// The console runs this file and its imports in browsers, so none of them may depend on Node.js.

/** In version 0.1.0, `get` passed its options on to an eventual `list`. */
const LENIENT_GET_OPTIONS = { ...RANGE_OPTIONS, minRevision: true, maxStalenessMs: true, ...REQUEST_OPTIONS } as const;

/** A client of a cluster, connected to one member at a time. See `connect`. */
export class Client extends KeyValueStore {
  readonly #backend: RemoteBackend;

  /** @internal */
  constructor(link: SessionLink) {
    const backend = new RemoteBackend(link);
    super(backend);
    this.#backend = backend;
  }

  /** The transport in use; undefined while disconnected. */
  get transport(): Transport | undefined {
    return this.#backend.transport;
  }

  /**
   * Reads one key from the connected member's memory. Reads are monotonic: the result is never older than a revision
   * this client has already seen, unless the cluster was rolled back since.
   */
  async get(key: Bytes, options: RequestOptions & { readonly revision?: number } = {}): Promise<Row | undefined> {
    const given = lenientOptions("get", options, LENIENT_GET_OPTIONS, { ...CONVERTERS, revision: bound });
    return (await this.list({ key }, { ...given, consistency: "eventual" }))[0];
  }

  /** Like `get`, but returns only the value, as text. */
  async getText(key: Bytes, options: GetOptions = {}): Promise<string | undefined> {
    const given = optionsOf("getText", options, GET_OPTIONS);
    return (await this.listText({ key }, { ...given, consistency: "eventual" }))[0]?.value;
  }

  /** Returns the status of the connected member. */
  async status(options: RequestOptions = {}): Promise<SessionStatus & { readonly revision: number }> {
    const { revision, reply } = await this.#backend.dispatch(
      { type: "status" },
      lenientOptions("status", options, REQUEST_OPTIONS),
    );
    if (reply.type === "status") return { ...reply.status, revision };
    throw new ConcordError("CONCORD_INTERNAL", `Unexpected ${reply.type} response to a status request`);
  }
}

class RemoteBackend implements StoreBackend {
  readonly #link: SessionLink;

  constructor(link: SessionLink) {
    this.#link = link;
  }

  get transport(): Transport | undefined {
    return this.#link.current?.transport;
  }

  get restores(): number {
    return this.#link.cluster.restores;
  }

  get possibleRollbacks(): number {
    return this.#link.cluster.possibleRollbacks;
  }

  async dispatch(request: SessionRequest, options: BackendOptions): Promise<BackendResponse> {
    const settings = checkedOptions(options);
    return await this.#link.request(checkedRequest(request), settings);
  }

  watch(request: Omit<WatchRequest, "fragment">, mode?: WatchMode): BackendWatch {
    return new RemoteWatch(this.#link, checkedWatch(request), mode);
  }

  close(): Promise<void> {
    this.#link.close();
    return Promise.resolve();
  }
}
