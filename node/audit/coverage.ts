import { asciiJson, type AuditLine } from "./line.ts";

const CLOCK_TOLERANCE_MS = 2_000;

/** Receives the reasons why a result may be incomplete. */
export interface Warnings {
  /** Reports that the input should contain lines that could not be read. */
  missing(message: string): void;
  /** Reports a gap that normal operation explains, such as a full log or a killed member. */
  note(message: string): void;
}

/** Lines of one chain with consecutive numbers. */
interface Run {
  first: AuditLine;
  last: AuditLine;
}

/** Finds the gaps that affect a period. Lines may come in any order, and only the ends of each run stay in memory. */
export class Coverage {
  readonly #sinceMs: number;
  readonly #untilMs: number;
  readonly #warnings: Warnings;
  readonly #runs = new Map<string, Run[]>();

  constructor(period: { readonly sinceMs: number; readonly untilMs: number }, warnings: Warnings) {
    this.#sinceMs = period.sinceMs;
    this.#untilMs = period.untilMs;
    this.#warnings = warnings;
  }

  add(line: AuditLine): void {
    const runs = this.#runs.getOrInsert(line.chain, []);
    const run = runs.at(-1);
    const previous = run?.last.seq === line.seq - 1 ? run.last : undefined;
    if (previous !== undefined && isOwn(line, "start")) this.#checkStop(previous, line);
    if (previous !== undefined) this.#checkClock(previous, line);
    if (isOwn(line, "dropped") && this.#overlaps(previous ?? line, line))
      this.#warnings.note(`${memberOf(line)} could not record ${line.count ?? 0} requests before ${line.time}`);
    if (run !== undefined && previous !== undefined) run.last = line;
    else if (run?.first.seq === line.seq + 1) run.first = line;
    else runs.push({ first: line, last: line });
  }

  /**
   * Reports the gaps after the last line was added.
   *
   * @returns the first line of each chain whose earlier lines may belong to the period
   */
  finish(): AuditLine[] {
    const chains = [...this.#runs.values()].flatMap((runs) => this.#join(runs) ?? []);
    chains.sort((a, b) => Date.parse(a.first.time) - Date.parse(b.first.time));
    // On standard output, each process of a member writes its own chain.
    const lastOfMember = new Map<string, AuditLine>();
    for (const { first, last } of chains) {
      const previous = lastOfMember.get(first.member);
      if (previous !== undefined) this.#checkStop(previous, first);
      lastOfMember.set(first.member, last);
    }
    return chains.map(({ first }) => first).filter(({ seq, time }) => seq > 1 && Date.parse(time) > this.#sinceMs);
  }

  #join(runs: readonly Run[]): Run | undefined {
    const [joined, ...others] = runs.toSorted((a, b) => a.first.seq - b.first.seq);
    if (joined === undefined) return undefined;
    let repeated = 0;
    for (const { first, last } of others) {
      const gap = first.seq - joined.last.seq - 1;
      if (gap < 0) repeated += Math.min(last.seq, joined.last.seq) - first.seq + 1;
      if (gap > 0 && this.#overlaps(joined.last, first)) {
        const lines = gap === 1 ? "1 line is" : `${gap} lines are`;
        // Users also pass filtered lines, and that must not make their scripts fail.
        this.#warnings.note(`${memberOf(first)}: ${lines} missing between ${joined.last.time} and ${first.time}`);
      }
      if (last.seq > joined.last.seq) joined.last = last;
    }
    if (repeated > 0)
      this.#warnings.note(
        `${memberOf(joined.first)}: the input repeats ${repeated} of its lines, so counts may be too high`,
      );
    return joined;
  }

  /** A wrong clock dates lines into or out of a period. Without a period, all of them are shown. */
  #checkClock(previous: AuditLine, next: AuditLine): void {
    const fromMs = Date.parse(previous.time);
    const toMs = Date.parse(next.time);
    // The clock may have been ahead for any time before, or behind from then on.
    const isDoubtful = this.#untilMs <= fromMs || (toMs <= this.#sinceMs && this.#sinceMs <= fromMs);
    if (fromMs - toMs > CLOCK_TOLERANCE_MS && isDoubtful)
      this.#warnings.note(
        `${memberOf(next)}: the clock was set back from ${previous.time} to ${next.time}, so lines of this period may have times outside it`,
      );
  }

  #checkStop(previous: AuditLine, next: AuditLine): void {
    if (isOwn(previous, "stop") || !this.#overlaps(previous, next)) return;
    this.#warnings.note(
      `${memberOf(previous)} recorded no stop after ${previous.time}, so its last lines may be missing`,
    );
  }

  #overlaps(from: AuditLine, to: AuditLine): boolean {
    const times = [Date.parse(from.time), Date.parse(to.time)];
    return Math.max(...times) >= this.#sinceMs && Math.min(...times) < this.#untilMs;
  }
}

export const memberOf = ({ member }: Pick<AuditLine, "member">): string => `Member ${asciiJson(member)}`;

const isOwn = (line: AuditLine, operation: string): boolean => line.event === "log" && line.operation === operation;
