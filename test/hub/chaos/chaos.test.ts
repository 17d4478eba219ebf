import { expect, test } from "vitest";
import { IS_DEEP, sized } from "../../support/depth.ts";
import { hasKafka } from "../../support/kafka.ts";
import { restores } from "./backup/backup.ts";
import { bots } from "./bots/bots.ts";
import { campaign } from "./campaign/campaign.ts";
import { delivery } from "./delivery/delivery.ts";
import { atScale } from "./delivery/scale.ts";
import { type Options, runScenario, type Scenario } from "./driver.ts";

/** @param labels - the figures that show that the run was large enough */
async function expectToHold(scenario: Scenario, options: Omit<Options, "seed">, labels: string[]): Promise<void> {
  const { figures, violations } = await runScenario(scenario, { seed: 1, ...options });
  expect(violations).toEqual([]);
  for (const label of labels) expect(figures[label], label).toBeGreaterThan(0);
}

test("the rules hold while the hub is killed and the channels fail", async () => {
  const scenario = delivery(sized({ stops: 3, messages: 180 }, { stops: 6, messages: 720 }));
  const faults = ["hang", "rate-limit", "fail", "drop", "hold", "rejection"].map(
    (kind) => `faults of channels: ${kind}`,
  );
  const labels = ["stops with SIGKILL", "stops with SIGTERM", "1 messages that reached the channel", ...faults];
  await expectToHold(scenario, { rate: 60 }, labels);
});

test("every question gets one answer while the bots and the hub are killed", async () => {
  await expectToHold(bots(sized(4, 8)), { rate: 18 }, ["1 questions", "kills of a bot", "stops with SIGKILL"]);
});

test.runIf(IS_DEEP)("a campaign's counts are exact through pauses, a cancellation and kills", async () => {
  const labels = ["stops with SIGKILL", "1 people who got the message", "1 the campaign counts as cancelled"];
  await expectToHold(campaign(3000), { rate: 20 }, labels);
});

test.runIf(IS_DEEP).for([
  { hubs: "one hub", count: 3, journal: undefined },
  { hubs: "several hubs", count: 1, journal: "concord" as const },
])("the rules hold through backups and restores of $hubs", async ({ count, journal }) => {
  const labels = ["8 accepted messages that reached the channel", "9 checks that an erased message is absent"];
  await expectToHold(restores(count), { rate: 20, journal }, labels);
});

test.runIf(IS_DEEP && process.platform === "linux")("the rules hold while hubs and their services fail", async () => {
  const journal = hasKafka() ? "kafka" : "concord";
  const steps = ["stop hub 1", "pause hub 2", journal === "kafka" ? "cut broker 1" : "cut member 1"];
  const labels = ["1 messages that reached the channel", "3 events at followers, in order"];
  await expectToHold(atScale(steps, 0), { rate: 15, journal }, labels);
});
