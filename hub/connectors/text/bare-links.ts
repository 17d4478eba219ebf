import MarkdownIt from "markdown-it";
import type { Range } from "./styled.ts";

export interface BareLink extends Range {
  readonly url: string;
}

const { linkify } = new MarkdownIt();
linkify.add("www.", {
  validate: (text, at) => Math.max(0, linkify.testSchemaAt(`//${text.slice(at - 4)}`, "https:", 0) - 6),
});

/** The library's own search needs a space or punctuation before a link, which Chinese and Japanese do not write. */
const START = /https?:(?=\/\/)|(?<![a-z\d.@/-])www\./gi;
/** Matches a host without its last label. The library rejects underscores, which the names of some buckets have. */
const HOST_START = /(?:\/\/|www\.)(?:[\w-]{1,63}\.){1,16}(?=[a-z\d])/gi;
/** A colon or an asterisk at the end belongs to the sentence. */
const TRAILING = /(?<![:*])[:*]+$/;

/**
 * Finds the web addresses that a text spells out. The widget, the console and the channels share this rule. markdown-it's
 * linkify decides where an address ends.
 */
export function bareLinksIn(text: string): BareLink[] {
  const links: BareLink[] = [];
  const searched = text.replace(HOST_START, (host) => host.replaceAll("_", "x"));
  for (const { index: start, 0: prefix } of text.matchAll(START)) {
    if (start < (links.at(-1)?.end ?? 0)) continue;
    const length = linkify.testSchemaAt(searched, prefix, start + prefix.length);
    if (length === 0) continue;
    const written = text.slice(start, start + prefix.length + length).replace(TRAILING, "");
    links.push({ start, end: start + written.length, url: prefix.endsWith(":") ? written : `https://${written}` });
  }
  return links;
}
