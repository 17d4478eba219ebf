import { hash } from "node:crypto";

/** A shorter text has so few parts that it is simply prepared again for each. */
const SHORTEST = 4096;
/** The total length of the texts whose results are kept. */
const CAPACITY = 4 * 1024 * 1024;

/**
 * Keeps the latest results of a pure function of long texts. A connector is asked for each part of a message
 * separately, and would otherwise parse the whole text each time.
 */
export function remembered<Options extends unknown[], Result>(
  prepare: (text: string, ...options: Options) => Result,
): (text: string, ...options: Options) => Result {
  const results = new Map<string, { readonly result: Result; readonly length: number }>();
  let total = 0;
  return (text, ...options) => {
    if (text.length < SHORTEST) return prepare(text, ...options);
    const key = hash("sha256", JSON.stringify(options) + text, "base64");
    const entry = results.get(key) ?? { result: prepare(text, ...options), length: text.length };
    if (!results.delete(key)) total += entry.length;
    results.set(key, entry);
    for (const [oldest, { length }] of results) {
      if (total <= CAPACITY) break;
      results.delete(oldest);
      total -= length;
    }
    return entry.result;
  };
}
