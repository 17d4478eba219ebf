import { mkdtempDisposableSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, test } from "vitest";
import { IS_DEEP } from "../../../support/depth.ts";
import { hasKafka } from "../../../support/kafka.ts";
import { runAtScale } from "./scale.ts";

test.runIf(IS_DEEP && process.platform === "linux")("the rules hold while hubs and their services fail", async () => {
  using directory = mkdtempDisposableSync(join(tmpdir(), "concord-chaos-hub-"));
  const journal = hasKafka() ? "kafka" : "concord";
  const steps = ["stop hub 1", "pause hub 2", journal === "kafka" ? "cut broker 1" : "cut member 1"];
  const options = { seed: 1, rate: 15, seconds: 0, directory: directory.path };
  const { figures, violations } = await runAtScale({ ...options, journal, steps });
  expect(violations).toEqual([]);
  for (const label of ["1 messages that reached the channel", "3 events at followers, in order"])
    expect(figures[label], label).toBeGreaterThan(0);
});
