import type { TSchema } from "typebox";
import { printable } from "../../node/api/http/exchange.ts";
import { invalidArgument, type ConcordError } from "../../common/errors.ts";

/** A path placeholder for a name that is passed in the query, where proxies and `fetch` do not rewrite it. */
const NAME_IN_QUERY = "-";

export interface QuerySchema {
  readonly properties: Readonly<Record<string, TSchema>>;
  readonly required?: readonly string[] | undefined;
}

interface Parameters {
  /** The names of the path, such as `person`, wherever they were given. */
  readonly names: Readonly<Record<string, string>>;
  /** Converted to the types of the schema. The engine checks their ranges. */
  readonly query: Record<string, unknown>;
  readonly token: string | undefined;
}

/** Reads the parameters of a URL, and rejects those that the route would ignore. */
export function readParameters(url: string, path: Parameters["names"], schema: QuerySchema | undefined): Parameters {
  const names = { ...path };
  const query: Record<string, unknown> = {};
  const known = schema?.properties ?? {};
  const given = readQuery(url);
  for (const [name, value] of given) {
    if (Object.hasOwn(known, name)) query[name] = convert(name, value, known[name]);
    else if (Object.hasOwn(path, name)) {
      if (path[name] !== NAME_IN_QUERY)
        throw invalidArgument(`${name} is in both the path and the query. Put - in the path`);
      names[name] = value;
    } else if (name !== "token") {
      const expected = Object.keys(known).join(", ") || "none";
      throw invalidArgument(`Unknown query parameter "${printable(name)}", expected ${expected}`);
    }
  }
  return { names, query, token: given.get("token") };
}

/** Decodes the query. `URLSearchParams` would replace invalid UTF-8, which turns one name into another. */
function readQuery(url: string): Map<string, string> {
  const given = new Map<string, string>();
  if (!url.includes("?")) return given;
  for (const [, key = "", value = ""] of url.replace(/^[^?]*\??/, "").matchAll(/(?=[^&])([^&=]*)=?([^&]*)/g)) {
    const name = decode(key);
    if (given.has(name)) throw invalidArgument(`The query has "${printable(name)}" twice. Send it once`);
    given.set(name, decode(value));
  }
  return given;
}

const decode = (text: string): string => decodeName(text.replaceAll("+", " "));

export function decodeName(text: string): string {
  try {
    return decodeURIComponent(text);
  } catch {
    throw invalidEncoding();
  }
}

export const invalidEncoding = (): ConcordError =>
  invalidArgument("The URL is not percent-encoded UTF-8. Write é as %C3%A9, and % as %25");

function convert(name: string, text: string, schema: { type?: unknown } | undefined): unknown {
  if (schema?.type === "integer") return readInteger(name, text);
  if (schema?.type === "array") return text.split(",");
  if (schema?.type !== "boolean") return text;
  if (text !== "true" && text !== "false")
    throw invalidArgument(`${name} is "${printable(text)}", expected true or false`);
  return text === "true";
}

export function readInteger(name: string, text: string): number {
  if (/^\d+$/.test(text) && Number.isSafeInteger(Number(text))) return Number(text);
  throw invalidArgument(`${name} is "${printable(text)}", expected an integer from 0 to ${Number.MAX_SAFE_INTEGER}`);
}
