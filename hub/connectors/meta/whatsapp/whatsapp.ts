import { Type } from "typebox";
import { CLOSED } from "../../../history/model/schema.ts";
import type { Connector } from "../../connector.ts";
import { present } from "../../content.ts";
import { isInvalidToken, problemOf, WHATSAPP_ERRORS } from "../errors.ts";
import { textAt } from "../fields.ts";
import {
  bearer,
  graph,
  graphId,
  graphMethods,
  type GraphSettings,
  graphSettings,
  incomplete,
  problemOfCheck,
  readDelivery,
  renewSubscription,
} from "../graph.ts";
import { isGroup, isInternational, whatsappAddress } from "./address.ts";
import { readWhatsappEntry } from "./events.ts";
import { whatsappParts } from "./parts.ts";
import { send } from "./send.ts";

type Settings = GraphSettings & Readonly<{ phoneNumberId: string; businessAccountId?: string }>;

const MEDIA_HOSTS = /\.(fbsbx\.com|facebook\.com|fbcdn\.net|whatsapp\.net)$/;

/**
 * Returns whether a download may carry the token. It goes only to the host that has it already, or over TLS to Meta.
 */
const mayGetToken = ({ protocol, hostname }: URL, api: URL): boolean =>
  (hostname === api.hostname && protocol === api.protocol) || (protocol === "https:" && MEDIA_HOSTS.test(hostname));

/** Connects a business phone number through WhatsApp's Cloud API. */
export const whatsapp: Connector<Settings> = {
  name: "whatsapp",
  settings: Type.Object(
    {
      phoneNumberId: graphId("The id of the phone number, which is not the number itself."),
      businessAccountId: Type.Optional(graphId("Lets the hub renew the webhook subscription of the business account.")),
      ...graphSettings("graph.facebook.com"),
    },
    CLOSED,
  ),
  limits: { perSecond: 80, perSecondInConversation: 1 / 6, burstInConversation: 45 },
  ...graphMethods,
  idOf: ({ phoneNumberId }) => phoneNumberId,
  address: whatsappAddress,
  isInternational,
  isGroup,
  validate: (draft) => void whatsappParts(draft),
  receive: (hook) => readDelivery(hook, readWhatsappEntry),
  send: (message, { settings }) => send(message, settings),

  *typing(_address, last, { settings }) {
    if (last?.channelId === undefined) return;
    const read = { messaging_product: "whatsapp", status: "read", message_id: last.channelId };
    const json = { ...read, typing_indicator: { type: "text" } };
    yield graph(settings, `${settings.phoneNumberId}/messages`, { json });
  },

  /** A link expires after 5 minutes, so every attempt looks up a new one. A link in a webhook is never used. */
  *download(channelId, { settings }) {
    const response = yield graph(settings, encodeURIComponent(channelId));
    const problem = problemOf(response, WHATSAPP_ERRORS);
    const link = URL.parse(textAt(response.json, "url") ?? "");
    if (problem || link === null) return problem ?? incomplete("url");
    const headers = mayGetToken(link, new URL(settings.apiUrl)) ? bearer(settings) : {};
    const request = { method: "GET", url: link.href, headers } as const;
    return { result: "located", request, ...present({ type: textAt(response.json, "mime_type") }) };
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
