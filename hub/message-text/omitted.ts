// The build substitutes these stubs for large dependencies of markdown-it, which saves 30 KB in each bundle.

const NAMES = "amp lt gt quot apos nbsp euro pound copy reg trade ndash mdash hellip times deg".split(" ");
const CHARACTERS = "&<>\"'\u00a0€£©®™–—…×°";

/** Decodes the common entities. The others stay as they were written. */
export const decodeHTMLStrict = (entity: string): string => CHARACTERS[NAMES.indexOf(entity.slice(1, -1))] ?? entity;

// Only `normalizeLink` and `normalizeLinkText` use mdurl and punycode.js, and `message-text.tsx` replaces both.
export const [decode, encode, format, parse]: undefined[] = [];
export default undefined;

// uc.micro spells out Unicode's categories, which browsers know. linkify-it joins the first four into patterns without
// the flag `u`, so these list their characters up to U+FFFF.
const CODE_UNITS = new TextDecoder("utf-16").decode(Uint16Array.from({ length: 0x10000 }, (_, at) => at));
const listed = (category: RegExp): RegExp =>
  new RegExp(
    `[${CODE_UNITS.match(category)
      ?.join("")
      .replace(/[\\\]-]/g, "\\$&")}]`,
  );
export const Any: RegExp = /[^\ud800-\udfff]|[\ud800-\udbff][\udc00-\udfff]/;
export const [Cc, P, Z]: RegExp[] = [/\p{Cc}/gu, /\p{P}/gu, /\p{Z}/gu].map(listed);
export const S: RegExp = /\p{S}/u;
