import type { Caller } from "../../contract/access.ts";
import { compareBytes, startsWith } from "../text/bytes.ts";
import { allows, rangeOf } from "./rights.ts";

/** The widest prefixes within `prefix` whose keys the caller may all read, in order. None of them contains another. */
export function readablePrefixes(caller: Caller, prefix: Uint8Array): Uint8Array[] {
  const candidates = [prefix, ...caller.permissions.map((permission) => rangeOf(permission).key)];
  const widest: Uint8Array[] = [];
  for (const each of candidates.filter((candidate) => startsWith(candidate, prefix)).sort(compareBytes)) {
    const last = widest.at(-1);
    if ((last === undefined || !startsWith(each, last)) && allows(caller, "read", { prefix: each })) widest.push(each);
  }
  return widest;
}
