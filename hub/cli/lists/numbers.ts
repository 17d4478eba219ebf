import {
  type CountryCode,
  getCountries,
  getCountryCallingCode,
  isSupportedCountry,
  parsePhoneNumberFromString as parse,
} from "libphonenumber-js/max";
import { invalidArgument, usageError } from "../../../common/errors.ts";
import { toAscii, withoutSeparators } from "../../../common/text/phone-numbers.ts";
import { international, isMobile, national } from "../../delivery/send/number-readings.ts";

// Reads the phone numbers of a customer list. A number that could be someone else's is rejected, because
// spreadsheets damage numbers in ways that can leave the valid number of a stranger.

const SAMPLE_ROWS = 40;
const AS_TEXT = "Format the column as text, and enter the number again";

/** Throws if a spreadsheet has taken a cell for a quantity or a formula, and has lost its content. */
export function checkCell(cell: string): void {
  if (/^[+-]?\d+([.,]\d+)?E[+-]\d+$|^\+?\d[.,]\d+E\d+$/i.test(cell))
    throw invalidArgument(`is in scientific notation, so the spreadsheet has dropped digits. ${AS_TEXT}`);
  if (/^#(N\/A|NV|#+|[A-Z\d/]{3,8}[!?])$/.test(cell))
    throw invalidArgument("is an error of the spreadsheet. Correct the cell, and save the list again");
}

/**
 * Rejects a number that looks rounded. Spreadsheets round numbers of 12 or more digits, usually to 6, and save zeros.
 */
export function checkRounding(cell: string, fix: string): void {
  if (/^-?[1-9]\d{6,}0{5}$/.test(cell))
    throw invalidArgument(`ends in so many zeros that a spreadsheet has probably rounded it. ${fix}`);
}

const plainOf = (cell: string): string => withoutSeparators(toAscii(cell).replace(/^(tel|whatsapp):/i, ""));

/**
 * Guesses the calling codes of a list's countries, from its numbers with a plus sign and from the codes that make the
 * most rows valid. The guess is used only to reject ambiguous numbers.
 */
function likelyCodes(cells: readonly string[]): string[] {
  const step = Math.ceil(cells.length / SAMPLE_ROWS);
  const sample = cells.filter((_, at) => at % step === 0).map(plainOf);
  const all = [...new Set(getCountries().map((country) => getCountryCallingCode(country)))];
  const certain: string[] = [];
  const votes = sample.flatMap((plain) => {
    const [, mark, digits] = /^(\+|00|0)?(\d{7,15})$/.exec(plain) ?? [];
    if (digits === undefined) return [];
    const own = mark === "0" ? undefined : international(digits)?.countryCallingCode;
    if (mark === undefined || mark === "0")
      return all.filter((code) => code === own || [national(digits, code)].some((n) => n && isMobile(n)));
    if (own !== undefined) certain.push(own);
    return own ?? [];
  });
  const counts = Map.groupBy(votes, (code) => code);
  const most = Math.max(...Array.from(counts.values(), ({ length }) => length));
  return [...new Set([...certain, ...votes.filter((code) => counts.get(code)?.length === most)])];
}

/**
 * Returns a function that converts a cell to the form `+4915123456789`, or throws an error with the cause and the fix.
 *
 * @param cells - all numbers of the list
 */
export function numberReader(cells: readonly string[], given: string | undefined): (cell: string) => string {
  const country = given?.toUpperCase() as CountryCode | undefined;
  if (country !== undefined && !isSupportedCountry(country))
    throw usageError(`--country is "${given}", expected the two letters of a country, such as DE, GB or US`);
  let codes = country && [getCountryCallingCode(country)];
  const fix = `Write it with + and its country code${country === undefined ? ", or pass --country" : ""}`;

  function withoutMark(digits: string): string {
    const abroad = international(digits);
    // Landline lengths vary so much in some countries that most long numbers would match, so those matches are ignored.
    const rivals = (codes ??= likelyCodes(cells))
      .flatMap((code) => national(digits, code) ?? [])
      .filter((n) => !abroad || isMobile(n) || (digits.length < 12 && !digits.startsWith(n.countryCallingCode)));
    const home = rivals.find(({ number }) => number !== abroad?.number);
    if (abroad !== undefined && home === undefined) return `+${digits}`;
    if (abroad !== undefined) throw invalidArgument(`can be ${abroad.number} or ${home?.number}. ${fix}`);
    if (home === undefined || country === undefined) throw invalidArgument(`has no valid country code. ${fix}`);
    if (home.format("NATIONAL", { nationalPrefix: false }).replace(/\D/g, "") === `0${digits}`)
      throw invalidArgument(`has probably lost its leading zero. If it is ${home.number}, write that. ${AS_TEXT}`);
    return home.number;
  }

  return (cell) => {
    checkRounding(cell, "If it is right, write it with a plus sign");
    // A spreadsheet evaluates +49-151-234 and +49151/234 as formulas.
    if (/^-\d+$|^0[.,]\d+$|^\+?\d{7,}[.,]0+$/.test(cell))
      throw invalidArgument(`is a negative or decimal number, as a spreadsheet writes it. ${AS_TEXT}`);
    const [, mark = "", digits] = /^(\+|00)?(\d{4,20})$/.exec(plainOf(cell)) ?? [];
    if (digits === undefined)
      throw invalidArgument("is not a phone number. Write one number, such as +49 151 23456789");
    if (mark === "" && !digits.startsWith("0")) return withoutMark(digits);
    if (mark === "" && country === undefined) throw invalidArgument(`has no country code. ${fix}`);
    const number = mark === "" ? parse(digits, country) : parse(`+${digits}`);
    if (number?.isValid() === true) return number.number;
    // With a plus sign, a plausible length is enough, because a number range can be newer than the library's data.
    const isPossible = mark === "+" && number?.number === `+${digits}` && number.isPossible();
    if (isPossible || (mark !== "" && international(digits) !== undefined)) return `+${digits}`;
    throw invalidArgument(`is not a valid number${mark === "" ? ` in ${country}` : ""}. Check its digits`);
  };
}
