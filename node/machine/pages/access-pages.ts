import type { Bytes } from "../../contract/operations.ts";
import { readObject, writeObject } from "../access/object-fields.ts";
import type { Stored } from "../access/objects.ts";
import { violationOf } from "../access/shape.ts";
import { ACCESS_BUCKETS, type AccessBucket, accessBucketOf, type AccessTable } from "../access/table.ts";
import type { Meta } from "./meta.ts";
import { CorruptPageError, type PageBytes, PageReader, PageWriter } from "./page-bytes.ts";

/**
 * A page of users, roles and tokens, numbered far above those of write sessions: one for each bucket.
 *
 *     u8 format version │ u32 objects
 *     an object: u53 epoch │ its fields (access/object-fields.ts)
 */
const ACCESS_PAGE_FORMAT_VERSION = 1;
export const FIRST_ACCESS_PAGE = 2 ** 43;

export function isAccessPage(number: number): boolean {
  return number >= FIRST_ACCESS_PAGE && number < FIRST_ACCESS_PAGE + ACCESS_BUCKETS;
}

/** Iterates over a frozen table's pages. An emptied bucket also gets a page, to replace the old one. */
export class AccessPages {
  readonly #left: (readonly [number, AccessBucket])[];
  readonly #writer: PageWriter;

  /** Changes up to `cleanStamp` are already checkpointed; −1 means a full checkpoint. */
  constructor(buckets: ReadonlyMap<number, AccessBucket>, cleanStamp: number, writer: PageWriter) {
    this.#left = [...buckets]
      .filter(([, { stamp, objects }]) => (cleanStamp < 0 ? objects.length > 0 : stamp > cleanStamp))
      .sort(([a], [b]) => b - a);
    this.#writer = writer;
  }

  get isDrained(): boolean {
    return this.#left.length === 0;
  }

  /** Returns the next page, or undefined at the end. */
  next(): PageBytes | undefined {
    const next = this.#left.pop();
    if (next === undefined) return undefined;
    const [bucket, { objects }] = next;
    return { number: FIRST_ACCESS_PAGE + bucket, bytes: encodePage(this.#writer, objects) };
  }
}

/** @throws CorruptPageError */
export function loadAccessPage(table: AccessTable, number: number, bytes: Bytes): void {
  table.load(number - FIRST_ACCESS_PAGE, decodePage(number, bytes));
}

/**
 * @param rewrite - keeps the name of an object, or returns undefined to drop it.
 * @throws CorruptPageError
 */
export function rewriteAccessPage(
  number: number,
  bytes: Bytes,
  rewrite: (object: Stored) => Stored | undefined,
): { readonly bytes: Bytes; readonly dropped: number } {
  const objects = decodePage(number, bytes);
  const kept = objects.flatMap((object) => rewrite(object) ?? []);
  return { bytes: encodePage(new PageWriter(), kept), dropped: objects.length - kept.length };
}

function encodePage(writer: PageWriter, objects: readonly Stored[]): Uint8Array {
  writer.u8(ACCESS_PAGE_FORMAT_VERSION).u32(objects.length);
  // Sorted, so that the same state has the same bytes at every member.
  for (const object of objects.toSorted((a, b) => (idOf(a) < idOf(b) ? -1 : 1)))
    writeObject(writer.u53(object.epoch), object);
  return writer.take();
}

function decodePage(number: number, bytes: Bytes): Stored[] {
  const reader = new PageReader(bytes, `Page ${number}`);
  reader.version(ACCESS_PAGE_FORMAT_VERSION);
  const bucket = number - FIRST_ACCESS_PAGE;
  const objects = reader.list(() => ({ epoch: reader.u53(), ...readObject(reader) }));
  reader.end();
  for (const object of objects) {
    if (accessBucketOf(object.name) !== bucket) reader.fail(`has a ${object.kind} that belongs on another page`);
    const violation = object.kind === "loginKeys" ? undefined : violationOf({ puts: [object], deletes: [] });
    if (violation !== undefined) reader.fail(`has a malformed ${object.kind}: ${violation}`);
  }
  if (new Set(objects.map(idOf)).size !== objects.length) reader.fail("has a duplicate object");
  return objects;
}

/** @throws CorruptPageError if a page is missing, since it might be the one that enables auth. */
export function finishAccess(table: AccessTable, { access }: Meta): void {
  const { objects } = table.meta;
  if (objects !== access.objects)
    throw new CorruptPageError(`Meta declares ${access.objects} users, roles and tokens, but ${objects} were found`);
  table.epoch = access.epoch;
  table.authRevision = access.authRevision;
}

function idOf({ kind, name }: Stored): string {
  return `${kind} ${name}`;
}
