import { setImmediate } from "node:timers/promises";
import { expect, test } from "vitest";
import { callerTurn, noteConnection, personTurn } from "./turns.ts";

function work(ms: number): void {
  for (const endMs = performance.now() + ms; performance.now() < endMs;);
}

test("a short queue does not wait for a long one, nor a caller for many people", async () => {
  const order: string[] = [];
  const run = async (name: string, turn: typeof callerTurn): Promise<void> => {
    await turn(name);
    order.push(name);
  };
  expect(callerTurn("first")).toBeUndefined();
  work(10);
  const people = Array.from({ length: 50 }, (_, at) => run(`person${at}`, personTurn));
  const greedy = Array.from({ length: 50 }, () => run("ann", callerTurn));
  await Promise.all([...people, ...greedy, run("bob", callerTurn)]);
  expect(order.indexOf("bob")).toBeLessThan(4);
  expect(order).toHaveLength(101);
});

test("lanes that take long steps wait for one that does not", async () => {
  const order: string[] = [];
  let late: Promise<unknown> | undefined;
  const run = async (name: string): Promise<void> => {
    for (const round of [0, 1]) {
      await personTurn(name);
      order.push(name);
      work(12);
      // By now every lane has taken a long step, and is waiting for another.
      if (round === 1) late ??= Promise.resolve(personTurn("light")).then(() => order.push("light"));
    }
  };
  await Promise.all(["a", "b", "c", "d"].map(run));
  await late;
  expect(order.indexOf("light")).toBe(5);
});

test("a lane that takes long steps does not get one for each accepted connection", async () => {
  let steps = 0;
  const exported = (async () => {
    for (; steps < 8; steps++) {
      await personTurn("exporting");
      work(11);
    }
  })();
  for (let connections = 0; connections < 24; connections++) {
    noteConnection();
    work(3);
    await setImmediate();
  }
  expect(steps).toBeLessThan(7);
  await exported;
});
