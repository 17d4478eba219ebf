import { type Fields, present } from "../content.ts";
import { webUrlOf } from "../text/links.ts";
import { parseMarkdown } from "../text/markdown.ts";
import { remembered } from "../text/remembered.ts";
import { type Room, split } from "../text/split.ts";
import { plainText, type Span, type Style, type Styled, unstyled } from "../text/styled.ts";

export const TEXT_LENGTH = 4096;
export const CAPTION_LENGTH = 1024;
/** Telegram silently ignores further entities, and with them the targets of links. */
const MOST_ENTITIES = 100;
/** Telegram rejects entities of more than about 9,500 bytes in all. This leaves room for all but their URLs. */
const MOST_URL_BYTES = 6000;

const TYPES: Readonly<Record<Style, string>> = {
  bold: "bold",
  italic: "italic",
  strike: "strikethrough",
  code: "code",
  block: "pre",
  quote: "blockquote",
  link: "text_link",
};

/** The text of one message on Telegram. */
export interface Text {
  readonly text: string;
  readonly entities?: readonly Fields[] | undefined;
  /** The plain text to send if Telegram rejects the entities. */
  readonly plain: string;
}

const isEntity = ({ style, url }: Span): boolean => style !== "link" || url !== undefined;

/** Telegram divides bold, italic and struck text wherever another entity starts or ends, and counts each piece. */
function areWithinLimits(spans: readonly Span[]): boolean {
  if (spans.length > MOST_ENTITIES) return false;
  const edges = new Set<number>();
  for (const { start, end } of spans) edges.add(start).add(end);
  const ranks = new Map(Array.from(Int32Array.from(edges).sort(), (at, rank) => [at, rank]));
  const divisions = spans
    .filter(({ style }) => style === "bold" || style === "italic" || style === "strike")
    .reduce((sum, { start, end }) => sum + (ranks.get(end) ?? 0) - (ranks.get(start) ?? 0) - 1, 0);
  const bytes = spans.reduce((sum, { url = "" }) => sum + url.length, 0);
  return spans.length + divisions <= MOST_ENTITIES && bytes <= MOST_URL_BYTES;
}

/** A piece must also fit without its entities, so that the number of parts does not depend on Telegram's response. */
const ROOM: Room = {
  limit: TEXT_LENGTH,
  size: (piece) => (areWithinLimits(piece.spans.filter(isEntity)) ? plainText(piece).length : Infinity),
};

function textOf(piece: Styled, spans = piece.spans.filter(isEntity)): Text {
  const entities = spans.map(({ style, start, end, url, language }) =>
    present({ type: TYPES[style], offset: start, length: end - start, url, language }),
  );
  return { text: piece.text, entities: entities.length > 0 ? entities : undefined, plain: plainText(piece) };
}

/**
 * Formats a text as one message. If it has too many entities, links take priority. Too many links are written as text.
 */
function undivided(markdown: string): Text {
  const linked = parseMarkdown(markdown, webUrlOf);
  if (areWithinLimits(linked.spans.filter(isEntity))) return textOf(linked);
  const linksIn = ({ spans }: Styled): Span[] => spans.filter(({ url }) => url !== undefined);
  const whole = areWithinLimits(linksIn(linked)) ? linked : parseMarkdown(markdown);
  const kept = new Set(linksIn(whole));
  for (const span of whole.spans.filter(({ style }) => style !== "link").slice(0, MOST_ENTITIES))
    if (areWithinLimits([...kept, span])) kept.add(span);
  const spans = whole.spans.filter((span) => kept.has(span));
  return textOf(whole, spans);
}

/** Returns the messages that show a text. Without `splits` there is one, which may be too long. */
export const textsOf = remembered((text: string, isMarkdown: boolean, splits: boolean): readonly Text[] => {
  if (!splits) return [isMarkdown ? undivided(text) : { text, plain: text }];
  return split(isMarkdown ? parseMarkdown(text, webUrlOf) : unstyled(text), ROOM).map((piece) => textOf(piece));
});
