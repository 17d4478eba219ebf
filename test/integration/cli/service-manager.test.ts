import type { StdioOptions } from "node:child_process";
import { once } from "node:events";
import { closeSync, openSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { DgramSocket } from "node-unix-socket";
import { afterEach, beforeEach, expect, test } from "vitest";
import { LAUNCHER_VARIABLE, ServiceManager } from "../../../common/service-manager.ts";
import { SILENT_LOGGER } from "../../support/silent-logger.ts";
import { freeUrl } from "../../support/free-port.ts";
import { temporaryFolder } from "../../support/folder.ts";
import { Child, EXECUTABLE } from "../../support/child.ts";

const CONCORD = [process.execPath, EXECUTABLE];
const AS_NODE_20 = 'data:text/javascript,Object.defineProperty(process.versions,"node",{value:"20.0.0"})';
/** Runs every command in a child process, as on an older Node.js. */
const LAUNCHER = CONCORD.toSpliced(1, 0, `--import=${AS_NODE_20}`);
/** Sets the variable as systemd does: to the id of the process that it starts. */
const SUPERVISED = ["sh", "-c", 'WATCHDOG_PID=$$ exec "$@"', "sh"];
/** A script that stays the parent of its command. */
const WRAPPER = ["sh", "-c", '"$@"; exit $?', "sh"];

let directory: string;
let socket: DgramSocket;
let received: string[];
let url: string;
let member: string[];
let children: Child[];

beforeEach(async () => {
  directory = temporaryFolder();
  [received, children] = [[], []];
  socket = new DgramSocket();
  socket.bind(join(directory, "notify"));
  socket.on("data", (bytes: Buffer) => received.push(...bytes.toString().split("\n")));
  url = await freeUrl();
  const peerUrl = await freeUrl();
  member = ["node", `-data-dir=${directory}/data`, `-listen-client-urls=${url}`, `-listen-peer-urls=${peerUrl}`];
});

afterEach(async () => {
  for (const child of children.filter((each) => each.process.stderr?.closed === false)) {
    process.kill(-child.pid, "SIGKILL");
    await child.exited;
  }
  socket.close();
});

/** Starts a process group. It counts as exited when all processes in it have. */
function start([file = "", ...argv]: readonly string[], env: NodeJS.ProcessEnv = {}, extra?: number | "ipc"): Child {
  const stdio: StdioOptions = ["ignore", "ignore", "pipe", extra ?? "ignore"];
  const systemd = { NOTIFY_SOCKET: join(directory, "notify"), WATCHDOG_USEC: "200000" };
  const child = new Child(file, argv, { stdio, detached: true, env: { ...process.env, ...systemd, ...env } });
  children.push(child);
  return child;
}

const receives = (state: string): Promise<void> => expect.poll(() => received).toContain(state);
const memberPid = (): number => parseInt(readFileSync(join(directory, "data", "lock-holder"), "latin1"), 10);

test.each([
  ["directly", CONCORD],
  ["through the launcher", LAUNCHER],
])("a member started %s reports to systemd, and survives the signals of logrotate", async (_, concord) => {
  const child = start([...SUPERVISED, ...concord, ...member]);
  await receives("READY=1");
  expect(memberPid() === child.pid).toBe(concord === CONCORD);
  await receives("WATCHDOG=1");

  received = [];
  for (const signal of ["SIGUSR1", "SIGUSR2", "SIGHUP"] as const) child.process.kill(signal);
  await receives("READY=1");
  const reload = received.filter((state) => state !== "WATCHDOG=1");
  expect(reload).toEqual(["RELOADING=1", expect.stringMatching(/^MONOTONIC_USEC=\d+$/), "READY=1"]);
  expect((await fetch(`${url}/readyz`)).status).toBe(200);

  process.kill(-child.pid, "SIGTERM");
  await receives("STOPPING=1");
  expect(await child.exited).toMatchObject({ status: 0 });
});

test.runIf(process.platform === "linux")(
  "behind npx and its shell, the watchdog is fed, and the member stops when the shell exits",
  async () => {
    const npx = { npm_lifecycle_event: "npx", npm_lifecycle_script: "'concord'" };
    const child = start([...SUPERVISED, ...WRAPPER, ...LAUNCHER, ...member], npx);
    await receives("READY=1");
    await receives("WATCHDOG=1");
    await child.stop("SIGTERM");
    await receives("STOPPING=1");
  },
);

test("a member leaves its notifications to the launcher, and stops when the launcher is killed", async () => {
  const child = start([...CONCORD, ...member], { [LAUNCHER_VARIABLE]: String(process.pid) }, "ipc");
  const relayed: unknown[] = [];
  child.process.on("message", (message) => relayed.push(message));
  await expect.poll(() => relayed).toContainEqual({ notify: "READY=1\nSTATUS=Serving clients" });
  child.process.disconnect();
  expect(await once(child.process, "exit")).toEqual([0, null]);
  expect(received).toEqual([]);
});

// The test finds the launcher's child process in /proc.
test.runIf(process.platform === "linux")(
  "the shipper reports to systemd and survives SIGHUP, and the launcher dies of the signal that ends it",
  async () => {
    const child = start([...SUPERVISED, ...LAUNCHER, "snapshot", "ship", `${directory}/`, `--endpoints=${url}`]);
    await receives("READY=1");
    await receives("WATCHDOG=1");
    child.process.kill("SIGHUP");
    await receives("RELOADING=1");
    const [shipper = ""] = readFileSync(`/proc/${child.pid}/task/${child.pid}/children`, "latin1").split(" ");
    process.kill(Number(shipper), "SIGKILL");
    expect(await child.exited).toMatchObject({ signal: "SIGKILL" });
  },
);

test("the launcher passes on a descriptor that an argument names, and the exit status", async () => {
  writeFileSync(join(directory, "config"), "log-level: loud\n");
  const fd = openSync(join(directory, "config"), "r");
  const child = start([...LAUNCHER, "node", "--check-config", "--config-file=/dev/fd/3"], {}, fd);
  closeSync(fd);
  expect(await child.exited).toMatchObject({ status: 78, err: expect.stringContaining('is "loud"') });
});

test("the watchdog of an unrelated process is not fed", async () => {
  const env = { NOTIFY_SOCKET: join(directory, "notify"), WATCHDOG_USEC: "2000", WATCHDOG_PID: String(2 ** 30) };
  using manager = new ServiceManager(env, SILENT_LOGGER);
  // Timers run in order, so a watchdog message would precede this one.
  setTimeout(() => manager.ready("Testing"), 5);
  await receives("READY=1");
  expect(received).not.toContain("WATCHDOG=1");
});
