// The build substitutes these stubs for modules that the widget imports but does not use, which saves 30 KB.

const NAMES = "amp lt gt quot apos nbsp euro pound copy reg trade ndash mdash hellip times deg".split(" ");
const CHARACTERS = "&<>\"'\u00a0€£©®™–—…×°";

/** Decodes the common entities for markdown-it. The others stay as they were written. */
export const decodeHTMLStrict = (entity: string): string => CHARACTERS[NAMES.indexOf(entity.slice(1, -1))] ?? entity;

/** markdown-it constructs this, but uses it only with the option `linkify`. */
export const LinkifyIt: ObjectConstructor = Object;

/** The widget runs no bot, so it never calls these functions of `client/receive.ts`. */
export const [receive, currentLease]: undefined[] = [];
