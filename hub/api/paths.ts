import { decodeName } from "./parameters.ts";
import type { Route } from "./route.ts";

/** The routes of one path, and the path parameters of the request. */
export interface Match {
  readonly routes: readonly Route[];
  readonly names: Readonly<Record<string, string>>;
}

/** A proxy may send the whole URL in place of its path. */
const PATH = /^(?:[a-z][a-z\d+.-]*:\/\/[^/?#]*)?([^?#]*)/i;

export const pathOf = (url: string): string => PATH.exec(url)?.[1] || "/";

/**
 * Finds the routes of a path. Letter case and a trailing slash count, because `fetch` turns
 * `DELETE /v1/people/ann/messages/..` into `DELETE /v1/people/ann/`, which must not erase Ann.
 */
export class Paths {
  readonly #fixed = new Map<string, Match>();
  readonly #patterns: { readonly pattern: RegExp; readonly routes: readonly Route[] }[] = [];

  /** @param all - a path without parameters takes precedence, and otherwise the first match does */
  constructor(all: readonly Route[]) {
    for (const [path, routes] of Map.groupBy(all, (route) => route.path)) {
      const source = path.replaceAll(".", "\\.").replace(/\{(\w+)\}/g, "(?<$1>[^/]+)");
      if (path.includes("{")) this.#patterns.push({ pattern: new RegExp(`^${source}$`), routes });
      else this.#fixed.set(path, { routes, names: {} });
    }
  }

  /** @throws ConcordError if a name is not percent-encoded UTF-8 */
  find(path: string): Match | undefined {
    const fixed = this.#fixed.get(path);
    if (fixed !== undefined) return fixed;
    for (const { pattern, routes } of this.#patterns) {
      const encoded = pattern.exec(path)?.groups;
      if (encoded === undefined) continue;
      const names: Record<string, string> = {};
      for (const [name, text] of Object.entries(encoded)) names[name] = decodeName(text);
      return { routes, names };
    }
    return undefined;
  }
}
