import { type Static, Type } from "typebox";
import {
  CLOSED,
  count,
  LINKED,
  Message,
  ENDPOINT_EVENT_TYPES,
  HandoverEvent,
  MessageChunk,
  MessagePart,
  MessagePatch,
  name,
  optional,
  ShownParts,
  text,
} from "../history/model/schema.ts";
import { TokenUsage } from "../history/model/usage.ts";
import { SendRequest } from "./schema.ts";
import { CHUNK_BATCH, NEXT_DEFAULTS, RULE_DEFAULTS, TOOL_BYTES, TURN_BATCH, TURN_LIMITS } from "./turn-limits.ts";

// The JSON of pulled endpoints.

const DAY_MS = 86_400_000;
const integer = (minimum: number, maximum: number, description: string) =>
  optional(Type.Integer({ minimum, maximum, description }));
const setting = (field: keyof typeof NEXT_DEFAULTS, minimum: number, maximum: number, description: string) =>
  integer(minimum, maximum, `${description} The default is ${NEXT_DEFAULTS[field]}.`);

/** These options decide when a bot is silent, and how its failures are handled. */
const TurnRules = Type.Object({
  groups: optional(
    Type.Enum(["all", "addressed"], {
      description:
        "By default, only a mention, a command, a reply to the bot or its button starts a turn in a group. " +
        "With `all`, every message does.",
    }),
  ),
  silenceMs: integer(
    0,
    30 * DAY_MS,
    `After a human's reply, the person's messages start no turn for this long. The default is ${RULE_DEFAULTS.silenceMs}.`,
  ),
  loopLimit: integer(
    0,
    50,
    "Hands over after this many consecutive messages that look automated, or never with 0. " +
      `The default is ${RULE_DEFAULTS.loopLimit}, and 0 in web chats and the sandbox.`,
  ),
  outageMs: integer(
    1,
    DAY_MS,
    "While no turn succeeds or no worker runs, a turn waits this long before it is set aside. " +
      `The default is ${RULE_DEFAULTS.outageMs}, for errors that look like an outage.`,
  ),
  fallbackText: optional(
    Type.String({
      pattern: "^$|\\S",
      maxLength: 1000,
      description:
        "Sent to the person when a turn is set aside, instead of the built-in apology. An empty one sends nothing.",
    }),
  ),
  handOver: optional(
    Type.Boolean({
      description: "Also hands a person to a human when the bot has failed to answer them, which silences the bot.",
    }),
  ),
  parallel: integer(1, TURN_LIMITS.parallel, "Answers up to this many conversations of one person at once."),
});
export type TurnRules = Static<typeof TurnRules>;

export const NextRequest = Type.Object(
  {
    limit: setting("limit", 1, TURN_BATCH, "The most turns to take."),
    waitMs: setting("waitMs", 0, 50_000, "How long to wait for a turn."),
    quietMs: setting("quietMs", 0, 60_000, "A turn starts when the person has written nothing for this long."),
    leaseMs: setting("leaseMs", 1000, 3_600_000, "A turn is retried if it is not extended for this long."),
    timeoutMs: setting("timeoutMs", 1, DAY_MS, "A turn is retried after this long, even if it was extended."),
    attempts: setting("attempts", 1, 1000, "A turn is set aside after this many failed attempts."),
    ...TurnRules.properties,
    hideReasoning: optional(
      Type.Boolean({
        description:
          "`false` keeps the reasoning that a model puts before its answer, such as between `<think>` tags. " +
          "`true` also removes it from a plain text that lacks the opening tag.",
      }),
    ),
    conversations: optional(
      Type.Array(text("A conversation."), {
        minItems: 1,
        description: "Fails the request unless the endpoint has exactly these `conversations`.",
      }),
    ),
  },
  CLOSED,
);
export type NextRequest = Static<typeof NextRequest>;

const lease = name("The `lease` of the turn.");

const ToolCall = Type.Object({
  toolCallId: name("Tells the calls of a turn apart."),
  toolName: name("The name of the tool."),
  input: Type.Unknown({ description: "The arguments of the call." }),
});
export type ToolCall = Static<typeof ToolCall>;

export const LeasedTurn = Type.Object({
  id: name("The same for every attempt."),
  lease: name("Names this attempt in the other routes of the endpoint."),
  attempt: count("Counts from 1."),
  type: Type.Enum(ENDPOINT_EVENT_TYPES, { description: "`message.received`, unless the endpoint has `types`." }),
  person: name("The person who wrote."),
  conversation: text("The conversation. It is empty for a handover."),
  account: optional(name("The account that received the messages. It is absent in a web chat.")),
  address: optional(name("The person's address on the channel.")),
  text: text("The texts of the messages, joined by line breaks."),
  messages: Type.Array(Message, { description: "The person's messages since the last turn, oldest first." }),
  handover: optional(HandoverEvent.properties.data),
  body: Message.properties.body,
  approved: optional(
    Type.Array(ToolCall, {
      description: "If the message is a decision, the calls that it has approved. Run them first.",
    }),
  ),
  traceparent: optional(text("The W3C trace context of this attempt, if tracing is on. Send it with each request.")),
  takesChunks: optional(Type.Boolean({ description: "Always true: a reply may have `chunks`." })),
});
export type LeasedTurn = Static<typeof LeasedTurn>;

export const TurnPage = Type.Object({ items: Type.Array(LeasedTurn, { description: "Empty after `waitMs`." }) });
export type TurnPage = Static<typeof TurnPage>;

export const LeasesRequest = Type.Object(
  {
    leases: Type.Array(lease, { maxItems: TURN_BATCH }),
    final: optional(
      Type.Boolean({ description: "With `extend`: these turns are never retried, even after a restart." }),
    ),
  },
  CLOSED,
);
export type LeasesRequest = Static<typeof LeasesRequest>;

export const LeasesReport = Type.Object({
  lost: Type.Array(Type.String(), { description: "The leases that had ended already. Stop working on their turns." }),
});
export type LeasesReport = Static<typeof LeasesReport>;

export const HandOverRequest = Type.Object({ lease }, CLOSED);
export type HandOverRequest = Static<typeof HandOverRequest>;

export const FailRequest = Type.Object(
  {
    lease,
    problem: optional(text("Why the attempt failed. Without it, the turn is handed back and no attempt is counted.")),
    final: optional(
      Type.Boolean({ description: "Sets the turn aside at once, because a retry would do harm or no good." }),
    ),
  },
  CLOSED,
);
export type FailRequest = Static<typeof FailRequest>;

export const ReplyRequest = Type.Object(
  {
    lease,
    index: optional(
      Type.Integer({
        minimum: 0,
        maximum: TURN_LIMITS.replies - 1,
        description: "Numbers the replies of a turn from 0. Each is sent once, whatever a later attempt writes.",
      }),
    ),
    ...Type.Omit(SendRequest, [
      "account",
      "to",
      "id",
      "status",
      "bulk",
      "campaign",
      "autoPause",
      "transactional",
      "recipientName",
      "format",
    ]).properties,
    format: optional(
      Type.Enum(["markdown", "text"], {
        description: "The default is `markdown` for a streamed reply, which has a `status`, and otherwise `text`.",
      }),
    ),
    status: optional(
      Type.Enum(["open", "complete"], { description: "`open` starts a streamed reply, and `complete` ends it." }),
    ),
    ...Type.Pick(MessagePatch, ["delta", "offset"]).properties,
    chunks: optional(
      Type.Array(MessageChunk, {
        maxItems: CHUNK_BATCH,
        description:
          "The next chunks of the AI SDK's UI message stream, before any text. `finish` completes the reply.",
      }),
    ),
    sequence: optional(count("The number of this reply's chunks before `chunks`. It makes a retry safe.")),
    show: optional(ShownParts),
    repeatTools: optional(Type.Boolean({ description: "The turn may be retried although `chunks` has a tool call." })),
  },
  CLOSED,
);
export type ReplyRequest = Static<typeof ReplyRequest>;

const ReplyDelta = Type.Object(
  {
    ...Type.Pick(ReplyRequest, ["lease", "index"]).properties,
    ...Type.Required(Type.Pick(ReplyRequest, ["delta", "offset"])).properties,
  },
  CLOSED,
);
export type ReplyDelta = Static<typeof ReplyDelta>;

export const DeltasRequest = Type.Object(
  { deltas: Type.Array(ReplyDelta, { maxItems: TURN_BATCH, description: "Send at most one for each reply." }) },
  CLOSED,
);
export type DeltasRequest = Static<typeof DeltasRequest>;

export const DeltasReport = Type.Object({
  unconfirmed: Type.Array(
    Type.Object({
      index: count("The place of the delta in `deltas`."),
      code: optional(text("Why the delta was rejected. Without a code, repeat the delta with `reply`.")),
      detail: optional(text("The message of the error.")),
    }),
    { description: "All other deltas are stored, and their replies are open." },
  ),
});
export type DeltasReport = Static<typeof DeltasReport>;

const outcome = {
  output: optional(Type.Unknown({ description: "The result of the call." })),
  errorText: optional(text("The error of the call.")),
};

export const ToolRequest = Type.Object(
  {
    ...Type.Pick(ReplyRequest, ["lease", "index", "show"]).properties,
    ...ToolCall.properties,
    repeat: optional(Type.Boolean({ description: "The tool may run although an earlier call's outcome is unknown." })),
    ...outcome,
  },
  CLOSED,
);
export type ToolRequest = Static<typeof ToolRequest>;

export const ToolVerdict = Type.Object({
  run: Type.Boolean({ description: "Run the tool and send its result. Otherwise give the model the one given here." }),
  ...outcome,
});
export type ToolVerdict = Static<typeof ToolVerdict>;

export const UsageRequest = Type.Object({ lease, ...TokenUsage.properties }, CLOSED);
export type UsageRequest = Static<typeof UsageRequest>;

export const ContextRequest = Type.Object(
  {
    lease,
    limit: optional(
      Type.Integer({ minimum: 1, maximum: 1000, description: "About how many messages. The default is 50." }),
    ),
    linked: optional(LINKED),
    pictures: optional(Type.Boolean({ description: "`false` only names pictures, for a model that takes only text." })),
    alternate: optional(
      Type.Boolean({
        description:
          "By default, the context begins with the user and joins messages of one role, as strict models demand. " +
          "`false` returns each message, also those of the role `system`.",
      }),
    ),
    documents: optional(
      Type.Enum(["text", "all"], {
        description: "`text` adds the content of text files, and `all` also attaches PDFs.",
      }),
    ),
    toolBytes: integer(
      0,
      2 * 2 ** 20,
      `The most bytes of earlier tool calls and results, of which the newest are kept. The default is ${TOOL_BYTES}.`,
    ),
    tools: optional(
      Type.Array(text("The name of a tool."), {
        description: "The tools that run through `tool`. An approved call of any other counts as started from now on.",
      }),
    ),
    format: optional(
      Type.Enum(["ai", "openai", "responses", "ui"], {
        description:
          "Returns `messages` for the AI SDK, Chat Completions and LangChain, the Responses API, or Pydantic AI.",
      }),
    ),
  },
  CLOSED,
);
export type ContextRequest = Static<typeof ContextRequest>;

const encodedFields = { type: text("The media type."), data: text("In base64.") };

export const TurnContext = Type.Object({
  items: Type.Array(
    Type.Object({
      role: Type.Enum(["user", "assistant", "system"]),
      text: text("The text, with a line in brackets for each file, order, quote or other part."),
      pictures: optional(Type.Array(Type.Object(encodedFields))),
      documents: optional(Type.Array(Type.Object({ ...encodedFields, name: text("The file name.") }))),
      parts: optional(Type.Array(MessagePart, { description: "The text with its tool calls, if the answer has any." })),
    }),
    { description: "The conversation as a model should see it, oldest first. It ends with the turn's messages." },
  ),
  messages: optional(
    Type.Array(Type.Record(Type.String(), Type.Unknown()), {
      description: "With `format`, the conversation in that form. `items` is then empty.",
    }),
  ),
});
export type TurnContext = Static<typeof TurnContext>;
