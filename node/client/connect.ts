import { baseUrl } from "./endpoint.ts";
import { ConcordError } from "../contract/errors.ts";
import { type ClientTls, hasTls } from "./client-tls.ts";
import { type Credentials, isRefusal, tokenSourceOf } from "./credentials.ts";
import { HttpConnection, REQUEST_TIMEOUT_MS } from "./http-connection.ts";
import { isSessionRefused, SessionConnection } from "./session/connection.ts";
import { SessionLink } from "./session/link.ts";
import type { ConnectionSettings, MemberConnection, Transport } from "./session/member-connection.ts";
import { RemoteWatch } from "./session/remote-watch.ts";
import { RestConnection } from "./session/rest-connection.ts";
import {
  type BackendAnswer,
  type BackendOptions,
  type BackendWatch,
  REQUEST_OPTIONS,
  type RequestOptions,
  type StoreBackend,
} from "./store/backend.ts";
import {
  type Bytes,
  checkedOptions,
  checkedRequest,
  checkedWatch,
  knownOf,
  type Names,
  oneOf,
  optionsOf,
  unexpected,
} from "./store/checks.ts";
import type { Row } from "./store/row.ts";
import { KeyValueStore } from "./store/store.ts";
import type { SessionRequest, SessionStatus, WatchRequest } from "../contract/wire/types.ts";

export interface ConnectOptions {
  /** `https://host:2379`, `host:2379` or `unix:///path` of members, in any order; one is enough, more are better. */
  readonly endpoints: readonly string[];
  /** TLS settings for `https` endpoints. If set, endpoints without a scheme use `https`. */
  readonly tls?: ClientTls;
  /** A token, a file with a token, or a user with a password. They take precedence over a client certificate. */
  readonly credentials?: Credentials | undefined;
  /**
   * `session`: all requests share one WebSocket. `rest`: one HTTP/1.1 request per operation, for networks without
   * WebSockets. With `rest`, each watch and each wait for a lock or election uses its own connection, and concurrent
   * requests may run in any order. Otherwise the two behave the same.
   *
   * @default a session, falling back to REST if something in front of the member rejects WebSockets
   */
  readonly transport?: Transport;
  /** Timeout of a request in milliseconds, including all retries. @default 5000 */
  readonly timeoutMs?: number;
  /** Milliseconds to wait for a member to respond before trying the next one. @default 3000 */
  readonly connectTimeoutMs?: number;
}

const CONNECT_OPTIONS: Names<ConnectOptions> = {
  endpoints: true,
  tls: true,
  credentials: true,
  transport: true,
  timeoutMs: true,
  connectTimeoutMs: true,
};
const CONNECT_TIMEOUT_MS = 3_000;
/** Two of a member's ping intervals, plus a margin. */
const SILENCE_MS = 40_000;
const BACKOFF_MAX_MS = 2_000;

/** A client of a cluster, connected to one member at a time. See `connect`. */
export class Client extends KeyValueStore {
  readonly #backend: RemoteBackend;

  /** @internal */
  constructor(backend: RemoteBackend) {
    super(backend);
    this.#backend = backend;
  }

  /** The transport in use; undefined while disconnected. */
  get transport(): Transport | undefined {
    return this.#backend.transport;
  }

  /**
   * Reads one key from the connected member's memory. Reads are monotonic: the result is never older than a revision
   * this client has already seen.
   */
  async get(key: Bytes, options: RequestOptions & { readonly revision?: number } = {}): Promise<Row | undefined> {
    const given = optionsOf("get", options, { revision: true, ...REQUEST_OPTIONS });
    return (await this.list({ key }, { ...given, consistency: "eventual" }))[0];
  }

  /** Returns the status of the connected member. */
  async status(options: RequestOptions = {}): Promise<SessionStatus & { readonly revision: number }> {
    const { revision, reply } = await this.#backend.carryOut(
      { type: "status" },
      optionsOf("status", options, REQUEST_OPTIONS),
    );
    if (reply.type === "status") return { ...reply.status, revision };
    throw new ConcordError("CONCORD_INTERNAL", `The answer to a status is a ${reply.type}`);
  }
}

/**
 * Connects to a cluster and resolves when a member has completed the handshake. If the connection is lost, the client
 * fails over to the next member and retries what is safe to retry: reads, and writes, which are numbered so that each
 * is applied only once.
 *
 * @throws ConcordError `CONCORD_UNREACHABLE` if no member responds, or the error with which members reject the session.
 * @example
 * ```ts
 * import { connect } from "concord-kv/client";
 *
 * export async function greet(endpoints: string[]): Promise<void> {
 *   await using client = await connect({ endpoints });
 *   const { revision } = await client.put("greeting", "hello");
 *   for await (const change of client.watch({ key: "greeting" }, { fromRevision: revision })) {
 *     console.log(change.value?.text());
 *     break;
 *   }
 * }
 * ```
 */
export async function connect(options: ConnectOptions): Promise<Client> {
  checkShape(options);
  const { tls, transport, connectTimeoutMs = CONNECT_TIMEOUT_MS } = options;
  const settings = { tls, tokens: tokenSourceOf(options.credentials), connectTimeoutMs, silenceMs: SILENCE_MS };
  const link = new SessionLink({
    endpoints: options.endpoints.map((each) => baseUrl(each, hasTls(tls))),
    open: (url) => openMember(url, transport, settings),
    timeoutMs: options.timeoutMs ?? REQUEST_TIMEOUT_MS,
    patienceMs: connectTimeoutMs,
    backoffMaxMs: BACKOFF_MAX_MS,
    random: Math.random,
  });
  try {
    await link.first();
  } catch (error) {
    link.close();
    throw error;
  }
  return new Client(new RemoteBackend(link));
}

/** JavaScript callers can pass values of any type. */
function checkShape(options: ConnectOptions | undefined): void {
  if (typeof options !== "object" || (options as unknown) === null || Array.isArray(options))
    throw unexpected("The argument of connect", options, '{ endpoints: ["host:2379"] }');
  // The message for other unknown options would show the secret.
  if ("token" in options || "password" in options)
    throw new ConcordError("CONCORD_INVALID_ARGUMENT", 'connect takes a token or a password inside "credentials"');
  const { endpoints, transport, timeoutMs = 0, connectTimeoutMs = 0 } = knownOf("connect", options, CONNECT_OPTIONS);
  if (!Array.isArray(endpoints) || endpoints.length === 0)
    throw unexpected("endpoints", endpoints, 'an array of addresses, such as ["host:2379"]');
  if (transport !== undefined) oneOf("transport", transport, ["session", "rest"]);
  for (const [name, value] of Object.entries({ timeoutMs, connectTimeoutMs }))
    if (!(typeof value === "number" && value >= 0)) throw unexpected(name, value, "a number of milliseconds");
}

async function openMember(
  url: string,
  transport: Transport | undefined,
  settings: ConnectionSettings,
): Promise<MemberConnection> {
  if (transport === "rest") return RestConnection.open(url, settings);
  try {
    return await openSession(url, settings);
  } catch (error) {
    if (transport === "session" || !isSessionRefused(error)) throw error;
    return RestConnection.open(url, settings).catch((second: unknown) => {
      // When REST does not reach a member either, the first refusal says more.
      throw ConcordError.is(second) && isRefusal(second.code) ? second : error;
    });
  }
}

async function openSession(url: string, settings: ConnectionSettings): Promise<SessionConnection> {
  const { tls, tokens, connectTimeoutMs } = settings;
  if (tokens === undefined) return SessionConnection.open(url, settings);
  const http = new HttpConnection(url, { tls, timeoutMs: connectTimeoutMs }, tokens);
  try {
    return await http.withToken((token) => SessionConnection.open(url, settings, token));
  } finally {
    await http.close();
  }
}

class RemoteBackend implements StoreBackend {
  readonly #link: SessionLink;
  /** Newest revision that an answer had. */
  #seen = 0;

  constructor(link: SessionLink) {
    this.#link = link;
  }

  get transport(): Transport | undefined {
    return this.#link.current?.transport;
  }

  async carryOut(request: SessionRequest, options: BackendOptions): Promise<BackendAnswer> {
    const settings = checkedOptions(options);
    const minRevision = settings.level === "eventual" ? Math.max(this.#seen, settings.minRevision ?? 0) : undefined;
    const answer = await this.#link.request(checkedRequest(request), { ...settings, minRevision });
    this.#seen = Math.max(this.#seen, answer.revision);
    return answer;
  }

  watch(request: Omit<WatchRequest, "fragment">): BackendWatch {
    return new RemoteWatch(this.#link, checkedWatch(request));
  }

  close(): Promise<void> {
    this.#link.close();
    return Promise.resolve();
  }
}
