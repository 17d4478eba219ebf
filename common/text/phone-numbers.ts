// The ways in which people write phone numbers.

const SEPARATORS = /[\s\p{Pd}−./()[\]]/gu;
const DIGIT = /\p{Nd}/u;

/**
 * Converts a digit of any script to ASCII. Unicode stores the digits of every script in runs of ten, from zero to nine.
 */
function asciiDigit(digit: string): string {
  const point = digit.codePointAt(0) ?? 0;
  let offset = 0;
  while (DIGIT.test(String.fromCodePoint(point - offset - 1))) offset++;
  return String(offset % 10);
}

/** Removes invisible marks, and converts full-width characters and the digits of other scripts. */
export const toAscii = (given: string): string =>
  /^[!-~]*$/.test(given)
    ? given
    : given
        .replace(/\p{Cf}/gu, "")
        .replace(/[！-～]/g, (wide) => wide.normalize("NFKC"))
        .replace(/[^\P{Nd}0-9]/gu, asciiDigit)
        .trim();

/** Removes separators, and the "(0)" in "+44 (0)20 …", which is not dialed after a country code. */
export const withoutSeparators = (typed: string): string =>
  /^\+?\d*$/.test(typed) ? typed : typed.replace(/(?<=\d[\s\p{Pd}).]{0,3})\(\s?0\s?\)/u, "").replace(SEPARATORS, "");

/** Returns the digits of a number with its country code, or undefined if the result of `toAscii` is something else. */
export function digitsOf(typed: string): string | undefined {
  return /^[+(\d]/.test(typed) ? /^(?:\+|00)?([1-9]\d{6,14})$/.exec(withoutSeparators(typed))?.[1] : undefined;
}

/** Mobile numbers in Mexico, Argentina and Brazil have an optional digit. Each entry is a pattern and that digit. */
const OPTIONAL_DIGITS = [
  [/^(52)(1?)(\d{10})$/, "1"],
  [/^(54)(9?)(\d{10})$/, "9"],
  [/^(55\d\d)(9?)([6-9]\d{7})$/, "9"],
] as const;

/** Adds or removes a number's optional digit. Returns undefined if the number has no such variant. */
export function otherFormOf(digits: string): string | undefined {
  for (const [pattern, digit] of OPTIONAL_DIGITS) {
    const [, start, optional, end] = pattern.exec(digits) ?? [];
    if (start !== undefined) return `${start}${optional === "" ? digit : ""}${end}`;
  }
  return undefined;
}

/**
 * Returns all forms in which someone may have registered a number. Argentina's national form has 15 after an area code
 * of two to four digits.
 */
export function otherFormsOf(digits: string): string[] {
  if (!digits.startsWith("5")) return [];
  const national = /^549?(\d{10})$/.exec(digits)?.[1] ?? "";
  const areaLengths = national === "" ? [] : national.startsWith("11") ? [2] : [3, 4];
  const withFifteen = areaLengths.map((length) => `54${national.slice(0, length)}15${national.slice(length)}`);
  return [otherFormOf(digits) ?? [], withFifteen].flat();
}

/**
 * Returns whether two international numbers may be variants of the same number. Some countries insert digits after the
 * country or area code. If `other` ends with all of `one`, it has a second country code instead, and does not match.
 */
export const mayBeSameNumber = (one: string, other: string): boolean =>
  one === other ||
  otherFormOf(one) === other ||
  (!other.endsWith(one) && one.slice(0, 2) === other.slice(0, 2) && one.slice(-6) === other.slice(-6));
