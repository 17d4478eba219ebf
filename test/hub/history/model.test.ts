import { expect, test } from "vitest";
import { sized } from "../../support/depth.ts";
import { FAULTS } from "../../support/hub/faults.ts";
import { indexFiles } from "../../support/hub/file-index.ts";
import { GROUP, type Profile, Run } from "../model/run.ts";

// Compares the history with a model. The seed fixes the operations; their interleaving with flushes varies.
// CONCORD_TEST_SEEDS=17 or CONCORD_TEST_SEEDS=100-300 chooses other seeds.

const [first = 1, last = first] = (process.env["CONCORD_TEST_SEEDS"] ?? sized("1", "1-40")).split("-").map(Number);
const SEEDS = Array.from({ length: last - first + 1 }, (_, at) => first + at);

const profileOf = (seed: number): Profile => ({
  size: seed % 10 === 0 ? "large" : seed % 5 === 0 ? "many" : "small",
  hasSql: seed % 4 === 2,
});

async function explained(run: Run, work: () => Promise<void>): Promise<void> {
  try {
    await work();
  } catch (error) {
    console.error(
      `The last steps were:\n${run.trace.slice(-30).join("\n")}\nFaults:\n${run.rig.faults.slice(-5).join("\n")}`,
    );
    throw error;
  }
}

test.each(SEEDS)("every way to read agrees with the model, seed %i", async (seed) => {
  if (seed % 3 !== 0) indexFiles();
  await using run = await Run.start(seed, profileOf(seed));
  await explained(run, async () => {
    await run.play(sized(200, 400), sized(0.3, 1));
    await run.checkEverything();
    await run.flush();
    await run.rig.restart();
    await run.checkEverything();
  });
  expect(run.rig.faults).not.toEqual([]);
});

/** Each scenario prepares a history, and returns the operation whose steps are hit one after the other. */
const SCENARIOS: Record<string, (run: Run) => Promise<() => Promise<void>>> = {
  async "a flush that rewrites, adds and merges files"(run) {
    await run.smallFiles("ann", 16);
    await run.delete("ann");
    await run.update("ann");
    await run.append("ann", 3);
    return () => run.flush();
  },
  async "a group's messages with attachments"(run) {
    await run.upload(GROUP);
    return () => run.append(GROUP, 5);
  },
  async "an erasure"(run) {
    await run.upload("ann");
    await run.smallFiles("ann", 2);
    await run.append("ann", 2);
    return () => run.erase("ann");
  },
};

const WRITES = /^(journal\.(append|trim)|store\.(put|delete|txn)|folder\.(write|remove))/;
// A crash before a write leaves the same as a crash after the previous one.
const WRITE_FAULTS = FAULTS.filter((fault) => fault !== "crash before");
const CASES = Object.keys(SCENARIOS).flatMap((scenario) => WRITE_FAULTS.map((fault) => [fault, scenario] as const));
/** At the quick size, each write meets one of the faults. At the long size, it meets all of them. */
const STRIDE = sized(WRITE_FAULTS.length, 1);

test.each(CASES)("nothing is lost if we %s each write of %s", async (fault, scenario) => {
  indexFiles();
  let steps = WRITE_FAULTS.indexOf(fault) % STRIDE;
  for (let wasHit = true; wasHit; steps += STRIDE) {
    await using run = await Run.start(1, { size: "small", hasSql: false });
    const operation = await SCENARIOS[scenario]!(run);
    run.rig.arm(fault, steps, WRITES);
    await explained(run, async () => {
      await operation();
      await run.checkEverything();
      await run.update("ann");
      await run.flush();
      run.rig.crash();
      await run.checkEverything();
    });
    wasHit = run.rig.faults.length > 0;
  }
  expect(steps - STRIDE).toBeGreaterThan(2);
});
