import { type Static, Type } from "typebox";
import { truncateText } from "../../../common/text/truncate.ts";
import type { Account, FormFile, HttpRequest, HttpResponse } from "../connector.ts";
import { type Fields, fieldsOf, present, textOf } from "../content.ts";

// Requests to the Bot API, and its responses.

export const Settings = Type.Object({
  token: Type.String({ writeOnly: true, pattern: "^[\\w:.~-]+$", description: "The bot's token from @BotFather." }),
  apiUrl: Type.String({ default: "https://api.telegram.org", description: "The address of the Bot API server." }),
  localServer: Type.Optional(
    Type.Boolean({ description: "`apiUrl` is your own Bot API server with `--local`, which allows larger files." }),
  ),
  businessChats: Type.Optional(
    Type.Boolean({ description: "Receives and answers the chats of business accounts that have connected the bot." }),
  ),
  botUsername: Type.Optional(Type.String({ readOnly: true, description: "The name by which groups mention the bot." })),
  lastWebhook: Type.Optional(Type.String({ readOnly: true, description: "The webhook that this hub set last." })),
});
export type Bot = Account<Static<typeof Settings>>;

/** A token begins with the id of its bot. */
export const botIdOf = ({ token }: Bot["settings"]): string => token.split(":")[0] ?? token;

export const urlOf = ({ settings }: Bot, prefix: "bot" | "file/bot", path: string): string =>
  `${settings.apiUrl}/${prefix}${settings.token}/${path}`;

export function call(bot: Bot, method: string, fields: Fields = {}, files?: Record<string, FormFile>): HttpRequest {
  const request = { method: "POST", url: urlOf(bot, "bot", method) } as const;
  if (files === undefined) return { ...request, json: present(fields) };
  const texts = Object.entries(present(fields)).map(([name, value]) => [name, textOf(value) ?? JSON.stringify(value)]);
  // Telegram responds only after it has processed the whole file.
  return { ...request, form: { ...(Object.fromEntries(texts) as object), ...files }, timeoutMs: 300_000 };
}

export const isOk = ({ json }: HttpResponse): boolean => fieldsOf(json)["ok"] === true;
export const resultOf = ({ json }: HttpResponse): Fields => fieldsOf(fieldsOf(json)["result"]);
export const parametersOf = ({ json }: HttpResponse): Fields => fieldsOf(fieldsOf(json)["parameters"]);
export const descriptionOf = ({ json, status }: HttpResponse): string =>
  truncateText(textOf(fieldsOf(json)["description"]) ?? `status ${status}`, 500);
