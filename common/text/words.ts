import { toAscii } from "./phone-numbers.ts";

// The form in which searches compare texts.

/** Unicode does not decompose these letters. */
const PLAIN_LETTERS: Readonly<Record<string, string>> = {
  ß: "ss",
  æ: "ae",
  œ: "oe",
  þ: "th",
  ø: "o",
  đ: "d",
  ð: "d",
  ħ: "h",
  ı: "i",
  ł: "l",
  ŧ: "t",
  ə: "e",
  ς: "σ",
};
const SPECIAL_LETTER = new RegExp(`[${Object.keys(PLAIN_LETTERS).join("")}]`, "g");
/** The accents of Latin, Greek, Cyrillic, Hebrew and Arabic. In other scripts, a mark is a part of its letter. */
const ACCENTS = /[\u0300-\u036f\u0591-\u05bd\u05c1\u05c2\u064b-\u065f\u0670\u0640]|\p{Variation_Selector}/gu;
const WORD = /[\p{L}\p{N}\p{M}]+|\p{So}/gu;
const NOT_ASCII = /\P{ASCII}/u;

/** Returns a text in lower case, without accents, and with ASCII digits. */
export function folded(text: string): string {
  if (!NOT_ASCII.test(text)) return text.toLowerCase();
  const plain = toAscii(text).normalize("NFKD").toLowerCase().replace(ACCENTS, "").normalize("NFC");
  return plain.replace(SPECIAL_LETTER, (letter) => PLAIN_LETTERS[letter] ?? letter);
}

/** Returns the folded words of a text. Each emoji is a word. */
export const wordsIn = (text: string): string[] => folded(text).match(NOT_ASCII.test(text) ? WORD : /[a-z\d]+/g) ?? [];
