import { Cron } from "croner";

/** A parsed schedule, or the reason why it is invalid. */
type ParsedCron = { readonly cron: Cron } | { readonly fault: string };

/**
 * Results are cached because every reconcile parses schedules, and detecting an impossible date takes half a second.
 */
const CACHE_SIZE_MAX = 1000;
const readings = new Map<string, ParsedCron>();

/**
 * Parses a five-field cron expression, or a macro such as `@daily`.
 *
 * @param timeZone - an IANA name; UTC if omitted
 */
export function parseCron(schedule: string, timeZone: string | undefined): ParsedCron {
  // Templates render an unset time zone as an empty string.
  const zone = timeZone === undefined || timeZone === "" ? "UTC" : timeZone;
  const key = `${zone} ${schedule}`;
  const known = readings.get(key);
  if (known !== undefined) return known;
  if (readings.size >= CACHE_SIZE_MAX) readings.clear();
  const reading = read(schedule, zone);
  readings.set(key, reading);
  return reading;
}

function read(schedule: string, timeZone: string): ParsedCron {
  if (!isTimeZone(timeZone)) {
    return { fault: `"${timeZone}" is not a valid time zone. Use an IANA name such as Europe/Berlin` };
  }
  try {
    // Match the syntax of a Kubernetes CronJob, in which `5/15` means every 15 minutes starting at minute 5.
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
