import { invalidArgument } from "../../../common/errors.ts";
import type { Draft } from "../connector.ts";
import { characters, checkLimit, fieldsOf, MB, textOf } from "../content.ts";
import type { Bot } from "./api.ts";

/** The emoji of `ReactionTypeEmoji`. Telegram writes them without U+FE0F, which keyboards add to some. */
const REACTIONS = new Set(
  `❤ 👍 👎 🔥 🥰 👏 😁 🤔 🤯 😱 🤬 😢 🎉 🤩 🤮 💩 🙏 👌 🕊 🤡 🥱 🥴 😍 🐳 ❤‍🔥 🌚 🌭 💯 🤣 ⚡ 🍌 🏆 💔 🤨 😐 🍓 🍾
  💋 🖕 😈 😴 😭 🤓 👻 👨‍💻 👀 🎃 🙈 😇 😨 🤝 ✍ 🤗 🫡 🎅 🎄 ☃ 💅 🤪 🗿 🆒 💘 🙉 🦄 😘 💊 🙊 😎 👾 🤷‍♂ 🤷 🤷‍♀ 😡`.split(
    /\s+/,
  ),
);
export const emojiOf = (reaction: string): string => reaction.replaceAll("\ufe0f", "");

/** Returns whether a text is empty for Telegram, which first removes spaces and these invisible characters. */
export const isBlank = (text: string): boolean =>
  !/[^\s\p{Cc}\u180e\u200b-\u200f\u202a-\u202e\u2800\ufffc]/u.test(text);

/**
 * Removes all that may be markup. Telegram's length limit applies after formatting is parsed, so the result never
 * counts too much.
 */
const withoutMarkup = (text: string): string =>
  text.replace(/<[^<>]*>|\]\([^()]*\)|[[\]\\*_~`|>!]/g, "").replace(/&#?\w+;/g, "&");

export function address(given: string): string {
  const chat = given.trim().toLowerCase();
  if (/^(-?[1-9]\d{0,18}|@[a-z]\w{2,31})$/.test(chat)) return chat;
  throw invalidArgument(
    "it is not a Telegram chat. Use the `address` of a received message, such as 4711, or @name for a channel. " +
      "A bot cannot write to a phone number",
  );
}

export function validate(draft: Draft, { settings }: Bot): void {
  const { files = [], choices = [], reaction, thread } = draft;
  const native = fieldsOf(draft.native);
  if (draft.template !== undefined) throw invalidArgument("Telegram has no templates. Send `text` instead");
  if ("chat_id" in native) throw invalidArgument("native.chat_id would send the message to another person. Use `to`");
  if (thread !== undefined && !/^[1-9]\d{0,9}$/.test(thread))
    throw invalidArgument("thread is not the number of a Telegram topic. Use the `thread` of a received message");
  if (reaction !== undefined) {
    if (reaction === "" || REACTIONS.has(emojiOf(reaction))) return;
    throw invalidArgument(
      `reaction is not one of Telegram's ${REACTIONS.size} emoji. Use one of ${[...REACTIONS].join(" ")}`,
    );
  }
  const text = textOf(native["text"]) ?? draft.text ?? "";
  checkLimit("Telegram", "text", characters(native["parse_mode"] ? withoutMarkup(text) : text), 4096);
  if (isBlank(text) && files.length === 0 && draft.location === undefined)
    throw invalidArgument(
      "text is empty or invisible, but Telegram needs at least 1 character. Add text, a file or a location",
    );
  checkLimit("Telegram", "choices", choices.length, 100, "items");
  for (const [at, { id, text: label }] of choices.entries()) {
    checkLimit("Telegram", `choices[${at}].id`, Buffer.byteLength(id), 64, "bytes");
    if (isBlank(label)) throw invalidArgument(`choices[${at}].text is invisible. Give the button a label`);
  }
  for (const [at, { url, bytes }] of files.entries()) {
    const limit = url !== undefined ? 20 : settings.localServer ? 2000 : 50;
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
