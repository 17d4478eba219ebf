import { signal } from "@preact/signals";

/** The `Date` header has whole seconds, and the answer was on its way for a while. */
const TOLERANCE_MS = 3000;
let aheadMs = 0;

/** Unix ms by the clock of the member: "since 4 minutes" must not depend on the clock of a laptop. */
export const clusterTime = (): number => Date.now() + aheadMs;

/** `clusterTime`, once a second, for what is drawn. */
export const now = signal(clusterTime());
setInterval(() => (now.value = clusterTime()), 1000);

export function setClockBy(response: Response, sentAt: number): void {
  const reported = Date.parse(response.headers.get("date") ?? "") + 500;
  if (Number.isNaN(reported) || Date.now() - sentAt > TOLERANCE_MS || Math.abs(reported - clusterTime()) < TOLERANCE_MS)
    return;
  aheadMs = reported - Date.now();
  now.value = clusterTime();
}
