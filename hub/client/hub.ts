import type { Status } from "../delivery/status-schema.ts";
import type { RemoteFollowOptions } from "../history/client/remote-events.ts";
import { randomKey, type RemoteBackend, type RemoteExportOptions, requestTo } from "../history/client/remote.ts";
import type { Transcripts } from "../history/client/session.ts";
import * as routes from "../history/model/http-routes.ts";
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
import type * as schema from "../history/model/schema.ts";
import { chat } from "./chat.ts";
import { DeliveryMethods } from "./delivery-methods.ts";
import { currentLease, receive } from "./lazy-bots.ts";
import { type Call, callAt, type CallOptions, type Get, getAt, textAt } from "./routes.ts";

export type { CallOptions };

export interface DeleteOptions {
  /** Also deletes the message on its channel. A channel that cannot do that rejects the call. */
  readonly onChannel?: boolean | undefined;
}

export type ExportOptions = RemoteExportOptions;

export type Probe = "livez" | "readyz" | "writez";

/** The part of a function's parameters that follows the hub. */
type AfterHub<Delegate> = Delegate extends (hub: never, ...rest: infer Rest) => unknown ? Rest : never;

/** A connection to a hub, with a method for each route. Every method rejects with a `ConcordError`. */
export class Hub extends DeliveryMethods {
  /** The caller, as it was at `connect`. */
  readonly identity: Identity;
  readonly #remote: RemoteBackend;
  readonly #get: Get;
  readonly #call: Call;

  /** Use `connect` instead. */
  constructor(remote: RemoteBackend, identity: Identity = {}, transcripts?: Transcripts) {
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
    return this.#call(routes.exportMessages, {}, body, "read", options);
  }

  /** Returns the people whose messages contain all words of `search`. Pass its `cursor` to continue the search. */
  searchMessages(request: schema.MessageSearch, options?: CallOptions): Promise<schema.SearchResult> {
    return this.#get(routes.searchMessages, {}, request, options);
  }

  /** Describes the caller's token. */
  me(options?: CallOptions): Promise<Identity> {
    return this.#get(routes.me, {}, {}, options);
  }

  /** Tells what a user's token may do, also with one person and one account. */
  getPermissions(query: PermissionsOptions = {}, options?: CallOptions): Promise<Permissions> {
    return this.#get(routes.getPermissions, {}, query, options);
  }

  /** Sets the name with which the caller signs their replies in the console. */
  updateMe(patch: Pick<Required<Identity>, "displayName">, options?: CallOptions): Promise<Identity> {
    return this.#call(routes.updateMe, {}, patch, "repeatable", options);
  }

  /** Exchanges an agent's name and password for a token, with which to connect another client. */
  signIn(request: SignInRequest): Promise<Session> {
    return this.#call(routes.signIn, {}, request, "read");
  }

  /** Ends all sessions of the agent, if this client's token is from `signIn`. */
  signOut(): Promise<void> {
    return this.#call(routes.signOut, {}, undefined, "read");
  }

  /** Creates a token that grants access only to this person's history. */
  createToken(person: string, request: TokenRequest = {}): Promise<PersonToken> {
    return this.#call(routes.createToken, { person }, request, "read");
  }

  /** Revokes all tokens that this person has now. Tokens that are created afterwards work. */
  revokeTokens(person: string): Promise<void> {
    return this.#call(routes.revokeTokens, { person }, undefined, "repeatable");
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
    return this.#call(routes.addNote, { person }, { ...note, id: note.id ?? randomKey() }, "repeatable", options);
  }

  /** Returns the private notes about a person, oldest first. */
  listNotes(person: string, options?: CallOptions & Pick<schema.ListOptions, "linked">): Promise<{ items: Note[] }> {
    return this.#get(routes.listNotes, { person }, { linked: options?.linked }, options);
  }

  /** Deletes a private note. A colleague's note needs the permission to delete. */
  deleteNote(person: string, id: string, options?: CallOptions): Promise<void> {
    return this.#call(routes.deleteNote, { person, id }, undefined, "repeatable", options);
  }

  /** Returns a page of the private notes about all people. */
  exportNotes(options?: CallOptions & Pick<schema.PageOptions, "cursor">): Promise<schema.Page<Note>> {
    return this.#get(routes.exportNotes, {}, { cursor: options?.cursor }, options);
  }

  /** Returns the name under which the audit log records a person. */
  async pseudonym(person: string): Promise<string> {
    const response: { pseudonym: string } = await this.#get(routes.pseudonym, { person });
    return response.pseudonym;
  }

  /** Returns the secret with which importers derive a person's message ids from content. */
  importSalt(person: string): Promise<string> {
    return this.#remote.importSalt(person);
  }

  /** Reports partitions, backlogs, caches, followers and the problems of delivery. */
  status(): Promise<Status> {
    return this.#get(routes.status, {});
  }

  /** Resolves if the hub is running (`livez`), ready (`readyz`) or able to write (`writez`). It is not retried. */
  async probe(name: Probe, options?: CallOptions): Promise<void> {
    const target = requestTo("GET /{name}", { name });
    await this.#remote.json({ ...target, effect: "read", retries: "none", signal: options?.signal });
  }

  /** Returns the metrics in Prometheus's text format. */
  metrics(): Promise<string> {
    return textAt(this.#remote, requestTo(routes.metrics, {}));
  }

  /** Returns the OpenAPI document. */
  openapi(): Promise<Record<string, unknown>> {
    return this.#get(routes.openapi, {});
  }
}
