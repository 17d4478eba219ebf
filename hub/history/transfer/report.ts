import { truncateText } from "../../../common/text/truncate.ts";

export interface ImportProblem {
  /** The line or entry, counted from 1, such as `line 7` or `chat 2, message 15`. */
  readonly where: string;
  readonly cause: string;
  /** How many messages were skipped for it. It is 0 if the message was stored, for example without its attachment. */
  readonly skipped: number;
}

export interface ImportCounts {
  /** Messages that are new in the history. */
  added: number;
  /** Messages that the history already had. */
  known: number;
  /** Messages and unreadable entries that were not stored. */
  skipped: number;
  /** At most 200 problems, and at most 25 with the same cause. */
  readonly problems: ImportProblem[];
  /** How many further problems are not listed. */
  unlisted: number;
  /** Assumptions that apply to the complete file, such as its time zone. */
  readonly notes: string[];
}

/** Shortens a text and replaces its control characters, because causes quote the file and end up in terminals. */
const printable = (text: string): string => truncateText(text, 400).replace(/[\p{Cc}\p{Cs}]/gu, "\ufffd");

/** Collects the counts, problems and notes of one import. */
export class Tally {
  readonly counts: ImportCounts = { added: 0, known: 0, skipped: 0, problems: [], unlisted: 0, notes: [] };
  readonly #causes = new Map<string, number>();

  stored(added: number, known: number): void {
    this.counts.added += added;
    this.counts.known += known;
  }

  problem(where: string, cause: string, skipped: number): void {
    const listed = this.#causes.get(cause) ?? 0;
    this.counts.skipped += skipped;
    // The limit for each cause keeps a common problem from hiding a rare one.
    if (listed >= 25 || this.counts.problems.length >= 200) this.counts.unlisted += 1;
    else {
      this.#causes.set(cause, listed + 1);
      this.counts.problems.push({ where: printable(where), cause: printable(cause), skipped });
    }
  }

  note(text: string): void {
    const { notes } = this.counts;
    if (notes.length < 50 && !notes.includes(printable(text))) notes.push(printable(text));
  }
}
