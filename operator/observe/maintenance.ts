import type { MaintenanceWindow } from "../api/v1alpha1/cluster.ts";
import type { Maintenance } from "../plan/observed.ts";
import { parseCron } from "./cron.ts";

/**
 * Returns whether any window is open. A window that overlaps its next occurrence stays open.
 *
 * @param now - Unix milliseconds
 */
export function maintenanceAt(windows: readonly MaintenanceWindow[] | undefined, now: number): Maintenance {
  if (windows === undefined || windows.length === 0) return { open: true, changesAt: undefined, fault: undefined };
  const ends: number[] = [];
  const starts: number[] = [];
  const faults: string[] = [];
  for (const { schedule, timeZone, durationSeconds } of windows) {
    const reading = parseCron(schedule, timeZone);
    if ("fault" in reading) {
      faults.push(reading.fault);
      continue;
    }
    const lengthMs = durationSeconds * 1000;
    // Find the first occurrence that has not ended yet. It may have started in the past.
    const start = reading.cron.nextRun(new Date(now - lengthMs))?.getTime();
    if (start === undefined) continue;
    if (start <= now) ends.push(start + lengthMs);
    else starts.push(start);
  }
  const open = ends.length > 0;
  const changes = open ? ends : starts;
  return {
    open,
    changesAt: changes.length === 0 ? undefined : open ? Math.max(...changes) : Math.min(...changes),
    fault: faults.length === 0 ? undefined : faults.join("; "),
  };
}
