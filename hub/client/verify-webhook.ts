import { fromBase64, toBase64 } from "../../common/base64.ts";
import { ConcordError, invalidArgument } from "../../common/errors.ts";
import { joined } from "../history/client/remote-connection.ts";
import type { MessageEvent } from "../history/model/schema.ts";

/** The headers of a `Request`, or those of Node.js and Express. */
export type WebhookHeaders =
  | { get(name: string): string | null }
  | Readonly<Record<string, string | readonly string[] | undefined>>;

/** An event with its `webhook-id`, which is the same for every attempt to deliver it. */
export type WebhookEvent<Event = MessageEvent> = Event & { id: string };

/** Standard Webhooks recommends this tolerance against replays. */
const TOLERANCE_SECONDS = 300;

const rejected = (problem: string): ConcordError => new ConcordError("CONCORD_TOKEN_INVALID", `The webhook ${problem}`);

/**
 * Checks the signature and the time of a webhook, and returns its event. It rejects with `CONCORD_TOKEN_INVALID` if the
 * request is not the hub's, and with `CONCORD_INVALID_ARGUMENT` if an argument is wrong.
 *
 * @typeParam Event - is `HandoverEvent` or `EndpointEvent` if the endpoint gets handovers
 * @param secrets - the endpoint's secret, or several while it is being replaced
 * @param body - the body exactly as it has arrived
 */
export async function verifyWebhook<Event = MessageEvent>(
  secrets: string | readonly string[],
  body: string | Uint8Array | ArrayBuffer,
  headers: WebhookHeaders,
): Promise<WebhookEvent<Event>> {
  const keys = await Promise.all([secrets].flat().map(keyOf));
  if (keys.length === 0) throw invalidArgument("secrets is empty, expected the endpoint's secret");
  const bytes = bytesOf(body);
  const id = headerOf(headers, "webhook-id");
  const timestamp = headerOf(headers, "webhook-timestamp");
  const signatures = headerOf(headers, "webhook-signature").split(" ");
  if (!(Math.abs(Date.now() / 1000 - Number(timestamp)) <= TOLERANCE_SECONDS))
    throw rejected("was not signed within 5 minutes of now. Check the clocks");
  const signed = joined([bytesOf(`${id}.${timestamp}.`), bytes]);
  for (const key of keys) {
    // One signature is computed for each key, however many the request has.
    const expected = `v1,${toBase64(new Uint8Array(await crypto.subtle.sign("HMAC", key, signed)))}`;
    if (signatures.some((signature) => isSame(signature, expected)))
      return { ...(JSON.parse(new TextDecoder().decode(bytes)) as Event), id };
  }
  throw rejected("has a wrong signature. Check the secret, and pass the body exactly as it has arrived");
}

function keyOf(secret: unknown): ReturnType<typeof crypto.subtle.importKey> {
  const base64 = typeof secret === "string" ? secret.trim().replace(/^whsec_/, "") : "";
  const bytes = /^[a-z\d+/]+=*$/i.test(base64) ? fromBase64(base64) : undefined;
  if (bytes === undefined) throw invalidArgument("The secret is not an endpoint's secret, expected whsec_ and base64");
  return crypto.subtle.importKey("raw", bytes, { name: "HMAC", hash: "SHA-256" }, false, ["sign"]);
}

function bytesOf(body: unknown): Uint8Array {
  if (typeof body === "string") return new TextEncoder().encode(body);
  if (ArrayBuffer.isView(body)) return new Uint8Array(body.buffer, body.byteOffset, body.byteLength);
  if (body instanceof ArrayBuffer) return new Uint8Array(body);
  throw invalidArgument("The body is not a string or bytes. Pass it before it is parsed, as express.raw() provides it");
}

function headerOf(headers: WebhookHeaders, name: string): string {
  const value =
    typeof headers.get === "function"
      ? headers.get(name)
      : (Object.entries(headers).find(([key]) => key.toLowerCase() === name)?.[1] as string | string[] | undefined);
  const text = [value ?? []].flat().join(" ");
  if (text === "") throw rejected(`has no header ${name}`);
  return text;
}

/** Takes the same time wherever the texts differ. */
function isSame(given: string, expected: string): boolean {
  let difference = given.length ^ expected.length;
  for (let at = 0; at < expected.length; at += 1) difference |= given.charCodeAt(at) ^ expected.charCodeAt(at);
  return difference === 0;
}
