import { expect, test } from "vitest";
import { Findings } from "../findings.ts";
import { checkCustomer } from "./ledger.ts";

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
  const findings = new Findings();
  checkCustomer({ person: "ann", questions, history, shown: seen }, killsMs, findings);
  expect(findings.violations).toHaveLength(count);
});
