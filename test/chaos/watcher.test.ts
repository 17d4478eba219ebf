import { expect, test } from "vitest";
import type { WatchMessage } from "./watch-apis.ts";
import { eventsOf, type WatchedEvent, WatchHistory } from "./watch-history.ts";
import { Watcher, type WatchResult } from "./watcher.ts";

// These fake APIs each violate one guarantee, which the watchers of `npm run chaos -- watches` must detect.

const TXNS = 6;
/** Txn `n` of the only writer is revision `n + 2`. */
const changes = (...sequences: readonly number[]): WatchMessage => ({
  type: "changes",
  events: sequences.flatMap((sequence) => eventsOf(0, sequence).map((event) => ({ ...event, revision: sequence + 2 }))),
});
const part = (sequence: number, from: number, to?: number): WatchMessage => {
  const message = changes(sequence) as { readonly events: readonly WatchedEvent[] };
  return { type: "changes", events: message.events.slice(from, to) };
};

/** Returns a watcher's result for an API that sends these messages and then nothing more. */
async function resultOn(messages: readonly WatchMessage[]): Promise<WatchResult> {
  const history = new WatchHistory(1);
  for (let sequence = 0; sequence < TXNS; sequence += 1) history.add(0, sequence, sequence + 2);
  let opened = 0;
  let finish: () => void = () => undefined;
  const over = new Promise<void>((resolve) => {
    finish = resolve;
  });
  const api = {
    name: "script",
    // oxlint-disable-next-line typescript/require-await -- the interface is asynchronous
    async *open(): AsyncGenerator<WatchMessage> {
      opened += 1;
      if (opened === 1) yield* messages;
      finish();
      throw new Error("Disconnected");
    },
  };
  const watcher = new Watcher(api, [], { attempt: 0 });
  await over;
  watcher.stop();
  await watcher.ended();
  return watcher.result(history);
}

const GOOD = { gaps: 0, duplicates: 0, reorderings: 0, torn: 0, wrongLists: 0, revisions: TXNS };

test("reports no faults for a correct watch", async () => {
  const messages = [changes(0), changes(1, 2), { type: "progress", revision: 4 } as const, changes(3, 4, 5)];
  expect(await resultOn(messages)).toMatchObject({ ...GOOD, examples: [] });
});

test("detects a missing revision", async () => {
  expect(await resultOn([changes(0, 1), changes(3, 4, 5)])).toMatchObject({ ...GOOD, gaps: 1, revisions: 5 });
});

test("detects a duplicate revision", async () => {
  const messages = [changes(0, 1, 2), changes(3), changes(2), changes(4, 5)];
  expect(await resultOn(messages)).toMatchObject({ ...GOOD, duplicates: 1, revisions: 7 });
});

test("detects a revision that is out of order", async () => {
  expect(await resultOn([changes(0, 1, 3), changes(2), changes(4, 5)])).toMatchObject({ ...GOOD, reorderings: 1 });
});

test("detects a progress notification that is ahead of the events", async () => {
  const messages = [changes(0, 1), { type: "progress", revision: 4 } as const, changes(2), changes(3, 4, 5)];
  expect(await resultOn(messages)).toMatchObject({ ...GOOD, reorderings: 1 });
});

test("detects a txn that is split, or lacks its last change", async () => {
  const inParts = [changes(0, 1), part(2, 0, 3), part(2, 3), changes(3, 4, 5)];
  expect((await resultOn(inParts)).torn).toBeGreaterThan(0);
  expect(await resultOn([changes(0, 1), part(2, 0, -1), changes(3, 4, 5)])).toMatchObject({ torn: 1 });
});
