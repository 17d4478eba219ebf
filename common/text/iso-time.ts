const DAY_MS = 86_400_000;
/** The size of the date cache. Callers alternate between a few days, such as today and an expiry date. */
const DATES_MAX = 16;
const DATES = new Map<number, string>();
const PAIRS = Array.from({ length: 100 }, (_, number) => String(number).padStart(2, "0"));

const pair = (number: number): string => PAIRS[Math.floor(number)] ?? "";

/** Equals `new Date(timeMs).toISOString()`, which takes several times as long. */
export function isoTime(timeMs: number): string {
  const whole = Math.trunc(timeMs);
  const day = Math.floor(whole / DAY_MS);
  let date = DATES.get(day);
  if (date === undefined) {
    if (DATES.size === DATES_MAX) DATES.clear();
    DATES.set(day, (date = new Date(whole).toISOString().slice(0, -"00:00:00.000Z".length)));
  }
  const ms = (whole - day * DAY_MS) | 0;
  const seconds = Math.floor(ms / 1000);
  const clock = `${pair(seconds / 3600)}:${pair((seconds % 3600) / 60)}:${pair(seconds % 60)}`;
  return date + `${clock}.${pair((ms % 1000) / 10)}${ms % 10}Z`;
}
