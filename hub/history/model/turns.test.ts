import { expect, test } from "vitest";
import { callerTurn, personTurn } from "./turns.ts";

test("a short queue does not wait for a long one, nor a caller for many people", async () => {
  const order: string[] = [];
  const run = async (name: string, turn: typeof callerTurn): Promise<void> => {
    await turn(name);
    order.push(name);
  };
  expect(callerTurn("ann")).toBeUndefined();
  for (const endMs = performance.now() + 10; performance.now() < endMs;);
  const people = Array.from({ length: 50 }, (_, at) => run(`person${at}`, personTurn));
  const greedy = Array.from({ length: 50 }, () => run("ann", callerTurn));
  await Promise.all([...people, ...greedy, run("bob", callerTurn)]);
  expect(order.indexOf("bob")).toBeLessThan(4);
  expect(order).toHaveLength(101);
});
