/** JSON as text. It never goes through numbers or objects, which would round long integers and drop names that occur twice. */
import { parseJson } from "../../../text/json-text.ts";

const TOKEN = /"[^"\\]*(?:\\.[^"\\]*)*"|[{}[\],:]|[^\s"{}[\],:]+|\s+/g;
/** Without a limit, the spaces would grow with the square of the text. */
const INDENTS_MAX = 32;

/** A sentence with line and column; undefined for JSON. */
export function jsonMistake(text: string): string | undefined {
  try {
    parseJson(text, "The value", "CONCORD_INVALID_ARGUMENT");
    return undefined;
  } catch (error) {
    return `${(error as Error).message}.`;
  }
}

/** Changes nothing but the space between tokens. @param json - valid */
export function formatted(json: string): string {
  const tokens = (json.match(TOKEN) ?? []).filter((token) => token.trim() !== "");
  let depth = 0;
  const parts = tokens.map((token, at) => {
    const last = tokens[at - 1];
    const [opened, closes] = [last === "{" || last === "[", token === "}" || token === "]"];
    depth += Number(opened) - Number(closes);
    if (opened === closes && last !== ",") return last === ":" ? ` ${token}` : token;
    return `\n${"  ".repeat(Math.min(depth, INDENTS_MAX))}${token}`;
  });
  return parts.join("") + (json.endsWith("\n") ? "\n" : "");
}

export type TokenKind = "name" | "string" | "literal" | "plain";

/** @param line - of valid JSON, where no token goes on in the next line */
export function tokensOf(line: string): [kind: TokenKind, text: string][] {
  return (line.match(TOKEN) ?? []).map((token, at, all) => {
    if (!token.startsWith('"')) return [/^[\w-]/.test(token) ? "literal" : "plain", token];
    return [all.slice(at + 1, at + 3).find((next) => next.trim() !== "") === ":" ? "name" : "string", token];
  });
}
