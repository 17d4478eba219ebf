import { WATCH_POSITION_PREFIX } from "../../contract/reserved-keys.ts";
import { readWatchPosition } from "../../contract/watch-position.ts";
import type { Machine } from "../../machine/machine.ts";
import { PinnedTask } from "../../machine/pinned-task.ts";
import { spanOf } from "../../machine/tables/slot-walk.ts";
import { rangeOfPrefix } from "../queries/index-definitions.ts";

const POSITIONS = spanOf(rangeOfPrefix(WATCH_POSITION_PREFIX));
const POSITION_UNITS = 5;

/** Finds the oldest revision from which a durable watch can still continue; Infinity if there is none. */
export function oldestPosition({ rows, revision, compactRevision }: Machine): PinnedTask<number> {
  const view = rows.viewAt(revision);
  return new PinnedTask(rows.pin(revision), function* (budget) {
    let oldest = Infinity;
    const next = rows.walk(view, POSITIONS);
    for (let slot = next(); slot !== 0; slot = next()) {
      const version = rows.versionOf(view, slot);
      const position = version === 0 ? undefined : readWatchPosition(rows.stored(version, budget).value);
      if (position !== undefined && position.revision >= compactRevision) oldest = Math.min(oldest, position.revision);
      if (budget.spend(POSITION_UNITS)) yield;
    }
    return oldest;
  });
}
