import { type Fields, fieldsOf, isFields, listOf, textOf } from "../content.ts";

// A rich message is a tree of blocks. These functions go by field and not by type, so they read new types too.

/** Returns the words of a `RichText`, which is a string, a list, or an object that formats another one. */
function inlineText(text: unknown): string {
  if (Array.isArray(text)) return text.map(inlineText).join("");
  if (!isFields(text)) return textOf(text) ?? "";
  return inlineText(text["text"] ?? text["alternative_text"] ?? text["expression"] ?? text["button"]);
}

const lines = (texts: readonly string[]): string => texts.filter((text) => text !== "").join("\n");

function itemText(item: Fields): string {
  const box = item["has_checkbox"] === true ? (item["is_checked"] === true ? "[x]" : "[ ]") : undefined;
  return [textOf(item["label"]), box, plainText(item)].filter(Boolean).join(" ");
}

/** Returns the words of a rich message or a block. Each block starts a line, and tabs separate the cells of a table. */
export function plainText(block: unknown): string {
  if (!isFields(block)) return inlineText(block);
  return lines([
    inlineText(block["summary"]),
    inlineText(block),
    ...listOf(block["items"]).map((item) => itemText(fieldsOf(item))),
    ...listOf(block["cells"]).map((row) => listOf(row).map(inlineText).join("\t")),
    ...listOf(block["buttons"]).map(inlineText),
    ...listOf(block["blocks"]).map(plainText),
    plainText(block["caption"]),
    inlineText(block["credit"]),
  ]);
}

/** Lists the blocks of a rich message at any depth, in reading order. */
export const blocksIn = (parent: unknown): Fields[] =>
  [...listOf(fieldsOf(parent)["items"]), ...listOf(fieldsOf(parent)["blocks"])].flatMap((block) => [
    fieldsOf(block),
    ...blocksIn(block),
  ]);
