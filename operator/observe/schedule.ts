import type { ObservedSchedule } from "../plan/backups/backup-schedule.ts";
import { parseCron } from "./cron.ts";

/**
 * Returns a schedule's last and next run times.
 *
 * @param now - Unix milliseconds
 */
export function runsOf(schedule: string, timeZone: string | undefined, now: number): ObservedSchedule["runs"] {
  const reading = parseCron(schedule, timeZone);
  if ("fault" in reading) return { last: undefined, next: undefined, fault: reading.fault };
  const [last] = reading.cron.previousRuns(1, new Date(now));
  return { last: last?.getTime(), next: reading.cron.nextRun(new Date(now))?.getTime(), fault: undefined };
}
