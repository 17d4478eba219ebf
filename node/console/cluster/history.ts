import type { ClusterHistory } from "../../contract/cluster/status.ts";

/** As much as a member keeps, so that a tab that stays open for weeks does not grow. */
const [EVENTS_KEPT, STEPS_KEPT] = [200, 360];

const byTime = (a: { atMs: number }, b: { atMs: number }): number => a.atMs - b.atMs;

/** What is known, and what a member has added since its cursor. */
export function joinHistory(known: ClusterHistory | undefined, news: ClusterHistory): ClusterHistory {
  if (known === undefined || news.isComplete) return news;
  const steps = new Map([...known.steps, ...news.steps].map((step) => [step.atMs, step]));
  return {
    ...news,
    events: [...known.events, ...news.events].sort(byTime).slice(-EVENTS_KEPT),
    steps: [...steps.values()].sort(byTime).slice(-STEPS_KEPT),
  };
}
