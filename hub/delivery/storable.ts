import { Type } from "typebox";
import type { MessageReceived } from "../connectors/connector.ts";
import { isFields } from "../connectors/content.ts";
import { checked, checkedName, checkSize, Message } from "../history/internal.ts";

// A channel's delivery is never rejected for its content, so these functions make any content fit the history.

const FIELDS = [
  ...(["text", "choice", "location", "reaction", "thread", "album", "files", "placeholder"] as const),
  ...(["sender", "senderId", "senderName", "senderUsername", "senderLanguage"] as const),
  ...(["quote", "contacts", "links", "order", "form", "forwarded", "mentioned", "postedBy", "automatic"] as const),
];
const Content = Type.Pick(Message, [...FIELDS, "channelId", "native"]);
export type Content = Pick<Message, (typeof FIELDS)[number] | "channelId" | "native">;

const DESCRIPTION_CHARACTERS = 1000;
/** Even if every character needs an escape, this much text is below the size limit of a message. */
const TEXT_CHARACTERS = 32 * 1024;

export const storableText = (text: string, length = DESCRIPTION_CHARACTERS): string =>
  text.slice(0, length).toWellFormed();

function passes(check: () => unknown): boolean {
  try {
    check();
    return true;
  } catch {
    return false;
  }
}

export const isName = (name: unknown): name is string =>
  typeof name === "string" && passes(() => checkedName("name", name));

/** Formats the time of an event. It falls back to the current time if the channel's is missing or out of range. */
export const timeOf = (timeMs = NaN): string =>
  new Date(timeMs > 0 && timeMs < Date.UTC(9999) ? timeMs : Date.now()).toISOString();

/** The name of the attachment that holds an event which is too large for a message. */
export const OVERFLOW_FILE = "event.json";

export interface Storable {
  readonly content: Content;
  /** The whole event as JSON, if it is too large for a message. It becomes an attachment. */
  readonly overflow?: string;
}

/** Replaces the unpaired surrogates in all strings of a value. */
function wellFormed(value: unknown): unknown {
  if (typeof value === "string") return value.toWellFormed();
  if (Array.isArray(value)) return value.map(wellFormed);
  if (!isFields(value)) return value;
  return Object.fromEntries(Object.entries(value).map(([name, each]) => [name, wellFormed(each)]));
}

export function storable(event: Partial<Omit<MessageReceived, "kind">>): Storable {
  const channelId = isName(event.channelId) ? event.channelId : undefined;
  const known = (): object => {
    const files = event.files?.map((file) => ({
      ...file,
      pending: file.channelId !== undefined && file.error === undefined ? true : undefined,
    }));
    const given = { ...event, files: files?.length === 0 ? undefined : files };
    return { ...Object.fromEntries(FIELDS.map((field) => [field, wellFormed(given[field])])), channelId };
  };
  const text = typeof event.text === "string" ? event.text.toWellFormed() : undefined;
  // Each candidate keeps everything, in a form that is less convenient than the one before.
  const candidates = [
    () => ({ ...known(), native: event.native }),
    () => ({ ...known(), native: JSON.stringify(event.native) }),
    () => ({ channelId, text, native: JSON.stringify(event) }),
  ];
  for (const candidate of candidates) {
    let content: Content = {};
    if (passes(() => checkSize("event", (content = checked("event", Content, candidate()))))) return { content };
  }
  const content = checked("event", Content, { channelId, text: text && storableText(text, TEXT_CHARACTERS) });
  return { content, overflow: JSON.stringify(event) };
}
