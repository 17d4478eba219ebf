// Determines which files hold a person's messages. Each file covers a range of positions, and each message is in
// exactly one. A name always stands for the same rows, and a newer file with the same range replaces one. Names alone
// identify the live files.

export interface Range {
  readonly first: number;
  readonly last: number;
}

export interface StoredFile extends Range {
  readonly name: string;
  /** The file includes every change to its range up to this number. */
  readonly changed: number;
  /** An administrator has given up on this file by renaming it, so its range is empty. */
  readonly isLost: boolean;
}

export const FILE_ROWS = 10_000;
export const FILE_BYTES = 8 * 1024 * 1024;
/** More than this many small files at the end of a history are merged. */
const SMALL_FILES = 16;
/** The name of a lost file may start with an underscore, which hides it from engines that read the folder. */
const NAME = /^(?:_(?=.*\.lost$))?(\d{1,16})-(\d{1,16})-(\d{1,16})\.parquet(\.lost)?$/;

export const messagesFolder = (personId: string): string => `messages/person=${personId}/`;
export const attachmentsFolder = (personId: string): string => `files/person=${personId}/`;
/** This file outlives an erasure, so that a restored key is deleted again. */
export const ERASED = "erased";
/** This folder has a record of each erasure and of each history that has expired. */
export const REMOVALS = "removals/";
/** This folder has the records of deletions, cancellations and opt-outs, until their history is removed. */
export const WITHDRAWN = `${REMOVALS}withdrawn/`;
export const withdrawnFolder = (personId: string): string => `${WITHDRAWN}${personId}/`;

export function storedFile({ first, last }: Range, changed: number): StoredFile {
  return { name: `${first}-${last}-${changed}.parquet`, first, last, changed, isLost: false };
}

/** Returns undefined for a name that is not that of a file of messages. */
export function fileNamed(name: string): StoredFile | undefined {
  const [, first, last, changed, lost] = NAME.exec(name) ?? [];
  if (first === undefined) return undefined;
  return { name, first: Number(first), last: Number(last), changed: Number(changed), isLost: lost !== undefined };
}

export const overlaps = (a: Range, b: Range): boolean => a.first <= b.last && b.first <= a.last;
const length = ({ first, last }: Range): number => last - first + 1;

/**
 * Returns the live files, in order and without a gap, and the leftovers of interrupted flushes and merges.
 *
 * @param unconfirmed - names that are ignored while other files cover their range. See `UnconfirmedMerges`.
 * @param expected - names that are live even if missing, until newer files cover their range. See `FileStates`.
 */
export function resolveFiles(
  names: readonly string[],
  unconfirmed: readonly string[] = [],
  expected: readonly string[] = [],
): { files: StoredFile[]; leftovers: StoredFile[] } {
  const missing = expected.filter(
    (name) => ![name, `${name}.lost`, `_${name}.lost`].some((each) => names.includes(each)),
  );
  const all = [...names, ...missing].flatMap((name) => fileNamed(name) ?? []);
  all.sort((a, b) => b.changed - a.changed || length(b) - length(a) || Number(a.isLost) - Number(b.isLost));
  const isConfirmed = ({ name }: StoredFile): boolean => !unconfirmed.includes(name);
  const others = counting(all.filter(isConfirmed));
  // A backup can have the row of a merge that was confirmed before the files were copied. Its inputs are then gone.
  const isNeeded = (file: StoredFile): boolean => isConfirmed(file) || !covers([...others], file);
  const live = all.every(isConfirmed) ? others : counting(all.filter(isNeeded));
  const files = [...live].sort((a, b) => a.first - b.first);
  const leftovers = all.filter((file) => !live.has(file) && !file.isLost && !missing.includes(file.name));
  return { files: withMissingFiles(files), leftovers };
}

/** Returns whether the files cover the whole range. They must not overlap each other. */
function covers(files: readonly Range[], range: Range): boolean {
  const shared = (file: Range): number => Math.min(range.last, file.last) - Math.max(range.first, file.first) + 1;
  return files.reduce((sum, file) => sum + Math.max(0, shared(file)), 0) >= length(range);
}

function counting(newestFirst: readonly StoredFile[]): Set<StoredFile> {
  const live = new Set<StoredFile>();
  for (const file of newestFirst) {
    const newer = [...live].filter((other) => overlaps(file, other));
    if (covers(newer, file)) continue;
    // Newer files that cover only a part of this one are an unfinished split. The journal still has their changes.
    for (const piece of newer) live.delete(piece);
    live.add(file);
  }
  return live;
}

/**
 * Lists a file for each gap. A gap means that a file was removed, and reads must then fail instead of looking complete.
 */
function withMissingFiles(files: readonly StoredFile[]): StoredFile[] {
  return files.flatMap((file, at) => {
    const gap = { first: (files[at - 1]?.last ?? 0) + 1, last: file.first - 1 };
    return length(gap) > 0 ? [storedFile(gap, gap.last), file] : [file];
  });
}

/** Returns the file that covers a position, or undefined for a position after the last file. */
export function fileAt(files: readonly StoredFile[], position: number): StoredFile | undefined {
  return files[firstIndex(files.length, (at) => (files[at]?.last ?? 0) >= position)];
}

/** Returns the first index that passes a test which all later ones pass too, or `count`. */
export function firstIndex(count: number, passes: (at: number) => boolean): number {
  let low = 0;
  let high = count;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (passes(middle)) high = middle;
    else low = middle + 1;
  }
  return low;
}

export interface Size {
  readonly rows: number;
  readonly bytes: number;
}

export const isSmall = ({ rows, bytes }: Size): boolean => rows < FILE_ROWS / 2 && bytes < FILE_BYTES / 2;

/** Groups neighbors so that each group fits into one file. */
export function packed<Item>(items: readonly Item[], sizeOf: (item: Item) => Size): Item[][] {
  const groups: Item[][] = [];
  let rows = Infinity;
  let bytes = 0;
  for (const item of items) {
    const size = sizeOf(item);
    if (rows + size.rows > FILE_ROWS || bytes + size.bytes > FILE_BYTES) {
      groups.push([]);
      [rows, bytes] = [0, 0];
    }
    groups.at(-1)?.push(item);
    rows += size.rows;
    bytes += size.bytes;
  }
  return groups;
}

export const mayNeedMerge = (files: readonly unknown[]): boolean => files.length > SMALL_FILES;
