import { openSync, writeSync } from "node:fs";

export const MARK_PREFIX = "power-cut-mark:";

let sink: number | undefined;

/** Adds a note to the trace of this process, in order with its file operations. */
export function mark(text: string): void {
  writeSync((sink ??= openSync("/dev/null", "w")), `${MARK_PREFIX}${text}`);
}
