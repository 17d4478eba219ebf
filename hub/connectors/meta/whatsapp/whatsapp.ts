import { Type } from "typebox";
import { CLOSED } from "../../../history/model/schema.ts";
import type { Connector } from "../../connector.ts";
import { diagnose } from "../diagnosis.ts";
import { isInvalidToken, WHATSAPP_ERRORS } from "../errors.ts";
import { textAt } from "../fields.ts";
import {
  graph,
  graphId,
  graphMethods,
  type GraphSettings,
  graphSettings,
  problemOfCheck,
  readDelivery,
  renewSubscription,
} from "../graph.ts";
import { isGroup, isInternational, isUserId, whatsappAddress } from "./address.ts";
import { readWhatsappEntry } from "./events.ts";
import { locateMedia } from "./media.ts";
import { WHATSAPP_RULES, whatsappParts } from "./parts.ts";
import { send } from "./send.ts";
import { listTemplates } from "./template-list.ts";

type Settings = GraphSettings & Readonly<{ phoneNumberId: string; businessAccountId?: string }>;

const LIMIT_FIELD = "whatsapp_business_manager_messaging_limit";

/** Connects a business phone number through WhatsApp's Cloud API. */
export const whatsapp: Connector<Settings> = {
  name: "whatsapp",
  ignoresMetadata: true,
  settings: Type.Object(
    {
      phoneNumberId: graphId("The id of the phone number, which is not the number itself."),
      businessAccountId: Type.Optional(graphId("Lets the hub list templates and renew the webhook subscription.")),
      ...graphSettings("graph.facebook.com"),
    },
    CLOSED,
  ),
  limits: { perSecond: 80, perSecondInConversation: 1 / 6, burstInConversation: 45 },
  typingMs: 25_000,
  replyWindowMs: 86_400_000,
  closedWindowAdvice: "Send a template, or wait until the person writes again.",
  replyRules: () => WHATSAPP_RULES,
  optsOutOfMarketing: true,
  ...graphMethods,
  idOf: ({ phoneNumberId }) => phoneNumberId,
  address: whatsappAddress,
  isInternational,
  isGroup,
  isStable: (address) => isUserId(address) || isGroup(address),
  validate: (draft) => void whatsappParts(draft),
  receive: (hook) => readDelivery(hook, readWhatsappEntry),
  send: (message, { settings }) => send(message, settings),

  *typing(_address, last, { settings }) {
    if (last?.channelId === undefined) return;
    const read = { messaging_product: "whatsapp", status: "read", message_id: last.channelId };
    const json = { ...read, typing_indicator: { type: "text" } };
    yield graph(settings, `${settings.phoneNumberId}/messages`, { json });
  },

  download: (channelId, { settings }) => locateMedia(channelId, settings),
  templates: ({ settings }) => listTemplates(settings),

  // All numbers of a business share the limit, and Meta does not tell how much of it is used.
  *dailyLimit({ settings }) {
    const { json } = yield graph(settings, `${settings.phoneNumberId}?fields=${LIMIT_FIELD}`);
    const [, count, thousands] = /^TIER_(\d+)(K?)$/.exec(textAt(json, LIMIT_FIELD) ?? "") ?? [];
    return count === undefined ? undefined : { peoplePerDay: Number(count) * (thousands ? 1000 : 1) };
  },

  diagnose(account) {
    const { phoneNumberId: id, businessAccountId: subscriptionId } = account.settings;
    return diagnose(account, {
      id,
      subscriptionId,
      permission: "whatsapp_business_messaging",
      errors: WHATSAPP_ERRORS,
    });
  },

  *check({ settings }) {
    const { businessAccountId, phoneNumberId } = settings;
    if (businessAccountId !== undefined)
      return (yield* renewSubscription(settings, businessAccountId, [], WHATSAPP_ERRORS)) ?? { result: "checked" };
    // A token that may only send cannot read the number, and needs no other permission.
    const problem = problemOfCheck(yield graph(settings, phoneNumberId), WHATSAPP_ERRORS);
    return problem && isInvalidToken(problem.code) ? problem : { result: "checked" };
  },
};
