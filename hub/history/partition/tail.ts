import type { JournalSlice } from "../../journal/writer.ts";
import { type FileState, type Handling, ID_BYTES } from "../keys/keys.ts";
import { stepsOf, type Switch } from "../model/conversation/switch.ts";
import type { Delta } from "../model/messages.ts";
import { grown } from "../model/parts/chunks.ts";
import {
  channelIdsOf,
  channelKey,
  idsOf,
  isLive,
  isOfMessage,
  lazyRowOf,
  messageOf,
  partsOf,
  type Row,
  rowOf,
} from "../model/row.ts";
import type { Message, MessageEvent } from "../model/schema.ts";

/**
 * The maximum number of gaps to keep. Each restore adds one, so only a follower that missed more restores is affected.
 */
const GAPS_MAX = 64;

/** The fields of a journal record besides the state of a message. */
interface Effects {
  readonly timeMs: number;
  /** The members whose copies must follow this change. */
  readonly copyTo?: readonly string[] | undefined;
  /** The attachments that the message no longer has. */
  readonly released?: readonly string[] | undefined;
  /** The number of the previous change, if this one does not follow it directly. */
  readonly previous?: number | undefined;
  /** The channel's id of a part that was sent, if the change adds nothing else and causes no event (ADR 36). */
  readonly part?: string | undefined;
}

/** A change to one message. */
export interface Change extends Effects {
  /** The type of its event, after `message.`. */
  readonly type: MessageEvent["type"] extends `message.${infer Type}` ? Type : never;
  readonly message: Message;
  readonly origin: string | undefined;
  readonly mark?: string | undefined;
  readonly delta?: Delta | undefined;
  /** The row was not of the kind `message` before this change. A replay has no earlier row that would show it. */
  readonly wasHidden?: true;
  /** The journal had this change before, so it is not a new event. */
  readonly isRepeat?: true;
  /** The row has a conversation's details, of which this change leaves the branches as they are. */
  readonly hasSameBranches?: true | undefined;
}

/** Returns the fields of a change that come from the row that it replaces. */
export const successorOf = (
  old: Pick<Row, "origin" | "mark" | "status">,
): Pick<Change, "origin" | "mark" | "wasHidden"> => ({
  origin: old.origin,
  mark: old.mark,
  ...(!isLive(old) && { wasHidden: true }),
});

/** The purpose with which journal records are encrypted. */
export const JOURNAL_PURPOSE: readonly Uint8Array[] = [Buffer.from("journal")];

/**
 * Returns whose record this is.
 *
 *     record: pseudonym (16 bytes) │ id of the history (16 bytes) │ encrypted `JournalRecord`
 */
export const pseudonymIn = ({ bytes, start }: JournalSlice): string => bytes.toString("hex", start, start + ID_BYTES);

export const contentOf = ({ bytes, start, end }: JournalSlice): { personId: string; encrypted: Uint8Array } => ({
  personId: bytes.toString("hex", start + ID_BYTES, start + 2 * ID_BYTES),
  encrypted: bytes.subarray(start + 2 * ID_BYTES, end),
});

/** The content of a journal record, which is encrypted with the person's key. */
export type JournalRecord =
  | Change
  | Switch
  /**
   * Text or chunks that were added to an open message, or a `part` with no text. The record omits the message, because an earlier
   * record since the last flush has it.
   */
  | (Effects &
      Pick<Change, "origin"> & {
        readonly type: "delta";
        readonly position: number;
        readonly changed: number;
        readonly delta: Delta;
      })
  /** A message that is still open after a flush. */
  | { readonly type: "open"; readonly position: number; readonly timeMs: number }
  /**
   * The members have all changes up to this number. A `handling` is stored with this type and the number 0, which
   * is part of the journal's format.
   */
  | { readonly type: "copied"; readonly changed: number; readonly handling?: Handling };

export type Reported = Change | Handling | Switch;

export const isSwitch = (change: Reported): change is Switch => "type" in change && change.type === "switch";

/** Returns what the feed reports of a record: a handover, a switch, a new change with a whole message, or nothing. */
export function reportedChange(record: JournalRecord | Omit<Change, "message">): Reported | undefined {
  if (record.type === "switch") return record;
  if (record.type === "copied") return record.handling?.isMoved === true ? record.handling : undefined;
  if (!("message" in record) || !isOfMessage(record.message)) return undefined;
  return record.delta === undefined && record.isRepeat === undefined ? record : undefined;
}

/** A change to a group's message that its members may not have yet. */
export interface PendingCopy {
  readonly row: Row;
  readonly members: readonly string[];
  readonly isNew: boolean;
  readonly isDelta: boolean;
  /** The time of a stream's delta, which at first needs to reach only the members who have followers (ADR 3). */
  streamedMs?: number;
}

/** The part of a history that is only in the journal. Only the replay of a switch needs to read files. */
export class Tail {
  /** The number of the person's last change. */
  changed: number;
  /** The messages that are newer than their files, by position. */
  readonly rows = new Map<number, Row>();
  readonly #positions = new Map<string, number>();
  /** The newest message with each id of a channel, as `channelIdsOf` names them. */
  readonly byChannelId = new Map<string, number>();
  /** The time of each open message's last change, by position. */
  readonly open = new Map<number, number>();
  /** The positions of the messages whose last change was a `part`. */
  readonly sending = new Set<number>();
  copies: PendingCopy[] = [];
  /** Attachments that must be removed unless another message has them. */
  readonly released = new Set<string>();
  gaps: FileState["gaps"];

  constructor(changed: number, gaps: FileState["gaps"] = []) {
    this.changed = changed;
    this.gaps = gaps;
  }

  /** Returns whether a change number does not belong to this history, because of an erasure or a restore. */
  lacks(changed: number): boolean {
    return changed > this.changed || this.gaps.some(([before, after]) => before < changed && changed < after);
  }

  find(id: string): Row | undefined {
    return this.rows.get(this.#positions.get(id) ?? 0);
  }

  apply(change: Change, row: Row = rowFrom(change)): void {
    const { message, part } = change;
    this.#put(row);
    const areOthersKnown = part !== undefined && this.sending.has(row.position);
    for (const id of areOthersKnown ? [channelKey(row.conversation, part)] : channelIdsOf(message))
      this.byChannelId.set(id, Math.max(row.position, this.byChannelId.get(id) ?? 0));
    if (part === undefined) this.sending.delete(row.position);
    else this.sending.add(row.position);
    this.#note(change, row);
  }

  /**
   * Applies a record of the journal during recovery.
   *
   * @param filed - returns the number of the last change that the file of a position includes
   */
  replay(record: JournalRecord, filed: (position: number) => number): void {
    if (record.type === "open") this.open.set(record.position, record.timeMs);
    else if (record.type === "copied") this.confirmCopies(record.changed);
    else if (record.type === "switch") {
      const steps = stepsOf(record);
      this.#noteNumber(record.changed, record.previous);
      this.#noteNumber(steps.at(-1)?.changed ?? 0);
      for (const { position } of steps) this.open.delete(position);
    } else if (record.type === "delta") {
      const base = this.rows.get(record.position);
      // Without its message, the delta is in a file or in a later record, and has reached the members of a group.
      if (base === undefined) return;
      const { changed, delta, part } = record;
      const message = { ...(part === undefined ? grown(messageOf(base), delta) : messageOf(base)), changed };
      if (part !== undefined) message.channelIds = [...partsOf(message), part];
      if (part) message.channelId = part;
      this.apply({ ...record, type: "updated", message, mark: base.mark });
    } else if (record.message.changed > filed(record.message.position))
      this.apply(record.part === undefined ? record : resumed(record));
    else this.#note(record, rowOf(record.message, record.origin));
  }

  confirmCopies(changed: number): void {
    this.copies = this.copies.filter(({ row }) => row.changed > changed);
  }

  /** Forgets the rows that the files now include. */
  dropFiled(filed: (position: number) => number): void {
    for (const row of this.rows.values()) {
      if (row.changed > filed(row.position)) continue;
      this.rows.delete(row.position);
      this.sending.delete(row.position);
      for (const id of idsOf(row)) this.#positions.delete(id);
    }
    for (const [id, position] of this.byChannelId) if (!this.rows.has(position)) this.byChannelId.delete(id);
  }

  #put(row: Row): void {
    const old = this.rows.get(row.position);
    this.rows.set(row.position, row);
    if (old?.id === row.id && old.mark === row.mark) return;
    for (const id of idsOf(row)) this.#positions.set(id, row.position);
  }

  #noteNumber(changed: number, previous?: number): void {
    if (previous !== undefined && this.gaps.every(([, after]) => after !== changed))
      this.gaps = [...this.gaps, [previous, changed] as const].slice(-GAPS_MAX);
    this.changed = Math.max(this.changed, changed);
  }

  #note({ type, timeMs, copyTo, released = [], delta, previous }: Change, row: Row): void {
    this.#noteNumber(row.changed, previous);
    if (row.status === "open") this.open.set(row.position, timeMs);
    else this.open.delete(row.position);
    if (copyTo !== undefined)
      this.copies.push({ row, members: copyTo, isNew: type === "stored", isDelta: delta !== undefined });
    for (const id of released) this.released.add(id);
  }
}

export const rowFrom = ({ message, origin, mark, part }: Change): Row =>
  (part === undefined ? rowOf : lazyRowOf)(message, origin, mark);

/** Releases 0.4.0 to 0.6.0 recorded a message that was being sent in parts as `failed`, with an `error`. */
function resumed(change: Change): Change {
  const { error: _, ...message } = change.message;
  return { ...change, message: { ...message, status: "accepted" } };
}
