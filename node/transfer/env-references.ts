/**
 * References to other variables in a `.env` file, such as `$HOST` and `${PORT:-80}`. dotenv-expand is not used, because
 * it runs `$(…)` as a command.
 */

/** What decoding one value can see and report. */
export interface Scope {
  /** Returns a variable of the file. The environment is never read, because it is that of another machine. */
  get(name: string): string | undefined;
  /** Records that a reference stays as it is written, and returns it. */
  keep(reference: string): string;
  /** @param reason - completes "the value of NAME …" */
  fail(reason: string): never;
}

/** Each pattern matches an escaped dollar sign, a name without braces, or the start of an expression or a command. */
const TOKENS = {
  compose: /(\$\$)|\$([A-Za-z_]\w*)|\$[{(]/g,
  dotenv: /(\\\$)|\$([A-Za-z_]\w*)|\$[{(]/g,
} as const;
const EXPRESSION = /^\$\{([\w.]+)(?:(:?)([-+?])([^]*))?\}$/;
export const NESTING_MAX = 32;
export const TOO_DEEP = `has references that are nested more than ${NESTING_MAX} levels deep. Write the value itself`;

export function interpolate(text: string, syntax: keyof typeof TOKENS, scope: Scope, depth = 0): string {
  if (depth > NESTING_MAX) scope.fail(TOO_DEEP);
  const evaluate = (reference: string): string | undefined => {
    const [, name, colon, operator, word = ""] = EXPRESSION.exec(reference) ?? [];
    if (name === undefined) return undefined;
    const value = scope.get(name);
    // dotenv-expand treats an empty variable as a missing one, with or without the colon.
    const isSet = value !== undefined && (value !== "" || (colon === "" && syntax === "compose"));
    if (operator === "-") return isSet ? value : interpolate(word, syntax, scope, depth + 1);
    if (operator === "+") return isSet ? interpolate(word, syntax, scope, depth + 1) : "";
    if (operator === "?" && !isSet) scope.fail(`requires ${name}, which has no value. Set it on an earlier line`);
    return value;
  };
  const tokens = new RegExp(TOKENS[syntax]);
  let result = "";
  let copied = 0;
  for (let token = tokens.exec(text); token !== null; token = tokens.exec(text)) {
    const [start, escaped, name] = token;
    if (start === "${") tokens.lastIndex = endOfBraces(text, tokens.lastIndex);
    const reference = text.slice(token.index, tokens.lastIndex);
    const value = escaped !== undefined ? "$" : name === undefined ? evaluate(reference) : scope.get(name);
    result += text.slice(copied, token.index) + (value ?? scope.keep(reference));
    copied = tokens.lastIndex;
  }
  return result + text.slice(copied);
}

/** Returns the position after the brace that closes an open one, or the end of the text. */
function endOfBraces(text: string, from: number): number {
  let at = from;
  let open = 1;
  for (; at < text.length && open > 0; at += 1) open += Number(text[at] === "{") - Number(text[at] === "}");
  return at;
}
