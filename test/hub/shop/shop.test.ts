import { resolve } from "node:path";
import { expect, test } from "vitest";
import { sized } from "../../support/depth.ts";
import { hasKafka, KafkaCluster } from "../../support/kafka.ts";
import { POLL } from "../../support/wait.ts";
import { play, reportOf, type Result, shrink, stepsOf } from "./search.ts";
import type { Step } from "./step.ts";

// `npm run chaos -- hub-shop --seeds=N --shrink` reduces a failed seed to a few steps.

const checkout = resolve(import.meta.dirname, "../../..");
const upTo = (count: number) => Array.from({ length: count }, (_, at) => at + 1);

async function expectPromisesKept(steps: readonly Step[], hubs = 1, kafka?: string[]): Promise<void> {
  const result = await play(steps, { checkout, hubs, kafka }, POLL.timeout);
  expect(result.violation, reportOf(result)).toBeUndefined();
}

test.each(upTo(sized(4, 120)))("a shop keeps its promises, seed %i", (seed) => expectPromisesKept(stepsOf(seed)));

test.each(upTo(sized(1, 15)))("a shop with three hubs keeps its promises, seed %i", (seed) =>
  expectPromisesKept(stepsOf(seed), 3),
);

test.runIf(sized(false, true) && hasKafka())("a shop with three hubs on Kafka keeps its promises", async () => {
  await using kafka = await KafkaCluster.start();
  for (const seed of upTo(5)) await expectPromisesKept(stepsOf(seed), 3, kafka.addresses);
});

test("a damaged history uses no attempt of a bot", () => {
  const events = ["send", "flush", "write", "damaged file", "bot's turn", "repair", "bot's turn"];
  return expectPromisesKept(events.map((event) => ({ event, human: "ann", channel: "sms", choice: 0 })));
});

test.each([
  ["a steady clock", []],
  ["a clock that is set back", ["clock change"]],
])("an erasure that a full store has delayed leaves a later group chat alone, under %s", (_, clock) => {
  const events = ["write", "full store", "erase", ...clock, "free space", "write in a group", "retention"];
  return expectPromisesKept(events.map((event) => ({ event, human: "ann", channel: "sms", choice: 0 })));
});

test("a private note is shown to nobody, and no restore brings it back", () => {
  const events = ["write", "write a private note", "look for private notes", "bot's turn", "backup"];
  events.push("delete a private note", "restore", "erase", "restore", "write");
  return expectPromisesKept(events.map((event) => ({ event, human: "ann", channel: "sms", choice: 1 })));
});

test("a restore undoes no deletion, cancellation or opt-out", () => {
  const events = ["write", "schedule", "backup", "cancel a message", "delete a message", "opt out", "restore"];
  events.push("hours pass", "campaign");
  return expectPromisesKept(events.map((event) => ({ event, human: "ann", channel: "sms", choice: 0 })));
});

test("visitors who share a browser get nothing of each other", () =>
  expectPromisesKept(
    upTo(sized(3, 40)).map((choice) => ({ event: "share a browser", human: "ann", channel: "web", choice })),
  ));

test("shrinking keeps only the steps that break the same rule", async () => {
  const steps = stepsOf(1);
  const [first, second, other] = [steps[3]!, steps[20]!, steps[30]!];
  const replay = (given: readonly Step[]): Promise<Result> => {
    const rule = given.includes(first) && given.includes(second) ? "wanted" : given.includes(other) ? "other" : "";
    return Promise.resolve({
      steps: [...given],
      story: [],
      counts: {},
      ...(rule && { violation: { rule, message: rule } }),
    });
  };
  expect((await shrink(await replay(steps), replay)).steps).toEqual([first, second]);
});
