import type { Status } from "../delivery/status-schema.ts";
import type { CampaignInfo, CampaignRetry, SendForecast } from "../delivery/campaign-schema.ts";
import type * as delivery from "../delivery/schema.ts";
import type * as turns from "../delivery/turn-schema.ts";
import { HistoryMethods } from "../history/client/methods.ts";
import type { RemoteFollowOptions } from "../history/client/remote-events.ts";
import {
  pathOf,
  plainCopy,
  randomKey,
  type RemoteBackend,
  type RemoteExportOptions,
} from "../history/client/remote.ts";
import type { Transcripts } from "../history/client/session.ts";
import type {
  Identity,
  NewNote,
  Note,
  Permissions,
  PermissionsOptions,
  PersonToken,
  Session,
  SignInRequest,
  TokenRequest,
} from "../history/model/access-schema.ts";
import type { Following } from "../history/model/backend.ts";
import { checkedName } from "../history/model/plain-input.ts";
import type * as schema from "../history/model/schema.ts";
import { chat } from "./chat.ts";
import { currentLease, receive } from "./receive.ts";
import { type Call, callAt, type CallOptions, type Get, getAt } from "./routes.ts";
import { send, type SendOptions, type StreamedSendRequest } from "./send.ts";

export type { CallOptions };

export interface DeleteOptions {
  /** Also deletes the message on its channel. A channel that cannot do that rejects the call. */
  readonly onChannel?: boolean | undefined;
}

export type ExportOptions = RemoteExportOptions;

export type Probe = "livez" | "readyz" | "writez";

/** Incoming messages for a `sandbox` account. `docs/hub/channels/webhook.md` lists the other fields. */
export interface SandboxHook {
  readonly messages?: readonly { readonly from: string | number; readonly [field: string]: unknown }[];
  readonly receipts?: readonly object[];
}

/** The part of a function's parameters that follows the hub. */
type AfterHub<Delegate> = Delegate extends (hub: never, ...rest: infer Rest) => unknown ? Rest : never;

const PERSON = "/v1/people/{person}";
const NOTES = `${PERSON}/notes`;
const ACCOUNT = "/v1/accounts/{name}";
const CAMPAIGN = "/v1/campaigns/{name}";
const ENDPOINT = "/v1/endpoints/{name}";
const SAVED_REPLY = "/v1/saved-replies/{name}";
/** The longest `waitMs` that a hub accepts. */
const NEXT_WAIT_MS_MAX = 50_000;

/** A connection to a hub, with a method for each route. Every method rejects with a `ConcordError`. */
export class Hub extends HistoryMethods {
  /** The caller, as it was at `connect`. A hub of version 0.2.0 does not tell. */
  readonly identity: Identity | undefined;
  readonly #remote: RemoteBackend;
  readonly #get: Get;
  readonly #call: Call;

  /** Use `connect` instead. */
  constructor(remote: RemoteBackend, identity?: Identity, transcripts?: Transcripts) {
    super(remote, transcripts);
    this.identity = identity;
    this.#remote = remote;
    this.#get = getAt(remote);
    this.#call = callAt(remote);
  }

  /** Aborts when the client is closed. */
  get closed(): AbortSignal {
    return this.#remote.connection.closed;
  }

  /** Runs `handler` for each turn of the endpoint `name`, until `options.signal` aborts. */
  receive(...parameters: AfterHub<typeof receive>): ReturnType<typeof receive> {
    return receive(this, ...parameters);
  }

  /** Returns a live list of the messages of a conversation. */
  chat(...parameters: AfterHub<typeof chat>): ReturnType<typeof chat> {
    return chat(this, ...parameters);
  }

  /**
   * Hands a message, or a batch, to the hub for delivery. If `text` is a stream, the person sees it grow where the
   * channel can show that. If the stream fails, the message is not sent.
   */
  send(request: delivery.SendRequest | StreamedSendRequest, options?: SendOptions): Promise<schema.Message>;
  send(requests: readonly delivery.SendRequest[], options?: SendOptions): Promise<schema.Message[]>;
  send(given: Parameters<typeof send>[1], options?: SendOptions): Promise<unknown> {
    return send(this.#remote, given, options);
  }

  /** Tells what would become of up to 500 messages, and sends nothing. It rejects as `send` would. */
  checkMessages(messages: readonly delivery.SendRequest[], options?: CallOptions): Promise<SendForecast> {
    return this.#call("POST", "/v1/messages/check", {}, { messages }, "read", options);
  }

  /** Marks the person's last message as read and shows that the account is typing, if the channel supports it. */
  typing(request: delivery.TypingRequest, options?: CallOptions): Promise<void> {
    return this.#call("POST", "/v1/typing", {}, request, "read", options);
  }

  /** Cancels a message that waits. It rejects if the channel may have got the message already. */
  cancel(person: string, id: string): Promise<schema.Message> {
    return this.#call("POST", `${PERSON}/messages/{id}/cancel`, { person, id }, undefined, "repeatable");
  }

  /** Returns a page of campaigns. */
  listCampaigns(options?: schema.PageOptions): Promise<schema.Page<CampaignInfo>> {
    return this.#get("/v1/campaigns", {}, options);
  }

  /** Returns a campaign's state and counts. */
  getCampaign(name: string): Promise<CampaignInfo> {
    return this.#get(CAMPAIGN, { name });
  }

  /** Holds a campaign's waiting messages. They do not expire meanwhile. */
  pauseCampaign(name: string): Promise<CampaignInfo> {
    return this.#call("POST", `${CAMPAIGN}/pause`, { name }, undefined, "repeatable");
  }

  /** Continues a paused campaign. */
  resumeCampaign(name: string): Promise<CampaignInfo> {
    return this.#call("POST", `${CAMPAIGN}/resume`, { name }, undefined, "repeatable");
  }

  /** Cancels a campaign's waiting messages. */
  cancelCampaign(name: string): Promise<CampaignInfo> {
    return this.#call("POST", `${CAMPAIGN}/cancel`, { name }, undefined, "repeatable");
  }

  /** Returns a page of a campaign's failed messages. */
  listCampaignFailures(name: string, options?: delivery.FailedOptions): Promise<schema.Page<schema.Message>> {
    return this.#get(`${CAMPAIGN}/failed`, { name }, options);
  }

  /** Sends a campaign's failed messages again. */
  retryCampaign(name: string, request: CampaignRetry = {}): Promise<delivery.RetryReport> {
    return this.#call("POST", `${CAMPAIGN}/retry`, { name }, request, "repeatable", { waitMs: Infinity });
  }

  /** Deletes a message, and its attachments unless another message has them. */
  override delete(person: string, id: string, options?: DeleteOptions): Promise<void> {
    return this.#remote.delete(person, id, options?.onChannel);
  }

  /** Yields a ZIP archive with the person's messages and attachments, decrypted. */
  override export(person: string, options?: ExportOptions): AsyncIterable<Uint8Array> {
    return this.#remote.export(person, options);
  }

  /** Yields a person's changes in order. It reconnects for as long as it runs, without a gap or a repeat. */
  override follow(person: string, options?: RemoteFollowOptions): Following {
    return this.#remote.follow(person, options);
  }

  /** Resolves with the changes of all people from now on. It cannot resume, so it ends or fails with its connection. */
  followAll(
    options: CallOptions & Required<schema.FollowAllOptions>,
  ): Promise<AsyncIterable<schema.HistoryEvent | schema.HandoverEvent>>;
  followAll(options?: CallOptions): Promise<AsyncIterable<schema.HistoryEvent>>;
  followAll(options?: CallOptions & schema.FollowAllOptions): Promise<AsyncIterable<unknown>> {
    return this.#remote.followAll(options?.signal, options?.types);
  }

  /** Returns a page of the messages of many people. Pass its `rest` to the next call, until that is empty. */
  exportMessages(
    people: readonly schema.ExportStart[],
    options?: CallOptions & Pick<schema.ExportOptions, "partial"> & { readonly details?: boolean | undefined },
  ): Promise<schema.ExportPage> {
    const body = { people, partial: options?.partial, details: options?.details };
    return this.#call("POST", "/v1/export", {}, body, "read", options);
  }

  /** Returns the people whose messages contain all words of `search`. Pass its `cursor` to continue the search. */
  searchMessages(request: schema.MessageSearch, options?: CallOptions): Promise<schema.SearchResult> {
    return this.#get("/v1/search", {}, request, options);
  }

  /** Returns all replies that the staff have saved, ordered by name. */
  listSavedReplies(options?: CallOptions): Promise<delivery.SavedReplies> {
    return this.#get("/v1/saved-replies", {}, {}, options);
  }

  /** Creates or replaces a saved reply. */
  putSavedReply(name: string, request: Omit<delivery.SavedReply, "name">): Promise<delivery.SavedReply> {
    return this.#call("PUT", SAVED_REPLY, { name }, request, "repeatable");
  }

  /** Removes a saved reply, if it exists. */
  deleteSavedReply(name: string): Promise<void> {
    return this.#call("DELETE", SAVED_REPLY, { name }, undefined, "repeatable");
  }

  /** Describes the caller's token. */
  me(options?: CallOptions): Promise<Identity> {
    return this.#get("/v1/me", {}, {}, options);
  }

  /** Tells what a user's token may do, also with one person and one account. */
  getPermissions(query: PermissionsOptions = {}, options?: CallOptions): Promise<Permissions> {
    return this.#get("/v1/me/permissions", {}, query, options);
  }

  /** Sets the name with which the caller signs their replies in the console. */
  updateMe(patch: Pick<Required<Identity>, "displayName">, options?: CallOptions): Promise<Identity> {
    return this.#call("PATCH", "/v1/me", {}, patch, "repeatable", options);
  }

  /** Exchanges an agent's name and password for a token, with which to connect another client. */
  signIn(request: SignInRequest): Promise<Session> {
    return this.#call("POST", "/v1/sign-in", {}, request, "read");
  }

  /** Ends all sessions of the agent, if this client's token is from `signIn`. */
  signOut(): Promise<void> {
    return this.#call("POST", "/v1/sign-out", {}, undefined, "read");
  }

  /** Creates a token that grants access only to this person's history. */
  createToken(person: string, request: TokenRequest = {}): Promise<PersonToken> {
    return this.#call("POST", `${PERSON}/tokens`, { person }, request, "read");
  }

  /**
   * Changes a person's name, attributes or opt-out, or who handles them.
   * A turn that hands its person over can still reply.
   */
  override updatePerson(person: string, patch: schema.PersonPatch): Promise<schema.PersonInfo> {
    return super.updatePerson(person, { lease: currentLease(person), ...patch } as schema.PersonPatch);
  }

  /** Adds a private note about a person. Only agents and administrators can use notes. */
  addNote(person: string, note: NewNote, options?: CallOptions): Promise<Note> {
    return this.#call("POST", NOTES, { person }, { ...note, id: note.id ?? randomKey() }, "repeatable", options);
  }

  /** Returns the private notes about a person, oldest first. */
  listNotes(person: string, options?: CallOptions & Pick<schema.ListOptions, "linked">): Promise<{ items: Note[] }> {
    return this.#get(NOTES, { person }, { linked: options?.linked }, options);
  }

  /** Deletes a private note. A colleague's note needs the permission to delete. */
  deleteNote(person: string, id: string, options?: CallOptions): Promise<void> {
    return this.#call("DELETE", `${NOTES}/{id}`, { person, id }, undefined, "repeatable", options);
  }

  /** Returns a page of the private notes about all people. */
  exportNotes(options?: CallOptions & Pick<schema.PageOptions, "cursor">): Promise<schema.Page<Note>> {
    return this.#get("/v1/notes", {}, { cursor: options?.cursor }, options);
  }

  /** Returns the name under which the audit log records a person. */
  async pseudonym(person: string): Promise<string> {
    return (await this.#get<{ pseudonym: string }>(`${PERSON}/pseudonym`, { person })).pseudonym;
  }

  /** Returns the secret with which importers derive a person's message ids from content. */
  importSalt(person: string): Promise<string> {
    return this.#remote.importSalt(person);
  }

  /** Creates or replaces an account. */
  putAccount(name: string, request: delivery.AccountRequest): Promise<delivery.AccountInfo> {
    return this.#call("PUT", ACCOUNT, { name }, request, "repeatable");
  }

  /** Returns an account with its state, and without its secrets. */
  getAccount(name: string): Promise<delivery.AccountInfo> {
    return this.#get(ACCOUNT, { name });
  }

  /** Returns a page of accounts, ordered by name. */
  listAccounts(options?: schema.PageOptions): Promise<schema.Page<delivery.AccountInfo>> {
    return this.#get("/v1/accounts", {}, options);
  }

  /** Asks an account's channel about its token, permissions and webhook. */
  checkAccount(name: string): Promise<schema.Diagnosis> {
    return this.#call("POST", `${ACCOUNT}/check`, { name }, undefined, "read");
  }

  /** Returns a page of an account's failed messages, newest first. */
  listFailedMessages(account: string, options?: delivery.FailedOptions): Promise<schema.Page<schema.Message>> {
    return this.#get(`${ACCOUNT}/failed`, { name: account }, options);
  }

  /** Returns a page of the templates that an account has at its channel. */
  listTemplates(account: string, options?: schema.PageOptions): Promise<schema.Page<schema.TemplateInfo>> {
    return this.#get(`${ACCOUNT}/templates`, { name: account }, options);
  }

  /** Returns the limits of an agent's reply to the address `to`, and until when the channel accepts one. */
  getReplyRules(account: string, to: string): Promise<schema.ReplyRules> {
    return this.#get(`${ACCOUNT}/reply-rules`, { name: account }, { to });
  }

  /** Removes an account. Its queued messages fail. */
  deleteAccount(name: string): Promise<void> {
    return this.#call("DELETE", ACCOUNT, { name }, undefined, "write");
  }

  /** Creates or replaces an endpoint. Only the response that creates a secret has it. */
  putEndpoint(name: string, request: delivery.EndpointRequest, options?: CallOptions): Promise<delivery.EndpointInfo> {
    // A retry would not return a secret that the lost attempt has created.
    const effect = request.pull === true || request.secret !== undefined ? "repeatable" : "write";
    return this.#call("PUT", ENDPOINT, { name }, request, effect, options);
  }

  /** Returns an endpoint with its state, and without its secret. */
  getEndpoint(name: string, options?: CallOptions): Promise<delivery.EndpointInfo> {
    return this.#get(ENDPOINT, { name }, {}, options);
  }

  /** Returns a page of endpoints, ordered by name. */
  listEndpoints(options?: schema.PageOptions): Promise<schema.Page<delivery.EndpointInfo>> {
    return this.#get("/v1/endpoints", {}, options);
  }

  /** Returns a page of an endpoint's failed events. */
  listFailed<Event = schema.MessageEvent>(
    endpoint: string,
    options?: delivery.FailedOptions,
  ): Promise<schema.Page<delivery.FailedEvent<Event>>> {
    return this.#get(`${ENDPOINT}/failed`, { name: endpoint }, options);
  }

  /** Returns failed events to the endpoint's queue. Without `ids`, it returns all of them. */
  retry(endpoint: string, request: { readonly ids?: readonly string[] } = {}): Promise<delivery.RetryReport> {
    return this.#call("POST", `${ENDPOINT}/retry`, { name: endpoint }, request, "repeatable");
  }

  /** Removes an endpoint with its queued and failed events. */
  deleteEndpoint(name: string): Promise<void> {
    return this.#call("DELETE", ENDPOINT, { name }, undefined, "write");
  }

  /** Waits up to `waitMs` for turns of a pulled endpoint, and leases them. */
  next(endpoint: string, request: turns.NextRequest = {}, options?: CallOptions): Promise<turns.TurnPage> {
    const waitMs = request.waitMs ?? NEXT_WAIT_MS_MAX;
    return this.#call("POST", `${ENDPOINT}/next`, { name: endpoint }, request, "read", {
      signal: options?.signal,
      waitMs,
    });
  }

  /** Keeps leases for another `leaseMs`. */
  extend(endpoint: string, request: turns.LeasesRequest, options?: CallOptions): Promise<turns.LeasesReport> {
    return this.#call("POST", `${ENDPOINT}/extend`, { name: endpoint }, request, "repeatable", options);
  }

  /** Waits up to a second for one of the leases to end. */
  wait(endpoint: string, request: turns.LeasesRequest, options?: CallOptions): Promise<turns.LeasesReport> {
    return this.#call("POST", `${ENDPOINT}/wait`, { name: endpoint }, request, "read", options);
  }

  /** Finishes turns. */
  confirm(endpoint: string, request: turns.LeasesRequest, options?: CallOptions): Promise<turns.LeasesReport> {
    return this.#call("POST", `${ENDPOINT}/confirm`, { name: endpoint }, request, "repeatable", options);
  }

  /** Ends an attempt, so that its turn is retried. */
  fail(endpoint: string, request: turns.FailRequest, options?: CallOptions): Promise<void> {
    return this.#call("POST", `${ENDPOINT}/fail`, { name: endpoint }, request, "repeatable", options);
  }

  /** Hands the person of a turn to a human. The turn can still reply. */
  handOver(endpoint: string, request: turns.HandOverRequest, options?: CallOptions): Promise<void> {
    return this.#call("POST", `${ENDPOINT}/handover`, { name: endpoint }, request, "repeatable", options);
  }

  /** Answers a turn. Each `index` is sent once. */
  reply(endpoint: string, request: turns.ReplyRequest, options?: CallOptions): Promise<schema.Message> {
    return this.#call("POST", `${ENDPOINT}/reply`, { name: endpoint }, request, "repeatable", options);
  }

  /** Returns the conversation of a turn as a model should see it. */
  context(endpoint: string, request: turns.ContextRequest, options?: CallOptions): Promise<turns.TurnContext> {
    return this.#call("POST", `${ENDPOINT}/context`, { name: endpoint }, request, "read", options);
  }

  /**
   * Passes a channel's request to the hub. An object simulates people on a `sandbox` account. Bytes are passed as they
   * are, with the headers that have the channel's signature.
   */
  async receiveHook(
    account: string,
    body: SandboxHook | string | Uint8Array,
    headers?: Readonly<Record<string, string>>,
  ): Promise<void> {
    const isRaw = typeof body === "string" || body instanceof Uint8Array;
    // The hub recognizes a repeated message by its `channelId`, or else by this header.
    const content = isRaw
      ? { bytes: body, headers }
      : { json: plainCopy("body", body), headers: { "webhook-id": randomKey(), ...headers } };
    await this.#remote.json({ method: "POST", path: hookPath(account), ...content, effect: "repeatable" });
  }

  /** Passes on the challenge with which a channel tests its hook, and returns the response. */
  async verifyHook(account: string, query: Readonly<Record<string, string>>): Promise<string> {
    return this.#text(`${hookPath(account)}?${new URLSearchParams(query).toString()}`);
  }

  /** Reports partitions, backlogs, caches, followers and the problems of delivery. */
  status(): Promise<Status> {
    return this.#get("/v1/status", {});
  }

  /** Resolves if the hub is running (`livez`), ready (`readyz`) or able to write (`writez`). It is not retried. */
  async probe(name: Probe, options?: CallOptions): Promise<void> {
    const path = pathOf("/{name}", { name });
    await this.#remote.json({ method: "GET", path, effect: "read", retries: "none", signal: options?.signal });
  }

  /** Returns the metrics in Prometheus's text format. */
  metrics(): Promise<string> {
    return this.#text("/metrics");
  }

  /** Returns the OpenAPI document. */
  openapi(): Promise<Record<string, unknown>> {
    return this.#get("/openapi.json", {});
  }

  #text(path: string): Promise<string> {
    return this.#remote.connection.call({ method: "GET", path, effect: "read" }, (response) => response.text());
  }
}

/** The query of a hook is the channel's, so the name must be in the path. */
const hookPath = (account: string): string => `/v1/hooks/${encodeURIComponent(checkedName("account", account))}`;
