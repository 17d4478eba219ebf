import { exactJson } from "./exact-json.ts";

/**
 * Applies a merge patch (RFC 7396) to a JSON text. Members do this for the store's `merge`, but a typed view needs the
 * result first, to validate it.
 */
export function mergedText(text: string, patch: object): string {
  return exactJson("The merged value", merged(JSON.parse(text, keepDigits), patch));
}

function merged(target: unknown, patch: unknown): unknown {
  if (!isObject(patch)) return patch;
  // A Map treats "__proto__" like any other name.
  const fields = new Map(isObject(target) ? Object.entries(target) : []);
  for (const [name, value] of Object.entries(patch)) {
    if (value === null) fields.delete(name);
    else fields.set(name, merged(fields.get(name), value));
  }
  return Object.fromEntries(fields);
}

/** Another program may have stored a 64-bit id in a field that the patch does not touch. */
function keepDigits(_name: string, value: unknown, { source = "" }: { readonly source?: string } = {}): unknown {
  return typeof value === "number" && !Number.isSafeInteger(value) && /^-?\d+$/.test(source) ? BigInt(source) : value;
}

function isObject(value: unknown): value is Readonly<Record<string, unknown>> {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}
