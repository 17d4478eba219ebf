import { mkdtempDisposableSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, test } from "vitest";
import { checkCustomer, runBots } from "./bots.ts";

test("every question gets one answer while the bots and the hub are killed", async () => {
  using directory = mkdtempDisposableSync(join(tmpdir(), "concord-chaos-bots-"));
  const { figures, violations } = await runBots({ seed: 1, seconds: 10, rate: 18, directory: directory.path });
  expect(violations).toEqual([]);
  expect(figures["1 questions"]).toBeGreaterThan(0);
});

const [ONE, TWO] = ["answer:q0 end", "answer:q1 end"];

test.each<[string, string[], string[], number[], number]>([
  ["nothing", [ONE, TWO], [ONE, TWO], [], 0],
  ["one answer to both questions", ["answer:q0,q1 end"], ["answer:q0,q1 end"], [], 0],
  ["a repeat after a kill of the hub", [ONE, TWO], [ONE, ONE, TWO], [5], 0],
  ["a repeat without one", [ONE, TWO], [ONE, ONE, TWO], [15], 1],
  ["a second answer", [ONE, "answer:q0,q1 end"], [ONE, "answer:q0,q1 end"], [5], 1],
  ["a missing answer", [ONE], [ONE], [], 1],
  ["another order", [TWO, ONE], [TWO, ONE], [], 1],
  ["half an answer", [ONE, "answer:q1"], [ONE, "answer:q1"], [], 1],
  ["an answer that the person did not see", [ONE, TWO], [ONE], [], 1],
])("the check judges %s", (_, answers, shown, killsMs, count) => {
  const questions = ["q0", "q1"];
  const history = [
    ...questions.map((text) => ({ direction: "in", status: "received", text }) as const),
    ...answers.map((text) => ({ direction: "out", status: "sent", text }) as const),
  ];
  const seen = shown.map((text, at) => ({ text, atMs: 10 * at }));
  expect(checkCustomer(questions, history, seen, killsMs).violations).toHaveLength(count);
});
