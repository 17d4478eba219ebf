import { Type } from "typebox";
import { CLOSED, type MessageFile } from "../../../history/model/schema.ts";
import type { Connector } from "../../connector.ts";
import { describeFile, merged, present } from "../../content.ts";
import { problemOf, WHATSAPP_ERRORS } from "../errors.ts";
import { listAt, textAt } from "../fields.ts";
import {
  bearer,
  graph,
  graphId,
  graphMethods,
  type GraphSettings,
  graphSettings,
  incomplete,
  inspect,
  NO_ORIGINAL,
  readDelivery,
  renewSubscription,
  upload,
} from "../graph.ts";
import { isGroup, isUserId, whatsappAddress } from "./address.ts";
import { readWhatsappEntry } from "./events.ts";
import { whatsappParts } from "./parts.ts";

type Settings = GraphSettings & Readonly<{ phoneNumberId: string; businessAccountId?: string }>;

/** WhatsApp needs time to process a file, and would show a later text first. */
const MEDIA_HOLD_MS = 5000;
const MEDIA_HOSTS = /\.(fbsbx\.com|facebook\.com|fbcdn\.net|whatsapp\.net)$/;

function uploadOf(fileId: string, file: MessageFile, settings: Settings) {
  const { name, type: given } = describeFile(file);
  // WhatsApp takes CSV and other text only under this type. The name keeps its extension.
  const type = given.startsWith("text/") ? "text/plain" : given;
  const form = { messaging_product: "whatsapp", type, file: { fileId, name, type } };
  return upload(graph(settings, `${settings.phoneNumberId}/media`, { form }), "id", WHATSAPP_ERRORS);
}

/**
 * Returns the recipient's other addresses in the response to a send. An alias joins two histories, so it is taken only
 * from a contact that the response ties to this address.
 */
function aliasesIn(response: unknown, address: string): string[] {
  const contact = listAt(response, "contacts").find((each) => textAt(each, "input")?.replace("+", "") === address);
  const ids = isGroup(address) ? [] : [textAt(contact, "wa_id"), textAt(contact, "user_id")];
  return ids.filter((id) => id !== undefined).filter((id) => id !== address);
}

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
  isGroup,
  validate: (draft) => void whatsappParts(draft),
  receive: (hook) => readDelivery(hook, readWhatsappEntry),

  *send(message, { settings }) {
    const { address, reaction } = message;
    const originalId = message.original?.channelId;
    if (reaction !== undefined && originalId === undefined) return NO_ORIGINAL;
    const [part, next] = whatsappParts(message).slice(message.part);
    const file = part?.file;
    const id = file?.id === undefined ? undefined : yield* uploadOf(file.id, file, settings);
    if (typeof id === "object") return id;

    const isReply = originalId !== undefined && reaction === undefined && message.part === 0;
    const request = {
      messaging_product: "whatsapp",
      recipient_type: isGroup(address) ? "group" : "individual",
      [isUserId(address) ? "recipient" : "to"]: address,
      ...(isReply && { context: { message_id: originalId } }),
      ...part?.content({ media: id === undefined ? { link: file?.url } : { id }, originalId }),
    };
    const json = next ? request : merged({ ...request, biz_opaque_callback_data: message.reference }, message.native);
    const response = yield graph(settings, `${settings.phoneNumberId}/messages`, { json });
    return (
      problemOf(response, WHATSAPP_ERRORS) ?? {
        result: "sent",
        channelId: textAt(listAt(response.json, "messages")[0], "id"),
        more: next !== undefined,
        aliases: aliasesIn(response.json, address),
        holdMs: file && MEDIA_HOLD_MS,
      }
    );
  },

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
    const problem =
      businessAccountId === undefined
        ? (yield* inspect(graph(settings, phoneNumberId), WHATSAPP_ERRORS)).problem
        : yield* renewSubscription(settings, businessAccountId, [], WHATSAPP_ERRORS);
    return problem ?? { result: "checked" };
  },
};
