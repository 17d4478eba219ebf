// A process that uses a cache fills it, so a folder that stays empty shows that the cache is ignored.
import { chmodSync, chownSync, globSync, mkdirSync, readdirSync, rmSync, statSync, symlinkSync } from "node:fs";
import { join } from "node:path";
import { beforeEach, describe, expect, test } from "vitest";
import { Child, EXECUTABLE } from "../support/child.ts";
import { reachableFolder, temporaryFolder } from "../support/folder.ts";
import { freeUrl } from "../support/free-port.ts";

const USER = process.geteuid?.();
const NOBODY = 65534;

let temporary: string;
let cache: string;

beforeEach(() => {
  // A private folder would make the modes below it irrelevant.
  temporary = reachableFolder();
  cache = join(temporary, `concord-compiled-${USER}`);
});

function folderAt(path: string, mode: number): string {
  mkdirSync(path, { recursive: true });
  chmodSync(path, mode);
  return path;
}

const run = (env: NodeJS.ProcessEnv = {}, ...args: string[]): Promise<string> =>
  Child.concord([...args, "--help"], { env: { TMPDIR: temporary, ...env } }).output();

/** The files that the cache of Node.js and that of Concord have saved. */
const saved = (): string[] => globSync("**/{+([0-9a-f]),*.cjs-*}", { cwd: temporary });

const UNTRUSTED: [string, () => void][] = [
  ["everyone may write to", () => folderAt(cache, 0o777)],
  ["the group may write to", () => folderAt(cache, 0o770)],
  ["is sticky and shared", () => folderAt(cache, 0o1777)],
  ["is in a folder that everyone may write to", () => folderAt(temporary, 0o777)],
  ["has a subfolder that everyone may write to", () => folderAt(join(folderAt(cache, 0o755), "part"), 0o777)],
  ["is a symbolic link", () => symlinkSync(folderAt(join(temporary, "target"), 0o700), cache)],
];
const OF_ANOTHER_USER: [string, () => void][] = [
  ["belongs to another user", () => chownSync(folderAt(cache, 0o755), NOBODY, NOBODY)],
  ["is in another user's folder, as under sudo", () => chownSync(temporary, NOBODY, NOBODY)],
  ["has another user's subfolder", () => chownSync(folderAt(join(cache, "part"), 0o755), NOBODY, NOBODY)],
];

describe.skipIf(process.platform !== "linux")("the compile cache", () => {
  test("is private to the user, also with a wide umask, in a shared folder and without HOME", async () => {
    folderAt(temporary, 0o1777);
    const script = ["-c", 'umask 0; exec "$@"', "sh", process.execPath, EXECUTABLE, "--help"];
    await new Child("/bin/sh", script, { env: { TMPDIR: temporary } }).output();
    const folders = [cache, ...readdirSync(cache).map((name) => join(cache, name))];
    expect(folders.map((path) => statSync(path).mode & 0o777)).toEqual([0o700, 0o700, 0o700]);
    expect(saved()).toContainEqual(expect.stringContaining("node.cjs-"));
  });

  test.each([...UNTRUSTED, ...(USER === 0 ? OF_ANOTHER_USER : [])])("ignores a folder that %s", async (_, prepare) => {
    prepare();
    await run();
    expect(saved()).toEqual([]);
  });

  test.each(["hub", "operator"])("of the %s is ignored too", async (command) => {
    folderAt(temporary, 0o777);
    await run({}, command);
    expect(saved()).toEqual([]);
  });

  test("is in NODE_COMPILE_CACHE, and neither used nor passed on if others may write to that", async () => {
    const env = { NODE_COMPILE_CACHE: folderAt(join(temporary, "chosen"), 0o777) };
    const report = 'data:text/javascript,process.on("exit",()=>console.log("Passes",process.env.NODE_COMPILE_CACHE))';
    expect(await Child.node([`--import=${report}`, EXECUTABLE, "--help"], { env }).output()).toMatch(
      /Passes undefined/,
    );
    expect(saved()).not.toContainEqual(expect.stringContaining(".cjs-"));
    rmSync(env.NODE_COMPILE_CACHE, { recursive: true });
    folderAt(env.NODE_COMPILE_CACHE, 0o700);
    await run(env);
    expect(saved()).toContainEqual(expect.stringMatching(/^chosen\/.*node\.cjs-/));
  });

  test("is off with NODE_DISABLE_COMPILE_CACHE", async () => {
    await run({ NODE_DISABLE_COMPILE_CACHE: "1" });
    expect(readdirSync(temporary)).toEqual([]);
  });

  test("of a running member does not move to a folder that replaces a deleted one", async () => {
    const urls = [`--listen-client-urls=${await freeUrl()}`, `--listen-peer-urls=${await freeUrl()}`];
    const member = Child.concord(["node", `--data-dir=${temporaryFolder()}`, ...urls], { env: { TMPDIR: temporary } });
    await expect.poll(saved).toContainEqual(expect.stringContaining("member-server"));
    // The member must not be writing files while they are deleted.
    member.process.kill("SIGSTOP");
    const subfolders = readdirSync(cache);
    rmSync(cache, { recursive: true, maxRetries: 5 });
    for (const name of subfolders) folderAt(join(cache, name), 0o777);
    member.process.kill("SIGCONT");
    expect(await member.stop("SIGTERM")).toMatchObject({ status: 0 });
    expect(saved()).toEqual([]);
  });
});
