import { op } from "../../../node/client/store/operations.ts";
import type { KeyValueStore } from "../../../node/client/store/store.ts";
import type { PutOperation } from "../../../node/contract/operations.ts";
import { type Claim, writeAsOwner } from "../../cluster/ownership.ts";
import type { Journal } from "../../journal/journal.ts";

// Tracks which entries of a partition are still needed. This is kept in the store, because a journal may retain trimmed
// entries.

export interface JournalStorage {
  readonly store: KeyValueStore;
  readonly journal: Journal;
  /** The keys of the positions in the journal start with this. */
  readonly journalPrefix: string;
}

export const partitionName = (number: number): string => `history-${number}`;

const startKey = ({ journalPrefix }: JournalStorage, number: number): string =>
  `${journalPrefix}positions/${partitionName(number)}`;
const feedKey = ({ journalPrefix }: JournalStorage, number: number): string =>
  `${journalPrefix}feed/${partitionName(number)}`;

/** The position of the `Feed`. It holds back trimming unless it was released, so that a library alone can trim. */
export interface FeedPosition {
  readonly at: number;
  readonly isOpen: boolean;
}

/** Returns the first entry that has changes which may be in no file. */
export async function startOf(storage: JournalStorage, number: number): Promise<number> {
  return Number((await storage.store.read(startKey(storage, number)))?.text() ?? 0);
}

export const putStart = (storage: JournalStorage, number: number, at: number): PutOperation =>
  op.put(startKey(storage, number), String(at));

export async function feedPositionOf(storage: JournalStorage, number: number): Promise<FeedPosition | undefined> {
  return (await storage.store.read(feedKey(storage, number)))?.json() as FeedPosition | undefined;
}

export const putFeedPosition = (storage: JournalStorage, number: number, position: FeedPosition): PutOperation =>
  op.put(feedKey(storage, number), JSON.stringify(position));

/** Makes the journal keep its entries for the feed, and returns the feed's position. A new feed starts at the end. */
export async function holdForFeed(storage: JournalStorage, claim: Claim, end: number): Promise<number> {
  const { at = end, isOpen = false } = (await feedPositionOf(storage, claim.number)) ?? {};
  if (!isOpen) await writeAsOwner(storage.store, claim, [putFeedPosition(storage, claim.number, { at, isOpen: true })]);
  return at;
}

export async function isJournalEmpty(storage: JournalStorage, length: number): Promise<boolean> {
  const isEmpty = async (_: unknown, number: number): Promise<boolean> =>
    (await startOf(storage, number)) >= (await storage.journal.end(partitionName(number)));
  return (await Promise.all(Array.from({ length }, isEmpty))).every(Boolean);
}
