import type { SourceChange } from "../../support/mutant.ts";

function mutant(name: string, file: string, find: string, replace: string): SourceChange {
  return { name, file: `node/${file.includes("/") ? file : `runtime/queries/${file}`}.ts`, find, replace };
}

/** Deliberate bugs that the comparison with a plain filter must detect. */
export const MUTANTS = [
  mutant("an index keeps an old entry", "machine/value-index", "this.#remove(slot);", ";"),
  mutant(
    "an index follows by revision",
    "machine/scan",
    "if (!this.isIn(span, slot))",
    // This drops the changes that a reader would miss if it looked its revision up in the log again.
    "if (position < changes.firstAt(versions.modRevision(version)) || !this.isIn(span, slot))",
  ),
  mutant("an index pins no changes", "live-index", "this.#pin = this.#rows.pinChanges(position);", ""),
  mutant("an index pins one revision too few", "machine/scan", "(position)) - 1", "(position))"),
  mutant(
    "a build skips the changes made meanwhile",
    "live-index",
    "this.#moveTo(this.#position)",
    "this.#moveTo(this.#changes.end)",
  ),
  mutant("a deleted index keeps its pin", "indexes", "!live.includes(index)", "false"),
  mutant("a lookup does not catch up", "lookup", "index.position >= position", "true"),
  mutant("a lookup uses an unfinished build", "lookup", 'index.state === "ready"', 'index.state !== "closed"'),
  mutant("a lookup forgets later changes", "lookup", "at < end", "false"),
  mutant("a lookup forgets unevaluated keys", "lookup", "entries.walk(entriesOfScalar(UNEVALUATED, keys)), ", ""),
  mutant("a lookup pins no entries", "lookup", "reading.keep(entries.pin());", ""),
  mutant("a lookup leaves its range", "lookup", "rows.isIn(keys, slot)", "true"),
  mutant("an index serves more than its prefix", "lookup", " || !contains(index.span, selection)", ""),
  mutant("a bound is truncated like a term", "index-entries", "high.length > SCALAR_BYTES_MAX", "false"),
  mutant("a key is returned twice", "machine/tables/slot-walk", "if (slot === right)", "else"),
  mutant("a read pins nothing", "reading", "this.keep(this.rows.pin(view.revision));", ""),
  mutant("a sort compares only prefixes", "best-rows", "whole ?? start", "start"),
  mutant("a diff ignores the content type", "queries", "a.contentType === b.contentType && ", ""),
];
