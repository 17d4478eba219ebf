import { readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, describe, expect, it, onTestFinished } from "vitest";
import { filesWith } from "../../support/data-files.ts";
import { IS_DEEP } from "../../support/depth.ts";
import { freePort } from "../../support/free-port.ts";
import { scratchDirectory } from "./image.ts";
import { Lab } from "./lab.ts";
import { Members } from "./members.ts";
import { huntChecksum, huntSync, SKIPPED_CHECKSUMS, SKIPPED_SYNCS } from "./mutants.ts";
import { whyNoRecorder } from "./record.ts";
import { killedAfter } from "./trace.ts";
import { cut, flip } from "./trials.ts";
import { until } from "../../support/wait.ts";

const missing = whyNoRecorder();

describe.runIf(missing === undefined)(`power cuts${missing === undefined ? "" : ` (${missing})`}`, () => {
  let started: Lab | undefined;
  const lab = (): Lab => (started ??= new Lab());
  afterAll(() => started?.close());

  it.each(["short log", "notes"] as const)(
    "lose nothing of the %s, even after a kill at its first sync",
    async (name) => {
      const trace = await lab().record(name, "1");
      const killed = killedAfter(
        trace,
        trace.events.findIndex(({ type }) => type === "sync"),
      );
      for (const each of [trace, await lab().record(name, "2", killed)]) {
        // The log prepares its next segment beside its appends, so the number of states varies between recordings.
        const { states, violations } = await cut(lab(), each, { name, seed: "1", perCut: 40 });
        expect(violations).toEqual([]);
        expect(states.size).toBeGreaterThan(30);
      }
    },
  );

  it("lose nothing of a new store, and flipped bits in its files do no silent harm", async () => {
    const options = { name: "first start", seed: "1" } as const;
    const trace = await lab().record(options.name, options.seed);
    expect((await cut(lab(), trace, { ...options, perCut: 3, most: 15 })).violations).toEqual([]);
    const results = await flip(lab(), trace, { ...options, perKind: 2, files: /./, allowed: ["right", "reported"] });
    expect([...results.values()].flatMap(({ violations }) => violations)).toEqual([]);
    expect(results.get("root-token")?.outcomes).toContain("reported");
  });

  it.runIf(IS_DEEP)("lose nothing during checkpoints and restarts", async () => {
    const options = { name: "checkpoints", seed: "1", perCut: 3, most: 150 } as const;
    expect((await cut(lab(), await lab().record(options.name, options.seed), options)).violations).toEqual([]);
  });

  it.runIf(IS_DEEP)("lose nothing after a kill that leaves a new manifest of LevelDB unsynced", async () => {
    const trace = await lab().record("reopening", "1");
    const at = trace.events.findLastIndex((event) => event.type === "sync" && event.path.includes("MANIFEST"));
    const second = await lab().record("restart", "1", killedAfter(trace, at));
    expect((await cut(lab(), second, { name: "restart", seed: "1", perCut: 4 })).violations).toEqual([]);
  });

  it.each(SKIPPED_SYNCS.slice(0, IS_DEEP ? 4 : 1))("show that $name", async (bug) => {
    expect(await huntSync(lab(), bug, "1")).toMatch(/damaged|Found state/);
  });

  it.runIf(IS_DEEP).each(SKIPPED_CHECKSUMS.slice(0, 1))("flipped bits show that $name", async (bug) => {
    expect(await huntChecksum(bug, "1")).toContain("Found state");
  });
});

describe("a member whose ID is lost with the header of its log", () => {
  /** Starts a cluster, and stops and damages its last member. */
  async function damaged(names: string, joins: boolean): Promise<Members> {
    const directory = scratchDirectory();
    const ports = await Promise.all(Array.from(names, freePort));
    const members = new Members({ directory, ports, joins, valueBytes: 400 });
    onTestFinished(() => members.stop().finally(() => rmSync(directory, { recursive: true })));
    await members.start(names);
    await members.write(3);
    await members.stop(names.slice(-1));
    for (const path of filesWith(join(directory, names.slice(-1)), /\.wal$/))
      writeFileSync(path, readFileSync(path).fill(255, 100, 101));
    return members;
  }

  it("is added again, even if the cluster restarts right after removing it", async () => {
    const members = await damaged("abc", false);
    await members.open("c");
    await until(() => members.first.node.info().departures.length > 0);
    await members.stop();
    await members.start("abc");
    expect(await members.read()).toBe("3");
  });

  it("does not start, and moves nothing, if it has formed a cluster of one with join", async () => {
    const members = await damaged("a", true);
    await expect(members.open("a")).rejects.toThrow(/is damaged in \d+\.wal at byte 0: .*Nothing was changed/);
  });
});
