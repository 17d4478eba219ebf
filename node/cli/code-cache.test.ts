import { globSync, mkdirSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { beforeEach, expect, test } from "vitest";
import { Child } from "../../test/support/child.ts";
import { temporaryFolder } from "../../test/support/folder.ts";

let folder: string;

beforeEach(() => {
  folder = temporaryFolder();
  writeFileSync(join(folder, "main.cjs"), 'exports.main = () => require("./part.cjs").word();');
  writePart("café");
});

function writePart(word: string): void {
  writeFileSync(join(folder, "part.cjs"), `exports.word = () => require("node:path").basename("/${word}");`);
}

function start(afterwards = "", cacheFolder = [folder]): Child {
  const script = `
    const { loadBundle } = require(${JSON.stringify(join(import.meta.dirname, "code-cache.ts"))});
    process.stdout.write(loadBundle(process.argv[1], process.argv[2]).main());
    ${afterwards}`;
  return Child.node(["-e", script, join(folder, "main.cjs"), ...cacheFolder], { env: {} });
}

const cacheFiles = (): string[] => globSync(join(folder, "*/part.cjs-+([0-9a-f])"));

test("saves the code while the process runs, and reuses it although that process changed a flag of V8", async () => {
  await using first = start('v8.setFlagsFromString("--heap-growing-percent=100"); process.stdin.resume();');
  await expect.poll(cacheFiles).toHaveLength(1);
  await first.stop();
  const [file = ""] = cacheFiles();
  const { ino } = statSync(file);
  expect(await start().output()).toBe("café");
  expect(statSync(file).ino).toBe(ino);
});

test("ignores the code of another source of the same length", async () => {
  await start().output();
  writePart("olé!");
  expect(await start().output()).toBe("olé!");
});

test("replaces a damaged cache", async () => {
  await start().output();
  const [file = ""] = cacheFiles();
  const intact = readFileSync(file);
  for (const damaged of [Buffer.alloc(0), intact.subarray(0, 100), Buffer.from(intact).fill(0xff, 100)]) {
    writeFileSync(file, damaged);
    expect(await start().output()).toBe("café");
    expect(readFileSync(file)).not.toEqual(damaged);
  }
});

test("runs if the cache can be neither read nor written", async () => {
  await start().output();
  const [file = ""] = cacheFiles();
  rmSync(file);
  mkdirSync(file);
  expect(await start().exited).toMatchObject({ status: 0, out: "café", err: "" });
  expect(globSync(`${file}.*`)).toEqual([]);
});

test("saves nothing without a folder", async () => {
  expect(await start("", []).output()).toBe("café");
  expect(cacheFiles()).toEqual([]);
});
