import { type Static, Type } from "typebox";
import {
  callerFields,
  channelFields,
  CLOSED,
  count,
  ENDPOINT_EVENT_TYPES,
  HandoverEvent,
  MessageEvent,
  MISSING,
  name,
  NewChoice,
  optional,
  PageOptions,
  PARTIAL,
  text,
} from "../history/model/schema.ts";

export type { ReplyRules } from "../history/model/schema.ts";

// The JSON of sending, accounts and endpoints. The types, the validation and the OpenAPI document are derived from it.

const DAY_SECONDS = 86_400;

export const DELIVERY_LIMITS = {
  ttlSeconds: DAY_SECONDS,
  ttlSecondsMax: 6 * DAY_SECONDS,
  waitingInConversation: 1000,
  waitingForAccount: 1_000_000,
  scheduleDays: 366,
  /** The scheduled messages of an account, together with the unsent ones of its campaigns. */
  parkedForAccount: 2_000_000,
  waitingBytesForEndpoint: 1024 ** 3,
} as const;

const recipientFields = {
  account: name("The account that sends."),
  to: Type.Union([Type.String({ minLength: 1 }), Type.Integer()], {
    description: "The person's address on the channel, such as a chat id or a phone number with its country code.",
  }),
};

export const SendRequest = Type.Object(
  {
    ...recipientFields,
    id: optional(name("Makes a retry safe: a message with a known id is not sent again. Generated if absent.")),
    ...Type.Omit(Type.Object(callerFields), ["copyTo"]).properties,
    ...channelFields,
    choices: optional(Type.Array(NewChoice, { description: "Buttons that reply or open a link." })),
    status: optional(
      Type.Enum(["open"], { description: "Starts a message that deltas extend. It is sent when it is complete." }),
    ),
    sendAt: optional(
      text("When to send, in RFC 3339 format with a time zone, up to a year ahead. The default is now."),
    ),
    autoPause: optional(
      Type.Boolean({ description: "With false, an error that concerns all recipients does not pause the campaign." }),
    ),
    campaign: optional(name("Adds the message to a campaign, which can be paused and cancelled. It implies `bulk`.")),
    transactional: optional(
      Type.Boolean({ description: "The message is not marketing, so WhatsApp's switch for offers does not stop it." }),
    ),
    recipientName: optional(name("Names the person in the directory, unless you or the channel have named them.")),
    ttlSeconds: optional(
      Type.Integer({
        minimum: 1,
        maximum: DELIVERY_LIMITS.ttlSecondsMax,
        description: "How long the message may wait before it fails as `expired`. The default is a day.",
      }),
    ),
  },
  CLOSED,
);
export type SendRequest = Static<typeof SendRequest>;

export const TypingRequest = Type.Object(recipientFields, CLOSED);
export type TypingRequest = Static<typeof TypingRequest>;

export const ReplyRulesOptions = Type.Object({ to: name("The person's address on the channel.") }, CLOSED);

const rate = (description: string) => optional(Type.Number({ exclusiveMinimum: 0, description }));

const words = (description: string) =>
  optional(Type.Array(name("A word or a phrase."), { maxItems: 100, description }));

/** The settings of every account. Its connector adds more. */
export const AccountRequest = Type.Object(
  {
    type: name("`telegram`, `whatsapp`, `messenger`, `instagram`, `webhook`, `sandbox`, or a loaded connector."),
    headers: optional(
      Type.Record(Type.String(), Type.String(), {
        writeOnly: true,
        description: "Added to every request to the channel's API. They are never returned.",
      }),
    ),
    perSecond: rate("Overrides the channel's send rate for the account."),
    perSecondInConversation: rate("Overrides the channel's send rate for one conversation."),
    detectGreetings: optional(
      Type.Boolean({ description: "With false, a reply from the channel's app is a human's even within two seconds." }),
    ),
    startsEmpty: optional(
      Type.Boolean({
        description: "Accepts a number or bot that another tenant had, without its customers' opt-outs.",
      }),
    ),
    optOutWords: words(
      "A message with one of these as its whole text opts its sender out. They replace the built-in words.",
    ),
    optInWords: words(
      "A message with one of these as its whole text ends an opt-out. Without `optOutWords`, START does.",
    ),
  },
  { additionalProperties: true },
);
export type AccountRequest = Static<typeof AccountRequest> & Record<string, unknown>;

const healthFields = {
  waiting: count("The number of messages or events in the queue."),
  problem: optional(text("The current problem, and how to solve it.")),
  managed: optional(Type.Boolean({ description: "It comes from `--config-file`, so the API cannot change it." })),
};

/** An account with its non-secret settings. */
export const AccountInfo = Type.Object(
  {
    name: name("The name of the account."),
    ...Type.Omit(AccountRequest, ["headers"]).properties,
    state: Type.Enum(["active", "paused", "attention"], {
      description: "`paused` after repeated failures of the channel, and `attention` if you must act.",
    }),
    hookUrl: optional(text("The callback URL to enter at the channel. It needs `--public-url`.")),
    ...healthFields,
  },
  { additionalProperties: true },
);
export type AccountInfo = Static<typeof AccountInfo> & Record<string, unknown>;

export const EndpointRequest = Type.Object(
  {
    url: optional(name("The URL that receives events as POST requests. It is required unless `pull` is true.")),
    pull: optional(Type.Boolean({ description: "Events wait until a worker takes them with `next`." })),
    types: optional(
      Type.Array(Type.Enum(ENDPOINT_EVENT_TYPES), {
        description: "The default is all `message` types. With `pull`, it is what people write, grouped into turns.",
      }),
    ),
    conversations: optional(
      Type.Array(name("A conversation."), {
        minItems: 1,
        description: "Only these conversations. That of a channel has its account's name. The default is all.",
      }),
    ),
    allTenants: optional(
      Type.Boolean({ description: "An endpoint without a tenant also gets the events of all tenants' people." }),
    ),
    timeoutSeconds: optional(
      Type.Integer({ minimum: 1, maximum: 600, description: "How long `url` may take to respond. The default is 15." }),
    ),
    goneAfterPeople: optional(
      Type.Integer({
        minimum: 1,
        maximum: 10_000,
        description: "The endpoint pauses when `url` has returned 410 for this many people in a row. The default is 5.",
      }),
    ),
    secret: optional(text("`whsec_` and 24 to 64 bytes in base64. If a new endpoint has none, one is created.")),
  },
  CLOSED,
);
export type EndpointRequest = Static<typeof EndpointRequest>;

export const EndpointInfo = Type.Object({
  name: name("The name of the endpoint."),
  ...EndpointRequest.properties,
  url: text("The URL that receives events. It is empty for a pulled endpoint."),
  secret: optional(text("Present only in the response that created it.")),
  state: Type.Enum(["active", "paused", "disabled"], {
    description: "`paused` after repeated failures, and `disabled` if too many events were waiting.",
  }),
  failed: count("The number of failed events that are kept for a manual retry."),
  ...healthFields,
});
export type EndpointInfo = Static<typeof EndpointInfo>;

export const EndpointEvent = Type.Union([MessageEvent, HandoverEvent]);
export type EndpointEvent = Static<typeof EndpointEvent>;

export const FailedEvent = Type.Object({
  id: name("The `webhook-id` of the event."),
  ...MessageEvent.properties,
  type: Type.Enum(ENDPOINT_EVENT_TYPES),
  data: Type.Union([MessageEvent.properties.data, HandoverEvent.properties.data]),
  problem: text("Why the last attempt failed."),
});
export type FailedEvent<Event = MessageEvent> = Event & Pick<Static<typeof FailedEvent>, "id" | "problem">;

export const RetryRequest = Type.Object(
  { ids: optional(Type.Array(Type.String(), { description: "The events to send again. The default is all." })) },
  CLOSED,
);
export const RetryReport = Type.Object({
  retried: count("The number of events or messages that were returned to the queue."),
  delayed: optional(count("How many of these messages were `held_back`, and wait until their new `sendAt`.")),
  missing: optional(MISSING),
  held: optional(count("How many events of a bot stay failed, because a human handles their person.")),
});
export type RetryReport = Static<typeof RetryReport>;

export const FailedOptions = Type.Object({ ...PageOptions.properties, partial: optional(PARTIAL) }, CLOSED);
export type FailedOptions = PageOptions & { partial?: boolean | undefined };

export const SAVED_REPLY_CHARACTERS = 4096;
export const SavedReplyRequest = Type.Object(
  { text: Type.String({ minLength: 1, maxLength: SAVED_REPLY_CHARACTERS, description: "The text to insert." }) },
  CLOSED,
);
export const SavedReply = Type.Object({ name: name("Up to 64 characters."), ...SavedReplyRequest.properties });
export type SavedReply = Static<typeof SavedReply>;

export const SavedReplies = Type.Object({ items: Type.Array(SavedReply) });
export type SavedReplies = Static<typeof SavedReplies>;
