import { Cron } from "croner";

/** A schedule that can be read, or one sentence about why it cannot. */
type Reading = { readonly cron: Cron } | { readonly fault: string };

/** Schedules are read again at every look, and to find out that a day never comes takes half a second. */
const READINGS_MAX = 1000;
const readings = new Map<string, Reading>();

/**
 * Reads the five fields of cron, or a name such as `@daily`.
 *
 * @param timeZone - IANA name; UTC without one
 */
export function readCron(schedule: string, timeZone: string | undefined): Reading {
  // Templates write an empty name where a person gave none.
  const zone = timeZone === undefined || timeZone === "" ? "UTC" : timeZone;
  const key = `${zone} ${schedule}`;
  const known = readings.get(key);
  if (known !== undefined) return known;
  if (readings.size >= READINGS_MAX) readings.clear();
  const reading = read(schedule, zone);
  readings.set(key, reading);
  return reading;
}

function read(schedule: string, timeZone: string): Reading {
  if (!isTimeZone(timeZone)) {
    return { fault: `"${timeZone}" is not a valid time zone. Use an IANA name such as Europe/Berlin` };
  }
  try {
    // As Kubernetes reads them for a CronJob: `5/15` is every 15 minutes from the fifth on.
    const cron = new Cron(schedule, { timezone: timeZone, mode: "5-part", sloppyRanges: true });
    return cron.nextRun() === null ? { fault: `"${schedule}" never runs: no date matches it` } : { cron };
  } catch (error) {
    const why = error instanceof Error ? error.message.replace(/^CronPattern: /, "") : String(error);
    return { fault: `"${schedule}" is not a valid schedule: ${why}` };
  }
}

function isTimeZone(name: string): boolean {
  try {
    return Intl.DateTimeFormat("en", { timeZone: name }).resolvedOptions().timeZone !== "";
  } catch {
    return false;
  }
}
