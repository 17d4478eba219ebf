import { type Static, type TSchema, Type } from "typebox";
import { ChannelChange, channelFields, Contact, Failure, Link, OrderItem, Quote } from "./channel-schema.ts";
import { ConversationEvent, ExportedConversation, listedDetails } from "./conversation/schema.ts";
import { eventFields, eventOf, HandoverReason, HELD_BY, MESSAGE_EVENT_TYPES } from "./event-schema.ts";
import { LIMITS } from "./limits.ts";
import { searchResultOf } from "./query-schema.ts";
import { CLOSED, count, MISSING, type MissingPerson, name, optional, PARTIAL, text } from "./schema-fields.ts";

// The only description of the history's JSON. The types, the validation and the OpenAPI document are derived from it.

export * from "./admin-schema.ts";
export * from "./channel-schema.ts";
export * from "./conversation/schema.ts";
export * from "./event-schema.ts";
export * from "./schema-fields.ts";
export * from "./query-schema.ts";

const Metadata = Type.Record(Type.String(), Type.Unknown(), {
  description: "Your own fields, up to 1 KiB. They are not encrypted, so do not put personal data here.",
});
const Content = Type.Unknown({ description: "Any JSON, such as tool calls or the parts of an AI message." });

export const FileInfo = Type.Object({
  id: name("Names the attachment in routes and in the `files` of a message."),
  name: text("The file name."),
  type: text("The media type."),
  bytes: count("The size of the content."),
});
export type FileInfo = Static<typeof FileInfo>;

/** An uploaded attachment or a link. The result of an upload can be passed as it is. */
export const FileReference = Type.Object(
  {
    id: optional(name("An attachment that was uploaded for this person.")),
    url: optional(name("A link to a file that is stored elsewhere. The history never fetches it.")),
    name: optional(text("The file name.")),
    type: optional(text("The media type.")),
    bytes: optional(count("The size of the content.")),
  },
  CLOSED,
);
export type FileReference = Static<typeof FileReference>;

/** A file of a stored message. One that was received has an `id` once the hub has downloaded it. */
export const MessageFile = Type.Object({
  ...FileReference.properties,
  channelId: optional(text("The channel's reference to a received file.")),
  pending: optional(Type.Boolean({ description: "The download has not finished. `message.updated` will follow." })),
  error: optional(text("Why a received file could not be downloaded.")),
});
export type MessageFile = Static<typeof MessageFile>;

/** What a channel says about one part of an account's setup. */
export const Finding = Type.Object({
  step: Type.Enum(["token", "permissions", "webhook"], { description: "What was checked." }),
  result: Type.Enum(["ok", "warning", "failed", "skipped"], { description: "`skipped` if the channel does not tell." }),
  detail: text("What was found, and the next step. It has no secrets."),
});
export type Finding = Static<typeof Finding>;

export const Diagnosis = Type.Object({
  findings: Type.Array(Finding, { description: "Empty if the account's type has no such checks." }),
});
export type Diagnosis = Static<typeof Diagnosis>;

export const callerFields = {
  text: optional(text("The text of the message.")),
  sender: optional(text("The author of the message.")),
  role: optional(name("The role of the sender, such as `user`, `assistant` or `tool`. It is not encrypted.")),
  replyTo: optional(name("The id of the message that this one replies to.")),
  content: optional(Content),
  metadata: optional(Metadata),
  files: optional(Type.Array(FileReference, { maxItems: LIMITS.filesInMessage })),
  copyTo: optional(
    Type.Array(name("A person."), {
      maxItems: LIMITS.copies,
      description: "The members of a group. Each gets a copy of the message and of its later changes.",
    }),
  ),
};

export const NewMessage = Type.Object(
  {
    id: optional(name("Makes a retry safe: a message with a known id is not added again. Generated if absent.")),
    conversation: optional(name("The conversation. The default is `default`.")),
    time: optional(text("When the message was written, in RFC 3339 format with a time zone. The default is now.")),
    status: optional(
      Type.Enum(["open", "complete", "interrupted"], {
        description: "An `open` message can be extended by deltas. The default is `complete`.",
      }),
    ),
    ...callerFields,
    choice: optional(
      Type.String({ maxLength: 1000, description: "The id of the button of the message `replyTo` that was pressed." }),
    ),
    replaces: optional(name("The id of a message. That one and the later ones become an earlier version.")),
  },
  CLOSED,
);
export type NewMessage = Omit<Static<typeof NewMessage>, "time"> & {
  /** When the message was written, as a `Date` or in RFC 3339 format with a time zone. @default now */
  time?: string | Date;
};

/** An outgoing message only moves forward through these. A receipt can still follow `failed`. */
export const SENDING_STATUSES = ["accepted", "sent", "failed", "delivered", "read"] as const;

export const Message = Type.Object({
  id: name("Unique within the person's history."),
  person: name("The person that the history belongs to."),
  conversation: name("The conversation."),
  position: count("The number of the change that added the message. Numbers grow, and can have gaps."),
  changed: count("The number of the last change to the message."),
  time: text("When the message was written, in UTC."),
  status: Type.Enum(["open", "complete", "interrupted", "deleted", "received", ...SENDING_STATUSES]),
  ...callerFields,
  files: optional(Type.Array(MessageFile)),
  account: optional(name("The account that sends or received the message.")),
  address: optional(name("The person's address on the channel. Pass it as `to` to reply.")),
  international: optional(
    Type.Boolean({ description: "The hub sends to `address` as a phone number that has its country code." }),
  ),
  direction: optional(Type.Enum(["in", "out"])),
  channelId: optional(name("The channel's id of the message, or of its last part.")),
  channelIds: optional(
    Type.Array(Type.String(), { description: "All ids, if the message was sent in several parts." }),
  ),
  previewId: optional(name("The channel's id of the message that shows the text so far, until it is sent.")),
  senderId: optional(name("In a group, the id that stays the sender's if `sender` passes to someone else.")),
  senderName: optional(text("The sender's display name on the channel.")),
  senderUsername: optional(text("The sender's username on the channel, without `@`. People can change it.")),
  senderLanguage: optional(text("The language of the sender's app, as an IETF tag such as `pt-br`.")),
  quote: optional(Quote),
  contacts: optional(Type.Array(Contact)),
  links: optional(Type.Array(Link)),
  order: optional(Type.Array(OrderItem)),
  form: optional(Type.Record(Type.String(), Type.Unknown(), { description: "The values of a submitted form." })),
  forwarded: optional(Type.Boolean({ description: "The sender has forwarded the message from another chat." })),
  mentioned: optional(Type.Boolean({ description: "Whether a message in a group addresses the account." })),
  postedBy: optional(
    Type.Enum(["human", "bot"], { description: "Who has written it for the account, if not through the hub." }),
  ),
  automatic: optional(
    Type.Boolean({ description: "The channel has sent it by itself, as a greeting or away message." }),
  ),
  placeholder: optional(Type.Boolean({ description: "The channel has withheld the content. It may follow." })),
  synced: optional(Type.Boolean({ description: "The message is from the channel's sync of earlier chats." })),
  standby: optional(Type.Boolean({ description: "Another app controlled the conversation, so no bot answers." })),
  choice: optional(text("The id of the choice that the person picked.")),
  album: optional(text("An identifier shared by files that were sent together as separate messages.")),
  ...channelFields,
  templateText: optional(
    text("The body of `template` with its values, if the hub could list the account's templates."),
  ),
  sendAt: optional(text("When a scheduled message is due, in UTC.")),
  campaign: optional(name("The campaign that the message belongs to.")),
  transactional: optional(Type.Boolean({ description: "An opt-out of marketing alone does not stop the message." })),
  expires: optional(text("When the hub stops trying to send the message.")),
  sent: optional(text("When the message was handed to the channel.")),
  delivered: optional(text("When it was delivered, if the channel has reported that time.")),
  read: optional(text("When it was read, if the channel has reported that time.")),
  autoPause: optional(Type.Boolean({ description: "An error that concerns all recipients pauses its campaign." })),
  error: optional(Failure),
  traceparent: optional(text("The W3C trace context of the request that sent the message, if tracing is on.")),
  edited: optional(text("When the text or content of the finished message was last replaced.")),
  channelChange: optional(ChannelChange),
  group: optional(name("The group from whose history this message was copied.")),
  copied: optional(Type.Boolean({ description: "The message is a copy whose group has been erased." })),
  byMember: optional(Type.Boolean({ description: "`sender` has posted the message to its group with their token." })),
  replaces: optional(name("The id of the message of which this one is a new version.")),
  replaced: optional(
    Type.Object(
      {
        branch: name("The id of the first message that was replaced with it."),
        status: Type.Enum(["complete", "interrupted"], { description: "The status that it gets back." }),
      },
      { description: "Present if the message has the status `deleted` only because another version is chosen." },
    ),
  ),
  asked: optional(count("The number of the last change that has asked for a new answer to this message.")),
  stopped: optional(Type.Boolean({ description: "The answer is `interrupted` on request, and no bot continues it." })),
});
export type Message = Static<typeof Message>;

export const MessagePatch = Type.Object(
  {
    text: optional(Type.Union([Type.String(), Type.Null()], { description: "Replaces the text. Null removes it." })),
    content: optional(Content),
    metadata: optional(Type.Union([Metadata, Type.Null()], { description: "Replaces the metadata. Null removes it." })),
    attach: optional(
      Type.Array(FileReference, {
        maxItems: LIMITS.filesInMessage,
        description: "Adds uploads to `files`. A message of a channel or a group cannot get any.",
      }),
    ),
    status: optional(
      Type.Enum(["complete", "interrupted", "open"], {
        description: "Closes an open message. `open` starts an open or interrupted message again, without its text.",
      }),
    ),
    onChannel: optional(Type.Boolean({ description: "Also changes the text that the person sees on the channel." })),
    delta: optional(text("Extends the text of an open message.")),
    offset: optional(count("The UTF-8 length of the text before `delta`. It makes a retry safe.")),
  },
  CLOSED,
);
export type MessagePatch = Static<typeof MessagePatch>;

export const LINKED = Type.Boolean({ description: "Also covers the linked histories that the caller may read." });

const pageFields = {
  limit: optional(
    Type.Integer({ minimum: 1, maximum: LIMITS.pageItems, description: "The size of a page. The default is 50." }),
  ),
  cursor: optional(name("The `cursor` of the previous page.")),
};

export const PageOptions = Type.Object(pageFields, CLOSED);
export type PageOptions = Optional<Static<typeof PageOptions>>;

const linkedFields = { linked: optional(LINKED), partial: optional(PARTIAL), ...pageFields };

export const ConversationOptions = Type.Object(
  {
    ...linkedFields,
    brief: optional(
      Type.Boolean({ description: "Shortens the content of `last` to the first 120 bytes of its text." }),
    ),
    pinned: optional(Type.Boolean({ description: "Lists only the pinned conversations, or only the others." })),
    archived: optional(Type.Boolean({ description: "Lists only the archived conversations, or only the others." })),
  },
  CLOSED,
);
export type ConversationOptions = Optional<Static<typeof ConversationOptions>>;

export const ListOptions = Type.Object(
  {
    conversation: optional(name("Lists only this conversation.")),
    wholeTurns: optional(
      Type.Boolean({
        description:
          "Extends the page until its oldest message has the role `user`, so that no tool result lacks its call.",
      }),
    ),
    around: optional(name("Returns the page that has the message with this id in its middle.")),
    ...linkedFields,
  },
  CLOSED,
);
export type ListOptions = Optional<Static<typeof ListOptions>>;

export const pageOf = <Item extends TSchema>(item: Item) =>
  Type.Object({ items: Type.Array(item), cursor: optional(name("Present if more items may follow.")) });
export const partialPageOf = <Item extends TSchema>(item: Item) =>
  Type.Object({ ...pageOf(item).properties, missing: optional(MISSING) });
export interface Page<Item> {
  items: Item[];
  cursor?: string;
  missing?: MissingPerson[];
}

export const MessagePage = Type.Object({
  ...partialPageOf(Message).properties,
  changed: count("Pass this as `after` to follow every change that the page does not include."),
  newer: optional(name("With `around`: pass this as `around` to get the newer messages, if there are any.")),
});
export type MessagePage = Static<typeof MessagePage>;

export const Conversation = Type.Object({
  name: name("The name of the conversation."),
  count: count("The number of its messages."),
  last: Message,
  ...listedDetails,
});
export type Conversation = Static<typeof Conversation>;

const HandledBy = Type.Enum(["bot", "human"], { description: "While a human handles the person, bots get no turns." });

const Attributes = Type.Record(Type.String(), Type.Unknown(), { description: "Your own fields. They are encrypted." });
const OptedOut = Type.Boolean({ description: "The person gets no messages of campaigns." });

export const PersonInfo = Type.Object({
  name: name("The name of the person."),
  changed: count("The number of the person's last change."),
  historyId: optional(text("A history that starts again under an erased name has another id.")),
  displayName: optional(text("The name that you have set, or else that on the channel, or else a `recipientName`.")),
  username: optional(text("The username on the channel, without `@`.")),
  language: optional(text("The language of the person's app, as an IETF tag such as `pt-br`.")),
  addresses: optional(Type.Array(Type.String(), { description: "The addresses that lead to this history." })),
  linked: optional(Type.Array(Type.String(), { description: "The other histories of the same human." })),
  attributes: optional(Attributes),
  optedOut: optional(OptedOut),
  handledBy: optional(HandledBy),
  heldBy: optional(HELD_BY),
  handoverReason: optional(HandoverReason),
  lastActive: optional(text("The time of the newest message. Bulk and scheduled messages do not count.")),
  waitingSince: optional(text("The time of the oldest received message that has no reply.")),
  waitingIn: optional(Type.Array(Type.String(), { description: "Where they wait, unless only in `conversation`." })),
  conversation: optional(text("The conversation in which the person last wrote.")),
  lastAgentReply: optional(text("The time of a human's newest reply there, unless they have handed back since.")),
  silentUntil: optional(text("If `lastAgentReply` silences every bot, the time at which that ends.")),
  last: optional(Message),
});
export type PersonInfo = Static<typeof PersonInfo>;

export const SearchResult = searchResultOf(PersonInfo);
export type SearchResult = Static<typeof SearchResult>;

export const PeopleOptions = Type.Object(
  {
    search: optional(text("The beginnings of words of a name, or a phone number in any usual spelling.")),
    waiting: optional(Type.Boolean({ description: "Lists only the people who wait for a reply." })),
    optedOut: optional(Type.Boolean({ description: "Lists only the people who have opted out." })),
    handledBy: optional(Type.Enum(["bot", "human"], { description: "Lists only the people with this `handledBy`." })),
    heldBy: optional(text("Lists only the people whom this colleague holds, or nobody if it is empty.")),
    sort: optional(Type.Enum(["active"], { description: "Lists the most recently active people first." })),
    last: optional(Type.Boolean({ description: "Adds the message that has set `lastActive` to each person." })),
    ...pageFields,
  },
  CLOSED,
);
export type PeopleOptions = Optional<Static<typeof PeopleOptions>>;

export const PersonPatch = Type.Object(
  {
    displayName: optional(
      Type.Union([Type.String(), Type.Null()], { description: "Replaces the name. Null restores the channel's." }),
    ),
    attributes: optional(
      Type.Union([Attributes, Type.Null()], { description: "Replaces the attributes. Null removes them." }),
    ),
    optedOut: optional(OptedOut),
    handledBy: optional(HandledBy),
    heldBy: optional(
      Type.Union([Type.String(), Type.Null()], { description: "The colleague who takes the person. Null is nobody." }),
    ),
    reason: optional(HandoverReason),
    done: optional(Type.Boolean({ description: "Ends the wait, and hands back unless `handledBy` is given." })),
    conversation: optional(name("Limits `done` and `seen` to one conversation. Only the last wait hands back.")),
    seen: optional(count("Rejects the patch if the person has written after the change with this number.")),
    create: optional(Type.Boolean({ description: "Starts a history for a person who has none." })),
    lease: optional(name("The lease of the turn that makes this change. That turn can still reply.")),
  },
  CLOSED,
);
export type PersonPatch = Static<typeof PersonPatch>;

export const LinkRequest = Type.Object({ person: name("Another history of the same human.") }, CLOSED);
export type LinkRequest = Static<typeof LinkRequest>;

const scopeFields = {
  linked: optional(
    Type.Boolean({
      description:
        "False leaves the linked histories out. True also follows the unconfirmed links that the hub has made.",
    }),
  ),
};

export const ExportOptions = Type.Object({ ...scopeFields, partial: optional(PARTIAL) }, CLOSED);
export type ExportOptions = Optional<Static<typeof ExportOptions>>;

export const EraseOptions = Type.Object(
  {
    ...scopeFields,
    keepOptOut: optional(
      Type.Boolean({
        description: "False also removes the record that the person has opted out. The default is true.",
      }),
    ),
  },
  CLOSED,
);
export type EraseOptions = Optional<Static<typeof EraseOptions>>;

export const ExportStart = Type.Object(
  { name: name("The name of a person."), position: optional(count("The first position to read.")) },
  CLOSED,
);
export type ExportStart = Static<typeof ExportStart>;

export const ExportRequest = Type.Object(
  {
    people: Type.Array(ExportStart, { minItems: 1, maxItems: LIMITS.pageItems }),
    partial: optional(PARTIAL),
    details: optional(Type.Boolean({ description: "Also returns earlier versions and the details of conversations." })),
  },
  CLOSED,
);
export const ExportPage = Type.Object({
  items: Type.Array(Message),
  versions: optional(Type.Array(Message, { description: "The earlier versions. Each has `replaced`." })),
  conversations: optional(Type.Array(ExportedConversation)),
  rest: Type.Array(ExportStart, { description: "The `people` of the next request. It is empty at the end." }),
  missing: optional(MISSING),
});
export type ExportPage = Static<typeof ExportPage>;

/** An event with the whole message. */
export const MessageEvent = eventOf(Type.Enum(MESSAGE_EVENT_TYPES), Message);
export type MessageEvent = Static<typeof MessageEvent>;

export const HistoryEvent = Type.Union([
  MessageEvent,
  eventOf(
    Type.Literal("message.delta"),
    Type.Object({
      id: name("The open message."),
      ...eventFields,
      offset: count("The UTF-8 length of the text before this delta."),
      text: text("The added text."),
    }),
  ),
  eventOf(Type.Literal("person.erased"), Type.Object({ ...eventFields, text: optional(Type.Never()) })),
]);
export type HistoryEvent = Static<typeof HistoryEvent>;
const typingFields = { ...eventFields, conversation: name("The conversation in which a bot is writing.") };
export const TypingEvent = eventOf(Type.Literal("conversation.typing"), Type.Object(typingFields));
export type TypingEvent = Static<typeof TypingEvent>;
/** Every event that the follower of one person can ask for. */
export const PersonEvent = Type.Union([HistoryEvent, TypingEvent, ConversationEvent]);
export type PersonEvent = Static<typeof PersonEvent>;

export const AppendOptions = Type.Object(
  { idempotencyKey: optional(Type.String()), onConflict: optional(Type.Enum(["reject", "skip"])) },
  CLOSED,
);
export const UploadOptions = Type.Object({ name: Type.String(), type: optional(Type.String()) }, CLOSED);
export const ForwardRequest = Type.Object(
  { from: name("The person who has the attachment."), id: name("Its id in that history.") },
  CLOSED,
);
export type ForwardRequest = Static<typeof ForwardRequest>;
export const FollowStart = Type.Object({ after: optional(count("Starts after this change.")) }, CLOSED);

/** Lets callers pass `undefined` for an option, such as the cursor of a first page. */
type Optional<Fields> = { readonly [Name in keyof Fields]?: Fields[Name] | undefined };
