/** A shorter text has so few parts that it is simply prepared again for each. */
const SHORTEST = 4096;
/** The total length of the texts whose results are kept. */
const CAPACITY = 4 * 1024 * 1024;
/** An erasure does not reach this cache, so a text must leave it soon. WhatsApp may take 6 seconds for each part. */
const UNUSED_MS = 10_000;

/**
 * Keeps the latest results of a pure function of long texts, for as long as they are in use. A connector is asked for
 * each part of a message separately, and would otherwise parse the whole text each time.
 */
export function remembered<Options extends unknown[], Result>(
  prepare: (text: string, ...options: Options) => Result,
): (text: string, ...options: Options) => Result {
  const entries = new Map<string, { readonly result: Result; readonly expiry: NodeJS.Timeout }>();
  let total = 0;
  const forget = (key: string): void => {
    clearTimeout(entries.get(key)?.expiry);
    if (entries.delete(key)) total -= key.length;
  };
  return (text, ...options) => {
    if (text.length < SHORTEST) return prepare(text, ...options);
    const key = JSON.stringify(options) + text;
    const result = entries.get(key)?.result ?? prepare(text, ...options);
    forget(key);
    entries.set(key, { result, expiry: setTimeout(forget, UNUSED_MS, key).unref() });
    total += key.length;
    for (const oldest of entries.keys()) {
      if (total <= CAPACITY) break;
      forget(oldest);
    }
    return result;
  };
}
