import { type ChildProcess, spawn, type StdioOptions } from "node:child_process";
import { once } from "node:events";
import { closeSync, mkdtempSync, openSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { DgramSocket } from "node-unix-socket";
import { afterEach, beforeEach, expect, test } from "vitest";
import { LAUNCHER_VARIABLE, ServiceManager } from "../../../common/service-manager.ts";
import { SILENT_LOGGER } from "../../support/silent-logger.ts";
import { packagePath } from "../../../common/package.ts";
import { freePort } from "../../support/free-port.ts";

const CONCORD = [process.execPath, packagePath("node/cli/concord.js")];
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
let children: ChildProcess[];

beforeEach(async () => {
  directory = mkdtempSync(join(tmpdir(), "concord-notify-"));
  [received, children] = [[], []];
  socket = new DgramSocket();
  socket.bind(join(directory, "notify"));
  socket.on("data", (bytes: Buffer) => received.push(...bytes.toString().split("\n")));
  url = `http://127.0.0.1:${await freePort()}`;
  const peerUrl = `http://127.0.0.1:${await freePort()}`;
  member = ["node", `-data-dir=${directory}/data`, `-listen-client-urls=${url}`, `-listen-peer-urls=${peerUrl}`];
});

afterEach(async () => {
  for (const child of children.filter(({ stderr }) => stderr?.closed === false)) {
    const closed = once(child, "close");
    process.kill(-child.pid!, "SIGKILL");
    await closed;
  }
  socket.close();
  rmSync(directory, { recursive: true, force: true, maxRetries: 5 });
});

/** Starts a process group. Its "close" event comes when all processes in it have exited. */
function start(
  [file = "", ...argv]: readonly string[],
  env: NodeJS.ProcessEnv = {},
  extra?: number | "ipc",
): ChildProcess {
  const stdio: StdioOptions = ["ignore", "ignore", "pipe", extra ?? "ignore"];
  const systemd = { NOTIFY_SOCKET: join(directory, "notify"), WATCHDOG_USEC: "200000" };
  const child = spawn(file, argv, { stdio, detached: true, env: { ...process.env, ...systemd, ...env } });
  child.stderr?.resume();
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
  for (const signal of ["SIGUSR1", "SIGUSR2", "SIGHUP"] as const) child.kill(signal);
  await receives("READY=1");
  const reload = received.filter((state) => state !== "WATCHDOG=1");
  expect(reload).toEqual(["RELOADING=1", expect.stringMatching(/^MONOTONIC_USEC=\d+$/), "READY=1"]);
  expect((await fetch(`${url}/readyz`)).status).toBe(200);

  const closed = once(child, "close");
  process.kill(-child.pid!, "SIGTERM");
  await receives("STOPPING=1");
  expect(await closed).toEqual([0, null]);
});

test.runIf(process.platform === "linux")(
  "behind npx and its shell, the watchdog is fed, and the member stops when the shell exits",
  async () => {
    const npx = { npm_lifecycle_event: "npx", npm_lifecycle_script: "'concord'" };
    const child = start([...SUPERVISED, ...WRAPPER, ...LAUNCHER, ...member], npx);
    await receives("READY=1");
    await receives("WATCHDOG=1");
    child.kill("SIGTERM");
    await once(child, "close");
    await receives("STOPPING=1");
  },
);

test("a member leaves its notifications to the launcher, and stops when the launcher is killed", async () => {
  const child = start([...CONCORD, ...member], { [LAUNCHER_VARIABLE]: String(process.pid) }, "ipc");
  const relayed: unknown[] = [];
  child.on("message", (message) => relayed.push(message));
  await expect.poll(() => relayed).toContainEqual({ notify: "READY=1\nSTATUS=Serving clients" });
  child.disconnect();
  expect(await once(child, "exit")).toEqual([0, null]);
  expect(received).toEqual([]);
});

// The test finds the launcher's child process in /proc.
test.runIf(process.platform === "linux")(
  "the shipper reports to systemd and survives SIGHUP, and the launcher dies of the signal that ends it",
  async () => {
    const child = start([...SUPERVISED, ...LAUNCHER, "snapshot", "ship", `${directory}/`, `--endpoints=${url}`]);
    await receives("READY=1");
    await receives("WATCHDOG=1");
    child.kill("SIGHUP");
    await receives("RELOADING=1");
    const [shipper = ""] = readFileSync(`/proc/${child.pid}/task/${child.pid}/children`, "latin1").split(" ");
    process.kill(Number(shipper), "SIGKILL");
    expect(await once(child, "close")).toEqual([null, "SIGKILL"]);
  },
);

test("the launcher passes on a descriptor that an argument names, and the exit status", async () => {
  writeFileSync(join(directory, "config"), "log-level: loud\n");
  const fd = openSync(join(directory, "config"), "r");
  const child = start([...LAUNCHER, "node", "--check-config", "--config-file=/dev/fd/3"], {}, fd);
  closeSync(fd);
  let errors = "";
  child.stderr?.on("data", (chunk: Buffer) => (errors += chunk.toString()));
  expect(await once(child, "close")).toEqual([78, null]);
  expect(errors).toContain('is "loud"');
});

test("the watchdog of an unrelated process is not fed", async () => {
  const env = { NOTIFY_SOCKET: join(directory, "notify"), WATCHDOG_USEC: "2000", WATCHDOG_PID: String(2 ** 30) };
  using manager = new ServiceManager(env, SILENT_LOGGER);
  // Timers run in order, so a watchdog message would precede this one.
  setTimeout(() => manager.ready("Testing"), 5);
  await receives("READY=1");
  expect(received).not.toContain("WATCHDOG=1");
});
