/** A shorter text has so few parts that it is simply prepared again for each. */
const SHORTEST = 4096;
/** The total length of the texts whose results are kept. */
const CAPACITY = 4 * 1024 * 1024;
/** One text has results for at most this many options, which can differ for each recipient. */
const VARIANTS = 8;
/** An erasure does not reach this cache, so a text must leave it soon. WhatsApp may take 6 seconds for each part. */
const UNUSED_MS = 10_000;

/**
 * Keeps the latest results of a pure function of long texts, for as long as they are in use. A connector is asked for
 * each part of a message separately, and would otherwise parse the whole text each time.
 */
export function remembered<Options extends unknown[], Result>(
  prepare: (text: string, ...options: Options) => Result,
): (text: string, ...options: Options) => Result {
  const entries = new Map<string, { readonly results: Map<string, Result>; readonly expiry: NodeJS.Timeout }>();
  let total = 0;
  const forget = (text: string): void => {
    clearTimeout(entries.get(text)?.expiry);
    if (entries.delete(text)) total -= text.length;
  };
  return (text, ...options) => {
    if (text.length < SHORTEST) return prepare(text, ...options);
    // The text itself is the key, because finding the same string again does not read it.
    const [results, variant] = [entries.get(text)?.results ?? new Map<string, Result>(), JSON.stringify(options)];
    const result = results.get(variant) ?? prepare(text, ...options);
    if (results.size === VARIANTS) results.clear();
    forget(text);
    entries.set(text, { results: results.set(variant, result), expiry: setTimeout(forget, UNUSED_MS, text).unref() });
    total += text.length;
    for (const oldest of entries.keys()) {
      if (total <= CAPACITY) break;
      forget(oldest);
    }
    return result;
  };
}
