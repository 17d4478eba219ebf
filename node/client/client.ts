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
import { type Bytes, type Names, optionsOf } from "./store/checks.ts";
import { checkedOptions, checkedRequest, checkedWatch } from "./store/request-checks.ts";
import type { GetOptions } from "./store/reads.ts";
import type { Row } from "./store/row.ts";
import { READ_MODE, type ReadMode } from "./store/settings.ts";
import { KeyValueStore } from "./store/store.ts";

// The console runs this file and its imports in browsers, so none of them may depend on Node.js.

type ClientGetOptions = Pick<GetOptions, "revision"> & ReadMode;

const CLIENT_GET_OPTIONS: Names<ClientGetOptions> = { revision: true, ...READ_MODE };

/** An embedded `get` needs no quorum, so its name does not suggest that a client's does. */
function withAdvice(error: unknown): never {
  if (!ConcordError.is(error) || error.code !== "CONCORD_NO_LEADER") throw error;
  const message = `${error.message}. To accept a value that may be stale, pass consistency: "eventual"`;
  throw new ConcordError(error.code, message, { details: error.details, cause: error });
}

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
   * Reads one key, by default linearizably. With `consistency: "eventual"`, the connected member responds from its
   * memory. That result is never older than a revision this client has seen, unless the cluster was rolled back since.
   */
  async get(key: Bytes, options: ClientGetOptions = {}): Promise<Row | undefined> {
    return (await this.list({ key }, optionsOf("get", options, CLIENT_GET_OPTIONS)).catch(withAdvice))[0];
  }

  /** Like `get`, but returns only the value, as text. */
  async getText(key: Bytes, options: ClientGetOptions = {}): Promise<string | undefined> {
    return (await this.listText({ key }, optionsOf("getText", options, CLIENT_GET_OPTIONS)).catch(withAdvice))[0]
      ?.value;
  }

  /** Returns the status of the connected member. */
  async status(options: RequestOptions = {}): Promise<SessionStatus & { readonly revision: number }> {
    const { revision, reply } = await this.#backend.dispatch(
      { type: "status" },
      optionsOf("status", options, REQUEST_OPTIONS),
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

  get machineVersion(): number | undefined {
    return this.#link.current?.machineVersion;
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
