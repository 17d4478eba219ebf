import { spawnSync } from "node:child_process";
import { cpSync, existsSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { beforeAll, describe, expect, it } from "vitest";
import { LevelCheckpoints } from "../../node/storage/level/checkpoints.ts";
import { OPEN_ATTEMPTS_MAX } from "../../node/storage/level/guard.ts";
import { sized } from "../support/depth.ts";
import { Prng } from "../support/prng.ts";
import { close, open, write } from "./checkpoint-calls.ts";
import { temporaryFolder } from "../support/folder.ts";

const SEED = Number(process.env["CONCORD_SEED"] ?? 20_260_104);
const CHILD = fileURLToPath(new URL("checkpoint-damage.child.ts", import.meta.url));

interface Outcome {
  readonly type: "empty" | "loaded" | "damaged";
  readonly index: number;
  readonly reason: string;
  readonly digest: string;
}

interface Trial {
  readonly what: string;
  readonly directory: string;
}

/** Loads each directory in a child process. If that aborts, a new one continues with the next directory. */
function loadAll(directories: readonly string[]): (Outcome | "aborted")[] {
  const outcomes: (Outcome | "aborted")[] = [];
  while (outcomes.length < directories.length) {
    const { stdout, stderr, signal, status } = spawnSync(
      process.execPath,
      [CHILD, ...directories.slice(outcomes.length)],
      {
        encoding: "utf8",
      },
    );
    for (const line of stdout.split("\n")) if (line !== "") outcomes.push(JSON.parse(line) as Outcome);
    if (status === 0) break;
    // Only LevelDB may abort the process. An exception in our code fails the test.
    expect(signal, stderr).not.toBeNull();
    outcomes.push("aborted");
  }
  return outcomes;
}

describe("a checkpoint with damaged files", () => {
  const root = temporaryFolder();
  const original = join(root, "original");
  let intact: Outcome;
  let older: string;

  beforeAll(async () => {
    mkdirSync(original);
    const store = await open(new LevelCheckpoints(original), "checkpoint-1");
    const random = new Prng(SEED);
    for (let generation = 1; generation <= 3; generation += 1) {
      const pages = Array.from({ length: 150 }, (): [number, string] => {
        const number = random.below(250);
        return [number, `${number} of ${generation} `.repeat(60 + random.below(60))];
      });
      await write(store, generation, new Map(pages));
      if (generation === 2) cpSync(original, (older = join(root, "older")), { recursive: true });
    }
    await close(store);
    const [outcome] = loadAll([original]);
    intact = outcome as Outcome;
  });

  const filesOf = (directory: string): string[] => {
    const checkpoint = join(directory, "checkpoint-1");
    const database = readdirSync(join(checkpoint, "db")).filter((name) =>
      /\.(ldb|log)$|^MANIFEST|^CURRENT$/.test(name),
    );
    return [...database.map((name) => join("checkpoint-1", "db", name)), join("checkpoint-1", "witness")];
  };

  const copy = (name: string): string => {
    const directory = join(root, name);
    cpSync(original, directory, { recursive: true });
    return directory;
  };

  /** Damages one file of a copy. */
  const trial = (number: number, file: string, random: Prng): Trial => {
    const directory = copy(`trial-${number}`);
    const path = join(directory, file);
    const bytes = readFileSync(path);
    const at = random.below(Math.max(1, bytes.length));
    const kind = random.below(10);
    if (kind < 7) {
      const bit = random.below(8);
      if (bytes.length > 0) bytes[at]! ^= 1 << bit;
      writeFileSync(path, bytes);
      return { what: `bit ${bit} of byte ${at} of ${file} flipped`, directory };
    }
    if (kind === 7) {
      writeFileSync(path, bytes.fill(0, at, Math.min(bytes.length, at + 1 + random.below(4096))));
      return { what: `zeroes from byte ${at} of ${file}`, directory };
    }
    if (kind === 8) {
      writeFileSync(path, bytes.subarray(0, at));
      return { what: `${file} truncated at byte ${at}`, directory };
    }
    rmSync(path);
    return { what: `${file} removed`, directory };
  };

  const isIntact = (outcome: Outcome): boolean => JSON.stringify(outcome) === JSON.stringify(intact);

  it("loads intact or is reported as damaged, and never silently differs", () => {
    expect(intact).toMatchObject({ type: "loaded", index: 3 });
    const random = new Prng(SEED + 1);
    const files = filesOf(original);
    expect(files.filter((file) => file.endsWith(".ldb")).length).toBeGreaterThan(1);
    const trials = Array.from({ length: sized(5, 15) }, (_, round) =>
      files.map((file, i) => trial(round * files.length + i, file, random)),
    ).flat();
    let pending = trials;
    const results = { intact: 0, damaged: 0, aborted: 0 };
    // A directory that aborts is reopened, as a supervisor would do, until the crash-loop guard stops it.
    for (let start = 0; pending.length > 0; start += 1) {
      expect(start, `seed ${SEED}: still aborting: ${pending.map(({ what }) => what).join(", ")}`).toBeLessThan(
        OPEN_ATTEMPTS_MAX + 1,
      );
      const outcomes = loadAll(pending.map(({ directory }) => directory));
      pending = pending.filter(({ what }, i) => {
        const outcome = outcomes[i]!;
        if (outcome === "aborted") {
          results.aborted += 1;
          return true;
        }
        const honest = outcome.type === "damaged" ? outcome.reason !== "" : isIntact(outcome);
        expect(honest, `seed ${SEED}: ${what}: ${JSON.stringify(outcome)}`).toBe(true);
        results[outcome.type === "damaged" ? "damaged" : "intact"] += 1;
        return false;
      });
    }
    // The sample must include both harmful and harmless damage.
    expect(results.damaged).toBeGreaterThan(trials.length / 3);
    expect(results.intact).toBeGreaterThan(0);
  });

  it("detects LevelDB files that are outdated or missing", () => {
    const replaced = copy("replaced");
    rmSync(join(replaced, "checkpoint-1", "db"), { recursive: true });
    cpSync(join(older, "checkpoint-1", "db"), join(replaced, "checkpoint-1", "db"), { recursive: true });
    const lost = copy("lost");
    rmSync(join(lost, "checkpoint-1", "db"), { recursive: true });
    const headless = copy("headless");
    rmSync(join(headless, "checkpoint-1", "db", "CURRENT"));
    const outcomes = loadAll([replaced, lost, headless]).map((outcome) => (outcome as Outcome).reason);
    expect(outcomes[0]).toContain("Generation 3 (index 3) was committed, but generation 2 was found");
    expect(outcomes[1]).toContain("Generation 3 (index 3) was committed, but generation 0 was found");
    expect(outcomes[2]).toContain("CURRENT file is missing");
  });

  it("is not opened again after it has crashed the process several times", async () => {
    const directory = copy("crashing");
    const marker = join(directory, "checkpoint-1", "opening");
    writeFileSync(marker, `${OPEN_ATTEMPTS_MAX}\n`);
    const [refused] = loadAll([directory]);
    expect(refused).toMatchObject({
      type: "damaged",
      reason: expect.stringContaining('remove the file "opening" in it'),
    });
    expect(existsSync(marker)).toBe(true);
    writeFileSync(marker, `${OPEN_ATTEMPTS_MAX - 1}\n`);
    expect(loadAll([directory])).toEqual([intact]);
    expect(existsSync(marker)).toBe(false);
    const store = await open(new LevelCheckpoints(directory), "checkpoint-1");
    expect(readFileSync(marker, "utf8")).toBe("1\n");
    await close(store);
    expect(existsSync(marker)).toBe(false);
  });
});
