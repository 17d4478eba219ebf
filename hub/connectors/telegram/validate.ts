import { invalidArgument } from "../../../common/errors.ts";
import type { ChannelRules, Draft } from "../connector.ts";
import { characters, checkLimit, fieldsOf, MB, textOf } from "../content.ts";
import { urlOfChoice } from "../text/links.ts";
import { isBlank } from "../text/styled.ts";
import { chatFieldsOf, ownerOf } from "./address.ts";
import type { Bot } from "./api.ts";
import { hasOwnFormatting } from "./parts.ts";
import { CAPTION_LENGTH, TEXT_LENGTH, textsOf } from "./text.ts";

/** A bot can write in a business chat for this long after the customer's last message. */
const BUSINESS_WINDOW_MS = 86_400_000;

/** The emoji of `ReactionTypeEmoji`. Telegram writes them without U+FE0F, which keyboards add to some. */
const REACTIONS = new Set(
  `❤ 👍 👎 🔥 🥰 👏 😁 🤔 🤯 😱 🤬 😢 🎉 🤩 🤮 💩 🙏 👌 🕊 🤡 🥱 🥴 😍 🐳 ❤‍🔥 🌚 🌭 💯 🤣 ⚡ 🍌 🏆 💔 🤨 😐 🍓 🍾
  💋 🖕 😈 😴 😭 🤓 👻 👨‍💻 👀 🎃 🙈 😇 😨 🤝 ✍ 🤗 🫡 🎅 🎄 ☃ 💅 🤪 🗿 🆒 💘 🙉 🦄 😘 💊 🙊 😎 👾 🤷‍♂ 🤷 🤷‍♀ 😡`.split(
    /\s+/,
  ),
);
export const emojiOf = (reaction: string): string => reaction.replaceAll("\ufe0f", "");

/**
 * Returns the length that Telegram checks against its limits: code points, after formatting is parsed. Anything that
 * may be markup is excluded, so the result is never an overestimate.
 */
function lengthOf(text: string, parseMode: unknown): number {
  const mode = textOf(parseMode)?.toLowerCase();
  if (mode === "html") return characters(text.replace(/<[^<>]*>/g, "").replace(/&#?\w+;/g, "&"));
  if (mode === undefined) return characters(text);
  return characters(text.replace(/\\([!-~])|\]\([^()]*\)|[[\]\\*_~`|>!]/g, "$1"));
}

function checkText(what: string, text: string, parseMode: unknown, limit: number): void {
  checkLimit("Telegram", what, lengthOf(text, parseMode), limit);
  checkLimit("Telegram", `${what} with its markup`, Buffer.byteLength(text), 32_768, "bytes");
}

function checkBusinessChat({ address, reaction, native }: Draft, { settings }: Bot): void {
  const { business_connection_id: connection } = chatFieldsOf(address);
  if (connection === undefined) return;
  if (settings.businessChats !== true)
    throw invalidArgument("to is a business chat, but the account has none. Save it with businessChats set to true");
  if (reaction !== undefined) throw invalidArgument("A bot cannot react in a business chat. Send the emoji as text");
  const { business_connection_id: given = connection } = fieldsOf(native);
  if (given !== connection)
    throw invalidArgument("native.business_connection_id would send the message to another chat. Use `to`");
}

const uploadMegabytes = ({ settings }: Bot): number => (settings.localServer ? 2000 : 50);

/** A picture that is too large for a photo is sent as a document, so all files have one limit. */
export const replyRules = (chat: string, bot: Bot): ChannelRules => ({
  text: { limit: TEXT_LENGTH, unit: "characters" },
  caption: CAPTION_LENGTH,
  files: [{ kind: "document", types: ["*/*"], bytes: uploadMegabytes(bot) * MB }],
  agentWindowMs: ownerOf(chat) === undefined ? undefined : BUSINESS_WINDOW_MS,
});

export function validate(draft: Draft, bot: Bot): void {
  const { files = [], choices = [], reaction, thread } = draft;
  const native = fieldsOf(draft.native);
  if (draft.template !== undefined) throw invalidArgument("Telegram has no templates. Send `text` instead");
  if ("chat_id" in native) throw invalidArgument("native.chat_id would send the message to another person. Use `to`");
  checkBusinessChat(draft, bot);
  if (thread !== undefined && !/^[1-9]\d{0,9}$/.test(thread))
    throw invalidArgument("thread is not the number of a Telegram topic. Use the `thread` of a received message");
  if (reaction !== undefined) {
    if (reaction === "" || REACTIONS.has(emojiOf(reaction))) return;
    throw invalidArgument(
      `reaction is not one of Telegram's ${REACTIONS.size} emoji. Use one of ${[...REACTIONS].join(" ")}`,
    );
  }
  const text = textOf(native["text"]) ?? draft.text ?? "";
  if (draft.format === undefined) {
    if (draft.split !== true || hasOwnFormatting(native)) checkText("text", text, native["parse_mode"], TEXT_LENGTH);
  } else if (hasOwnFormatting(native))
    throw invalidArgument("format and native both format the text. Remove format, or native's parse_mode and entities");
  else if (draft.split !== true)
    for (const each of textsOf(text, true, false)) checkText("The formatted text", each.text, undefined, TEXT_LENGTH);
  if (files.length > 0)
    checkText("native.caption", textOf(native["caption"]) ?? "", native["parse_mode"], CAPTION_LENGTH);
  if (isBlank(text) && files.length === 0 && draft.location === undefined)
    throw invalidArgument(
      "text is empty or invisible, but Telegram needs at least 1 character. Add text, a file or a location",
    );
  checkLimit("Telegram", "choices", choices.length, 100, "items");
  for (const [at, choice] of choices.entries()) {
    if (urlOfChoice("Telegram", choice, at) === undefined)
      checkLimit("Telegram", `choices[${at}].id`, Buffer.byteLength(choice.id), 64, "bytes");
    if (isBlank(choice.text)) throw invalidArgument(`choices[${at}].text is invisible. Give the button a label`);
  }
  for (const [at, { url, bytes }] of files.entries()) {
    const limit = url !== undefined ? 20 : uploadMegabytes(bot);
    if (url !== undefined && !/^https?:$/.test(URL.parse(url)?.protocol ?? ""))
      throw invalidArgument(
        `files[${at}].url is not an HTTP or HTTPS URL, so Telegram cannot fetch it. Upload the file`,
      );
    if (bytes === 0) throw invalidArgument(`files[${at}] is empty, but Telegram needs at least 1 byte. Leave it out`);
    if (bytes !== undefined && bytes > limit * MB)
      throw invalidArgument(
        `files[${at}] has ${bytes} bytes, but Telegram allows at most ${limit} MB. Send a link as text`,
      );
  }
}
