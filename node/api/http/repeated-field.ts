import { isDeepStrictEqual } from "node:util";
import { JsonObject, type JsonValue, parseJson } from "../gateway/json.ts";

/**
 * Returns the path of a field that an object has twice with different values. `JSON.parse` keeps only the last one,
 * which could drop the condition of a transaction.
 *
 * @param names - how many field names the text has
 */
export function conflictingField(text: string, parsed: unknown, names: number): string | undefined {
  return countNames(parsed) === names ? undefined : findConflict(parseJson(text, Infinity), "");
}

function countNames(value: unknown): number {
  if (typeof value !== "object" || value === null) return 0;
  const parts = Object.values(value) as unknown[];
  return parts.reduce<number>((sum, part) => sum + countNames(part), Array.isArray(value) ? 0 : parts.length);
}

function findConflict(value: JsonValue, path: string): string | undefined {
  const items = Array.isArray(value) ? [...(value as readonly JsonValue[]).entries()] : [];
  const seen = new Map<string | number, JsonValue>();
  for (const [name, part] of value instanceof JsonObject ? value.members : items) {
    if (seen.has(name) && !isDeepStrictEqual(seen.get(name), part)) return `${path}/${name}`;
    seen.set(name, part);
    const conflict = findConflict(part, `${path}/${name}`);
    if (conflict !== undefined) return conflict;
  }
  return undefined;
}
