import { invalidArgument } from "../../../common/errors.ts";
import type { AccountRequest } from "../schema.ts";

/** No opt-out word is longer than this, so longer texts need no comparison. */
const TEXT_CHARACTERS = 1024;

/** Returns the form in which a text is compared with opt-out words: without case, punctuation, emoji and outer spaces. */
export function plainWords(text: string): string {
  if (text.length > TEXT_CHARACTERS) return "";
  // Upper case joins ß with ss, and the dotless i with i.
  const folded = text.normalize("NFKD").toUpperCase().replaceAll("I\u0307", "I");
  const words = folded.replace(/\p{Default_Ignorable_Code_Point}/gu, "").match(/[\p{L}\p{M}\p{N}]+/gu);
  // A word can be an emoji alone.
  return words?.join(" ") ?? folded.replace(/[\s\p{Default_Ignorable_Code_Point}]/gu, "");
}

/** Returns the `plainWords` forms of a word list. The setting can have another type if a connector has declared it. */
export function wordsIn(setting: unknown): Set<string> {
  const words = Array.isArray(setting) ? setting.filter((word) => typeof word === "string") : [];
  return new Set(words.map(plainWords).filter((word) => word !== ""));
}

export function checkWords({ optOutWords = [], optInWords = [] }: Partial<AccountRequest>): void {
  if ([...optOutWords, ...optInWords].some((word) => plainWords(word) === ""))
    throw invalidArgument("optOutWords or optInWords has a word that is blank or too long. Remove it");
  const both = optInWords.find((word) => optOutWords.map(plainWords).includes(plainWords(word)));
  if (both !== undefined)
    throw invalidArgument(`${JSON.stringify(both)} is in optOutWords and in optInWords. Remove it from one`);
}
