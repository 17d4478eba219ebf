import { invalidArgument } from "../../../common/errors.ts";
import { utcTime } from "../model/input.ts";
import { ALL_TIME, type Period } from "../parquet/select.ts";

/** Reads the fields `since` and `until` of a query. */
export function periodOf(since: string | undefined, until: string | undefined): Period {
  const sinceMs = timeOf("since", since) ?? ALL_TIME.sinceMs;
  const untilMs = timeOf("until", until) ?? ALL_TIME.untilMs;
  if (sinceMs > untilMs) throw invalidArgument("query.since is after query.until. Swap them");
  return { sinceMs, untilMs };
}

function timeOf(field: string, text: string | undefined): number | undefined {
  if (text === undefined) return undefined;
  return Date.parse(utcTime(`query.${field}`, /^[\d-]{10}$/.test(text) ? `${text}T00:00Z` : text));
}
