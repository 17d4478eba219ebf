import type { MessageFile } from "../../../history/model/schema.ts";
import type { Exchange, Outgoing, Rejected, Retry, Sent } from "../../connector.ts";
import { describeFile, type Fields } from "../../content.ts";
import { mayBeSameNumber, otherFormsOf } from "../../../../common/text/phone-numbers.ts";
import { problemOf, WHATSAPP_ERRORS } from "../errors.ts";
import { listAt, textAt } from "../fields.ts";
import { graph, type GraphSettings, NO_ORIGINAL, upload } from "../graph.ts";
import { isGroup, isUserId } from "./address.ts";
import { withNative } from "./native.ts";
import { uploadTypesOf, whatsappParts } from "./parts.ts";

type Settings = GraphSettings & { readonly phoneNumberId: string };

/** WhatsApp needs time to process a file, and would show a later text first. */
const MEDIA_HOLD_MS = 5000;
const INVALID_PARAMETER = "100";
const NOT_A_TEST_RECIPIENT = "131030";

function* uploadOf(fileId: string, file: MessageFile, settings: Settings): Exchange<string | Retry | Rejected> {
  const { name } = describeFile(file);
  const uploadAs = (type: string) => {
    const form = { messaging_product: "whatsapp", type, file: { fileId, name, type } };
    return upload(graph(settings, `${settings.phoneNumberId}/media`, { form }), "id", WHATSAPP_ERRORS);
  };
  const [type, fallback] = uploadTypesOf(file);
  const id = yield* uploadAs(type);
  const isRejected = typeof id === "object" && id.result === "rejected" && id.code === INVALID_PARAMETER;
  return isRejected && fallback !== undefined ? yield* uploadAs(fallback) : id;
}

/**
 * Returns the recipient's other addresses in the response to a send. An alias joins two histories, so it is taken only
 * from a contact that the response ties to this address. Meta may complete a number that is not international.
 */
function aliasesIn(response: unknown, used: string, { address, international }: Outgoing): string[] {
  const contact = listAt(response, "contacts").find((each) => textAt(each, "input")?.replace("+", "") === used);
  const number = textAt(contact, "wa_id");
  if (isGroup(address) || (international === true && !mayBeSameNumber(address, number ?? address))) return [];
  return [number, textAt(contact, "user_id")].filter((id) => id !== undefined).filter((id) => id !== address);
}

/** Posts a request. A test number knows its recipients in the form in which they were entered, so each is tried. */
function* post(json: Fields, message: Outgoing, settings: Settings): Exchange<Sent | Retry | Rejected> {
  const { address, international } = message;
  const forms = [address, ...otherFormsOf(address)];
  for (const form of forms) {
    // Without the plus sign, Meta puts the country code of the business in front.
    const recipient = isUserId(form) ? { recipient: form } : { to: international === true ? `+${form}` : form };
    const response = yield graph(settings, `${settings.phoneNumberId}/messages`, { json: { ...json, ...recipient } });
    const problem = problemOf(response, WHATSAPP_ERRORS);
    if (problem === undefined) {
      const channelId = textAt(listAt(response.json, "messages")[0], "id");
      return { result: "sent", channelId, aliases: aliasesIn(response.json, form, message) };
    }
    if (problem.code !== NOT_A_TEST_RECIPIENT) return problem;
  }
  const detail = `A test number sends only to its recipients. Add ${forms.join(" or ")} to them on the app's API Setup page`;
  return { result: "rejected", reason: "unreachable", code: NOT_A_TEST_RECIPIENT, detail };
}

/** Sends the next part of a message. */
export function* send(message: Outgoing, settings: Settings): Exchange<Sent | Retry | Rejected> {
  const { address, reaction } = message;
  const originalId = message.original?.channelId;
  if (reaction !== undefined && originalId === undefined) return NO_ORIGINAL;
  const parts = whatsappParts(message);
  const [part, next] = parts.slice(message.part);
  const file = part?.file;
  const id = file?.id === undefined ? undefined : yield* uploadOf(file.id, file, settings);
  if (typeof id === "object") return id;

  const isReply = originalId !== undefined && reaction === undefined && message.part === 0;
  const request = {
    messaging_product: "whatsapp",
    recipient_type: isGroup(address) ? "group" : "individual",
    ...(isReply && { context: { message_id: originalId } }),
    ...part?.content({ media: id === undefined ? { link: file?.url } : { id }, originalId }),
    ...(!next && { biz_opaque_callback_data: message.reference }),
  };
  const sent = yield* post(withNative(request, message, parts), message, settings);
  return sent.result === "sent" ? { ...sent, more: next !== undefined, holdMs: file && MEDIA_HOLD_MS } : sent;
}
