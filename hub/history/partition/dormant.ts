import type { JournalPoint, JournalSlice } from "../../journal/writer.ts";
import { fitted } from "../../load/memory.ts";
import type { Activity, FileState } from "../keys/keys.ts";
import type { Message } from "../model/schema.ts";
import { fileNamed, type StoredFile } from "../parquet/layout.ts";
import { Tail } from "./tail.ts";

/** The limits on the recipients of bulk messages, for all partitions of a hub with ample memory (adr/0068). */
export const DORMANCY = {
  /** This many recipients stay loaded after their last use, for the send and the receipts that follow at once. */
  loadedPeople: 4000,
  /** With this many dormant people, the oldest are flushed early. A restart must read the changes of all of them. */
  people: 100_000,
  /** Beyond this multiple of that number, bulk messages to further people wait for those flushes. */
  overshoot: 1.1,
  /** The journal may grow by this much for each dormant person, and for all of them. */
  journalBytesOfPerson: 4096,
  journalBytes: 224 * 1024 * 1024,
};

/** The limit falls with the square of the memory, because a small hub needs most of its memory for everything else. */
export const dormantPeopleMax = (): number => fitted(fitted(DORMANCY.people));

/** The oldest journal entry that a person needs, and when that need began. */
export interface OldestJournalEntry extends JournalPoint {
  readonly newBytes: number;
  readonly timeMs: number;
}

/** The part of a loaded person that their key entry lacks. */
export interface State {
  readonly personId: string;
  readonly files: readonly StoredFile[];
  readonly isListed: boolean;
  /** It has only rows: no open message, no message that is being sent in parts, no copy and no released attachment. */
  readonly tail: Tail;
  readonly activity: Activity;
  readonly waiting: number;
  readonly payer: string | undefined;
}

interface Packed extends Omit<State, "files" | "tail"> {
  readonly names: readonly string[];
  readonly changed: number;
  readonly gaps: FileState["gaps"];
  readonly rows: readonly { readonly origin?: string; readonly mark?: string }[];
}

/** A person as they were when they became dormant. */
interface Shrunk {
  readonly bytes: Uint8Array;
  readonly messages: number;
  readonly durable: Promise<void>;
  /** Code that has released the person may still look at their key, so it must get the same object back. */
  readonly former: WeakRef<object>;
}

const NO_TAIL = new Tail(0);
const [ENCODER, DECODER] = [new TextEncoder(), new TextDecoder()];

/** A person who waits for a flush and is not loaded, which takes a fraction of the memory. */
export class Dormant {
  readonly pseudonym: string;
  readonly needs: OldestJournalEntry;
  readonly lastChangeMs: number;
  /** The person's records, if they were in the journal when the partition was opened and have not been replayed. */
  readonly recovered: JournalSlice[] | undefined;
  readonly shrunk: Shrunk | undefined;

  constructor(pseudonym: string, needs: OldestJournalEntry, lastChangeMs = 0, shrunk?: Shrunk) {
    this.pseudonym = pseudonym;
    this.needs = needs;
    this.lastChangeMs = lastChangeMs;
    this.recovered = shrunk === undefined ? [] : undefined;
    this.shrunk = shrunk;
  }

  /** It is empty. A person whose tail has work for a scan of the partition, such as copies, does not shrink. */
  get tail(): Tail {
    return NO_TAIL;
  }

  /** The number of messages with changes that are only in the journal. Before a replay, each record counts. */
  get waitingMessages(): number {
    return this.recovered?.length ?? this.shrunk?.messages ?? 0;
  }
}

/** Encodes a state as bytes, which lie outside the heap and so do not make it grow by a multiple of their size. */
export function pack({ files, tail, ...rest }: State): Uint8Array {
  const rows = [...tail.rows.values()];
  const packed = JSON.stringify({
    ...rest,
    names: files.map(({ name }) => name),
    changed: tail.changed,
    gaps: tail.gaps,
    rows: rows.map(({ origin, mark }) => ({ origin, mark })),
  });
  return ENCODER.encode(`[${packed},${rows.map(({ json }) => json).join()}]`);
}

export function unpack(bytes: Uint8Array): State {
  const [packed, ...messages] = JSON.parse(DECODER.decode(bytes)) as [Packed, ...Message[]];
  const { names, changed, gaps, rows, ...rest } = packed;
  const tail = new Tail(changed, gaps);
  for (const [at, message] of messages.entries())
    tail.apply({ type: "updated", message, origin: rows[at]?.origin, mark: rows[at]?.mark, timeMs: 0 });
  return { ...rest, files: names.flatMap((name) => fileNamed(name) ?? []), tail };
}
