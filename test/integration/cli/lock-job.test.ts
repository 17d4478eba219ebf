// These tests run `concord lock` as a process, with and without a terminal, around a script that starts a worker.
import { spawnSync } from "node:child_process";
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, onTestFinished, test } from "vitest";
import { Child, EXECUTABLE } from "../../support/child.ts";
import { temporaryFolder } from "../../support/folder.ts";
import { storeForTest } from "../fixtures.ts";

/** The `script` of util-linux runs a command in a pseudo-terminal. */
const HAS_SCRIPT = process.platform === "linux" && spawnSync("script", ["--version"]).status === 0;
/** Its parent exits at once, so the worker is not a descendant of the command. */
const ORPHAN = `(sh -c 'echo $$ >pid; exec sleep 600' &); sleep 600`;
const STUBBORN = `sh -c 'trap "" TERM; echo $$ >pid; exec sleep 600'; echo next line`;

const isRunning = (pid: number): boolean =>
  /^[^Z]/.test(spawnSync("ps", ["-o", "stat=", "-p", `${pid}`]).stdout.toString());

/** Resolves when the script has written the ID of a process to the file `pid`. */
async function launch(script: string, inTerminal: boolean) {
  const store = await storeForTest({ memory: true, listenClientUrls: ["http://127.0.0.1:0"] });
  const cwd = temporaryFolder();
  writeFileSync(join(cwd, "job"), script);
  const argv = [EXECUTABLE, "lock", "job", `--endpoints=${store.clientUrls[0]}`, "--", "sh", "job"];
  const line = `exec ${[process.execPath, ...argv].map((word) => `'${word}'`).join(" ")}`;
  const child = inTerminal
    ? new Child("script", ["-qec", line, "/dev/null"], { cwd })
    : Child.node(argv, { cwd, detached: true });
  const read = (name: string): string => (existsSync(join(cwd, name)) ? readFileSync(join(cwd, name), "utf8") : "");
  await expect.poll(() => read("pid")).toMatch(/\n/);
  const pid = Number(read("pid"));
  const isWorking = (): boolean => isRunning(pid);
  onTestFinished(() => {
    if (isWorking()) process.kill(pid, "SIGKILL");
  });
  return { store, child, read, isWorking };
}

async function start(script: string, inTerminal: boolean) {
  const job = await launch(script, inTerminal);
  expect(job.isWorking()).toBe(true);
  return job;
}

describe.each(HAS_SCRIPT ? [false, true] : [false])("in a terminal: %s", (inTerminal) => {
  test.each([
    ["an orphaned worker", ORPHAN],
    ["a worker that ignores SIGTERM", STUBBORN],
  ])("a lost lock ends %s", async (_name, script) => {
    const { store, child, isWorking } = await start(script, inTerminal);
    await store.delete({ prefix: "job/" });
    const { status, out, err } = await child.exited;
    expect([status, isWorking()]).toEqual([1, false]);
    expect(out + err).toContain('Lost "job"');
    expect(out).not.toContain("next line");
  });

  test.runIf(process.platform === "linux")("the command ends if `concord` is killed as it starts", async () => {
    const script = `trap "" HUP; echo $$ >pid; kill -s KILL $PPID; while :; do sleep 0.05; done`;
    const { isWorking } = await launch(script, inTerminal);
    await expect.poll(isWorking).toBe(false);
  });

  // The workers ignore SIGHUP, which the terminal sends here only because `concord` leads its session.
  test.runIf(process.platform === "linux").each([
    ["an orphaned worker", `(sh -c 'echo $$ >pid; exec sleep 600' &)`],
    ["a worker with its own process group", `timeout 600 sh -c 'trap "" HUP; echo $$ >pid; exec sleep 600' &`],
  ])("a killed `concord` takes %s with it, but not a daemon", async (_name, worker) => {
    const daemon = `setsid sh -c 'echo $$ >daemon; exec sleep 600' >/dev/null 2>&1 &`;
    const script = `trap "" HUP; echo $PPID >concord; ${daemon}\nuntil [ -s daemon ]; do sleep 0.05; done; ${worker}\nsleep 600`;
    const { read, isWorking } = await start(script, inTerminal);
    onTestFinished(() => void spawnSync("kill", [read("daemon").trim()]));
    process.kill(Number(read("concord")), "SIGKILL");
    await expect.poll(isWorking).toBe(false);
    expect(isRunning(Number(read("daemon")))).toBe(true);
  });
});

test("after SIGTERM, the lock is held until the worker has finished", async () => {
  const cleanUp = "echo >stopping; read -r _; exit";
  const script = `sh -c 'trap "${cleanUp}" TERM; echo $$ >pid; while :; do sleep 0.05; done'; :`;
  const { store, child, read, isWorking } = await start(script, false);
  const next = store.lock("job", { waitMs: Infinity }).then(isWorking);
  await expect.poll(() => store.count({ prefix: "job/" })).toBe(2);
  child.process.kill("SIGTERM");
  await expect.poll(() => read("stopping")).toBe("\n");
  expect(await store.count({ prefix: "job/" })).toBe(2);
  child.process.stdin?.end();
  expect([await next, (await child.exited).status]).toEqual([false, 143]);
});

test("the job ends when `concord` is killed", async () => {
  const { child, isWorking } = await start(ORPHAN, false);
  process.kill(-child.pid, "SIGKILL");
  await expect.poll(isWorking).toBe(false);
});

test("a command that finishes by itself may leave a process behind", async () => {
  const { child, isWorking } = await start("sleep 600 >/dev/null 2>&1 & echo $! >pid", false);
  expect([(await child.exited).status, isWorking()]).toEqual([0, true]);
});

test.runIf(HAS_SCRIPT)("a command reads from its terminal, and Ctrl-C also ends its background worker", async () => {
  const script = `sleep 600 & echo $! >pid; read -r name </dev/tty; echo "hello $name"; wait`;
  const { store, child, isWorking } = await start(script, true);
  const next = store.lock("job", { waitMs: Infinity }).then(isWorking);
  child.process.stdin?.write("ann\n");
  await child.printed(/hello ann/);
  child.process.stdin?.write("\u0003");
  expect([await next, (await child.exited).status]).toEqual([false, 130]);
});
