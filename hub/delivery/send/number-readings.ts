import {
  getCountries,
  getCountryCallingCode,
  Metadata,
  parsePhoneNumberFromString as parse,
  type PhoneNumber,
} from "libphonenumber-js/max";
import { invalidArgument } from "../../../common/errors.ts";
import { otherFormOf } from "../../../common/text/phone-numbers.ts";

// Tells which phone numbers a row of digits without a plus sign can stand for.

export const isMobile = (number: PhoneNumber): boolean => number.getType()?.includes("MOBILE") === true;

/** Parses digits with a country code into a valid number. It accepts obsolete forms that WhatsApp still uses. */
export const international = (digits: string): PhoneNumber | undefined =>
  [digits, otherFormOf(digits)].map((form) => form && parse(`+${form}`)).find((n) => n && n.isValid()) || undefined;

/** Parses digits as a complete national number of the given country. Returns undefined if it is invalid. */
export function national(digits: string, code: string): PhoneNumber | undefined {
  const number = parse(`+${code}${digits}`);
  return number?.isValid() === true ? number : undefined;
}

/** The calling codes of the countries whose national numbers can have each length. */
const CODES = new Map<number, Set<string>>();
const plans = new Metadata();
for (const country of getCountries()) {
  plans.selectNumberingPlan(country);
  for (const length of plans.numberingPlan?.possibleLengths() ?? [])
    CODES.getOrInsertComputed(length, () => new Set()).add(getCountryCallingCode(country));
}

/** Throws unless the digits can get a plus sign without reaching a stranger. */
export function checkInternational(digits: string): void {
  const fix = "Write it with + and its country code";
  const abroad = international(digits);
  if (abroad !== undefined) {
    // Almost any number is a landline somewhere, so only mobile numbers count here.
    const rival = [...(CODES.get(digits.length) ?? [])]
      .flatMap((code) => national(digits, code) ?? [])
      .find((each) => isMobile(each) && each.number !== abroad.number);
    if (rival !== undefined) throw invalidArgument(`It can be +${digits} or ${rival.number}. ${fix}`);
  } else if (parse(`+${digits}`)?.isPossible() !== true) throw invalidArgument(`It has no valid country code. ${fix}`);
}
