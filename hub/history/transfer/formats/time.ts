/** Converts a wall-clock time, given in milliseconds as if it were UTC, to the instant that it means. */
export type Zone = (wallClock: number) => number;

/** @throws RangeError for an unknown time zone. */
export function zoneOf(name: string): Zone {
  // Intl also knows abbreviations such as PST, which Temporal rejects.
  const { timeZone } = new Intl.DateTimeFormat("en", { timeZone: name }).resolvedOptions();
  const { timeZoneId } = Temporal.Now.zonedDateTimeISO(timeZone);
  // Around a clock change, Temporal reads a repeated or missing hour with the earlier offset, as in RFC 5545.
  return (wallClock) =>
    Temporal.Instant.fromEpochMilliseconds(wallClock)
      .toZonedDateTimeISO("UTC")
      .toPlainDateTime()
      .toZonedDateTime(timeZoneId).epochMilliseconds;
}

function offsetOf(text: string): number {
  const [, sign, hours = 0, minutes = 0] = /([+-])(\d\d):?(\d\d)?$/.exec(text) ?? [];
  return (sign === "-" ? -60_000 : 60_000) * (Number(hours) * 60 + Number(minutes));
}

/** Returns the start of a day in UTC, or undefined if the calendar has no such day. */
export function dayOf(year: number, month: number, day: number): number | undefined {
  const start = new Date(0).setUTCFullYear(year, month - 1, day);
  return day <= 31 && new Date(start).getUTCMonth() === month - 1 ? start : undefined;
}

const ISO =
  /^(\d{4})-(\d\d)-(\d\d)[T ]([01]\d|2[0-3]):([0-5]\d)(?::([0-5]\d)(?:[.,](\d+))?)? ?(Z|UTC|[+-]\d\d(?::?\d\d)?)?$/i;

/** Reads ISO 8601 or Unix time, and returns milliseconds. A time without an offset needs `zone`. */
export function readTime(value: unknown, zone?: Zone): number | undefined {
  if (typeof value !== "string" && typeof value !== "number") return undefined;
  const text = String(value).trim();
  if (/^\d+(\.\d+)?$/.test(text)) {
    // From 1980 to 2100, seconds, milliseconds, microseconds and nanoseconds cannot be mistaken for each other.
    const readings = [1e3, 1, 1e-3, 1e-6].map((unit) => Math.round(Number(text) * unit));
    return readings.find((time) => time >= Date.UTC(1980, 0) && time < Date.UTC(2100, 0));
  }
  const [, year, month, day, hour, minute, second = 0, fraction = "", offset] = ISO.exec(text) ?? [];
  const start = dayOf(Number(year), Number(month), Number(day));
  if (start === undefined) return undefined;
  const seconds = Number(hour) * 3600 + Number(minute) * 60 + Number(second);
  const wallClock = start + seconds * 1000 + Number(fraction.padEnd(3, "0").slice(0, 3));
  return offset === undefined ? zone?.(wallClock) : wallClock - offsetOf(offset);
}

export const isoOf = (time: number | undefined): string | undefined =>
  time === undefined ? undefined : new Date(time).toISOString();

export const NO_ZONE = "its times have no zone; set timeZone (--time-zone) to that of the device that exported it";
export const NO_TIME_NOTE = { note: "Messages without a time were given the time of the import." };
