import { hideSyncs, type Trace } from "../../../chaos/power-cuts/trace.ts";
import type { SourceChange } from "../../../support/mutant.ts";
import type { Workload } from "./workloads.ts";

// Deliberate bugs. A skipped sync is hidden from a trace of the real hub, and the skipped checksum edits the source.

interface SkippedSync {
  readonly workload: Workload;
  readonly skip: (trace: Trace) => Trace;
  readonly violation: RegExp;
}

const skipping = (workload: Workload, pattern: RegExp, violation: RegExp): SkippedSync => ({
  workload,
  skip: (trace) => hideSyncs(trace, (path) => pattern.test(path)),
  violation,
});

/** Hides the first sync of the hub's directories after each removal. */
function withoutRemovalSyncs(trace: Trace): Trace {
  const removedIn = new Set<number>();
  const events = trace.events.map((event) => {
    if (event.type === "names" && event.what.includes("data/history/"))
      for (const { directory } of event.entries)
        removedIn[event.what.startsWith("remove") ? "add" : "delete"](directory);
    return event.type === "sync" && removedIn.has(event.node) ? { ...event, isHidden: true } : event;
  });
  return { ...trace, events };
}

export const SKIPPED_SYNCS: Readonly<Record<string, SkippedSync>> = {
  "a history file": skipping("attachments", /\.parquet\./, /\.parquet" is damaged/),
  "an attachment": skipping("attachments", /fi_\w+\.\w+\.partial/, /fi_\w+" is damaged/),
  "a person's directory": skipping("attachments", /^data\/history\/messages\/person=\w+$/, /is missing|is lost/),
  "a directory after a removal": { workload: "attachments", skip: withoutRemovalSyncs, violation: /is back/ },
  "the directory above a backup": skipping("backup", /^backups$/, /not a complete backup/),
};

/** Nothing else protects the text in an unencrypted file of format 1. */
export const SKIPPED_CHECKSUM: SourceChange = {
  name: "a skipped checksum",
  file: "hub/history/parquet/format.ts",
  find: "    checkChecksum(file);\n",
  replace: "",
};
