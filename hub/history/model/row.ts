import type { Message } from "./schema.ts";

/** A stored message. The fields beside `json` can be read without decrypting or parsing it. */
export interface Row {
  readonly id: string;
  readonly conversation: string;
  readonly position: number;
  readonly changed: number;
  readonly status: Message["status"];
  /** Recognizes a retry: a digest of the request that added the message, or the origin of a group's copy. */
  readonly origin: string | undefined;
  /** The result of `markOf`. It is separate from `origin`, which is compared as a whole. */
  readonly mark?: string | undefined;
  readonly json: string;
}

const BY_PERSON = ":";

/**
 * Records how a message was added.
 *
 * @param tag - a digest of its idempotency key and content, if the caller gave an id too
 */
export const markOf = (tag: string | undefined, isByPerson: boolean): string | undefined =>
  isByPerson ? BY_PERSON + (tag ?? "") : tag;

/** Returns whether a person's token added the message. */
export const isPersonsOwn = ({ mark }: Pick<Row, "mark">): boolean => mark?.startsWith(BY_PERSON) === true;

/** Returns the ids under which a row is found: its own, and the tag in its mark. */
export function idsOf({ id, mark }: Pick<Row, "id" | "mark">): string[] {
  return mark === undefined || mark === BY_PERSON ? [id] : [id, mark.replace(BY_PERSON, "")];
}

export function rowOf(message: Message, origin: string | undefined, mark?: string): Row {
  const { id, conversation, position, changed, status } = message;
  return { id, conversation, position, changed, status, origin, mark, json: JSON.stringify(message) };
}

/** A message with more parts than this is parsed only once, because each part and each receipt reads it. */
const FEW_PARTS = 3;
const COPIERS = new WeakMap<object, () => Message>();

/** Returns a function that copies a message of many parts without reading its text. */
function copierOf(message: Message): () => Message {
  const text = message.text;
  const ids = [...partsOf(message)];
  const json = JSON.stringify({ ...message, text: text && "", channelIds: [] });
  return () => ({ ...(JSON.parse(json) as Message), ...(text !== undefined && { text }), channelIds: [...ids] });
}

/** Like `rowOf`, for a message whose next part will soon replace the row. The JSON is made only if it is read. */
export function lazyRowOf(message: Message, origin: string | undefined, mark?: string): Row {
  const { id, conversation, position, changed, status } = message;
  const copy = copierOf(message);
  let json: string | undefined;
  const fields = { id, conversation, position, changed, status, origin, mark };
  const row = {
    ...fields,
    get json(): string {
      return (json ??= JSON.stringify(copy()));
    },
  };
  COPIERS.set(row, copy);
  return row;
}

/** Returns a new object each time, so callers cannot change what is stored. */
export function messageOf(row: Pick<Row, "json">): Message {
  const copy = COPIERS.get(row);
  if (copy !== undefined) return copy();
  const message = JSON.parse(row.json) as Message;
  if ((message.channelIds?.length ?? 0) > FEW_PARTS) COPIERS.set(row, copierOf(message));
  return message;
}

/** Returns a message as readers get it: without a role of its own, a received one is `user` and a sent one `assistant`. */
export function withRole(message: Message): Message {
  if (message.role !== undefined || message.direction === undefined) return message;
  return { ...message, role: message.direction === "in" ? "user" : "assistant" };
}

/** Only the messages of channels have these statuses, and each belongs to one direction. */
const ROLE_OF_STATUS: Partial<Record<Message["status"], string>> = {
  received: "user",
  accepted: "assistant",
  sent: "assistant",
  failed: "assistant",
  delivered: "assistant",
  read: "assistant",
};

/**
 * Like `withRole`, for JSON text. It parses the JSON only if the status and a substring search do not settle the role.
 */
export function jsonWithRole({ json, status }: Pick<Row, "json" | "status">): string {
  if (!json.includes('"direction":')) return json;
  const role = ROLE_OF_STATUS[status];
  if (role !== undefined && !json.includes('"role":')) return `${json.slice(0, -1)},"role":"${role}"}`;
  const stored = messageOf({ json });
  const read = withRole(stored);
  return read === stored ? json : JSON.stringify(read);
}

export const isWithin = ({ conversation }: Pick<Row, "conversation">, within: readonly string[] | undefined): boolean =>
  within?.includes(conversation) ?? true;

/** The type of the attachment that holds the `text` and `content` of a message if they do not fit into it. */
export const OVERFLOW_TYPE = "application/vnd.concord.message+json";

/**
 * What a row stores: a message that readers see, the remains of a deleted one, an earlier version of a message, the
 * details of a conversation, or the usage of a bot's attempt (ADR 72).
 */
export type Kind = "message" | "tombstone" | "version" | "details" | "usage";

/** Decodes the kind of a row, or of its parsed JSON. No other code knows how the kinds are stored. */
export function kindOf(stored: Pick<Row, "status" | "json"> | Message): Kind {
  if (isLive(stored)) return "message";
  const message = "json" in stored ? messageOf(stored) : stored;
  if ("details" in message) return "details";
  if ("usage" in message) return "usage";
  return message.replaced === undefined ? "tombstone" : "version";
}

/** Returns whether a row's kind is `message`. That takes only its status, so a scan need not decrypt the row. */
export const isLive = ({ status }: { readonly status: string }): boolean => status !== "deleted";

/** Returns whether a row is, or has ever been, a message. */
export function isOfMessage(stored: Pick<Row, "status" | "json"> | Message): boolean {
  const kind = kindOf(stored);
  return kind !== "details" && kind !== "usage";
}

/** Returns whether a row has the content of a message, which a deletion must remove. */
export function hasContent(row: Row): boolean {
  switch (kindOf(row)) {
    case "message":
    case "version":
      return true;
    case "tombstone":
    case "details":
    case "usage":
      return false;
  }
}

/** Returns whether a channel or other histories have the message too. */
export const isShared = ({
  account,
  copyTo,
  group,
  copied,
}: Pick<Message, "account" | "copyTo" | "group" | "copied">): boolean =>
  (account ?? copyTo ?? group ?? copied) !== undefined;

export const attachmentsOf = ({ files = [], parts = [] }: Pick<Message, "files" | "parts">): string[] => [
  ...files.flatMap(({ id }) => id ?? []),
  // The attachment of a file part is among the files.
  ...parts.flatMap(({ type, attachment }) => (type === "file" ? [] : (attachment ?? []))),
];

/** A channel's ids are unique only within a conversation. */
export const channelKey = (conversation: string, channelId: string): string => `${conversation}\n${channelId}`;

/** Returns the channel's id of each part that a message was sent or received in. */
export const partsOf = ({ channelId, channelIds }: Message): readonly string[] =>
  channelIds ?? (channelId === undefined ? [] : [channelId]);

export const channelIdsOf = (message: Message): string[] =>
  partsOf(message).map((id) => channelKey(message.conversation, id));
