import { expect, onTestFinished, test, vi } from "vitest";
import { PeerQuestions } from "../../transport/questions.ts";
import { Renewers } from "./renewers.ts";

test("picks the latest renewer, queries once for fifty viewers, and skips an unresponsive member", async () => {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  const members = ["a", "b", "silent"].map((name) => ({ id: name, name }));
  const lines = new Map<string, PeerQuestions>();
  const sentTo: string[] = [];
  const start = (name: string, times: Record<string, number>): Renewers => {
    const peers = new PeerQuestions((to, payload) => {
      sentTo.push(to);
      void Promise.resolve().then(() => lines.get(to)?.receive(name, payload));
      return "sent";
    });
    lines.set(name, peers);
    return new Renewers({
      peers,
      info: () => ({ memberId: name, memberName: name, members }),
      renewerOf: (id) => (String(id) in times ? { user: `user of ${name}`, timeMs: times[String(id)]! } : undefined),
    });
  };
  const a = start("a", { 1: 10, 2: 30 });
  start("b", { 1: 20, 2: 20, "-3": 20 });
  const look = async (viewers: number): Promise<unknown> => {
    const responses = Promise.all(Array.from({ length: viewers }, async () => a.of([1n, 2n, -3n, 4n])));
    await vi.advanceTimersByTimeAsync(1000);
    return [...(await responses).at(-1)!];
  };

  expect(await look(50)).toEqual([
    [1n, { user: "user of b", member: "b", timeMs: 20 }],
    [2n, { user: "user of a", member: "a", timeMs: 30 }],
    [-3n, { user: "user of b", member: "b", timeMs: 20 }],
  ]);
  expect(sentTo).toEqual(["b", "silent", "a"]);
  await look(1);
  expect(sentTo).toHaveLength(6);
});
