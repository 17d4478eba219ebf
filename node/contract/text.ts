/** Text formatting shared by members, the command line and the console. It must not depend on Node.js. */

/** `a, b and c` */
export function listText(names: readonly string[]): string {
  return names.length < 2 ? names.join("") : `${names.slice(0, -1).join(", ")} and ${names.at(-1) ?? ""}`;
}

/** `1 key`, `2 keys` */
export function counted(count: number, noun: string): string {
  return `${count} ${noun}${count === 1 ? "" : "s"}`;
}

/** 16 hex digits, as `etcdctl` prints them; a negative id is shown as its two's complement. */
export function leaseText(id: bigint): string {
  return BigInt.asUintN(64, id).toString(16).padStart(16, "0");
}

/** @param text - a result of `leaseText` */
export function leaseOf(text: string): bigint {
  return BigInt.asIntN(64, BigInt(`0x${text}`));
}

/** Quotes a text that another user may have written, so that it stays on one line and cannot control a terminal. */
export function quotedText(text: string): string {
  const escape = (character: string): string => `\\u{${character.codePointAt(0)?.toString(16) ?? ""}}`;
  return JSON.stringify(text).replace(/[\p{C}\p{Zl}\p{Zp}]/gu, escape);
}

/** Quotes a text for a table only if it has characters that are not printable. */
export const oneLine = (text: string): string => (/[\p{C}\p{Zl}\p{Zp}]/u.test(text) ? quotedText(text) : text);

const HOUR_MS = 3_600_000;
const DAY_MS = 24 * HOUR_MS;

/** Formats a duration as `5 hours` or `12 days`, for sentences that should not change every minute. */
export function roughly(ms: number): string {
  const [count, unit] = ms < 2 * DAY_MS ? [Math.round(ms / HOUR_MS), "hour"] : [Math.round(ms / DAY_MS), "day"];
  return count <= 1 ? "an hour" : `${count} ${unit}s`;
}

/** Whether a prefix ends with a letter or a digit, so that it also selects longer names. */
export const endsInsideName = (prefix: string): boolean => /[\p{L}\p{M}\p{N}]$/u.test(prefix);
