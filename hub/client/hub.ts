import type * as delivery from "../delivery/schema.ts";
import type * as turns from "../delivery/turn-schema.ts";
import { HistoryMethods } from "../history/client/methods.ts";
import type { RemoteCall } from "../history/client/remote-connection.ts";
import { pathOf, type RemoteBackend } from "../history/client/remote.ts";
import type { Identity, PersonToken, TokenRequest } from "../history/model/access-schema.ts";
import type * as schema from "../history/model/schema.ts";
import { chat } from "./chat.ts";
import { currentLease, receive } from "./receive.ts";

export interface CallOptions {
  /** Ends the call and its retries with `CONCORD_CANCELLED`. */
  readonly signal?: AbortSignal | undefined;
}

export interface SendOptions extends CallOptions {
  /** Makes it safe to repeat the call, even from another process. */
  readonly idempotencyKey?: string | undefined;
}

/** The part of a function's parameters that follows the hub. */
type AfterHub<Delegate> = Delegate extends (hub: never, ...rest: infer Rest) => unknown ? Rest : never;

const PERSON = "/v1/people/{person}";
const ACCOUNT = "/v1/accounts/{name}";
const ENDPOINT = "/v1/endpoints/{name}";
/** The longest `waitMs` that a hub accepts. */
const NEXT_WAIT_MS_MAX = 50_000;

/** A connection to a hub, with a method for each route. Every method rejects with a `ConcordError`. */
export class Hub extends HistoryMethods {
  readonly #remote: RemoteBackend;

  /** Use `connect` instead. */
  constructor(remote: RemoteBackend) {
    super(remote);
    this.#remote = remote;
  }

  /** Runs `handler` for each turn of the endpoint `name`, until `options.signal` aborts. */
  receive(...parameters: AfterHub<typeof receive>): ReturnType<typeof receive> {
    return receive(this, ...parameters);
  }

  /** Returns a live list of the messages of a conversation. */
  chat(...parameters: AfterHub<typeof chat>): ReturnType<typeof chat> {
    return chat(this, ...parameters);
  }

  /** Accepts a message for delivery. */
  async send(request: delivery.SendRequest, options: SendOptions = {}): Promise<schema.Message> {
    const { idempotencyKey = crypto.randomUUID(), signal } = options;
    const headers = { "idempotency-key": idempotencyKey };
    return this.#remote.json({
      method: "POST",
      path: "/v1/messages",
      headers,
      json: request,
      effect: "repeatable",
      signal,
    });
  }

  /** Marks the person's last message as read and shows that the account is typing, if the channel supports it. */
  async typing(request: delivery.TypingRequest, { signal }: CallOptions = {}): Promise<void> {
    await this.#remote.send({ method: "POST", path: "/v1/typing", json: request, effect: "read", signal });
  }

  /** Describes the caller's token. */
  me(options?: CallOptions): Promise<Identity> {
    return this.#get("/v1/me", {}, {}, options);
  }

  /** Creates a token that grants access only to this person's history. */
  async createToken(person: string, request: TokenRequest = {}): Promise<PersonToken> {
    const path = pathOf(`${PERSON}/tokens`, { person });
    return this.#remote.json({ method: "POST", path, json: request, effect: "read" });
  }

  /** Describes a person. */
  getPerson(person: string): Promise<schema.PersonInfo> {
    return this.#get(PERSON, { person });
  }

  /** Changes who handles a person. A turn that hands its own person over can still reply. */
  async updatePerson(person: string, patch: schema.PersonPatch): Promise<schema.PersonInfo> {
    const json = { lease: currentLease(person), ...patch };
    return this.#remote.json({ method: "PATCH", path: pathOf(PERSON, { person }), json, effect: "repeatable" });
  }

  /** Creates or replaces an account. */
  putAccount(name: string, request: delivery.AccountRequest): Promise<delivery.AccountInfo> {
    return this.#change("PUT", ACCOUNT, name, request, "repeatable");
  }

  /** Returns an account with its state, and without its secrets. */
  getAccount(name: string): Promise<delivery.AccountInfo> {
    return this.#get(ACCOUNT, { name });
  }

  /** Returns a page of accounts, ordered by name. */
  listAccounts(options?: schema.PageOptions): Promise<schema.Page<delivery.AccountInfo>> {
    return this.#get("/v1/accounts", {}, options);
  }

  /** Removes an account. Its queued messages fail. */
  deleteAccount(name: string): Promise<void> {
    return this.#change("DELETE", ACCOUNT, name, undefined, "write");
  }

  /** Creates or replaces an endpoint. Only the response that creates a secret has it. */
  putEndpoint(name: string, request: delivery.EndpointRequest, options?: CallOptions): Promise<delivery.EndpointInfo> {
    // A retry would not return a secret that the lost attempt has created.
    const effect = request.pull === true || request.secret !== undefined ? "repeatable" : "write";
    return this.#change("PUT", ENDPOINT, name, request, effect, options);
  }

  /** Returns an endpoint with its state, and without its secret. */
  getEndpoint(name: string, options?: CallOptions): Promise<delivery.EndpointInfo> {
    return this.#get(ENDPOINT, { name }, {}, options);
  }

  /** Returns a page of endpoints, ordered by name. */
  listEndpoints(options?: schema.PageOptions): Promise<schema.Page<delivery.EndpointInfo>> {
    return this.#get("/v1/endpoints", {}, options);
  }

  /** Removes an endpoint with its queued and failed events. */
  deleteEndpoint(name: string): Promise<void> {
    return this.#change("DELETE", ENDPOINT, name, undefined, "write");
  }

  /** Waits up to `waitMs` for turns of a pulled endpoint, and leases them. */
  next(endpoint: string, request: turns.NextRequest = {}, options?: CallOptions): Promise<turns.TurnPage> {
    const waitMs = request.waitMs ?? NEXT_WAIT_MS_MAX;
    return this.#change("POST", `${ENDPOINT}/next`, endpoint, request, "read", { ...options, waitMs });
  }

  /** Keeps leases for another `leaseMs`. */
  extend(endpoint: string, request: turns.LeasesRequest, options?: CallOptions): Promise<turns.LeasesReport> {
    return this.#change("POST", `${ENDPOINT}/extend`, endpoint, request, "repeatable", options);
  }

  /** Finishes turns. */
  confirm(endpoint: string, request: turns.LeasesRequest, options?: CallOptions): Promise<turns.LeasesReport> {
    return this.#change("POST", `${ENDPOINT}/confirm`, endpoint, request, "repeatable", options);
  }

  /** Ends an attempt, so that its turn is retried. */
  fail(endpoint: string, request: turns.FailRequest, options?: CallOptions): Promise<void> {
    return this.#change("POST", `${ENDPOINT}/fail`, endpoint, request, "repeatable", options);
  }

  /** Answers a turn. Each `index` is sent once. */
  reply(endpoint: string, request: turns.ReplyRequest, options?: CallOptions): Promise<schema.Message> {
    return this.#change("POST", `${ENDPOINT}/reply`, endpoint, request, "repeatable", options);
  }

  /** Returns the conversation of a turn as a model should see it. */
  context(endpoint: string, request: turns.ContextRequest, options?: CallOptions): Promise<turns.TurnContext> {
    return this.#change("POST", `${ENDPOINT}/context`, endpoint, request, "read", options);
  }

  async #get<Result>(
    route: string,
    names: Record<string, string>,
    query?: object,
    options?: CallOptions,
  ): Promise<Result> {
    const path = pathOf(route, names, query);
    return this.#remote.json({ method: "GET", path, effect: "read", signal: options?.signal });
  }

  async #change<Result>(
    method: RemoteCall["method"],
    route: string,
    name: string,
    json: unknown,
    effect: RemoteCall["effect"],
    { signal, waitMs }: Pick<RemoteCall, "signal" | "waitMs"> = {},
  ): Promise<Result> {
    return this.#remote.json({ method, path: pathOf(route, { name }), json, effect, signal, waitMs });
  }
}
