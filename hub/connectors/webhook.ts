import { hash } from "node:crypto";
import { type Static, Type } from "typebox";
import { invalidArgument } from "../../common/errors.ts";
import { truncateText } from "../../common/text/truncate.ts";
import { FAILURE_REASONS } from "../history/model/schema.ts";
import type {
  Account,
  Changed,
  Connector,
  Exchange,
  HttpRequest,
  HttpResponse,
  Outgoing,
  Rejected,
  Retry,
} from "./connector.ts";
import { fieldsOf, idOf, merged, textOf } from "./content.ts";
import { receivePlain, UNPACED } from "./plain-hook.ts";
import { isSigned, signedHeaders } from "./signature.ts";

const Settings = Type.Object({
  url: Type.String({ minLength: 1, description: "The URL of your service, which receives each message as a POST." }),
  secret: Type.String({
    writeOnly: true,
    pattern: "^(whsec_)?([A-Za-z0-9+/]{4})+([A-Za-z0-9+/]{2}==|[A-Za-z0-9+/]{3}=)?$",
    description: "`whsec_` and random bytes in base64. It signs requests in both directions.",
  }),
  changes: Type.Optional(
    Type.Boolean({ description: "Your service also takes edits and deletions, which have the field `change`." }),
  ),
});
type Service = Account<Static<typeof Settings>>;

/** Connects a channel through a service of your own, in any language. */
export const webhook: Connector<Static<typeof Settings>> = {
  name: "webhook",
  settings: Settings,
  limits: UNPACED,
  hasOwnAddresses: true,
  *send(message, service) {
    const response = yield requestFor(message, service, message.reference);
    if (!isOk(response)) return failureOf(response);
    return { result: "sent", channelId: idOf(fieldsOf(response.json)["channelId"]) ?? message.id };
  },
  validateChange(_change, _message, { settings }) {
    // A service that does not know `change` would send the message a second time.
    if (settings.changes !== true) throw invalidArgument("the account does not have the setting `changes`");
  },
  edit: (message, service) => change("edit", message, service),
  delete: (message, service) => change("delete", message, service),
  verify: (hook, { settings }) => isSigned(settings.secret, hook),
  receive: receivePlain,
};

const isOk = ({ status }: HttpResponse): boolean => status >= 200 && status <= 299;

/** @param key - the source of the webhook id, which must be the same for each attempt */
function requestFor(given: Outgoing, { settings }: Service, key: string, change?: string): HttpRequest {
  const { reference, original, native, channelChange, ...message } = given;
  const fields = merged({ ...message, part: undefined, replyToChannelId: original?.channelId }, native);
  const body = JSON.stringify(change === undefined ? fields : { ...fields, change });
  // The message's own id is unique only for one person, and may contain characters that a header cannot.
  const id = `msg_${hash("sha256", key, "base64url").slice(0, 27)}`;
  return { method: "POST", url: settings.url, headers: signedHeaders(settings.secret, id, body), body };
}

function* change(kind: "edit" | "delete", message: Outgoing, service: Service): Exchange<Changed | Retry | Rejected> {
  if (service.settings.changes !== true)
    return { result: "rejected", reason: "channel", detail: "The account no longer has the setting `changes`" };
  const response = yield requestFor(message, service, `${message.reference} ${message.changed}`, kind);
  return isOk(response) ? { result: "changed" } : failureOf(response);
}

function failureOf({ status, headers, json }: HttpResponse): Retry | Rejected {
  const code = String(status);
  const problem = `The service at \`url\` responded with status ${status}`;
  if (status === 401)
    return { result: "retry", cause: "attention", code, detail: `${problem}. Check \`secret\` and \`headers\`` };
  if (status === 429 || status >= 500) {
    const after = headers["retry-after"] ?? "";
    const afterMs = (/^\d+$/.test(after) ? Number(after) * 1000 : Date.parse(after) - Date.now()) || undefined;
    const cause = status !== 429 ? "channel" : afterMs === undefined ? "conversation" : "account";
    return { result: "retry", cause, afterMs, code, detail: `${problem}. If this continues, check its log` };
  }
  const { reason, detail } = fieldsOf(json);
  return {
    result: "rejected",
    reason: FAILURE_REASONS.find((known) => known === reason) ?? "channel",
    code,
    detail: truncateText(textOf(detail) ?? problem, 500),
  };
}
