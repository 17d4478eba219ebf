import { type Fields, fieldsOf, isFields, listOf, textOf } from "./draft.ts";

/** Corrects the invalid JSON that versions of Telegram Desktop have written. Valid JSON keeps its values. */
export function telegramRepair(): (line: string) => string {
  let isInGift = false;
  return (line) => {
    // The text of a gift had the same key as the empty text of its message, which would replace it.
    const keyed = isInGift ? line.replace(/^(\s*)"text":/, '$1"gift_text":') : line;
    isInGift = /^\s*"is_anonymous": \w+,\s*$/.test(line);
    return keyed
      .replace(/\\(?:\\|x([\da-f]{2}))/gi, (all, code?: string) => (code === undefined ? all : `\\u00${code}`))
      .replace(/^(\s*"document_id": )([a-z_]+\/[^"\r\n]*?|\([^"\r\n]*\))(?=,?\s*$)/, '$1"$2"');
  };
}

/** Returns the text of a string, a list of formatted parts or a rich text. */
export function inlineText(value: unknown): string {
  if (Array.isArray(value)) return value.map(inlineText).join("");
  return isFields(value) ? inlineText(value["text"] ?? value["source"]) : (textOf(value) ?? "");
}

const INLINE = ["title", "question", "text", "formula", "description", "credit"];
const NESTED = ["block", "blocks", "items", "answers", "rows", "articles", "buttons", "caption"];
const BOXES: Readonly<Record<string, string>> = { checked: "[x] ", unchecked: "[ ] " };

/** Returns the text of a rich message, a poll or a checklist, with each block on a line of its own. */
export function blockText(value: unknown): string {
  if (Array.isArray(value)) return lines(value.map(blockText));
  const block: Fields = fieldsOf(value);
  if ("cells" in block) return listOf(block["cells"]).map(inlineText).join(" | ");
  const text = lines([
    ...INLINE.map((field) => inlineText(block[field])),
    ...NESTED.map((field) => blockText(block[field] ?? [])),
  ]);
  const state = textOf(block["task_state"]) ?? "";
  return (Object.hasOwn(BOXES, state) ? (BOXES[state] ?? "") : "") + text;
}

const lines = (texts: readonly string[]): string => texts.filter((text) => text !== "").join("\n");
