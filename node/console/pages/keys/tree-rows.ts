/** The rows of the tree, made from the pages of its open folders. A folder may have gaps: nobody loads 90,000 entries to see one. */
import { keyAfter, compareBytes, NO_BYTES, percentEncoded, startsWith, utf8 } from "../../text/bytes.ts";

const SLASH = 0x2f;
const OWN_FOLDER = percentEncoded(utf8(".concord/"));

export interface Entry {
  /** The whole key or prefix. */
  readonly path: Uint8Array;
  /** Of a folder. */
  readonly keys?: number;
}

export interface TreePage {
  /** It has the entries from this path on. */
  readonly from: Uint8Array;
  readonly entries: readonly Entry[];
  readonly more: boolean;
}

export interface OpenFolder {
  readonly prefix: Uint8Array;
  /** In the order of `from`. They may overlap. */
  readonly pages: readonly TreePage[];
}

/** By the `percentEncoded` prefix. */
export type OpenFolders = ReadonlyMap<string, OpenFolder>;

export interface TreeRow extends Entry {
  /** A `gap` stands for entries that are not loaded, from its `path` on. */
  readonly kind: "key" | "folder" | "gap";
  readonly id: string;
  readonly parent: Uint8Array;
  readonly depth: number;
  /** Among its siblings, from 1. */
  readonly place: number;
  /** -1 while some are not loaded, as ARIA has it. */
  readonly siblings: number;
  readonly isOpen: boolean;
}

export const rowId = (kind: TreeRow["kind"], path: Uint8Array): string => `${kind}:${percentEncoded(path)}`;

export const isFolder = (path: Uint8Array): boolean => path.length === 0 || path.at(-1) === SLASH;

/** `a/b/c` lies in the root, `a/` and `a/b/`. So does `a/b/`. */
export function foldersOf(path: Uint8Array): Uint8Array[] {
  return [NO_BYTES, ...[...path].flatMap((byte, at) => (byte === SLASH ? [path.subarray(0, at + 1)] : []))];
}

/** The key or sub-folder of a folder that leads to the path. */
export function childOf(folder: Uint8Array, path: Uint8Array): Uint8Array {
  const slash = path.indexOf(SLASH, folder.length);
  return slash < 0 ? path : path.subarray(0, slash + 1);
}

export function withPage({ prefix, pages }: OpenFolder, page: TreePage): OpenFolder {
  const others = pages.filter(({ from }) => compareBytes(from, page.from) !== 0);
  return { prefix, pages: [...others, page].sort((a, b) => compareBytes(a.from, b.from)) };
}

/** The page that has the path, if it exists at all. */
export function pageFor({ pages }: OpenFolder, path: Uint8Array): TreePage | undefined {
  return pages.find(
    ({ from, entries, more }) =>
      compareBytes(from, path) <= 0 && (!more || compareBytes(path, entries.at(-1)?.path ?? from) <= 0),
  );
}

export function firstWith({ pages }: OpenFolder, prefix: Uint8Array): Entry | undefined {
  return pages.flatMap(({ entries }) => entries).find(({ path }) => startsWith(path, prefix));
}

type Child = Entry & Pick<TreeRow, "kind" | "id">;

/** Opening one folder should not cost the work for all others again. */
const known = new WeakMap<OpenFolder, readonly Child[]>();

function childrenOf(folder: OpenFolder): readonly Child[] {
  const children: Child[] = [];
  const add = (kind: Child["kind"], entry: Entry): void =>
    void children.push({ ...entry, kind, id: rowId(kind, entry.path) });
  let next: Uint8Array | undefined = folder.prefix;
  for (const { from, entries, more } of folder.pages) {
    if (next === undefined) break;
    if (compareBytes(from, next) > 0) add("gap", { path: next });
    for (const entry of entries) {
      if (compareBytes(entry.path, next) < 0) continue;
      add(entry.keys === undefined ? "key" : "folder", entry);
      next = keyAfter(entry.path);
    }
    if (!more) next = undefined;
  }
  if (next !== undefined && folder.pages.length > 0) add("gap", { path: next });
  const isOwn = ({ id }: Child): number => Number(id === `folder:${OWN_FOLDER}`);
  children.sort((a, b) => isOwn(a) - isOwn(b));
  known.set(folder, children);
  return children;
}

export function rowsOf(open: OpenFolders): TreeRow[] {
  const rows: TreeRow[] = [];
  const walk = (folder: OpenFolder, depth: number): void => {
    const children = known.get(folder) ?? childrenOf(folder);
    const siblings = children.some(({ kind }) => kind === "gap") ? -1 : children.length;
    for (const [at, child] of children.entries()) {
      const inner = child.kind === "folder" ? open.get(percentEncoded(child.path)) : undefined;
      rows.push({ ...child, parent: folder.prefix, depth, place: at + 1, siblings, isOpen: inner !== undefined });
      if (inner !== undefined) walk(inner, depth + 1);
    }
  };
  const root = open.get("");
  if (root !== undefined) walk(root, 0);
  return rows;
}
