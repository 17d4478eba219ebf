import { Type } from "typebox";
import { ConcordError } from "../../common/errors.ts";
import { PersonToken, TokenRequest } from "../history/model/access-schema.ts";
import type { ErasureReport } from "../history/model/backend.ts";
import { requireErased } from "../history/model/erasure-result.ts";
import { checked, checkedName } from "../history/model/input.ts";
import { LIMITS } from "../history/model/limits.ts";
import * as schema from "../history/model/schema.ts";
import type { Admission } from "./access/access.ts";
import { isStaff, scopeOf } from "./access/caller.ts";
import { reaches, shownTo, withinOf } from "./access/narrow-tokens.ts";
import { addMessages, addsMessages, namesIn, withMembers } from "./messages/batches.ts";
import { DELIVERY_ROUTES } from "./delivery-routes.ts";
import { DELTA_ROUTES } from "./messages/delta-routes.ts";
import { deleteMessage, updateMessage, warnOfUnsentStream } from "./messages/changes.ts";
import { CONVERSATION_ROUTES } from "./messages/conversation-routes.ts";
import { FILE_ROUTES } from "./messages/file-routes.ts";
import { HOOK_ROUTES } from "./hook-routes.ts";
import { Status } from "./observability/status.ts";
import { openApiDocument } from "./openapi.ts";
import { readInteger } from "./parameters.ts";
import { CAMPAIGN_ROUTES } from "./outgoing/campaign-routes.ts";
import { CANCEL_ROUTES } from "./outgoing/cancel-routes.ts";
import { SAVED_REPLY_ROUTES } from "./outgoing/saved-reply-routes.ts";
import { TEMPLATE_ROUTES } from "./outgoing/template-routes.ts";
import { IDENTITY_ROUTES } from "./people/identity-routes.ts";
import { DIRECTORY_ROUTES } from "./people/directory-routes.ts";
import { linkedScopeOf, LINK_ROUTES, warnOfOwnLinks } from "./people/link-routes.ts";
import { NOTE_ROUTES } from "./people/note-routes.ts";
import { SIGN_IN_ROUTES } from "./people/sign-in-routes.ts";
import { SQL_ROUTES } from "./people/sql-routes.ts";
import { TENANT_ROUTES } from "./people/tenant-routes.ts";
import { PROBE_ROUTES } from "./probe-routes.ts";
import {
  BYTES,
  BYTES_TYPE,
  type CommonExchange,
  json,
  JSON_TYPE,
  publicRoute,
  reportOthers,
  type Route,
  route,
  setNames,
  warn,
} from "./route.ts";
import { KIB, MIB, PAGE_BYTES, SMALL_BYTES } from "./shares.ts";

// The routes of the history and of monitoring, and the table that joins them with those of delivery.

const SCOPE_HEADERS = {
  "Concord-Found": "`false` if there is no such person, or if the address fits several.",
  "Concord-Linked": "The linked histories that the request has covered, as a percent-encoded JSON list.",
  "Concord-Others": "The histories that it has left out, although they are linked or have the same address.",
};
const HISTORY_ONLY_HEADER = { Warning: "Present if a sent message has changed only in the history." };
/** The OpenAPI document is built when it is first requested. */
let description: Buffer | undefined;

/** Every operation of the HTTP API. The router and the OpenAPI document are both derived from this table. */
export const ROUTES: readonly Route[] = [
  ...DELIVERY_ROUTES,
  ...DELTA_ROUTES,
  ...CANCEL_ROUTES,
  ...CAMPAIGN_ROUTES,
  ...TEMPLATE_ROUTES,
  ...SAVED_REPLY_ROUTES,
  ...HOOK_ROUTES,
  ...DIRECTORY_ROUTES,
  ...LINK_ROUTES,
  ...NOTE_ROUTES,
  ...SQL_ROUTES,
  ...SIGN_IN_ROUTES,
  ...TENANT_ROUTES,
  route({
    id: "append",
    permission: "write",
    priority: "write",
    narrowVerb: "post",
    isLimitable: true,
    startsHistory: true,
    storesData: true,
    isShortIfSmall: true,
    // An append can create a person, who then gets their own flow.
    runningBytes: 2 * SMALL_BYTES,
    summary: "Adds one message, or a batch of messages",
    query: Type.Object({
      onConflict: Type.Optional(
        Type.Enum(["reject", "skip"], {
          description: "`skip` keeps a stored message whose id comes with other content.",
        }),
      ),
    }),
    status: 201,
    ...addsMessages(schema.NewMessage),
    handle: (call) =>
      addMessages(call, async (given, idempotencyKey) => {
        const { engine, access, admission, names, query } = call;
        if (namesIn(given, "replaces").length > 0) access.checkManaging(admission);
        const messages = await withMembers(call, given);
        warnOfUnsentStream(call, given);
        const { traceparent } = call.exchange.observation;
        return access.acting(admission, (by) =>
          engine.append(names.person, messages, { ...query, idempotencyKey }, { ...by, traceparent }),
        );
      }),
  }),
  route({
    id: "list",
    permission: "read",
    priority: "read",
    isLimitable: true,
    runningBytes: PAGE_BYTES,
    summary: "Lists messages, newest first",
    query: schema.ListOptions,
    response: json(schema.MessagePage),
    handle({ engine, access, admission, names, query }) {
      access.checkConversation(admission, query.conversation);
      return engine.listJson(names.person, query, linkedScopeOf(admission, "read"));
    },
  }),
  route({
    id: "get",
    permission: "read",
    priority: "read",
    isLimitable: true,
    runningBytes: LIMITS.messageBytes,
    summary: "Returns a message",
    response: json(schema.Message),
    async handle({ engine, admission, names }) {
      const stored = await engine.get(names.person, names.id);
      const message = stored && shownTo(admission.caller, stored);
      if (message !== undefined && reaches(admission.caller, message.conversation)) return message;
      throw new ConcordError("CONCORD_NOT_FOUND", `The history has no message ${JSON.stringify(names.id)}`);
    },
  }),
  route({
    id: "update",
    permission: "write",
    priority: "write",
    narrowVerb: "post",
    isLimitable: true,
    storesData: true,
    summary: "Edits a message, or extends or closes an open one",
    headers: { Prefer: "`return=minimal` leaves the content out of the response, as a stream of deltas should." },
    body: schema.MessagePatch,
    response: json(schema.Message),
    responseHeaders: HISTORY_ONLY_HEADER,
    async handle(call) {
      const { access, admission, exchange } = call;
      const isMinimal = prefers(exchange, "return", "minimal");
      const message = await updateMessage(call, isMinimal);
      if (isMinimal) exchange.setHeader("Preference-Applied", "return=minimal");
      return access.visible(admission, message);
    },
  }),
  route({
    id: "delete",
    permission: "delete",
    priority: "write",
    isLimitable: true,
    summary: "Deletes a message",
    query: Type.Object({
      onChannel: Type.Optional(Type.Boolean({ description: "Also deletes the message on its channel." })),
    }),
    responseHeaders: HISTORY_ONLY_HEADER,
    handle: (call) => deleteMessage(call, call.query.onChannel === true),
  }),
  ...CONVERSATION_ROUTES,
  route({
    id: "follow",
    permission: "read",
    priority: "read",
    isStream: true,
    isLimitable: true,
    isLong: true,
    isInterruptible: true,
    takesFollowerSlot: true,
    summary: "Streams changes as Server-Sent Events, or over a WebSocket. The schema is that of one event",
    query: Type.Object({
      ...schema.FollowStart.properties,
      typing: Type.Optional(
        Type.Boolean({ description: "Adds `conversation.typing` twice a second while a bot writes." }),
      ),
      details: Type.Optional(Type.Boolean({ description: "Adds `conversation.updated` when details change." })),
      switches: Type.Optional(
        Type.Boolean({ description: "Replaces the events of a switch of versions with one `conversation.switched`." }),
      ),
    }),
    headers: { "Last-Event-ID": "Overrides `after` when a client reconnects." },
    response: { "text/event-stream": schema.PersonEvent },
    responseHeaders: { "Concord-Changed": "The number after which the stream misses no change." },
    handle({ engine, access, admission, exchange, names, query }) {
      const lastId = exchange.header("Last-Event-ID") ?? "";
      const after = lastId === "" ? query.after : readInteger("Last-Event-ID", lastId);
      const { typing, details, switches } = query;
      const scope = { ...withinOf(admission.caller), typing, details, switches };
      return access.untilErased(admission, engine.follow(names.person, { after }, scope));
    },
  }),
  route({
    id: "followAll",
    permission: "readAll",
    priority: "read",
    isStream: true,
    isInterruptible: true,
    transferBytes: 256 * KIB,
    grpcMethod: "Follow",
    summary:
      "Streams the changes of all people whom the caller may read from now on, as Server-Sent Events or over a WebSocket",
    query: schema.FollowAllOptions,
    response: { "text/event-stream": Type.Union([schema.HistoryEvent, schema.HandoverEvent]) },
    handle: ({ engine, admission: { caller }, query }) =>
      engine.followAll(undefined, checked("options", schema.FollowAllOptions, query).types, scopeOf(caller)),
  }),
  ...FILE_ROUTES,
  route({
    id: "export",
    permission: "read",
    priority: "query",
    rate: "query",
    nameUse: "whole",
    transferBytes: 16 * MIB,
    // An export waits for transfer memory instead.
    ignoresUnread: true,
    summary: "Returns the history and its attachments as a ZIP archive",
    query: schema.ExportOptions,
    response: { [BYTES_TYPE]: BYTES, "application/zip": BYTES },
    responseHeaders: SCOPE_HEADERS,
    handle: ({ engine, access, admission, exchange, names, query }) =>
      access.audited(admission, async () => {
        const scope = await engine.links.scopeOf(names.person, query.linked, linkedScopeOf(admission, "read"));
        const found = (await engine.keyOf(engine.pseudonymOf(names.person))) !== undefined;
        const linked = scope.covered.map(({ name }) => name);
        reportScope(exchange, admission, { found, linked, others: scope.others });
        // Audit the linked histories first, because even an interrupted download may reveal any of them.
        const target = { linkedTo: access.audit.pseudonym(names.person) };
        for (const person of linked) access.audit.record({ ...admission, person }, { target });
        const hasNotes = isStaff(admission.caller);
        const { isScreened } = withinOf(admission.caller);
        await warnOfOwnLinks({ engine, admission, exchange }, query.linked);
        await exchange.download(engine.exportWith(names.person, { ...scope, hasNotes, isScreened }, query), {
          name: "history.zip",
          type: "application/zip",
        });
      }),
  }),
  route({
    id: "importSalt",
    permission: "write",
    priority: "read",
    startsHistory: true,
    summary: "Returns the secret with which importers derive this person's message ids from content",
    response: json(Type.Object({ salt: Type.String() })),
    handle: async ({ engine, names }) => ({ salt: await engine.importSalt(names.person) }),
  }),
  route({
    id: "erase",
    permission: "delete",
    priority: "write",
    nameUse: "whole",
    summary: "Erases the person's messages, attachments and key, and those of linked histories",
    query: schema.EraseOptions,
    headers: { Prefer: "With `handling=lenient`, the request succeeds even if it finds nobody, or several people." },
    responseHeaders: {
      ...SCOPE_HEADERS,
      "Concord-Kept-Opt-Out": "`true` if a keyed hash of the address remains, because the person had opted out.",
      "Concord-Replayed": "`true` if the person was erased earlier.",
      "Concord-Erased-Messages": "The number of erased messages.",
      "Concord-Erased-Files": "The number of erased attachments.",
    },
    async handle({ engine, access, admission, exchange, names, query }) {
      const linkedTo = access.audit.pseudonym(names.person);
      await warnOfOwnLinks({ engine, admission, exchange }, query.linked);
      const report = await engine.erase(names.person, query, {
        ...linkedScopeOf(admission, "delete"),
        around: (person, erase) =>
          access.audited(
            { ...admission, person },
            erase,
            person === names.person ? undefined : { linkedTo },
            (each) => ({
              found: each.found,
              messages: each.messages,
              files: each.files,
            }),
          ),
      });
      const { messages, files, keptOptOut, repeated } = report;
      reportScope(exchange, admission, report);
      if (!prefers(exchange, "handling", "lenient")) requireErased({ ...report, others: admission.others ?? [] });
      if (repeated === true) exchange.setHeader("Concord-Replayed", "true");
      if (keptOptOut === true) exchange.setHeader("Concord-Kept-Opt-Out", "true");
      if (messages === undefined) return;
      exchange.setHeader("Concord-Erased-Messages", String(messages));
      exchange.setHeader("Concord-Erased-Files", String(files));
    },
  }),
  route({
    id: "createToken",
    permission: "token",
    priority: "read",
    nameUse: "token",
    startsHistory: true,
    summary: "Creates a token that grants access only to this person's history",
    body: TokenRequest,
    isBodyOptional: true,
    status: 201,
    response: json(PersonToken),
    handle({ access, admission, names, body }) {
      return access.createToken(admission, checkedName("person", names.person), checked("body", TokenRequest, body));
    },
  }),
  route({
    id: "revokeTokens",
    permission: "write",
    priority: "write",
    nameUse: "token",
    startsHistory: true,
    personDenial: "A person's token cannot revoke tokens. Use a user's token",
    summary: "Revokes all tokens that the person has now, including those of an OpenID provider",
    handle: ({ engine, access, admission, names }) =>
      access.audited(admission, async () => engine.revocations.revokeTokens(checkedName("person", names.person))),
  }),
  ...IDENTITY_ROUTES,
  route({
    id: "pseudonym",
    permission: "admin",
    priority: "read",
    summary: "Returns the name under which the audit log records this person",
    response: json(Type.Object({ pseudonym: Type.String() })),
    handle: ({ access, admission, names }) =>
      access.audited(admission, () => Promise.resolve({ pseudonym: access.audit.pseudonym(names.person) })),
  }),
  route({
    id: "status",
    permission: "admin",
    priority: "probe",
    summary: "Reports partitions, backlogs, caches, followers and the problems of delivery",
    response: json(Status),
    handle: ({ status }) => status(),
  }),
  route({
    id: "flush",
    permission: "admin",
    priority: "query",
    summary: "Writes all waiting changes to Parquet files",
    handle: ({ engine }) => engine.flush(),
  }),
  route({
    id: "backup",
    permission: "admin",
    priority: "query",
    summary: "Saves the keys, the journal and all files",
    body: schema.BackupRequest,
    response: json(schema.BackupReport),
    handle({ engine, access, admission, body }) {
      const { target, ...options } = checked("body", schema.BackupRequest, body);
      return access.audited(admission, () => engine.backup(target, options), { location: target, ...options });
    },
  }),
  route({
    id: "convert",
    permission: "admin",
    priority: "query",
    summary: "Converts the files that have format 1 to format 2",
    response: json(schema.ConversionReport),
    handle: ({ engine, access, admission }) => access.audited(admission, () => engine.convert()),
  }),
  ...PROBE_ROUTES,
  publicRoute({
    id: "openapi",
    priority: "probe",
    summary: "Returns this description",
    response: json(Type.Object({})),
    handle: ({ exchange }) =>
      exchange.send((description ??= Buffer.from(JSON.stringify(openApiDocument(ROUTES)))), JSON_TYPE),
  }),
];

function reportScope(exchange: CommonExchange, admission: Admission, report: Omit<ErasureReport, "person">): void {
  const { found, linked = [] } = report;
  const { others = [] } = admission;
  setNames(exchange, "Concord-Linked", linked);
  reportOthers({ exchange, admission }, report.others, linked);
  exchange.setHeader("Concord-Found", String(found));
  if (found) return;
  const several = "The address fits several people. Use one of the exact names in Concord-Others";
  warn(exchange, others.length > 0 ? several : "There is no such person. Check the name or the number");
}

/** A preference is never a reason to reject a request (RFC 7240), so a repeated header counts as none. */
function prefers(exchange: CommonExchange, name: string, value: string): boolean {
  try {
    return new RegExp(`(^|,)\\s*${name}\\s*=\\s*"?${value}"?\\s*($|[,;])`, "i").test(exchange.header("Prefer") ?? "");
  } catch {
    return false;
  }
}
