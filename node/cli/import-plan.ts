/** Shows the steps of an import with their old and new values. */
import { toBase64 } from "../../common/base64.ts";
import { textOf } from "../../common/text/utf8.ts";
import { keyJson } from "../contract/rest-row.ts";
import { counted, quotedText } from "../contract/text.ts";
import { type Content, formatKey } from "../transfer/entry.ts";
import type { Step } from "../transfer/steps.ts";

/** A longer value is shown in part, beginning a little before its first difference. */
const SHOWN_LENGTH = 200;
const CONTEXT_LENGTH = 40;

export const stepLine = ({ action, key }: Step): string => `${action} ${formatKey(key)}`;
export const stepJson = ({ action, key }: Step): object => ({ action, ...keyJson(key) });

export function stepJsonWithValues(step: Step): object {
  const json = ({ value, contentType }: Content): object => ({
    value: toBase64(value),
    valueText: textOf(value),
    contentType,
  });
  return {
    ...stepJson(step),
    ...(step.action !== "delete" && json(step)),
    previous: step.previous && json(step.previous),
  };
}

/** Values are quoted and escaped, so that spaces and line ends show, and no value can control the terminal. */
export function stepLinesWithValues(step: Step): string[] {
  const sides = [step.previous, step.action === "delete" ? undefined : step];
  const texts = sides.map((side) => side && textOf(side.value));
  const [before = "", after = ""] = texts;
  let same = 0;
  while (same < before.length && before[same] === after[same]) same += 1;
  const from = same < SHOWN_LENGTH - CONTEXT_LENGTH || before === after ? 0 : same - CONTEXT_LENGTH;
  const showsType = step.action !== "delete" && step.contentType !== step.previous?.contentType;
  const lines = sides.flatMap((side, at) => {
    if (side === undefined) return [];
    const type = showsType
      ? ` (${side.contentType === undefined ? "no content type" : quotedText(side.contentType)})`
      : "";
    return `  ${at === 0 ? "-" : "+"} ${excerpt(texts[at], from, side.value.length)}${type}`;
  });
  return [stepLine(step), ...lines];
}

function excerpt(text: string | undefined, from: number, bytes: number): string {
  if (text === undefined) return `binary, ${counted(bytes, "byte")}`;
  if (text.length <= SHOWN_LENGTH) return quotedText(text);
  const to = from + SHOWN_LENGTH;
  return `${from > 0 ? "…" : ""}${quotedText(text.slice(from, to))}${to < text.length ? "…" : ""}, ${counted(bytes, "byte")}`;
}
