import { expect, test } from "vitest";
import { CancelBudget } from "./cancel-budget.ts";

/** How often `step` can run before the budget is exhausted, up to 100,000. */
function stepsAllowed(step: (budget: CancelBudget, count: number) => void): number {
  const budget = new CancelBudget();
  let count = 0;
  for (; count < 100_000; count += 1) {
    step(budget, count);
    if (budget.isExhausted) break;
  }
  return count;
}

test("a client may cancel 1,000 requests immediately, or all 10,000 that it may have in flight", () => {
  expect(stepsAllowed((budget) => budget.chargeImmediate(0))).toBe(1000);
  expect(stepsAllowed((budget) => budget.chargePending(0, 50))).toBe(10_000);
});

test("cancelling a request that has been pending for a second is free", () => {
  expect(stepsAllowed((budget) => budget.chargePending(0, 1000))).toBe(100_000);
});

test("elapsed time and responses refill the budget", () => {
  expect(stepsAllowed((budget, count) => budget.chargeImmediate(count * 31))).toBe(100_000);
  const everyOther = (budget: CancelBudget): void => {
    budget.refund();
    budget.chargeImmediate(0);
  };
  expect(stepsAllowed(everyOther)).toBe(100_000);
});

test("refunds do not accumulate beyond the budget's capacity", () => {
  const savingFirst = (budget: CancelBudget, count: number): void =>
    count < 5000 ? budget.refund() : budget.chargeImmediate(0);
  expect(stepsAllowed(savingFirst)).toBe(6000);
});

test("a response in the same read as its request earns a refund, unless that read also cancels the request", () => {
  const read = (responses: number) => (budget: CancelBudget) => {
    for (let count = 0; count < responses; count += 1) budget.refundAfterRead();
    budget.chargeImmediate(0);
    budget.endRead();
  };
  expect(stepsAllowed(read(1))).toBe(1000);
  expect(stepsAllowed(read(2))).toBe(100_000);
});
