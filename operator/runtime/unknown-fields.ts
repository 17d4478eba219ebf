/** Lets an operator that was upgraded without its CRDs write a status. Resources work without their newer fields. */
import { isDeepStrictEqual } from "node:util";
import { ApiError, isUnknownField } from "./api-error.ts";

/** Calls `write` again without each field that the API server names as unknown, until it accepts the rest. */
export async function writeKnownFields<T>(status: object, write: (status: object) => Promise<T>): Promise<T> {
  try {
    return await write(status);
  } catch (error) {
    if (!(error instanceof ApiError) || !isUnknownField(error)) throw error;
    // A path names an item of a list in brackets, and the other items lack the field too.
    const paths = error.message.replaceAll(/\[.*?]/g, "").match(/(?<=\.status\.)[\w.]+(?=: field not declared)/g) ?? [];
    const known = without(status, paths) as object;
    if (isDeepStrictEqual(known, status)) throw error;
    return writeKnownFields(known, write);
  }
}

function without(value: unknown, paths: readonly string[], prefix = ""): unknown {
  if (Array.isArray(value)) return value.map((item) => without(item, paths, prefix));
  if (typeof value !== "object" || value === null) return value;
  const kept = Object.entries(value).filter(([name]) => !paths.includes(prefix + name));
  return Object.fromEntries(kept.map(([name, field]) => [name, without(field, paths, `${prefix}${name}.`)]));
}
