import { type Static, type TSchema, Type } from "typebox";
import { LIMITS } from "./limits.ts";

// The one description of the history's JSON. The types, the validation and the OpenAPI document are derived from it.

const CLOSED = { additionalProperties: false } as const;
const name = (description: string) => Type.String({ minLength: 1, description });
const text = (description: string) => Type.String({ description });
const count = (description: string) => Type.Integer({ minimum: 0, maximum: Number.MAX_SAFE_INTEGER, description });
const optional = Type.Optional;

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

const callerFields = {
  text: optional(text("The text of the message.")),
  sender: optional(text("Who wrote the message.")),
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
  },
  CLOSED,
);
export type NewMessage = Omit<Static<typeof NewMessage>, "time"> & { time?: string | Date };

export const Message = Type.Object({
  id: name("Unique within the person's history."),
  person: name("Whose history this is."),
  conversation: name("The conversation."),
  position: count("The number of the change that added the message. Each person counts from 1."),
  changed: count("The number of the last change to the message."),
  time: text("When the message was written, in UTC."),
  status: Type.Enum(["open", "complete", "interrupted", "deleted"]),
  ...callerFields,
  edited: optional(text("When the text or content of the finished message was last replaced.")),
  group: optional(name("The group from whose history this message was copied.")),
});
export type Message = Static<typeof Message>;

export const MessagePatch = Type.Object(
  {
    text: optional(Type.Union([Type.String(), Type.Null()], { description: "Replaces the text. Null removes it." })),
    content: optional(Content),
    metadata: optional(Type.Union([Metadata, Type.Null()], { description: "Replaces the metadata. Null removes it." })),
    status: optional(Type.Enum(["complete", "interrupted"], { description: "Closes an open message." })),
    delta: optional(text("Extends the text of an open message.")),
    offset: optional(count("The UTF-8 length of the text before `delta`. It makes a retry safe.")),
  },
  CLOSED,
);
export type MessagePatch = Static<typeof MessagePatch>;

const pageFields = {
  limit: optional(
    Type.Integer({ minimum: 1, maximum: LIMITS.pageItems, description: "The size of a page. The default is 50." }),
  ),
  cursor: optional(name("The `cursor` of the previous page.")),
};

export const PageOptions = Type.Object(pageFields, CLOSED);
export type PageOptions = Optional<Static<typeof PageOptions>>;

export const ListOptions = Type.Object(
  {
    conversation: optional(name("Lists only this conversation.")),
    wholeTurns: optional(
      Type.Boolean({
        description:
          "Extends the page until its oldest message has the role `user`, so that no tool result lacks its call.",
      }),
    ),
    ...pageFields,
  },
  CLOSED,
);
export type ListOptions = Optional<Static<typeof ListOptions>>;

export const pageOf = <Item extends TSchema>(item: Item) =>
  Type.Object({ items: Type.Array(item), cursor: optional(name("Present if more items may follow.")) });
export interface Page<Item> {
  items: Item[];
  cursor?: string;
}

export const MessagePage = Type.Object({
  ...pageOf(Message).properties,
  changed: count("Pass this as `after` to follow every change that the page does not include."),
});
export type MessagePage = Static<typeof MessagePage>;

export const Conversation = Type.Object({
  name: name("The name of the conversation."),
  count: count("The number of its messages."),
  last: Message,
});
export type Conversation = Static<typeof Conversation>;

export const PersonInfo = Type.Object({
  name: name("The name of the person."),
  changed: count("The number of the person's last change."),
});
export type PersonInfo = Static<typeof PersonInfo>;

const eventOf = <Name extends TSchema, Data extends TSchema>(type: Name, data: Data) =>
  Type.Object({ type, timestamp: text("When the event was produced, in UTC."), data });
const eventFields = { person: name("Whose history this is."), changed: count("Resume with this number as `after`.") };

export const HistoryEvent = Type.Union([
  eventOf(Type.Enum(["message.stored", "message.updated", "message.deleted"]), Message),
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

const SqlValue = Type.Union([Type.String(), Type.Number(), Type.Boolean(), Type.Null()]);

export const SqlQuery = Type.Object(
  {
    sql: name("One SELECT statement over the table `messages`."),
    params: optional(
      Type.Union([Type.Array(SqlValue), Type.Record(Type.String(), SqlValue)], {
        description: "Values for `?` and `$1`, or by name for `$name`.",
      }),
    ),
  },
  CLOSED,
);
export type SqlQuery = Static<typeof SqlQuery>;

export const SqlResult = Type.Object({
  columns: Type.Array(Type.Object({ name: Type.String(), type: text("The DuckDB type.") })),
  rows: Type.Array(Type.Record(Type.String(), Type.Unknown())),
});
export type SqlResult = Static<typeof SqlResult>;

export const AppendOptions = Type.Object(
  { idempotencyKey: optional(Type.String()), onConflict: optional(Type.Enum(["reject", "skip"])) },
  CLOSED,
);
export const UploadOptions = Type.Object({ name: Type.String(), type: optional(Type.String()) }, CLOSED);
export const FollowStart = Type.Object({ after: optional(count("Starts after this change.")) }, CLOSED);

export const BackupRequest = Type.Object(
  { target: name("An empty folder on the hub's machine, or `s3://bucket/prefix`.") },
  CLOSED,
);
export const BackupReport = Type.Object({
  people: count("The number of people in the backup."),
  files: count("The number of copied files."),
  bytes: count("The size of the backup."),
});
export type BackupReport = Static<typeof BackupReport>;

export const Status = Type.Object({
  partitions: count("The number of journal partitions."),
  failedPartitions: count("Partitions whose last write failed, and that have not recovered yet."),
  waitingPeople: count("People with changes that are only in the journal."),
  waitingMessages: count("Messages with changes that are only in the journal."),
  journalBytes: count("The size of the journal entries that are still needed."),
  cachedPeople: count("People whose key and file list are in memory."),
  followers: count("Open subscriptions."),
  flushFailing: Type.Boolean({ description: "Whether the last flush failed." }),
  damagedFiles: Type.Array(Type.String(), { description: "Parquet files in which a read has found damage." }),
});
export type Status = Static<typeof Status>;

/** Lets callers pass `undefined` for an option, such as the cursor of a first page. */
type Optional<Fields> = { readonly [Name in keyof Fields]?: Fields[Name] | undefined };
