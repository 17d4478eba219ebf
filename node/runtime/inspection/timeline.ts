import type { Bookmark, Verdict } from "../../contract/wire/bookmark.ts";
import type { Machine } from "../../machine/machine.ts";

type Position = Pick<Machine, "revision" | "wallTimeMs">;

/** The commands of one term that this member has applied. */
interface Span {
  readonly term: number;
  /** The revision before the first command, and the wall time after it. */
  readonly fromRevision: number;
  readonly fromMs: number;
  toRevision: number;
  toMs: number;
}

/** The oldest spans are dropped beyond this number. */
const SPANS_MAX = 4096;

/**
 * Records the revisions and wall times that each term has covered, to tell whether a client has seen another log
 * (adr/0077). Terms, revisions and wall times never decrease along one log, whatever the clocks do. A bookmark that
 * cannot be put in order with an applied command is therefore from another log.
 */
export class Timeline {
  readonly #spans: Span[] = [];

  /** Records a command that the machine has just applied. */
  applied(term: number, revisionBefore: number, { revision, wallTimeMs }: Position): void {
    const last = this.#spans.at(-1);
    if (last?.term === term) {
      last.toRevision = revision;
      last.toMs = wallTimeMs;
      return;
    }
    this.#spans.push({
      term,
      fromRevision: revisionBefore,
      fromMs: wallTimeMs,
      toRevision: revision,
      toMs: wallTimeMs,
    });
    if (this.#spans.length > SPANS_MAX) this.#spans.shift();
  }

  /** Called after a snapshot, whose last term is not known here. */
  forgetAll(): void {
    this.#spans.length = 0;
  }

  bookmark({ revision, wallTimeMs }: Position): Bookmark {
    return { revision, term: this.#spans.at(-1)?.term ?? 0, timeMs: wallTimeMs };
  }

  /** A member that has not reached the bookmark's revision may only lag, so that alone proves nothing. */
  verdictOn(bookmark: Bookmark): Verdict {
    if (this.#spans.some((span) => contradicts(span, bookmark))) return "lost";
    return this.#spans.some((span) => contains(span, bookmark)) ? "kept" : "unknown";
  }
}

function contradicts(span: Span, { revision, term, timeMs }: Bookmark): boolean {
  const beginsLater = (term > 0 && span.term > term) || (timeMs > 0 && span.fromMs > timeMs);
  const endsEarlier = span.term < term || span.toMs < timeMs;
  return (beginsLater && span.fromRevision < revision) || (endsEarlier && span.toRevision > revision);
}

function contains(span: Span, { revision, term, timeMs }: Bookmark): boolean {
  const hasRevision = span.fromRevision <= revision && revision <= span.toRevision;
  return span.term === term && hasRevision && span.fromMs <= timeMs && timeMs <= span.toMs;
}
