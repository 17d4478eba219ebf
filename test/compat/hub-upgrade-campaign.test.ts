import { join } from "node:path";
import { expect, test } from "vitest";
import { killedCampaign } from "../bench/hub/campaign.ts";
import { temporaryFolder } from "../support/folder.ts";
import { checkOut } from "./released/checkout.ts";
import { Release } from "./released/release.ts";

/** Version 0.5.0 keeps 4,000 recipients loaded, and has another form for the others. */
const PEOPLE = 12_000;

test("a campaign that 0.5.0 was killed in reaches every recipient", { timeout: 900_000 }, async () => {
  const command = join(checkOut(new Release("0.5.0")), "node/cli/concord.js");
  const figures = await killedCampaign(temporaryFolder(), { command }, PEOPLE, true);
  expect(figures["recipients with the message and its last receipt"]).toBe(PEOPLE);
});
