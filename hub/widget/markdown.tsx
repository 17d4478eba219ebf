import MarkdownIt, { type Token } from "markdown-it";
import { type ComponentChildren, h, type VNode } from "preact";
import { useMemo } from "preact/hooks";
import { addInlineRules } from "../connectors/text/inline-rules.ts";

// Renders Markdown by building elements from the parser's tokens, so that no string is ever parsed as HTML.

// The rule for references would hide a line such as `[Note]: important`.
const markdown = new MarkdownIt().disable("reference").use(addInlineRules);
const BARE_URL = /(https?:\/\/[\w\p{sc=Latin}.~:/?#@!$&'()+,;=%-]*[\w\p{sc=Latin}/=#%-])/u;

/** Renders only its label unless the target is a page, a mail address or a phone number. */
export function Link({ url, children }: { url: string; children: ComponentChildren }): VNode {
  if (!/^(https?:\/\/|mailto:|tel:|\/)/i.test(url)) return <span>{children}</span>;
  return <a href={url} title={url} target="_blank" rel="noreferrer" children={children} />;
}

const withLinks = (text: string): ComponentChildren[] =>
  text.split(BARE_URL).map((part, at) => (at % 2 === 0 ? part : <Link url={part}>{part}</Link>));

/** Takes tokens up to the end of the current element. */
function nodesOf(tokens: Iterator<Token, undefined>, isInLink = false): ComponentChildren[] {
  const nodes: ComponentChildren[] = [];
  for (let token; (token = tokens.next().value) !== undefined && token.nesting >= 0;) {
    const { type, tag, content, level } = token;
    const url = String(token.attrGet("href") ?? token.attrGet("src") ?? "");
    const inner = nodesOf(token.nesting > 0 ? tokens : (token.children ?? []).values(), isInLink || tag === "a");
    // A picture becomes a link, because loading it would send its URL, and any data in that, to a third party.
    if (tag === "a" || (tag === "img" && !isInLink))
      nodes.push(<Link url={url}>{inner.length > 0 ? inner : url}</Link>);
    else if (tag === "img" || type === "inline" || token.hidden) nodes.push(inner);
    else if (tag === "code") nodes.push(h(token.block ? "pre" : "code", { dir: "ltr" }, content.trimEnd()));
    else if (tag === "") nodes.push(isInLink ? content : withLinks(content));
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

export function Text({ text, isMarkdown }: { text: string; isMarkdown: boolean }): VNode {
  return useMemo(() => {
    const tokens = isMarkdown ? markdown.parse(text, {}) : [];
    if (isMarkdown && !tokens.some(isTooDeep)) return <>{nodesOf(tokens.values())}</>;
    return <p dir="auto" class="plain" children={withLinks(text)} />;
  }, [text, isMarkdown]);
}
