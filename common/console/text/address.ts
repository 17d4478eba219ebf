/** All view state is in the URL fragment, so links are shareable and keys never appear in server logs. */
import { NO_BYTES, percentDecoded, percentEncoded, utf8 } from "./bytes.ts";

/** A parsed fragment, such as `#/keys/config/limits.json?tab=history`. */
export interface Address {
  /** In the example, this is `keys`. */
  readonly page: string;
  /** In the example, this is `config/limits.json`. */
  readonly rest: Uint8Array;
  readonly parameters: ReadonlyMap<string, Uint8Array>;
}

/** Empty and undefined parameters are omitted. Null is sent as an empty value. */
export type Parameters = Readonly<Record<string, string | Uint8Array | null | undefined>>;

const bytesOf = (value: string | Uint8Array): Uint8Array => (typeof value === "string" ? utf8(value) : value);

export function parseAddress(hash: string): Address {
  const [, page = "", rest = "", query = ""] = /^#?\/?([^/?]*)\/?([^?]*)\??(.*)$/s.exec(hash) ?? [];
  const pairs = query.split("&").flatMap((pair) => {
    const [name = "", ...value] = pair.split("=");
    return name === "" ? [] : [[name, percentDecoded(value.join("="))] as const];
  });
  return { page: page === "" ? "overview" : page, rest: percentDecoded(rest), parameters: new Map(pairs) };
}

export function queryText(parameters: Parameters): string {
  const pairs = Object.entries(parameters).flatMap(([name, value = ""]) =>
    value?.length === 0 ? [] : `${name}=${percentEncoded(bytesOf(value ?? ""))}`,
  );
  return pairs.length === 0 ? "" : `?${pairs.join("&")}`;
}

/** Returns the `href` of a view. */
export function link(page: string, rest: string | Uint8Array = NO_BYTES, parameters: Parameters = {}): string {
  return `#/${page}${rest.length === 0 ? "" : "/"}${percentEncoded(bytesOf(rest))}${queryText(parameters)}`;
}

/** A path that ends in a slash denotes a folder, so a key that ends in one is marked with `as=key`. */
export function keyLink(key: Uint8Array, parameters: Parameters = {}): string {
  return link("keys", key, { as: key.at(-1) === 0x2f ? "key" : undefined, ...parameters });
}
