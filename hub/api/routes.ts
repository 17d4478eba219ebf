import { type TSchema, Type } from "typebox";
import { badRequest } from "../../node/api/http/exchange.ts";
import { ConcordError } from "../../node/contract/errors.ts";
import { checked, checkedName } from "../history/input.ts";
import { LIMITS } from "../history/limits.ts";
import * as schema from "../history/schema.ts";
import { PersonToken, TokenRequest } from "./access/person-tokens.ts";
import { CURL_DEFAULT_TYPE, unsupported } from "./exchange.ts";
import { decodeUtf8 } from "./json.ts";
import { openApiDocument } from "./openapi.ts";
import { readInteger } from "./parameters.ts";
import { type CommonExchange, JSON_TYPE, type PublicRoute, type Route, route } from "./route.ts";

const P = "/v1/people/{person}";
const ARROW_TYPE = "application/vnd.apache.arrow.stream";
const BYTES = Type.Unknown();

const json = (body: TSchema): Record<string, TSchema> => ({ [JSON_TYPE]: body });
const oneOrBatch = (message: TSchema): TSchema =>
  Type.Union([
    message,
    Type.Object({ messages: Type.Array(message, { maxItems: LIMITS.batchMessages }) }, { additionalProperties: false }),
  ]);

/** Every operation of the HTTP API. The router and the OpenAPI document are both derived from this table. */
export const ROUTES: readonly Route[] = [
  route({
    id: "append",
    method: "POST",
    path: `${P}/messages`,
    permission: "write",
    priority: "write",
    summary: "Adds one message, or a batch of messages",
    query: Type.Object({
      onConflict: Type.Optional(
        Type.Enum(["reject", "skip"], {
          description: "`skip` keeps a stored message whose id comes with other content.",
        }),
      ),
    }),
    headers: { "Idempotency-Key": "Derives the ids of messages that have none, so that a retry adds nothing." },
    body: oneOrBatch(schema.NewMessage),
    status: 201,
    response: json(oneOrBatch(schema.Message)),
    responseHeaders: {
      "Concord-Added": "How many of the messages are new.",
      "Concord-Replayed": "`true` if all of them were already stored.",
    },
    async handle({ engine, access, admission, exchange, names, query, body }) {
      const batch = batchOf(body);
      const given = batch ?? [body];
      access.checkCopies(admission, given.flatMap(membersOf));
      const options = { ...query, idempotencyKey: idempotencyKeyOf(exchange) };
      const { messages, added } = await engine.append(names.person, given as schema.NewMessage[], options);
      exchange.setHeader("Concord-Added", String(added));
      if (added === 0 && messages.length > 0) exchange.setHeader("Concord-Replayed", "true");
      const visible = added === messages.length ? messages : messages.map((each) => access.visible(admission, each));
      return batch === undefined ? visible[0] : { messages: visible };
    },
  }),
  route({
    id: "list",
    method: "GET",
    path: `${P}/messages`,
    permission: "read",
    priority: "read",
    summary: "Lists messages, newest first",
    query: schema.ListOptions,
    response: json(schema.MessagePage),
    handle: ({ engine, names, query }) => engine.list(names.person, query),
  }),
  route({
    id: "get",
    method: "GET",
    path: `${P}/messages/{id}`,
    permission: "read",
    priority: "read",
    summary: "Returns a message",
    response: json(schema.Message),
    async handle({ engine, names }) {
      const message = await engine.get(names.person, names.id);
      if (message !== undefined) return message;
      throw new ConcordError("CONCORD_NOT_FOUND", `The history has no message ${JSON.stringify(names.id)}`);
    },
  }),
  route({
    id: "update",
    method: "PATCH",
    path: `${P}/messages/{id}`,
    permission: "write",
    priority: "write",
    summary: "Edits a message, or extends or closes an open one",
    body: schema.MessagePatch,
    response: json(schema.Message),
    async handle({ engine, access, admission, names: { person, id }, body }) {
      // An edit of a group's message also changes the copies of its members.
      access.checkCopies(admission, (await engine.get(person, id))?.copyTo ?? []);
      return access.visible(admission, await engine.update(person, id, body as schema.MessagePatch));
    },
  }),
  route({
    id: "delete",
    method: "DELETE",
    path: `${P}/messages/{id}`,
    permission: "delete",
    priority: "write",
    summary: "Deletes a message",
    handle: ({ engine, names }) => engine.delete(names.person, names.id),
  }),
  route({
    id: "conversations",
    method: "GET",
    path: `${P}/conversations`,
    permission: "read",
    priority: "read",
    summary: "Lists conversations",
    query: schema.PageOptions,
    response: json(schema.pageOf(schema.Conversation)),
    handle: ({ engine, names, query }) => engine.conversations(names.person, query),
  }),
  route({
    id: "deleteConversation",
    method: "DELETE",
    path: `${P}/conversations/{name}`,
    permission: "delete",
    priority: "write",
    summary: "Deletes the messages of a conversation",
    handle: ({ engine, names }) => engine.deleteConversation(names.person, names.name),
  }),
  route({
    id: "follow",
    method: "GET",
    path: `${P}/events`,
    permission: "read",
    priority: "read",
    isStream: true,
    summary: "Streams changes as Server-Sent Events, or over a WebSocket. The schema is that of one event",
    query: schema.FollowStart,
    headers: { "Last-Event-ID": "Takes the place of `after` when a client reconnects." },
    response: { "text/event-stream": schema.HistoryEvent },
    responseHeaders: { "Concord-Changed": "The number after which the stream misses no change." },
    handle({ engine, exchange, names, query }) {
      const lastId = exchange.header("Last-Event-ID") ?? "";
      const after = lastId === "" ? query.after : readInteger("Last-Event-ID", lastId);
      return engine.follow(names.person, { after });
    },
  }),
  route({
    id: "sql",
    method: "POST",
    path: `${P}/sql`,
    permission: "read",
    priority: "query",
    summary: "Runs one SELECT over the person's messages. Accept chooses between JSON and Arrow",
    body: schema.SqlQuery,
    response: { ...json(schema.SqlResult), [ARROW_TYPE]: BYTES },
    async handle({ engine, exchange, names, body }) {
      const format = exchange.accepts(JSON_TYPE, ARROW_TYPE) === ARROW_TYPE ? "arrow" : "json";
      const result = await engine.sql(names.person, body as schema.SqlQuery, format, exchange.signal);
      exchange.send(result, format === "arrow" ? ARROW_TYPE : JSON_TYPE);
    },
  }),
  route({
    id: "upload",
    method: "POST",
    path: `${P}/files`,
    permission: "write",
    priority: "write",
    summary: "Stores the body as an attachment",
    query: Type.Object({
      name: Type.String({ description: "The file name." }),
      type: Type.Optional(Type.String({ description: "The media type. The default is the request's Content-Type." })),
    }),
    body: "bytes",
    status: 201,
    response: json(schema.FileInfo),
    handle: ({ engine, exchange, names, query }) =>
      engine.upload(names.person, exchange.body(LIMITS.fileBytes), {
        name: query.name,
        type: query.type ?? fileTypeOf(exchange),
      }),
  }),
  route({
    id: "download",
    method: "GET",
    path: `${P}/files/{id}`,
    permission: "read",
    priority: "read",
    summary: "Returns the content of an attachment",
    response: { "*/*": BYTES },
    responseHeaders: { "Concord-File": "The attachment's `id`, `name`, `type` and `bytes` as percent-encoded JSON." },
    async handle({ engine, exchange, names }) {
      const { content, ...file } = await engine.download(names.person, names.id);
      await exchange.download(content, file);
    },
  }),
  route({
    id: "deleteFile",
    method: "DELETE",
    path: `${P}/files/{id}`,
    permission: "delete",
    priority: "write",
    summary: "Deletes an attachment",
    handle: ({ engine, names }) => engine.deleteFile(names.person, names.id),
  }),
  route({
    id: "export",
    method: "GET",
    path: `${P}/export`,
    permission: "read",
    priority: "query",
    summary: "Returns the history and its attachments as a ZIP archive",
    response: { "application/zip": BYTES },
    handle: ({ engine, access, admission, exchange, names }) =>
      access.audited(admission, () => exchange.download(engine.export(names.person), { name: "history.zip" })),
  }),
  route({
    id: "importSalt",
    method: "GET",
    path: `${P}/import-salt`,
    permission: "write",
    priority: "read",
    summary: "Returns the secret with which importers derive this person's message ids from content",
    response: json(Type.Object({ salt: Type.String() })),
    handle: async ({ engine, names }) => ({ salt: await engine.importSalt(names.person) }),
  }),
  route({
    id: "erase",
    method: "DELETE",
    path: P,
    permission: "delete",
    priority: "write",
    summary: "Erases the person's messages, attachments and key",
    handle: ({ engine, access, admission, names }) => access.audited(admission, () => engine.erase(names.person)),
  }),
  route({
    id: "createToken",
    method: "POST",
    path: `${P}/tokens`,
    permission: "token",
    priority: "read",
    summary: "Creates a token that opens only this person's history",
    body: TokenRequest,
    status: 201,
    response: json(PersonToken),
    handle({ access, admission, names, body }) {
      return access.createToken(admission, checkedName("person", names.person), checked("body", TokenRequest, body));
    },
  }),
  route({
    id: "pseudonym",
    method: "GET",
    path: `${P}/pseudonym`,
    permission: "admin",
    priority: "read",
    summary: "Returns the name under which the audit log records this person",
    response: json(Type.Object({ pseudonym: Type.String() })),
    handle: ({ access, admission, names }) =>
      access.audited(admission, () => Promise.resolve({ pseudonym: access.audit.pseudonym(names.person) })),
  }),
  route({
    id: "people",
    method: "GET",
    path: "/v1/people",
    permission: "admin",
    priority: "read",
    summary: "Lists the people who have a history",
    query: schema.PageOptions,
    response: json(schema.pageOf(schema.PersonInfo)),
    handle: ({ engine, query }) => engine.people(query),
  }),
  route({
    id: "status",
    method: "GET",
    path: "/v1/status",
    permission: "admin",
    priority: "probe",
    summary: "Reports partitions, backlogs, caches and followers",
    response: json(schema.Status),
    handle: ({ engine }) => engine.status(),
  }),
  route({
    id: "flush",
    method: "POST",
    path: "/v1/flush",
    permission: "admin",
    priority: "query",
    summary: "Writes all waiting changes to Parquet files",
    handle: ({ engine }) => engine.flush(),
  }),
  route({
    id: "backup",
    method: "POST",
    path: "/v1/backup",
    permission: "admin",
    priority: "query",
    summary: "Saves the keys, the journal and all files",
    body: schema.BackupRequest,
    response: json(schema.BackupReport),
    handle({ engine, access, admission, body }) {
      const { target } = checked("body", schema.BackupRequest, body);
      return access.audited(admission, () => engine.backup(target), { location: target });
    },
  }),
  ...["livez", "readyz", "health", "ready"].map((id) =>
    publicRoute(id, `/${id}`, "Responds with 200 while the hub accepts requests", () => ({ status: "ok" })),
  ),
  {
    ...publicRoute("metrics", "/metrics", "Returns Prometheus metrics", async ({ observer, exchange }) => {
      const { text, contentType } = await observer.metrics();
      exchange.send(text, contentType);
    }),
    response: { "text/plain": Type.String() },
  },
  publicRoute("openapi", "/openapi.json", "Returns this description", () => openApiDocument(ROUTES)),
];

function publicRoute(id: string, path: string, summary: string, handle: PublicRoute["handle"]): PublicRoute {
  return {
    id,
    method: "GET",
    path,
    permission: "public",
    priority: "probe",
    summary,
    response: json(Type.Object({})),
    handle,
  };
}

/** Returns undefined if the body is a single message. */
function batchOf(body: unknown): unknown[] | undefined {
  if (typeof body !== "object" || body === null || !("messages" in body)) return undefined;
  if (Array.isArray(body.messages) && Object.keys(body).length === 1) return body.messages as unknown[];
  throw badRequest('A batch must be {"messages": […]}, with a list and no other field');
}

/** The engine has not validated the message yet. It will reject whatever this skips. */
function membersOf(message: unknown): string[] {
  const { copyTo } = (message ?? {}) as { copyTo?: unknown };
  return Array.isArray(copyTo) ? copyTo.filter((member) => typeof member === "string") : [];
}

/** As in the store's API, a key that a header cannot carry is sent as `:base64:` (RFC 9651). */
function idempotencyKeyOf(exchange: CommonExchange): string | undefined {
  const key = exchange.header("Idempotency-Key");
  const base64 = /^:([\w+/]*={0,2}):$/.exec(key ?? "")?.[1];
  return base64 === undefined ? key : decodeUtf8(Buffer.from(base64, "base64"), "Idempotency-Key");
}

function fileTypeOf(exchange: CommonExchange): string | undefined {
  const type = exchange.header("Content-Type");
  if (/^multipart\/form-data/i.test(type ?? ""))
    throw unsupported("The body is a form. Send the file's bytes instead, as curl does with --data-binary");
  return type === CURL_DEFAULT_TYPE || type === "" ? undefined : type;
}
