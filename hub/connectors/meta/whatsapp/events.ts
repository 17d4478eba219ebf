import type { ChannelEvent, MessageReceived, Notice, Receipt } from "../../connector.ts";
import { fieldsOf, present } from "../../content.ts";
import { failureOf, problemInReceipt, WHATSAPP_ERRORS } from "../errors.ts";
import { coordinatesAt, hasOnly, listAt, textAt, timeAt, valueAt } from "../fields.ts";

/** The parts of a change that all its items share. */
interface Change {
  readonly accountId: string | undefined;
  readonly field: string | undefined;
  /** Each contact is listed under its number and under its user id. */
  readonly contacts: ReadonlyMap<string | undefined, unknown>;
  readonly errors: unknown;
}
type Reader = (item: unknown, change: Change) => ChannelEvent[] | undefined;

const MEDIA_TYPES = ["image", "audio", "video", "document", "sticker"];
const PLAIN_TEXT = ["from", "from_user_id", "from_parent_user_id", "group_id", "id", "timestamp", "type", "text"];
const STATUSES = new Map<unknown, Receipt["status"]>([
  ["sent", "sent"],
  ["failed", "failed"],
  ["delivered", "delivered"],
  ["read", "read"],
  ["played", "read"],
]);
const RESTRICTIONS = ["ACCOUNT_RESTRICTION", "ACCOUNT_VIOLATION", "ACCOUNT_DELETED", "DISABLED_UPDATE"];

/** Finds all addresses of a person. In a group, they are the sender's and must not become the group's aliases. */
function partiesOf(item: unknown, numberName: string, userIdName: string, { accountId, contacts }: Change) {
  const given = [textAt(item, numberName), textAt(item, userIdName)];
  const contact = contacts.get(given[0]) ?? contacts.get(given[1]);
  const all = [given[0], textAt(contact, "wa_id"), given[1], textAt(contact, "user_id")];
  const [person, ...aliases] = new Set(all.filter((address) => address !== undefined));
  const group = textAt(item, "group_id");
  const address = group ?? person;
  if (address === undefined) return undefined;
  return {
    event: { accountId, address, aliases: group ? [] : aliases, timeMs: timeAt(item, "timestamp") },
    sender: group && person,
    senderName: textAt(contact, "profile", "name") ?? textAt(contact, "profile", "username"),
  };
}

function contentOf(message: unknown): Pick<MessageReceived, "text" | "files" | "choice" | "location"> {
  const type = textAt(message, "type") ?? "text";
  const body = valueAt(message, type);
  if (MEDIA_TYPES.includes(type)) {
    const file = present({
      channelId: textAt(body, "id"),
      name: textAt(body, "filename"),
      type: textAt(body, "mime_type"),
    });
    return { text: textAt(body, "caption"), files: file.channelId ? [file] : undefined };
  }
  if (type === "location") {
    const place = present({ name: textAt(body, "name"), address: textAt(body, "address") });
    const coordinates = coordinatesAt(body, "latitude", "longitude");
    return { location: coordinates && { ...coordinates, ...place } };
  }
  if (type === "interactive") {
    const reply = valueAt(body, "button_reply") ?? valueAt(body, "list_reply");
    return { text: textAt(reply, "title"), choice: textAt(reply, "id") };
  }
  if (type === "button") return { text: textAt(body, "text"), choice: textAt(body, "payload") };
  return { text: textAt(body, type === "text" ? "body" : "text") };
}

/**
 * Reads a system message about a changed number or user id. The old user id appears only in the message's sentence,
 * which begins with a name that the person chose.
 */
function readSystem(item: unknown, change: Change): ChannelEvent[] | undefined {
  const inSentence = / from (\S+) to \S+$/.exec(textAt(item, "system", "body") ?? "")?.[1];
  const address = textAt(item, "from") ?? textAt(item, "from_user_id") ?? inSentence;
  const to =
    textAt(item, "system", "wa_id") ?? textAt(item, "system", "new_wa_id") ?? textAt(item, "system", "user_id");
  if (address === undefined || to === undefined || to === address) return undefined;
  return [{ kind: "moved", accountId: change.accountId, address, to }];
}

function readMessage(item: unknown, change: Change, kind: "message" | "echo"): ChannelEvent[] | undefined {
  const type = textAt(item, "type");
  if (type === "system") return readSystem(item, change);
  if (type === "request_welcome" || valueAt(item, "interactive", "type") === "call_permission_reply") return undefined;
  const byAccount = kind === "echo";
  const parties = partiesOf(item, byAccount ? "to" : "from", byAccount ? "to_user_id" : "from_user_id", change);
  if (parties === undefined) return undefined;
  const { event, ...author } = parties;
  const common = { ...event, ...(!byAccount && author) };

  if (type === "revoke" || type === "edit") {
    const channelId = textAt(item, type, "original_message_id");
    if (channelId === undefined) return undefined;
    if (type === "revoke") return [{ kind: "delete", ...event, channelId }];
    const edited = valueAt(item, "edit", "message");
    const native = valueAt(edited, "type") === "text" ? undefined : item;
    return edited ? [{ kind: "edit", ...common, channelId, byAccount, ...contentOf(edited), native }] : undefined;
  }
  const channelId = textAt(item, "id");
  if (channelId === undefined) return undefined;
  if (type === "reaction") {
    const replyTo = textAt(item, "reaction", "message_id");
    return [{ kind, ...common, channelId, replyTo, reaction: textAt(item, "reaction", "emoji") ?? "" }];
  }
  const content = contentOf(item);
  const isPlain = content.text !== undefined && hasOnly(item, PLAIN_TEXT) && change.errors === undefined;
  const native = isPlain ? undefined : { ...present({ errors: change.errors }), ...fieldsOf(item) };
  // The context of a question about a product has an id, but quotes no message.
  const replyTo = valueAt(item, "context", "referred_product") ? undefined : textAt(item, "context", "id");
  return [{ kind, ...common, channelId, replyTo, ...content, native }];
}

const readStatus: Reader = (item, change) => {
  const status = STATUSES.get(valueAt(item, "status"));
  const parties = partiesOf(item, "recipient_id", "recipient_user_id", change);
  const channelId = textAt(item, "id");
  // Calls and payments also report their progress as statuses.
  if (!status || !parties || !channelId || (textAt(item, "type") ?? "message") !== "message") return undefined;
  const [given] = listAt(item, "errors");
  const error = status === "failed" ? failureOf(given, WHATSAPP_ERRORS) : undefined;
  const problem = error && problemInReceipt(given, WHATSAPP_ERRORS);
  const reference = textAt(item, "biz_opaque_callback_data");
  return [{ kind: "receipt", ...parties.event, status, channelId, reference, error, problem }];
};

const readUserIdUpdate: Reader = (item, { accountId }) => {
  const [address, to] = ["previous", "current"].map((name) => textAt(item, "user_id", name));
  const number = textAt(item, "wa_id");
  return address && to ? [{ kind: "moved", accountId, address, aliases: number ? [number] : [], to }] : undefined;
};

const READERS = new Map<string, Reader | undefined>([
  ["messages", (item, change) => readMessage(item, change, "message")],
  ["message_echoes", (item, change) => readMessage(item, change, "echo")],
  ["statuses", readStatus],
  ["user_id_update", readUserIdUpdate],
  // These lists only yield notices, but each item belongs in the history of its person or group.
  ["groups", undefined],
  ["calls", undefined],
  ["user_preferences", undefined],
]);

function noticeOf(list: string, item: unknown, change: Change): Notice {
  const isOutgoing = list === "message_echoes" || valueAt(item, "direction") === "BUSINESS_INITIATED";
  const side = list === "statuses" ? "recipient" : isOutgoing ? "to" : "from";
  const parties =
    partiesOf(item, side === "recipient" ? "recipient_id" : side, `${side}_user_id`, change) ??
    partiesOf(item, "wa_id", "user_id", change);
  const { accountId, field } = change;
  return { kind: "notice", accountId, ...parties?.event, native: { field, value: { [list]: [item] } } };
}

function restrictionOf(field: string | undefined, value: unknown): string | undefined {
  const event = textAt(value, "event") ?? "";
  const isLifted = valueAt(value, "ban_info", "waba_ban_state") === "REINSTATE";
  if (field !== "account_update" || !RESTRICTIONS.includes(event) || isLifted) return undefined;
  return `WhatsApp reported ${event} for the business account. Open WhatsApp Manager for the details.`;
}

function readChange(native: unknown): ChannelEvent[] {
  const value = fieldsOf(valueAt(native, "value"));
  const accountId = textAt(value, "metadata", "phone_number_id");
  const field = textAt(native, "field");
  const contacts = new Map<string | undefined, unknown>();
  for (const contact of listAt(value, "contacts")) {
    contacts.set(textAt(contact, "wa_id"), contact).set(textAt(contact, "user_id"), contact);
  }
  contacts.delete(undefined);
  const change = { accountId, field, contacts, errors: value["errors"] };

  const lists = Object.keys(value).filter((name) => READERS.has(name));
  const events = lists.flatMap((list) =>
    listAt(value, list).flatMap((item) => READERS.get(list)?.(item, change) ?? noticeOf(list, item, change)),
  );
  if (events.length === 0) return [{ kind: "notice", accountId, native, problem: restrictionOf(field, value) }];
  // Errors beside messages are kept with those messages.
  const read = [...lists, "messaging_product", "metadata", "contacts", ...("messages" in value ? ["errors"] : [])];
  const rest = Object.entries(value).filter(([name]) => !read.includes(name));
  if (rest.length > 0) events.push({ kind: "notice", accountId, native: { field, value: Object.fromEntries(rest) } });
  return events;
}

export function readWhatsappEntry(entry: unknown): ChannelEvent[] {
  return listAt(entry, "changes").flatMap(readChange);
}
