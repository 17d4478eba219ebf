import { isUtf8 } from "node:buffer";
import type { Permission } from "../contract/access.ts";
import type { KeyRange } from "../contract/operations.ts";
import { prefixRange } from "./store/prefix-range.ts";

export type PermittedKeys = Omit<Permission, "verbs">;

/** Converts a range to its canonical form in a permission: a prefix and text wherever possible. */
export function permittedKeys({ key, rangeEnd }: KeyRange): PermittedKeys {
  if (rangeEnd.length === 0) return field("key", key);
  const prefix = [new Uint8Array(0), key].find((each) => {
    const range = prefixRange(each);
    return Buffer.compare(range.key, key) === 0 && Buffer.compare(range.rangeEnd, rangeEnd) === 0;
  });
  if (prefix !== undefined) return { ...field("key", prefix), prefix: true };
  return { ...field("key", key), ...field("rangeEnd", rangeEnd) };
}

function field(name: "key" | "rangeEnd", bytes: Uint8Array): PermittedKeys {
  const buffer = Buffer.from(bytes);
  return isUtf8(buffer) ? { [`${name}Text`]: buffer.toString("utf8") } : { [name]: buffer.toString("base64") };
}
