import type { Link } from "../../history/model/schema.ts";
import { fieldsOf, numberOf, present } from "../content.ts";

// Meta adds fields, omits them and changes their types without notice. These readers never throw, so that one odd
// item cannot hide the others of its delivery.

export const valueAt = (value: unknown, ...path: string[]): unknown =>
  path.reduce((found, name) => fieldsOf(found)[name], value);

/** Reads the text at a path, or an id that arrives as a JSON number. An empty string counts as absent. */
export function textAt(value: unknown, ...path: string[]): string | undefined {
  const found = valueAt(value, ...path);
  return typeof found === "number" || (typeof found === "string" && found !== "") ? String(found) : undefined;
}

/** Reads the number at a path, which may arrive as a string. */
export const numberAt = (value: unknown, ...path: string[]): number | undefined =>
  numberOf(Number(textAt(value, ...path)));

/** Reads the list at a path. A single item in place of a list counts as a list of one. */
export function listAt(value: unknown, ...path: string[]): unknown[] {
  const found = valueAt(value, ...path) ?? [];
  return Array.isArray(found) ? [...(found as unknown[])] : [found];
}

export const someOf = <Item>(items: Item[]): Item[] | undefined => (items.length > 0 ? items : undefined);

export type PossibleLink = Pick<Link, "type"> & { readonly [Name in "id" | "url" | "title"]?: string | undefined };

/** Keeps the links that have more than a type. */
export const linksOf = (links: readonly PossibleLink[]): Link[] | undefined =>
  someOf(links.flatMap(({ type, ...rest }) => (Object.values(rest).some(Boolean) ? { type, ...present(rest) } : [])));

export const hasOnly = (value: unknown, names: readonly string[]): boolean =>
  Object.keys(fieldsOf(value)).every((name) => names.includes(name));

/** Returns Unix milliseconds. Meta uses both seconds and milliseconds, even within one channel. */
export function timeAt(value: unknown, ...path: string[]): number | undefined {
  const time = Number(textAt(value, ...path));
  return time > 0 && time < 1e14 ? Math.round(time < 1e11 ? time * 1000 : time) : undefined;
}

export function coordinatesAt(value: unknown, latitudeName: string, longitudeName: string) {
  const latitude = Number(textAt(value, latitudeName));
  const longitude = Number(textAt(value, longitudeName));
  return Math.abs(latitude) <= 90 && Math.abs(longitude) <= 180 ? { latitude, longitude } : undefined;
}
