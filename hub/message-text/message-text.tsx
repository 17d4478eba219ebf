import MarkdownIt, { type Token } from "markdown-it";
import { type ComponentChildren, h, type VNode } from "preact";
import { useMemo } from "preact/hooks";
import { bareLinksIn } from "../connectors/text/bare-links.ts";
import { addInlineRules } from "../connectors/text/inline-rules.ts";

// Renders Markdown by building elements from the parser's tokens, so that no string is ever parsed as HTML.

export interface TextOptions {
  /** Applied to every piece of text that is shown, for example to make control characters visible. */
  readonly escape?: (text: string) => string;
  /** Whether a target such as `/cart` is a link. It has a meaning only on the shop's own site. */
  readonly hasRelativeLinks?: boolean;
}

// The rule for references would hide a line such as `[Note]: important`.
const markdown = new MarkdownIt().disable("reference").use(addInlineRules);
// The browser encodes a link's target.
markdown.normalizeLink = markdown.normalizeLinkText = (url) => url;

/** Renders only its label unless the target is a page, a mail address or a phone number. */
export function Link(props: { url: string; children: ComponentChildren } & TextOptions): VNode {
  const { url, children, escape = String, hasRelativeLinks = false } = props;
  const isAllowed = /^(https?:\/\/|mailto:|tel:)/i.test(url) || (hasRelativeLinks && url.startsWith("/"));
  if (!isAllowed) return <span>{children}</span>;
  return <a href={url} title={escape(url)} target="_blank" rel="noreferrer" children={children} />;
}

function withLinks(text: string, { escape = String }: TextOptions): ComponentChildren[] {
  const links = bareLinksIn(text);
  const nodes = links.flatMap(({ start, end, url }, at) => [
    escape(text.slice(links[at - 1]?.end, start)),
    <Link url={url} escape={escape} children={<bdi dir="ltr">{escape(text.slice(start, end))}</bdi>} />,
  ]);
  return [...nodes, escape(text.slice(links.at(-1)?.end))];
}

/** Takes tokens up to the end of the current element. */
function nodesOf(tokens: Iterator<Token, undefined>, options: TextOptions, isInLink = false): ComponentChildren[] {
  const { escape = String } = options;
  const nodes: ComponentChildren[] = [];
  for (let token; (token = tokens.next().value) !== undefined && token.nesting >= 0;) {
    const { type, tag, content, level } = token;
    const url = String(token.attrGet("href") ?? token.attrGet("src") ?? "");
    const children = token.nesting > 0 ? tokens : (token.children ?? []).values();
    const inner = nodesOf(children, options, isInLink || tag === "a" || tag === "img");
    // A picture becomes a link, because loading it would send its URL, and any data in that, to a third party.
    if (tag === "a" || (tag === "img" && !isInLink))
      nodes.push(<Link {...options} url={url} children={inner.length > 0 ? inner : escape(url)} />);
    else if (tag === "img" || type === "inline" || token.hidden) nodes.push(inner);
    else if (tag === "code") nodes.push(h(token.block ? "pre" : "code", { dir: "ltr" }, escape(content.trimEnd())));
    else if (tag === "") nodes.push(isInLink ? escape(content) : withLinks(content, options));
    // A heading of an answer does not belong in the outline of the page.
    else if (/^h\d/.test(tag)) nodes.push(<p dir="auto" children={<strong>{inner}</strong>} />);
    else {
      const dir = token.block && level === 0 ? "auto" : undefined;
      const start = tag === "ol" ? (token.attrGet("start") ?? 1) : undefined;
      nodes.push(h(tag, { dir, start, tabIndex: tag === "table" ? 0 : undefined }, inner));
    }
  }
  return nodes;
}

/** Thousands of nested elements would overflow the stack. */
const isTooDeep = ({ level, children }: Token): boolean => level > 20 || children?.some(isTooDeep) === true;

/** Renders the text of a message with its links, and as Markdown if that is its format. It needs `message-text.css`. */
export function MessageText(props: { text: string; format?: string | undefined } & TextOptions): VNode {
  const { text, format, ...options } = props;
  const nodes = useMemo(() => {
    const tokens = format === "markdown" ? markdown.parse(text, {}) : undefined;
    if (tokens?.some(isTooDeep) === false) return nodesOf(tokens.values(), options);
    return <p dir="auto" class="plain" children={withLinks(text, options)} />;
  }, [text, format]);
  return <div class="message-text">{nodes}</div>;
}

const wordsOf = ({ children, content, block, tag }: Token): string =>
  (children?.map(wordsOf).join("") ?? content) + (block || tag === "br" ? " " : "");

/** Returns the words of a Markdown text in one line and without markup, for a preview. */
export const withoutMarkdown = (text: string): string =>
  markdown.parse(text, {}).map(wordsOf).join("").replace(/\s+/g, " ").trim();
