// The annotation lets a bundler drop the decoder if nothing uses it.
const decoder = /* @__PURE__ */ new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });

/** Returns undefined for bytes that are not UTF-8. A byte order mark is kept. */
export function textOf(bytes: Uint8Array): string | undefined {
  try {
    return decoder.decode(bytes);
  } catch {
    return undefined;
  }
}

/** Counts a text's bytes without `Buffer`, which browsers lack. */
export const utf8Length = (text: string): number => new TextEncoder().encode(text).length;
