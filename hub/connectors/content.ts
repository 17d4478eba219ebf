import mime from "mime";
import { invalidArgument } from "../../common/errors.ts";
import type { MessageFile } from "../history/model/schema.ts";
import type { Draft } from "./connector.ts";
import { standardTypeOf } from "./file-rules.ts";

// Helpers that the connectors share.

export type Fields = Readonly<Record<string, unknown>>;

export const isFields = (value: unknown): value is Fields =>
  typeof value === "object" && value !== null && !Array.isArray(value);

// A channel can send anything, so these readers treat a value of the wrong type as absent.

export const fieldsOf = (value: unknown): Fields => (isFields(value) ? value : {});
export const listOf = (value: unknown): readonly unknown[] => (Array.isArray(value) ? value : []);
export const textOf = (value: unknown): string | undefined =>
  typeof value === "string" && value !== "" ? value : undefined;
export const numberOf = (value: unknown): number | undefined => (Number.isFinite(value) ? Number(value) : undefined);
export const idOf = (value: unknown): string | undefined =>
  Number.isSafeInteger(value) ? String(value) : textOf(value);

/** Leaves out the fields that are undefined. */
export function present<Given extends object>(given: Given) {
  const fields: Partial<Given> = {};
  for (const name of Object.keys(given) as (keyof Given)[]) if (given[name] !== undefined) fields[name] = given[name];
  return fields as { [Name in keyof Given]?: Exclude<Given[Name], undefined> };
}

/** Counts Unicode code points, so that an emoji such as 😀 is one character. */
export const characters = (text: string): number => text.replace(/[\u{10000}-\u{10ffff}]/gu, " ").length;

/** Rejects a size above a channel's limit, with an error that names both. */
export function checkLimit(channel: string, what: string, size: number, limit: number, unit = "characters"): void {
  if (size > limit)
    throw invalidArgument(`${what} has ${size} ${unit}, but ${channel} allows at most ${limit}. Shorten or split it`);
}

export const UNKNOWN_TYPE = "application/octet-stream";

export interface DescribedFile {
  readonly name: string;
  /** The media type in lower case, without parameters. */
  readonly type: string;
  /** The standard name of that type, such as `audio/mp4` for `audio/x-m4a`. Channels accept few other names. */
  readonly format: string;
  readonly kind: "image" | "audio" | "video" | "document";
}

/** Generic media types, for which the file extension is more reliable. Content sniffers report Office files as ZIP. */
const VAGUE_TYPE = /^(binary\/octet-stream|application\/(unknown|(x-|force-)?download|(x-)?zip(-compressed)?))$/;

const formatOf = (type: string, guessed: string): string =>
  standardTypeOf(VAGUE_TYPE.test(type) && guessed !== UNKNOWN_TYPE ? guessed : type);

/** Completes the name and type of a file from each other and from its URL. */
export function describeFile(file: Pick<MessageFile, "name" | "type" | "url">): DescribedFile {
  const linked = nameInUrl(file.url ?? "");
  const given = textOf(file.type?.split(";")[0]?.trim().toLowerCase().replace("image/jpg", "image/jpeg"));
  const guessed = typeOfName(file.name ?? "") ?? typeOfName(linked) ?? UNKNOWN_TYPE;
  const type = given === undefined || given === UNKNOWN_TYPE || given.endsWith("/*") ? guessed : given;
  const extension = type === UNKNOWN_TYPE ? null : mime.getExtension(type);
  const name = textOf(file.name) ?? textOf(linked) ?? (extension === null ? "file" : `file.${extension}`);
  const kind = (["image", "audio", "video"] as const).find((each) => type.startsWith(`${each}/`)) ?? "document";
  return { name, type, format: formatOf(type, guessed), kind };
}

/**
 * Returns the media type of a file name. `mime` alone would take a name without a dot, such as "png", for an extension.
 */
const typeOfName = (name: string): string | null => (name.includes(".") ? mime.getType(name) : null);

function nameInUrl(url: string): string {
  const name = URL.parse(url)?.pathname.split("/").at(-1) ?? "";
  try {
    return decodeURIComponent(name);
  } catch {
    return name;
  }
}

/** Formats a location as text, for channels that do not support locations. */
export function locationText({ latitude, longitude, name, address }: NonNullable<Draft["location"]>): string {
  const link = `https://www.google.com/maps/search/?api=1&query=${latitude},${longitude}`;
  return [name, address, link].filter(Boolean).join("\n");
}

/** Merges a message's `native` into a request, as a JSON merge patch: objects are merged, and null removes a field. */
export function merged(request: Fields, native: unknown): Fields {
  const result = new Map(Object.entries(request));
  for (const [name, value] of Object.entries(fieldsOf(native))) {
    if (value === null) result.delete(name);
    else result.set(name, isFields(value) ? merged(fieldsOf(result.get(name)), value) : value);
  }
  return Object.fromEntries(result);
}

export const MB = 1024 * 1024;
