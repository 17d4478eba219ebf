/**
 * How many trailing digits to compare. Forms of one number differ only near the start, as in Brazil, Mexico and
 * Argentina.
 */
export const SAME_DIGITS = 8;
/** Matches a phone number in any usual spelling. */
export const PHONE_NUMBER = /\+?\d(?:[ ().-]{0,2}\d){6,20}/g;
/** A shorter address or text would also match parts of the channel's own words. */
const SHORTEST = 4;

/**
 * Removes a person's address and text from a channel's description of a problem. That description is shown on the
 * account and stored in other people's expired messages, where an erasure would not find it.
 */
export function anonymous(
  problem: string,
  { address = "", text = "" }: { readonly address?: string | undefined; readonly text?: string | undefined },
): string {
  const without = (whole: string, part: string, label: string): string =>
    part.length < SHORTEST ? whole : whole.replaceAll(part, label);
  const ending = (number: string): string => number.replace(/\D/g, "").slice(-SAME_DIGITS);
  const rest = without(problem, text, "[text]");
  const withoutNumber = rest.replace(PHONE_NUMBER, (found) =>
    ending(found) === ending(address) ? "[address]" : found,
  );
  return without(withoutNumber, address, "[address]");
}
