import { expect, onTestFinished, test, vi } from "vitest";
import { BUILT_IN } from "../../connectors/index.ts";
import type { ActiveAccount } from "../accounts/accounts.ts";
import type { Context } from "../context.ts";
import { Hints } from "./hints.ts";

/** Returns the hints of an account that sends 30 messages per second, on a clock that the test moves. */
function setUp(type: string) {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  const connector = BUILT_IN.find(({ name }) => name === type);
  const account = { name: "shop", connector, limits: { perSecond: 30 } } as ActiveAccount;
  const queue = { isThrottled: false };
  const hubs = { shareOf: (all: number) => all };
  const context = { accounts: { find: () => account }, queues: { get: () => queue }, engine: { hubs } };
  const hints = new Hints(context as unknown as Context);
  /** Asks for typing as slow turns do, and returns the number of calls to the channel. */
  const callsFor = (people: number, seconds: number): number => {
    const show = vi.fn(() => Promise.resolve());
    for (let tick = 0; tick < 2 * seconds; tick++) {
      vi.advanceTimersByTime(500);
      for (let person = 0; person < people; person++) void hints.keepTyping("shop", String(person), show);
    }
    return show.mock.calls.length;
  };
  return { account, queue, hints, callsFor };
}

test.for([
  ["telegram", 15],
  ["whatsapp", 3],
  ["messenger", 4],
  ["instagram", 4],
] as const)("a minute of typing on %s takes %i calls", ([type, calls]) => {
  expect(setUp(type).callsFor(1, 60)).toBe(calls);
});

test("typing starts again after a message, and waits while the account is rate-limited", () => {
  const { account, queue, hints, callsFor } = setUp("whatsapp");
  expect(callsFor(1, 2)).toBe(1);
  hints.noteSent(account, "0");
  queue.isThrottled = true;
  expect(callsFor(1, 2)).toBe(0);
  queue.isThrottled = false;
  expect(callsFor(1, 2)).toBe(1);
});

test("1,000 slow turns use half of the account's rate, and leave room for a preview", () => {
  const { account, hints, callsFor } = setUp("telegram");
  expect(callsFor(1000, 20) / 20).toBeCloseTo(15, 0);
  expect(hints.takePreview(account, "Text")).toBe(true);
});

test("a long preview counts as several calls", () => {
  const { account, hints } = setUp("telegram");
  const taken = Array.from({ length: 10 }, () => hints.takePreview(account, "x".repeat(32_768)));
  expect(taken.filter(Boolean)).toHaveLength(2);
});
