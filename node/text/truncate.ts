const ELLIPSIS = "…";
const ELLIPSIS_BYTES = 3;
/** Of a UTF-16 unit. */
const BYTES_MAX = 3;

/**
 * The beginning of a text in at most `bytesMax` bytes of UTF-8, and always whole characters; an ellipsis stands for the rest.
 * Kubernetes counts bytes where people see characters, and refuses what is longer.
 */
export function truncateText(text: string, bytesMax: number): string {
  if (text.length * BYTES_MAX <= bytesMax) return text;
  let bytes = 0;
  let end = 0;
  for (const character of text) {
    bytes += bytesOf(character.codePointAt(0) ?? 0);
    if (bytes > bytesMax) return `${text.slice(0, end)}${ELLIPSIS}`;
    if (bytes <= bytesMax - ELLIPSIS_BYTES) end += character.length;
  }
  return text;
}

const bytesOf = (codePoint: number): number =>
  codePoint < 0x80 ? 1 : codePoint < 0x800 ? 2 : codePoint < 0x1_0000 ? 3 : 4;
