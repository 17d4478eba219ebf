import type { VNode } from "preact";
import { clusterTime, now } from "../cluster/clock.ts";
import { zone } from "../preferences.ts";
import { clockTime, date, moment, relative } from "../text/times.ts";

const inFull = (ms: number): string => `${date(ms, zone.value)}, ${clockTime(ms, zone.value)} ${zone.value}`;

/** `03:08:41`, in the zone that the top bar names. */
export const timeText = (ms: number): string => moment(ms, clusterTime(), zone.value);

export function Time({ ms }: { ms: number }): VNode {
  return (
    <time dateTime={new Date(ms).toISOString()} title={inFull(ms)}>
      {timeText(ms)}
    </time>
  );
}

/** `11 min ago` or `in 4 s`. Only this element is drawn again each second. */
export function Ago({ ms }: { ms: number }): VNode {
  return (
    <time dateTime={new Date(ms).toISOString()} title={inFull(ms)}>
      {relative(ms, Math.max(now.value, clusterTime()))}
    </time>
  );
}
