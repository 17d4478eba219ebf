import type { parsePhoneNumberFromString } from "libphonenumber-js";
import { digitsOf, otherFormOf, toAscii, withoutSeparators } from "../../../common/text/phone-numbers.ts";
import { wordsIn } from "../../../common/text/words.ts";
import { headOf } from "../model/name-scope.ts";

// Turns names into one text of searchable words, and a query into a test of such texts.

/** These scripts have no spaces between words or between the parts of a name, so a word can begin anywhere. */
const UNSPACED = /[\p{scx=Han}\p{scx=Hira}\p{scx=Kana}\p{scx=Hang}\p{sc=Thai}\p{sc=Laoo}\p{sc=Khmr}\p{sc=Mymr}]/u;
/** Matches a channel prefix. It is searched only as a whole word, or "wa" would match everyone on WhatsApp. */
const PREFIX = /^[\w.-]+:/;
const NUMBER = /(?<= )\d{8,15}(?= |$)/g;
/** Fewer digits would fit the numbers of too many people. */
const NATIONAL_DIGITS_MIN = 3;
const ENDING_DIGITS = 6;

interface NumberData {
  /** The calling codes of all countries. */
  readonly codes: ReadonlySet<string>;
  readonly parse: typeof parsePhoneNumberFromString;
}

/** libphonenumber is large, so the first search for a number loads it. */
let numberData: Promise<NumberData> | undefined;

/**
 * Builds a person's search text: the words of the history's prefix between colons, then the other words of the names,
 * each after a space. A phone number with separators also counts as one word.
 */
export function searchTextOf(own: string, others: readonly (string | undefined)[], channel = ""): string {
  // The channel of a tenant's person has two parts.
  const prefix = PREFIX.test(own) ? channel || headOf(own) : "";
  const words = new Set([`:${wordsIn(prefix).join(":")}:`]);
  for (const given of [own, ...others]) {
    if (given === undefined) continue;
    const name = given.startsWith(prefix) ? given.slice(prefix.length) : given;
    for (const word of wordsIn(name)) words.add(word);
    // People type "obrien" for O'Brien.
    if (/['’]/.test(name)) for (const word of wordsIn(name.replace(/['’]/g, ""))) words.add(word);
    words.add(digitsOf(toAscii(name.slice(name.indexOf(":") + 1))) ?? "");
  }
  return [...words].join(" ");
}

/** The number of integers in a signature. */
export const SIGNATURE_LENGTH = 4;

/**
 * Returns a Bloom filter of 128 bits over the trigrams of the texts. A text can contain another only if its signature
 * has all of the other's bits. That rules out most people without reading their texts, which are scattered in memory.
 */
export function signatureOf(texts: readonly string[]): number[] {
  const signature = new Array<number>(SIGNATURE_LENGTH).fill(0);
  for (const text of texts)
    for (let at = 2; at < text.length; at++) {
      const run = (text.charCodeAt(at - 2) << 16) ^ (text.charCodeAt(at - 1) << 8) ^ text.charCodeAt(at);
      const bit = Math.imul(run, 0x9e3779b1) >>> 25;
      signature[bit >> 5] = (signature[bit >> 5] ?? 0) | (1 << (bit & 31));
    }
  return signature;
}

export interface Matcher {
  /** The signature of a matching text has all bits of one of these. */
  readonly signatures: readonly (readonly number[])[];
  readonly matches: (text: string) => boolean;
}

/** Returns a test for the results of `searchTextOf`. Every word of the query must begin a word of the text. */
export async function matcherFor(query: string): Promise<Matcher> {
  const signatures = [signatureOf(wordsIn(query))];
  const plain = toAscii(query.trim()).replace(/^tel:|^(https?:\/\/)?wa\.me\//i, "");
  const [, prefix = "", typed] = /^([^:]*:)?\s*([+(\d].*)$/s.exec(plain) ?? [];
  const number = withoutSeparators(typed ?? "");
  if (/^\+?0*[1-9]\d*$/.test(number)) {
    const hasPrefix = wordMatcherFor(prefix);
    const hasNumber = await numberMatcherFor(number);
    signatures.push(signatureOf([endingOf(number)]));
    // The digits may also be words of a name, as in `order-2027-01`.
    const hasWords = number.startsWith("+") ? () => false : wordMatcherFor(query);
    return { signatures, matches: (text) => (hasNumber(text) && hasPrefix(text)) || hasWords(text) };
  }
  return { signatures, matches: wordsIn(query).length === 0 ? () => query.trim() === "" : wordMatcherFor(query) };
}

function wordMatcherFor(query: string): (text: string) => boolean {
  const needles = [...new Set(wordsIn(query))].map((word) => ({
    start: UNSPACED.test(word.slice(0, 2)) ? word : ` ${word}`,
    whole: `:${word}:`,
  }));
  return (text) => needles.every(({ start, whole }) => text.includes(start) || text.includes(whole));
}

async function loadNumberData(): Promise<NumberData> {
  const { getCountries, getCountryCallingCode, parsePhoneNumberFromString: parse } = await import("libphonenumber-js");
  return { codes: new Set(getCountries().map((country) => getCountryCallingCode(country))), parse };
}

/** Returns the last digits of a number, which all of its forms have. */
const endingOf = (number: string): string => number.replace(/^(\+|00?)/, "").slice(-ENDING_DIGITS);

/** Matches the beginning of a number with or without its country code, and a whole number as its country dials it. */
async function numberMatcherFor(number: string): Promise<(text: string) => boolean> {
  const { codes, parse } = await (numberData ??= loadNumberData());
  const international = number.replace(/^(\+|00)/, "");
  // Most countries leave out a leading zero after their code, but Italy keeps it.
  const nationals = international === number ? [number.replace(/^0/, ""), number] : [];
  const dialled = new Map<string, readonly (string | undefined)[]>();
  const dialledIn = (code: string): readonly (string | undefined)[] => {
    const digits = parse(number, { defaultCallingCode: code })?.number.slice(1);
    // In North America, a foreign number begins with 011.
    return [digits, digits && otherFormOf(digits), /^011(\d+)$/.exec(number)?.[1]];
  };
  const fits = (word: string): boolean => {
    const code = [1, 2, 3].map((length) => word.slice(0, length)).find((each) => codes.has(each));
    if (code === undefined) return false;
    if (nationals.some((each) => each.length >= NATIONAL_DIGITS_MIN && word.startsWith(each, code.length))) return true;
    return dialled.getOrInsertComputed(code, dialledIn).includes(word);
  };
  const ending = endingOf(number);
  return (text) =>
    text.includes(ending) && (text.includes(` ${international}`) || (text.match(NUMBER) ?? []).some(fits));
}
