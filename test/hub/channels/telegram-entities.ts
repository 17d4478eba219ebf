// Telegram's rules for entities and link buttons, from the Bot API's documentation and TDLib's source. They are stricter
// than Telegram in one way: where it would silently drop an entity, they report an error.

export interface Entity {
  readonly type: string;
  readonly offset: number;
  readonly length: number;
  readonly url?: string;
}

const SPLITTABLE = ["bold", "italic", "underline", "strikethrough", "spoiler"];
const isCode = ({ type }: Entity): boolean => type === "code" || type === "pre";
const isQuote = ({ type }: Entity): boolean => type.endsWith("blockquote");
const endOf = ({ offset, length }: Entity): number => offset + length;

/** Returns whether Telegram accepts a URL for a link or a button. */
export function isTelegramUrl(url = ""): boolean {
  const { protocol = "", hostname = "", port = "" } = URL.parse(url) ?? {};
  return protocol === "tg:" || (/^https?:$/.test(protocol) && /.\.|^\[/.test(hostname) && port !== "0");
}

function mayContain(outer: Entity, inner: Entity): boolean {
  if (outer.type === inner.type || isCode(outer)) return false;
  if (isCode(inner)) return isQuote(outer);
  return [outer, inner].some(({ type }) => SPLITTABLE.includes(type)) || (isQuote(outer) && !isQuote(inner));
}

function areCompatible(a: Entity, b: Entity): boolean {
  const holds = (outer: Entity, inner: Entity): boolean =>
    outer.offset <= inner.offset && endOf(inner) <= endOf(outer) && mayContain(outer, inner);
  return endOf(a) <= b.offset || endOf(b) <= a.offset || holds(a, b) || holds(b, a);
}

/**
 * Returns the description of Telegram's error for the entities of a text or a caption, if it has one.
 *
 * @param given - a list, or its JSON as in a form
 */
export function entityProblemOf(text: string, given: unknown = []): string | undefined {
  const entities = (typeof given === "string" ? JSON.parse(given) : given) as readonly Entity[];
  const bytes = entities.reduce((sum, { url = "" }) => sum + 16 + Buffer.byteLength(url), 0);
  if (entities.length > 100 || bytes > 9500) return "ENTITIES_TOO_LONG";
  for (const [at, entity] of entities.entries()) {
    const { type, offset, length, url } = entity;
    if (offset < 0 || length <= 0 || endOf(entity) > text.length) return "ENTITY_BOUNDS_INVALID";
    if ([offset, endOf(entity)].some((edge) => /[\udc00-\udfff]/.test(text[edge] ?? "")))
      return "entity begins in a middle of a UTF-16 symbol";
    if (type === "text_link" && !isTelegramUrl(url)) return `entity URL '${url}' is invalid: Wrong HTTP URL`;
    if (!entities.slice(0, at).every((other) => areCompatible(other, entity))) return "ENTITY_BOUNDS_INVALID";
  }
  return undefined;
}
