import { createHmac, hash, timingSafeEqual } from "node:crypto";
import { Type } from "typebox";
import { invalidArgument } from "../../../common/errors.ts";
import type { MessageFile } from "../../history/model/schema.ts";
import type {
  ChannelEvent,
  Connector,
  Draft,
  Exchange,
  Hook,
  HttpRequest,
  HttpResponse,
  Received,
  Rejected,
  Retry,
} from "../connector.ts";
import { describeFile, fieldsOf, MB } from "../content.ts";
import { inParts } from "../hook-parts.ts";
import { type ErrorTable, isInvalidToken, problemOf } from "./errors.ts";
import { listAt, textAt, valueAt } from "./fields.ts";

// The parts of Meta's Graph API that WhatsApp, Messenger and Instagram share.

/**
 * The default version of the API, and the day from which it may stop working. Meta names the last day of a version only
 * later, but guarantees two years from its release.
 */
const GRAPH_API = { version: "v27.0", ends: "2028-11-04" };

export const graphId = (description: string) => Type.String({ pattern: "^[\\w-]+$", description });

export type GraphSettings = Readonly<Record<"token" | "appSecret" | "verifyToken" | "apiUrl", string>>;

export const graphSettings = (host: string) => ({
  token: Type.String({ pattern: "^[!-~]+$", writeOnly: true, description: "The access token." }),
  appSecret: Type.String({ minLength: 1, writeOnly: true, description: "The secret with which Meta signs webhooks." }),
  verifyToken: Type.String({
    minLength: 1,
    writeOnly: true,
    description: "A secret of your choice, which you also enter beside the callback URL at Meta.",
  }),
  apiUrl: Type.String({ default: `https://${host}/${GRAPH_API.version}`, description: "The base URL of the API." }),
});

export const bearer = ({ token }: GraphSettings) => ({ authorization: `Bearer ${token}` });

/** Builds an authenticated request to the Graph API: a POST if it has a body, and otherwise a GET. */
export function graph(settings: GraphSettings, path: string, body?: Pick<HttpRequest, "json" | "form">): HttpRequest {
  return { method: body ? "POST" : "GET", url: `${settings.apiUrl}/${path}`, headers: bearer(settings), ...body };
}

/** Returns whether a link leads to the API's own host, or to one of Meta's `hosts` over TLS. */
export function isAtMeta(link: string, hosts: RegExp, { apiUrl }: GraphSettings): boolean {
  const { protocol, hostname = "" } = URL.parse(link) ?? {};
  const api = new URL(apiUrl);
  return (hostname === api.hostname && protocol === api.protocol) || (protocol === "https:" && hosts.test(hostname));
}

const digestOf = (text: string) => hash("sha256", text, "buffer");
/** Compares two secrets by their digests, which takes the same time for every length and content. */
const isSame = (given: string, expected: string) => timingSafeEqual(digestOf(given), digestOf(expected));

export const graphMethods: Pick<Connector<GraphSettings>, "verify" | "challenge" | "apiEnds"> = {
  verify({ headers, body }, { settings }) {
    const signature = createHmac("sha256", settings.appSecret).update(body).digest("hex");
    return isSame(headers["x-hub-signature-256"]?.toLowerCase() ?? "", `sha256=${signature}`);
  },
  challenge(query, { settings }) {
    const isAuthentic = isSame(query.get("hub.verify_token") ?? "", settings.verifyToken);
    return isAuthentic && query.get("hub.mode") === "subscribe" ? (query.get("hub.challenge") ?? undefined) : undefined;
  },
  apiEnds: ({ apiUrl }) => (apiUrl.includes(`/${GRAPH_API.version}`) ? GRAPH_API.ends : undefined),
};

/** Reads every entry of a delivery. An entry or body without events becomes a notice. */
export function readDelivery({ json, body }: Hook, readEntry: (entry: unknown) => Iterable<ChannelEvent>): Received {
  function* inEntries(): Generator<ChannelEvent, void> {
    for (const entry of listAt(json, "entry")) yield* orNotice(readEntry(entry), () => ({ entry: [entry] }));
  }
  return inParts(orNotice(inEntries(), () => json ?? new TextDecoder().decode(body)));
}

function* orNotice(events: Iterable<ChannelEvent>, native: () => unknown): Generator<ChannelEvent, void> {
  let isEmpty = true;
  for (const event of events) {
    isEmpty = false;
    yield event;
  }
  if (isEmpty) yield { kind: "notice", native: native() };
}

/** Returns the text of a draft, unless it has only white space, which Meta rejects. */
export const visibleText = ({ text }: Draft): string | undefined => (text?.trim() ? text : undefined);

const isEmoji = (text: string): boolean =>
  text.length <= 32 &&
  /[\p{Extended_Pictographic}\p{Regional_Indicator}]|\u20e3/u.test(text) &&
  [...new Intl.Segmenter().segment(text)].length === 1;

/** Checks the rules of all three channels. */
export function checkDraft(channel: string, { thread, reaction, native }: Draft): void {
  if (thread !== undefined) throw invalidArgument(`${channel} has no threads. Remove thread`);
  if (reaction && !isEmoji(reaction))
    throw invalidArgument(`A reaction on ${channel} is exactly one emoji. Pass one, or an empty string to remove it`);
  // The message would be stored in one person's history and reach another.
  if (["to", "recipient"].some((name) => name in fieldsOf(native)))
    throw invalidArgument("native cannot change the recipient. Name the person in to");
}

/** Rejects a file that the channel would not accept. The size of a linked file is known only if the caller gives it. */
export function checkFile(channel: string, file: MessageFile, kind: string, limit: number): void {
  const what = `The ${kind} ${JSON.stringify(describeFile(file).name)}`;
  if (file.bytes === 0)
    throw invalidArgument(`${what} is empty, which ${channel} rejects. Upload it again with its content`);
  if ((file.bytes ?? 0) > limit)
    throw invalidArgument(
      `${what} has ${file.bytes} bytes, but ${channel} (${limit / MB} MB) allows at most ${limit}. Send a smaller file`,
    );
  if (file.id === undefined && !/^https?:$/.test(URL.parse(file.url ?? "")?.protocol ?? ""))
    throw invalidArgument(`${what} has no HTTP or HTTPS URL, so ${channel} cannot fetch it. Upload it instead`);
}

/** Returns the channel's id of the attachment. */
export function* upload(request: HttpRequest, idName: string, errors: ErrorTable): Exchange<string | Retry | Rejected> {
  const response = yield request;
  return problemOf(response, errors) ?? textAt(response.json, idName) ?? incomplete(idName);
}

export const incomplete = (field: string): Retry => ({
  result: "retry",
  cause: "channel",
  detail: `Meta's response has no ${field}. If this continues, check the account's apiUrl.`,
});

export const NO_ORIGINAL = {
  result: "rejected",
  reason: "content",
  detail: "The message to react to was deleted, or never reached the channel.",
} as const;

/**
 * Returns the problem in a response to an account's check, if the owner must act on it. Providers implement only part
 * of the API, so errors that an unsupported path could cause are ignored.
 */
export function problemOfCheck(response: HttpResponse, errors: ErrorTable): Retry | undefined {
  const problem = problemOf(response, errors);
  const isFromMeta = textAt(response.json, "error", "code") !== undefined;
  return isFromMeta && problem?.result === "retry" && problem.cause === "attention" ? problem : undefined;
}

/** Prefixes a problem with its consequence. An invalid token breaks everything, so that problem gets no prefix. */
export const introduced = (introduction: string, problem: Retry | undefined): Retry | undefined =>
  problem && !isInvalidToken(problem.code) ? { ...problem, detail: `${introduction} ${problem.detail}` } : problem;

/**
 * Subscribes the token's app to an account's webhooks, because Meta ends a subscription whose deliveries keep failing.
 * A complete subscription is left alone, since a new one would reset its fields and its callback URL.
 *
 * @param optional - the fields that the account can do without, if Meta refuses them
 */
export function* renewSubscription(
  settings: GraphSettings,
  id: string,
  fields: readonly string[],
  errors: ErrorTable,
  optional: readonly string[] = [],
): Exchange<Retry | undefined> {
  const path = `${id}/subscribed_apps`;
  const listed = yield graph(settings, path);
  const apps = valueAt(listed.json, "data");
  if (!Array.isArray(apps))
    return introduced("The hub cannot check or renew the webhook subscription.", problemOfCheck(listed, errors));
  // Instagram has no such path, and lists only the token's own app.
  const appId = apps.length > 0 ? textAt((yield graph(settings, "app")).json, "id") : undefined;
  const idOf = (app: unknown) => textAt(app, "id") ?? textAt(app, "whatsapp_business_api_data", "id");
  const own: unknown = apps.find((app) => appId === undefined || idOf(app) === appId);
  const current = listAt(own, "subscribed_fields");
  const subscription = (...added: readonly unknown[]): HttpRequest => {
    const all = [...new Set([...current, ...fields, ...added])].join(",");
    return graph(settings, path, { json: all ? { subscribed_fields: all } : {} });
  };
  // A request replaces the app's fields, so it must not start from those of another app.
  const isOwnKnown = appId !== undefined || apps.length <= 1;
  const lacking = isOwnKnown ? optional.filter((field) => !current.includes(field)) : [];
  if (lacking.length > 0 && problemOf(yield subscription(...lacking), errors) === undefined) return undefined;
  // Meta refuses a whole request because of one field.
  const accepted: string[] = [];
  for (const field of lacking.length > 1 ? lacking : [])
    if (problemOf(yield subscription(...accepted, field), errors) === undefined) accepted.push(field);
  if (accepted.length > 0 || (own !== undefined && fields.every((field) => current.includes(field)))) return undefined;

  const response = yield subscription();
  const missing = own === undefined ? "no webhooks" : "only some webhooks";
  return introduced(
    `The app receives ${missing} for this account, and cannot subscribe.`,
    problemOfCheck(response, errors),
  );
}
