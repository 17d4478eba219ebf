import { warnOnce } from "../../../node/client/store/warnings.ts";
import { toBase64 } from "../../../common/base64.ts";
import { ConcordError } from "../../../common/errors.ts";
import type {
  Appended,
  AppendOptions,
  Backend,
  DetailsBackend,
  Download,
  ErasureReport,
  Following,
  Querying,
  SqlFormat,
  UpdateOptions,
  UploadOptions,
} from "../model/backend.ts";
import { checkedName, JsonCopier } from "../model/plain-input.ts";
import type * as schema from "../model/schema.ts";
import {
  isUnknownRoute,
  joined,
  type RemoteCall,
  type RemoteConnection,
  type RemoteResponse,
} from "./remote-connection.ts";
import { followRemote, openEvents, type RemoteFollowOptions } from "./remote-events.ts";

export type InputKind =
  | "messages"
  | "patch"
  | "upload"
  | "append"
  | "list"
  | "conversations"
  | "people"
  | "follow"
  | "sql"
  | "sqlAll"
  | "backup";

/** Returns a copy of an argument that JSON can carry unchanged, or throws a `ConcordError` that names `what`. */
export type Check = <Given>(what: string, given: Given, kind: InputKind) => Given;

/** Copies an argument, and rejects only what the hub could not detect, such as a `Map` that JSON turns into `{}`. */
export const plainCopy = <Given>(what: string, given: Given): Given => new JsonCopier().copy(what, given) as Given;

const P = "/v1/people/{person}";
const CONVERSATION = `${P}/conversations/{name}`;
/** No proxy changes a path segment of this form. */
const PLAIN_NAME = /^[\w~-]+(\.[\w~-]+)*$/;
const ACCEPT = { json: "application/json", arrow: "application/vnd.apache.arrow.stream" } as const;

/** Runs the operations of a history on a hub. */
export class RemoteBackend implements Backend {
  readonly connection: RemoteConnection;
  readonly details: DetailsBackend = {
    get: async (person, name) => this.#get(pathOf(CONVERSATION, { person, name })),
    members: async (person, name) => this.#get(pathOf(`${CONVERSATION}/members`, { person, name })),
    update: async (person, name, patch) =>
      this.json({
        method: "PATCH",
        path: pathOf(CONVERSATION, { person, name }),
        json: plainCopy("patch", patch),
        effect: "repeatable",
      }),
    act: async (person, name, action, message) =>
      this.json({
        method: "POST",
        path: pathOf(`${CONVERSATION}/${action}`, { person, name }),
        json: { message },
        effect: "repeatable",
      }),
  };
  readonly #check: Check;

  constructor(connection: RemoteConnection, check: Check = plainCopy) {
    this.connection = connection;
    this.#check = check;
  }

  async append(person: string, given: readonly schema.NewMessage[], options: AppendOptions = {}): Promise<Appended> {
    const messages = this.#check("messages", given, "messages");
    const { idempotencyKey, onConflict } = this.#check("options", options, "append");
    const path = pathOf(`${P}/messages`, { person }, { onConflict });
    // A message may be null here. Rejecting it is left to the hub.
    const withoutId = messages.filter((message: schema.NewMessage | null) => (message?.id ?? null) === null).length;
    const headers = idempotencyKey !== undefined || withoutId > 0 ? idempotencyHeader(idempotencyKey) : {};
    // A retry finds the messages of a lost attempt stored. Those whose ids come from a fresh key are new all the same.
    const certainlyNew = idempotencyKey === undefined ? withoutId : 0;
    const call = { method: "POST", path, headers, json: { messages }, effect: "repeatable" } as const;
    return this.connection.call(call, async (response) => ({
      ...(await withWarning<{ messages: schema.Message[] }>(response)),
      added: Math.max(certainlyNew, Number(response.header("concord-added"))),
    }));
  }

  async get(person: string, id: string): Promise<schema.Message | undefined> {
    try {
      return await this.#get<schema.Message>(pathOf(`${P}/messages/{id}`, { person, id }));
    } catch (error) {
      // A wrong URL gives a 404 too, which must not look like a missing message.
      if (ConcordError.is(error) && error.code === "CONCORD_NOT_FOUND" && !isUnknownRoute(error)) return undefined;
      throw error;
    }
  }

  async list(person: string, options: schema.ListOptions = {}): Promise<schema.MessagePage> {
    return this.#get(pathOf(`${P}/messages`, { person }, this.#check("options", options, "list")));
  }

  async update(
    person: string,
    id: string,
    patch: schema.MessagePatch,
    options: UpdateOptions = {},
  ): Promise<schema.Message> {
    const path = pathOf(`${P}/messages/{id}`, { person, id });
    const json = this.#check("patch", patch, "patch");
    // Repeating a replacement could undo another client's edit.
    const isRepeatable = Object.keys(json).every(
      (field) => ["status", "offset"].includes(field) || (field === "delta" && "offset" in json),
    );
    const headers = options.isMinimal === true ? { prefer: "return=minimal" } : {};
    const effect = isRepeatable ? "repeatable" : "write";
    return this.connection.call({ method: "PATCH", path, headers, json, effect }, withWarning<schema.Message>);
  }

  async delete(person: string, id: string, onChannel = false): Promise<void> {
    // A hub of version 0.2.0 rejects the parameter, even if it is false.
    const path = pathOf(`${P}/messages/{id}`, { person, id }, onChannel ? { onChannel } : {});
    await this.connection.call({ method: "DELETE", path, effect: "repeatable" }, withWarning);
  }

  async conversations(
    person: string,
    options: schema.ConversationOptions = {},
  ): Promise<schema.Page<schema.Conversation>> {
    return this.#get(pathOf(`${P}/conversations`, { person }, this.#check("options", options, "conversations")));
  }

  async deleteConversation(person: string, name: string): Promise<void> {
    await this.json({ method: "DELETE", path: pathOf(CONVERSATION, { person, name }), effect: "write" });
  }

  async search(person: string, request: schema.HistorySearch): Promise<schema.MatchPage> {
    return this.#get(pathOf(`${P}/search`, { person }, request));
  }

  follow(person: string, options: RemoteFollowOptions = {}): Following {
    const { signal: _, onConnection: __, onTyping, onConversation, ...start } = options;
    const pathAfter = (after?: number): string =>
      pathOf(
        `${P}/events`,
        { person },
        {
          ...(after === undefined ? this.#check("options", start, "follow") : { after }),
          typing: onTyping && true,
          details: onConversation && true,
        },
      );
    return followRemote(this.connection, pathAfter, options);
  }

  /** Resolves when the subscription to all people has started. It does not reconnect, because it cannot resume. */
  async followAll(signal?: AbortSignal, types?: readonly string[]): Promise<AsyncIterable<schema.HistoryEvent>> {
    return (await openEvents(this.connection, pathOf("/v1/events", {}, { types }), signal)).events;
  }

  async sql(person: string, query: schema.SqlQuery, format: SqlFormat, options: Querying = {}): Promise<Uint8Array> {
    const path = pathOf(`${P}/sql`, { person }, { linked: options.linked, partial: options.partial });
    return this.#query(path, this.#check("query", query, "sql"), format, options);
  }

  async sqlAll(query: schema.SqlAllQuery, format: SqlFormat, options: Querying = {}): Promise<Uint8Array> {
    return this.#query("/v1/sql", this.#check("query", query, "sqlAll"), format, options);
  }

  async upload(person: string, content: AsyncIterable<Uint8Array>, options: UploadOptions): Promise<schema.FileInfo> {
    const path = pathOf(`${P}/files`, { person }, this.#check("options", options, "upload"));
    return this.json({ method: "POST", path, content, effect: "write" });
  }

  async download(person: string, id: string): Promise<Download> {
    const response = await this.#open(pathOf(`${P}/files/{id}`, { person, id }));
    const file = JSON.parse(decodeURIComponent(String(response.header("concord-file")))) as schema.FileInfo;
    return { ...file, content: response.chunks() };
  }

  async forwardFile(person: string, json: schema.ForwardRequest): Promise<schema.FileInfo> {
    return this.json({
      method: "POST",
      path: pathOf(`${P}/files/forward`, { person }),
      json,
      effect: "write",
      waitMs: Infinity,
    });
  }

  async deleteFile(person: string, id: string): Promise<void> {
    await this.json({ method: "DELETE", path: pathOf(`${P}/files/{id}`, { person, id }), effect: "write" });
  }

  async *export(person: string, { linked, partial, onStart }: RemoteExportOptions = {}): AsyncGenerator<Uint8Array> {
    const response = await this.#open(pathOf(`${P}/export`, { person }, { linked, partial }), EXPORT_WAIT_MS);
    onStart?.(subjectOf(person, response));
    yield* response.chunks();
  }

  async importSalt(person: string): Promise<string> {
    return (await this.#get<{ salt: string }>(pathOf(`${P}/import-salt`, { person }))).salt;
  }

  async nameOf(person: string): Promise<string> {
    const call = { method: "GET", path: pathOf(`${P}/import-salt`, { person }), effect: "read" } as const;
    return this.connection.call(call, async (response) => {
      await response.text();
      return subjectOf(person, response).person;
    });
  }

  async erase(person: string, options?: schema.EraseOptions): Promise<ErasureReport> {
    return this.connection.call(
      { method: "DELETE", path: pathOf(P, { person }, options), effect: "write" },
      async (response) => {
        await response.text();
        const [messages, files] = [response.header("concord-erased-messages"), response.header("concord-erased-files")];
        const counts = messages !== undefined && { messages: Number(messages), files: Number(files) };
        const kept = response.header("concord-kept-opt-out") === "true" && { keptOptOut: true };
        return { ...subjectOf(person, response), ...counts, ...kept };
      },
    );
  }

  async people(options: schema.PeopleOptions = {}): Promise<schema.Page<schema.PersonInfo>> {
    const path = pathOf("/v1/people", {}, this.#check("options", options, "people"));
    return this.connection.call({ method: "GET", path, effect: "read" }, withWarning<schema.Page<schema.PersonInfo>>);
  }

  async getPerson(person: string): Promise<schema.PersonInfo> {
    return this.#get(pathOf(P, { person }));
  }

  async updatePerson(person: string, patch: schema.PersonPatch): Promise<schema.PersonInfo> {
    const json = plainCopy("patch", patch);
    return this.json({ method: "PATCH", path: pathOf(P, { person }), json, effect: "repeatable" });
  }

  async link(person: string, other: string): Promise<schema.PersonInfo> {
    const json = { person: checkedName("other", other) };
    return this.json({ method: "POST", path: pathOf(`${P}/links`, { person }), json, effect: "repeatable" });
  }

  async unlink(person: string, other: string): Promise<void> {
    await this.json({ method: "DELETE", path: pathOf(`${P}/links/{other}`, { person, other }), effect: "repeatable" });
  }

  async flush(): Promise<void> {
    await this.json({ method: "POST", path: "/v1/flush", effect: "repeatable", waitMs: Infinity });
  }

  async convert(): Promise<schema.ConversionReport> {
    return this.json({ method: "POST", path: "/v1/convert", effect: "repeatable", waitMs: Infinity });
  }

  async backup(target: string, options?: schema.BackupOptions): Promise<schema.BackupReport> {
    const json = this.#check("backup", { ...options, target }, "backup");
    return this.json({ method: "POST", path: "/v1/backup", json, effect: "write", waitMs: Infinity });
  }

  close(): Promise<void> {
    this.connection.close();
    return Promise.resolve();
  }

  /** Resolves with the JSON of the response, or with undefined if it has no body. */
  json<Result = void>(call: RemoteCall): Promise<Result> {
    return this.connection.call(call, jsonOf<Result>);
  }

  #query(path: string, json: object, format: SqlFormat, { signal }: Querying): Promise<Uint8Array> {
    const headers = { accept: ACCEPT[format] };
    return this.connection.call({ method: "POST", path, json, headers, signal, effect: "read" }, async (response) => {
      const chunks: Uint8Array[] = [];
      for await (const chunk of response.chunks()) chunks.push(chunk);
      // A copy has a buffer of its own, so that Arrow's columns are aligned.
      return joined(chunks);
    });
  }

  #open(path: string, waitMs?: number): Promise<RemoteResponse> {
    return this.connection.call({ method: "GET", path, effect: "read", waitMs }, (response) => response);
  }

  #get<Result>(path: string): Promise<Result> {
    return this.json({ method: "GET", path, effect: "read" });
  }
}

async function jsonOf<Result>(response: RemoteResponse): Promise<Result> {
  const text = await response.text();
  return (text === "" ? undefined : JSON.parse(text)) as Result;
}

/** Reads a response and reports its warning, such as that a change has not reached the channel. */
function withWarning<Result>(response: RemoteResponse): Promise<Result> {
  const warning = /^299 - "(.*)"$/.exec(response.header("warning") ?? "")?.[1];
  if (warning !== undefined) warnOnce(warning);
  return jsonOf(response);
}

/** Returns a random key. It avoids `randomUUID`, which pages without HTTPS lack. */
export const randomKey = (): string => toBase64(crypto.getRandomValues(new Uint8Array(18)));

/** Returns the header with the caller's key or a random one. A key that a header cannot carry goes as `:base64:`. */
export function idempotencyHeader(key = randomKey()): Record<string, string> {
  const isPlain = /^(?!:)[!-~]([ -~]*[!-~])?$/.test(checkedName("idempotencyKey", key));
  return { "idempotency-key": isPlain ? key : `:${toBase64(new TextEncoder().encode(key))}:` };
}

/** The history that a request was resolved to. */
export type Subject = Pick<ErasureReport, "person" | "found" | "others" | "linked">;

export interface RemoteExportOptions extends schema.ExportOptions {
  /** Called before the first bytes, with the history that is being exported and whether it exists. */
  readonly onStart?: ((subject: Subject) => void) | undefined;
}

/** How long an export may be queued at the hub behind earlier exports. */
const EXPORT_WAIT_MS = 3_600_000;

function subjectOf(given: string, response: RemoteResponse): Subject {
  const person = response.header("concord-person");
  const namesIn = (header: string): string[] =>
    JSON.parse(decodeURIComponent(response.header(header) ?? "[]")) as string[];
  const linked = namesIn("concord-linked");
  return {
    person: person === undefined ? given : decodeURIComponent(person),
    found: response.header("concord-found") !== "false",
    others: namesIn("concord-others"),
    ...(linked.length > 0 && { linked }),
  };
}

/** Fills in a route. A name that a proxy could change goes into the query, with `-` in the path (node/adr/0035). */
export function pathOf(route: string, names: Readonly<Record<string, string>>, parameters: object = {}): string {
  const query = new URLSearchParams();
  for (const [name, value] of Object.entries(parameters)) if (value !== undefined) query.set(name, String(value));
  const path = route.replace(/\{(\w+)\}/g, (_, parameter: string) => {
    const name = checkedName(parameter, names[parameter]);
    if (PLAIN_NAME.test(name)) return name;
    query.set(parameter, name);
    return "-";
  });
  const search = query.toString();
  return search === "" ? path : `${path}?${search}`;
}
