import { closeSync, openSync } from "node:fs";
import { afterAll, beforeAll, expect, test } from "vitest";
import { type LocalMember, memberArguments } from "../../node/cli/local-cluster.ts";
import { ProcessCluster } from "../chaos/cluster.ts";
import { Child } from "../support/child.ts";
import { freePort } from "../support/free-port.ts";
import { until } from "../support/wait.ts";
import { etcdBinary } from "./binaries.ts";
import { type CommandResult, runCommand } from "./command.ts";

/**
 * etcdctl's default timeouts are shorter than a pause of the machine, and a change that timed out cannot be retried.
 */
const LONG_TIMEOUT = ["--dial-timeout=30s", "--command-timeout=30s"];

let cluster: ProcessCluster;

beforeAll(async () => {
  cluster = await ProcessCluster.start();
  await cluster.healthy();
});

afterAll(() => cluster.stop());

const etcdctl = async (...args: string[]): Promise<CommandResult> =>
  runCommand(etcdBinary("etcdctl"), [`--endpoints=${cluster.endpoints.join(",")}`, ...LONG_TIMEOUT, ...args]);

/** Retries the command until it succeeds. */
async function succeeds(...args: string[]): Promise<string> {
  const attempt = async (): Promise<string> => {
    const { status, stdout, stderr } = await etcdctl(...args);
    expect(status, stderr).toBe(0);
    return stdout.toString();
  };
  return until(attempt, { what: `etcdctl ${args.join(" ")}`, intervalMs: 100 });
}

/** Starts a new member with the flags that `member add` prints. It waits until it is added. */
function startAdded(member: LocalMember): Child {
  const log = openSync(member.logFile, "a");
  const flags = [...memberArguments(member, [...cluster.members, member]), "--initial-cluster-state=existing"];
  const child = Child.concord(flags, { stdio: ["ignore", log, log] });
  closeSync(log);
  return child;
}

async function url(): Promise<string> {
  return `http://127.0.0.1:${await freePort()}`;
}

test("etcdctl adds a waiting member, promotes it, moves it to another address and removes it", async () => {
  const { directory } = cluster;
  const files = { name: "n4", dataDir: `${directory}/n4`, logFile: `${directory}/n4.log` };
  const member = { ...files, clientUrl: await url(), peerUrl: await url() };
  let running = startAdded(member);
  const added = await succeeds("member", "add", "n4", "--learner", `--peer-urls=${member.peerUrl}`);
  const id = /^Member +([0-9a-f]+) added as learner to cluster/.exec(added)?.[1] ?? "";
  expect(added).toContain('ETCD_INITIAL_CLUSTER_STATE="existing"');
  expect(await succeeds("member", "promote", id)).toMatch(new RegExp(`^Member +${id} promoted in cluster`));
  await expect
    .poll(() => succeeds("member", "list"), { interval: 100 })
    .toContain(`${id}, started, n4, ${member.peerUrl}, ${member.clientUrl}, false`);

  const moved = { ...member, peerUrl: await url() };
  expect(await succeeds("member", "update", id, `--peer-urls=${moved.peerUrl}`)).toMatch(/^Member +\w+ updated in/);
  expect(await succeeds("member", "list")).toContain(`${id}, started, n4, ${moved.peerUrl}`);
  await running.stop("SIGTERM");
  running = startAdded(moved);
  await succeeds("endpoint", "health", `--endpoints=${moved.clientUrl}`);
  expect(await succeeds("member", "list")).toContain(`${id}, started, n4, ${moved.peerUrl}`);

  expect(await succeeds("member", "remove", id)).toMatch(new RegExp(`^Member +${id} removed from cluster`));
  expect(await running.exited).toMatchObject({ status: 0 });
  expect((await etcdctl("member", "list")).stdout.toString()).not.toContain("n4");
});
