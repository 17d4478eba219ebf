import { fieldsOf, listOf, textOf } from "./draft.ts";

// ChatGPT writes sources, names and widgets as U+E200, a kind, arguments that each follow U+E202, and U+E201.

/** The last alternative is a character that only brackets cited text, or the rest of a mark that was cut off. */
const MARK = /( ?)(\ue200[^\ue200\ue201]*(?:\ue201|$)|【\d+(?::\d+)?†[^【】]{0,200}】|[\ue200-\ue206])/g;

/** Returns what ChatGPT shows for a mark that the export does not explain. */
function labelOf(mark: string): string {
  const [kind = "", first = "", second = ""] = mark.replace(/[\ue200\ue201]/g, "").split("\ue202");
  if (/entity$|^product$/.test(kind) && first.startsWith("[")) {
    try {
      return textOf(listOf(JSON.parse(first))[1]) ?? "";
    } catch {
      return "";
    }
  }
  if (!/^(entity|url|link|link_title|video|navlist)$/.test(kind) || /^(turn\d|\{)/.test(first)) return "";
  return /^https?:/.test(second) ? `[${first}](${second})` : first;
}

/** Replaces the marks in an answer with the names and Markdown links that they stand for. */
export function withoutMarks(text: string, metadata: unknown): string {
  const { content_references: references, citations } = fieldsOf(metadata);
  const shown = new Map<unknown, string | undefined>();
  for (const { start_ix: start, end_ix: end, metadata: source } of listOf(citations).map(fieldsOf)) {
    const { title, url } = fieldsOf(source);
    if (typeof url === "string")
      shown.set(text.slice(Number(start), Number(end)), `([${textOf(title) ?? url}](${url}))`);
  }
  for (const { matched_text: mark, alt } of listOf(references).map(fieldsOf))
    shown.set(mark, textOf(alt) ?? shown.get(mark));
  return text.replace(MARK, (_, space: string, mark: string) => {
    const label = shown.get(mark)?.replace(/[\ue200-\ue206]/g, "") ?? labelOf(mark);
    return label === "" && mark.length > 1 ? "" : space + label;
  });
}
