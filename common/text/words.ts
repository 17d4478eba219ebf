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
const NOT_ASCII = /[\x80-\uffff]/;
/** Folding is slow, so it skips the longer stretches of ASCII. */
const FOREIGN_RUN = /[\x80-\uffff]+(?:[ -~]{1,16}[\x80-\uffff]+){0,256}/g;

/** Returns a text in lower case, without accents, and with ASCII digits. */
export const folded = (text: string): string => text.replace(FOREIGN_RUN, foldedRun).toLowerCase();

function foldedRun(run: string): string {
  // The dots keep spaces at the ends from being trimmed.
  const plain = toAscii(`.${run}.`).slice(1, -1).normalize("NFKD").toLowerCase().replace(ACCENTS, "").normalize("NFC");
  return plain.replace(SPECIAL_LETTER, (letter) => PLAIN_LETTERS[letter] ?? letter);
}

/** Returns the folded words of a text. Each emoji is a word. */
export const wordsIn = (text: string): string[] => folded(text).match(NOT_ASCII.test(text) ? WORD : /[a-z\d]+/g) ?? [];
