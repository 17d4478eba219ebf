import type { TSchema } from "typebox";
import * as campaigns from "../delivery/campaign-schema.ts";
import * as delivery from "../delivery/schema.ts";
import * as turns from "../delivery/turn-schema.ts";
import { Identity, PersonToken, TokenRequest } from "../history/model/access-schema.ts";
import * as history from "../history/model/schema.ts";
import { batchSchemaOf } from "./messages/batches.ts";
import { Status } from "./observability/status.ts";
import { Problem } from "./problem.ts";

const { pageOf, Message } = history;
const [, DeltaEvent, ErasedEvent] = history.HistoryEvent.anyOf;

/** The names that generated clients give to their types. The OpenAPI document has those that a route uses. */
export const NAMED_SCHEMAS = Object.entries({
  ...history,
  ...delivery,
  ...turns,
  ...campaigns,
  Identity,
  PersonToken,
  TokenRequest,
  Status,
  Problem,
  DeltaEvent,
  ErasedEvent,
  MessageBatch: batchSchemaOf(Message),
  NewMessageBatch: batchSchemaOf(history.NewMessage),
  SendBatch: batchSchemaOf(delivery.SendRequest),
  ConversationPage: pageOf(history.Conversation),
  PersonPage: pageOf(history.PersonInfo),
  CampaignPage: pageOf(campaigns.CampaignInfo),
  TemplatePage: pageOf(history.TemplateInfo),
  AccountPage: pageOf(delivery.AccountInfo),
  EndpointPage: pageOf(delivery.EndpointInfo),
  FailedMessagePage: pageOf(Message),
  FailedEventPage: pageOf(delivery.FailedEvent),
}).filter(([name]) => /^[A-Z][a-z]/.test(name)) as [string, TSchema][];
