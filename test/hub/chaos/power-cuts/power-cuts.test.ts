import { describe, expect, test } from "vitest";
import { whyNoRecorder } from "../../../chaos/power-cuts/record.ts";
import { textOf } from "../../../repository/documents.ts";
import { IS_DEEP } from "../../../support/depth.ts";
import { Findings } from "../findings.ts";
import { Cutter, killsOf } from "./cuts.ts";
import { Flipper } from "./flips.ts";
import { SKIPPED_CHECKSUM, SKIPPED_SYNCS } from "./mutants.ts";

const NO_RECORDER = whyNoRecorder();

describe("power cuts", () => {
  test("attachments and deletions survive them, and a skipped sync is found", async ({ skip }) => {
    skip(NO_RECORDER !== undefined, NO_RECORDER);
    await using cutter = await Cutter.open("test");
    const trace = await cutter.record("attachments");
    // One outcome for each cut is the one that loses everything unsynced.
    expect(await cutter.check("attachments", trace, 1)).toMatchObject({ violations: [] });
    for (const { workload, skip: skipSync, violation } of Object.values(SKIPPED_SYNCS))
      if (workload === "attachments")
        expect((await cutter.check(workload, skipSync(trace), 1, new Findings(), 1)).violations[0]).toMatch(violation);
  });

  test("an interrupted first start is not taken for a restore", async ({ skip }) => {
    skip(NO_RECORDER !== undefined, NO_RECORDER);
    await using cutter = await Cutter.open("test");
    const workload = "first start of the library";
    expect(await cutter.check(workload, await cutter.record(workload), 1)).toMatchObject({ violations: [] });
  });

  test.runIf(IS_DEEP).for(["key rotation", "flushes", "erasure", "backup"] as const)(
    "the workload '%s' survives them",
    async (workload, { skip }) => {
      skip(NO_RECORDER !== undefined, NO_RECORDER);
      await using cutter = await Cutter.open("test");
      const trace = await cutter.record(workload);
      expect(await cutter.check(workload, trace, 1)).toMatchObject({ violations: [] });
      if (workload !== "flushes") return;
      const recovery = await cutter.record("recovery", killsOf(trace)[0]);
      expect(await cutter.check("recovery", recovery, 1)).toMatchObject({ violations: [] });
    },
  );
});

test("a flipped bit is reported with its file, and a merge or a backup does not hide it", async () => {
  using flipper = await Flipper.open({ format: 2, encryption: true }, "test");
  const kinds = [
    "Parquet format number",
    "Parquet time statistics",
    "attachment header",
    "history id",
    "backup lists and snapshot",
  ] as const;
  for (const kind of kinds)
    expect(await flipper.flip(kind, 1), kind).toEqual({ figures: { "reported flips": 1 }, violations: [] });
});

test("the skipped checksum refers to source text that exists", () => {
  expect(textOf(SKIPPED_CHECKSUM.file)).toContain(SKIPPED_CHECKSUM.find);
});
