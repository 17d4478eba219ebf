import { expect, test } from "vitest";
import { UnreadBudget, UnreadOutput } from "./unread-output.ts";

const KIB = 1024;
const MIB = 1024 * KIB;

function watcher(budget: UnreadBudget) {
  const pings: Buffer[] = [];
  const output = new UnreadOutput(budget, (payload) => pings.push(payload));
  /** Sends one piece if that is allowed. */
  const send = (): boolean => output.hasSpace() && (output.add(16 * KIB), true);
  const fill = (): number => {
    let bytes = 0;
    while (send()) bytes += 16 * KIB;
    return bytes;
  };
  return { output, pings, send, fill };
}

test.each([
  [1, 64 * MIB],
  [64, MIB],
  [10_000, 64 * KIB],
])("each of %i lagging watchers is sent %i bytes ahead, and one ping", (count, bytes) => {
  const budget = new UnreadBudget();
  const all = Array.from({ length: count }, () => watcher(budget));
  for (let isSending = true; isSending;) isSending = all.filter(({ send }) => send()).length > 0;
  expect(new Set(all.map(({ pings }) => pings.length))).toEqual(new Set([1]));
  const { output, pings, fill } = all[0]!;
  output.confirm(pings[0]!);
  expect(fill()).toBe(bytes);

  for (const each of all) each.output.close();
  expect(watcher(budget).fill()).toBe(64 * MIB);
});

test("a response confirms only what preceded its own ping", () => {
  const { output, pings, send, fill } = watcher(new UnreadBudget());
  send();
  output.ping();
  fill();
  output.confirm(pings[0]!);
  expect(fill()).toBe(16 * KIB);
  expect(pings).toHaveLength(2);

  for (const payload of [pings[0]!, Buffer.alloc(0), Buffer.alloc(8, 0xff), Buffer.alloc(8, 0x70)])
    output.confirm(payload);
  expect([output.isBehind, fill()]).toEqual([true, 0]);
  output.confirm(pings[1]!);
  expect(output.isBehind).toBe(false);
});
