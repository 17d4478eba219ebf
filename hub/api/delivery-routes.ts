import * as schema from "../delivery/schema.ts";
import { checkedName } from "../history/model/input.ts";
import { Diagnosis, Message, pageOf, PageOptions } from "../history/model/schema.ts";
import { addMessages, addsMessages, namesIn } from "./batches.ts";
import { json, type Route, route } from "./route.ts";

const ACCOUNT = "/v1/accounts/{name}";
const ENDPOINT = "/v1/endpoints/{name}";
const READS = { method: "GET", permission: "admin", priority: "read" } as const;
const CHANGES = { permission: "admin", priority: "write" } as const;

const targetOf = ({ name }: { readonly name: string }): object => ({ name: checkedName("name", name) });

/** The operations that send messages, and manage accounts and endpoints. */
export const DELIVERY_ROUTES: readonly Route[] = [
  route({
    id: "send",
    method: "POST",
    path: "/v1/messages",
    permission: "send",
    priority: "write",
    summary: "Accepts one message, or a batch of messages, for delivery",
    status: 202,
    ...addsMessages(schema.SendRequest),
    handle: (call) =>
      addMessages(call, (given, idempotencyKey) => {
        call.access.checkAccounts(call.admission, namesIn(given, "account"));
        return call.delivery.send(given, { idempotencyKey, traceparent: call.exchange.observation.traceparent });
      }),
  }),
  route({
    id: "typing",
    method: "POST",
    path: "/v1/typing",
    permission: "send",
    priority: "read",
    summary: "Marks the person's last message as read and shows that the account is typing, if the channel supports it",
    body: schema.TypingRequest,
    handle({ delivery, access, admission, body }) {
      access.checkAccounts(admission, namesIn([body], "account"));
      return delivery.typing(body);
    },
  }),
  route({
    id: "putAccount",
    method: "PUT",
    path: ACCOUNT,
    ...CHANGES,
    summary: "Creates or replaces an account, without waiting for its channel",
    body: schema.AccountRequest,
    response: json(schema.AccountInfo),
    handle: ({ delivery, access, admission, names, body }) =>
      access.audited(
        admission,
        () => delivery.accounts.put(names.name, body),
        targetOf(names),
        (account) => ({ type: account.type, origin: originOf(account["url"] ?? account["apiUrl"]) }),
      ),
  }),
  route({
    id: "getAccount",
    path: ACCOUNT,
    ...READS,
    summary: "Returns an account with its state, and without its secrets",
    response: json(schema.AccountInfo),
    handle: ({ delivery, names }) => delivery.accounts.get(names.name),
  }),
  route({
    id: "checkAccount",
    method: "POST",
    path: `${ACCOUNT}/check`,
    permission: "admin",
    priority: "read",
    summary: "Asks an account's channel about its token, permissions and webhook. It changes nothing",
    response: json(Diagnosis),
    handle: ({ delivery, names }) => delivery.diagnoses.of(names.name),
  }),
  route({
    id: "listAccounts",
    path: "/v1/accounts",
    ...READS,
    summary: "Lists accounts by name",
    query: PageOptions,
    response: json(pageOf(schema.AccountInfo)),
    handle: ({ delivery, query }) => delivery.accounts.list(query),
  }),
  route({
    id: "deleteAccount",
    method: "DELETE",
    path: ACCOUNT,
    ...CHANGES,
    summary: "Removes an account. Its queued messages fail",
    handle: ({ delivery, access, admission, names }) =>
      access.audited(admission, () => delivery.accounts.remove(names.name), targetOf(names)),
  }),
  route({
    id: "listFailedMessages",
    path: `${ACCOUNT}/failed`,
    ...READS,
    summary:
      "Lists an account's failed messages, newest first. A message's content requires permission to read its person",
    query: PageOptions,
    response: json(pageOf(Message)),
    async handle({ delivery, access, admission, names, query }) {
      const page = await delivery.failed(names.name, query);
      return { ...page, items: page.items.map((message) => access.visible(admission, message)) };
    },
  }),
  route({
    id: "putEndpoint",
    method: "PUT",
    path: ENDPOINT,
    ...CHANGES,
    summary: "Creates or replaces an endpoint, which receives the events of all people",
    body: schema.EndpointRequest,
    response: json(schema.EndpointInfo),
    handle: ({ delivery, access, admission, names, body }) =>
      access.audited(
        admission,
        () => delivery.endpoints.put(names.name, body),
        targetOf(names),
        ({ url, types }) => ({ origin: originOf(url), types }),
      ),
  }),
  route({
    id: "getEndpoint",
    path: ENDPOINT,
    ...READS,
    summary: "Returns an endpoint with its state, and without its secret",
    response: json(schema.EndpointInfo),
    handle: ({ delivery, names }) => delivery.endpoints.get(names.name),
  }),
  route({
    id: "listEndpoints",
    path: "/v1/endpoints",
    ...READS,
    summary: "Lists endpoints by name",
    query: PageOptions,
    response: json(pageOf(schema.EndpointInfo)),
    handle: ({ delivery, query }) => delivery.endpoints.list(query),
  }),
  route({
    id: "deleteEndpoint",
    method: "DELETE",
    path: ENDPOINT,
    ...CHANGES,
    summary: "Removes an endpoint with its queued and failed events",
    handle: ({ delivery, access, admission, names }) =>
      access.audited(admission, () => delivery.endpoints.remove(names.name), targetOf(names)),
  }),
  route({
    id: "listFailed",
    path: `${ENDPOINT}/failed`,
    ...READS,
    summary: "Lists an endpoint's failed events. An event's content requires permission to read its person",
    query: PageOptions,
    response: json(pageOf(schema.FailedEvent)),
    async handle({ delivery, access, admission, names, query }) {
      const page = await delivery.webhooks.failed(names.name, query);
      return { ...page, items: page.items.map((event) => ({ ...event, data: access.visible(admission, event.data) })) };
    },
  }),
  route({
    id: "retry",
    method: "POST",
    path: `${ENDPOINT}/retry`,
    ...CHANGES,
    summary: "Returns failed events to the endpoint's queue",
    body: schema.RetryRequest,
    isBodyOptional: true,
    response: json(schema.RetryReport),
    handle: ({ delivery, access, admission, names, body }) =>
      access.audited(
        admission,
        () => delivery.webhooks.retry(names.name, body),
        targetOf(names),
        (report) => report,
      ),
  }),
];

/** Returns the part of a URL that the audit log shows. The rest can contain a secret. */
const originOf = (url: unknown): string | undefined => (typeof url === "string" ? URL.parse(url)?.origin : undefined);
