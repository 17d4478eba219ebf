// The build substitutes these stubs for large dependencies of markdown-it, which saves 30 KB in each bundle.

const NAMES = "amp lt gt quot apos nbsp euro pound copy reg trade ndash mdash hellip times deg".split(" ");
const CHARACTERS = "&<>\"'\u00a0€£©®™–—…×°";

/** Decodes the common entities. The others stay as they were written. */
export const decodeHTMLStrict = (entity: string): string => CHARACTERS[NAMES.indexOf(entity.slice(1, -1))] ?? entity;

// Only `normalizeLink` and `normalizeLinkText` use mdurl and punycode.js, and `message-text.tsx` replaces both.
export const [decode, encode, format, parse]: undefined[] = [];
export default undefined;
