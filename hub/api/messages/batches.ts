import { type TSchema, Type } from "typebox";
import { mapInParallel } from "../../../common/concurrency.ts";
import { invalidArgument } from "../../../common/errors.ts";
import type { Appended } from "../../history/model/backend.ts";
import { checkedMessages } from "../../history/model/input.ts";
import { LIMITS } from "../../history/model/limits.ts";
import { Message, type NewMessage } from "../../history/model/schema.ts";
import { decodeUtf8 } from "../json.ts";
import { type Call, json, reportOthers } from "../route.ts";

// Appending and sending both take one message or a batch, and respond in the same form.

export const batchSchemaOf = (message: TSchema): TSchema =>
  Type.Object({ messages: Type.Array(message, { maxItems: LIMITS.batchMessages }) }, { additionalProperties: false });

/** The parts of a route's description that `addMessages` implements. */
export const addsMessages = (message: TSchema) => ({
  headers: { "Idempotency-Key": "Makes a retry add nothing, even if its messages have no ids or new ones." },
  body: Type.Union([message, batchSchemaOf(message)]),
  response: json(Type.Union([Message, batchSchemaOf(Message)])),
  responseHeaders: {
    "Concord-Added": "The number of new messages.",
    "Concord-Replayed": "`true` if all of them were already stored.",
  },
});

/** @param add - receives the messages before they are validated */
export async function addMessages(
  { access, admission, exchange, body }: Pick<Call, "access" | "admission" | "exchange" | "body">,
  add: (given: unknown[], idempotencyKey: string | undefined) => Promise<Appended>,
): Promise<unknown> {
  const batch = batchOf(body);
  const { messages, added } = await add(batch ?? [body], idempotencyKeyOf(exchange.header("Idempotency-Key")));
  exchange.setHeader("Concord-Added", String(added));
  if (added === 0 && messages.length > 0) exchange.setHeader("Concord-Replayed", "true");
  const visible = added === messages.length ? messages : messages.map((each) => access.visible(admission, each));
  return batch === undefined ? visible[0] : { messages: visible };
}

/** Resolves the addresses in each message's `copyTo` to people. Throws unless the caller may write to all of them. */
export async function withMembers(
  { access, admission, exchange }: Pick<Call, "access" | "admission" | "exchange">,
  given: unknown[],
): Promise<NewMessage[]> {
  const typed = namesIn(given, "copyTo");
  // Only names with a channel prefix or a plus sign need resolving. A person's token may not use `copyTo`.
  if (admission.caller.person !== undefined || !typed.some((name) => /[:+＋]/.test(name))) {
    access.checkCopies(admission, typed);
    return given as NewMessage[];
  }
  const messages = checkedMessages(given);
  const resolve = async (name: string) => [name, await access.memberNamed(admission, name)] as const;
  const members = new Map(await mapInParallel([...new Set(typed)], resolve));
  const people = [...members.values()].map(({ person }) => person);
  access.checkCopies(admission, people);
  const others = [admission, ...members.values()].flatMap((each) => each.others ?? []);
  reportOthers({ exchange, admission: { ...admission, others } }, [], people);
  return messages.map((message) =>
    message.copyTo ? { ...message, copyTo: message.copyTo.map((name) => members.get(name)?.person ?? name) } : message,
  );
}

/** Collects the names in one field of unvalidated requests. Validation will reject whatever this skips. */
export function namesIn(requests: readonly unknown[], field: string): string[] {
  const values = requests.map((request) => (request as Record<string, unknown> | null)?.[field]);
  return (values.some(Array.isArray) ? values.flat() : values).filter((value) => typeof value === "string");
}

/** Returns undefined if the body is a single message. */
export function batchOf(body: unknown): unknown[] | undefined {
  if (typeof body !== "object" || body === null || !("messages" in body)) return undefined;
  if (Array.isArray(body.messages) && Object.keys(body).length === 1) return body.messages as unknown[];
  throw invalidArgument('A batch must be {"messages": […]}, with a list and no other field');
}

/** As in the store's API, a key that a header cannot carry is sent as `:base64:` (RFC 9651). */
function idempotencyKeyOf(header: string | undefined): string | undefined {
  const base64 = /^:([\w+/]*={0,2}):$/.exec(header ?? "")?.[1];
  return base64 === undefined ? header : decodeUtf8(Buffer.from(base64, "base64"), "Idempotency-Key");
}
