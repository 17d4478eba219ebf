import { expect, test } from "vitest";
import { Backoff } from "./backoff.ts";

test("backoff doubles up to the limit, applies jitter, and can be reset", () => {
  const backoff = new Backoff({ baseMs: 800, maxMs: 3000, jitter: 0.5, random: () => 0.5 });
  expect([backoff.next(), backoff.next(), backoff.next(), backoff.next()]).toEqual([800, 1600, 3000, 3000]);
  backoff.reset();
  expect(backoff.next()).toBe(800);
  const spread = [0, 1].map((value) => new Backoff({ baseMs: 100, maxMs: 100, random: () => value }).next());
  expect(spread).toEqual([50, 150]);
});
