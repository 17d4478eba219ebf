/** How members, the command line and the console write the same things. It needs nothing of Node.js. */

/** `a, b and c` */
export function listText(names: readonly string[]): string {
  return names.length < 2 ? names.join("") : `${names.slice(0, -1).join(", ")} and ${names.at(-1) ?? ""}`;
}

/** 16 hex digits, as `etcdctl` prints them; a negative id is shown as its two's complement. */
export function leaseText(id: bigint): string {
  return BigInt.asUintN(64, id).toString(16).padStart(16, "0");
}

/** @param text - as `leaseText` made it. */
export function leaseOf(text: string): bigint {
  return BigInt.asIntN(64, BigInt(`0x${text}`));
}
