import { invalidArgument } from "../../../../common/errors.ts";
import { toAscii, withoutSeparators } from "../../../../common/text/phone-numbers.ts";

/** Returns whether an address is a business-scoped user id, which stands for a person who hides their number. */
export const isUserId = (address: string): boolean => /^[A-Z]{2}\.(ENT\.)?[A-Za-z\d]{1,128}$/.test(address);

export const isGroup = (address: string): boolean => /^(\d[\d-]*@g\.us|[A-Za-z][\w+/-]{30,}={0,2})$/.test(address);

const LINK = /^(?:https?:\/\/)?(?:www\.)?(?:wa\.me\/|(?:api|web)\.whatsapp\.com\/send\/?\?phone=)([^/?&#]*)/i;
const SCHEME = /^(?:tel|whatsapp):\s*/i;

const noAddress = (cause: string) =>
  invalidArgument(`The WhatsApp address ${cause}. Use a number with its country code, such as +1 555 555 0101`);

const numberIn = (plain: string): string => (LINK.exec(plain)?.[1] ?? plain.replace(SCHEME, "")).replace(/^%2B/i, "+");

/** Returns whether a number starts with `+` or `00`, or is in a WhatsApp link, which always has a country code. */
export function isInternational(given: string): boolean {
  const plain = toAscii(given);
  return LINK.test(plain) || /^(\+|00)\d{7,15}$/.test(withoutSeparators(numberIn(plain)));
}

/** Returns the digits of a phone number, or the id of a user or group. It never guesses a missing or surplus digit. */
export function whatsappAddress(given: string): string {
  const plain = toAscii(given);
  // WhatsApp's own id of a person is usually the phone number, but may be longer.
  if (isUserId(plain) || isGroup(plain) || /^[1-9]\d{6,17}$/.test(plain)) return plain;

  const typed = numberIn(plain);
  const [, prefix, digits] = /^(\+|00)?(\d+)$/.exec(withoutSeparators(typed)) ?? [];
  if (digits === undefined) throw noAddress("is not a phone number, a user id or a group id");
  if (/^\d{7,}\.0+$/.test(typed)) throw noAddress("is a decimal number, as spreadsheets write it");
  const looksNational = /^(\(|\d{3}\D\d{3}\D\d{4}$)/.test(typed);
  if (digits.startsWith("0") || (prefix === undefined && looksNational)) throw noAddress("has no country code");
  if (digits.length < 7 || digits.length > 15)
    throw noAddress(`has ${digits.length} digits, but phone numbers have 7 to 15`);
  return digits;
}
