import { rmSync } from "node:fs";
import { setTimeout as delay } from "node:timers/promises";
import { afterEach, expect, test } from "vitest";
import { AdminClient } from "../../node/client/admin-client.ts";
import { connect } from "../../node/client/connect.ts";
import type { MemberStatus } from "../../node/contract/admin.ts";
import { until } from "../support/wait.ts";
import { configureJoin, type Host, hosts, LONG_TIMEOUT, newHost, today } from "./hosts.ts";
import { ReleasedProgram, SLOW } from "./released/program.ts";
import { Release } from "./released/release.ts";
import { Writers } from "./writers.ts";

// Replicas of the current program and of the last release, in one cluster.

const TIMEOUT = { timeout: 600_000 };
const VOTERS = 3;
/** Each writer pauses this long between writes, which leaves the processor to the replicas that start. */
const PAUSE_MS = 10;
const release = new ReleasedProgram(Release.last());

afterEach(() => Promise.all(hosts.splice(0).map((host) => host.stop("SIGKILL"))));

async function createHosts(count: number, ...flags: string[]): Promise<void> {
  while (hosts.length < count) (await newHost(`${hosts.length}`)).argv.push(...flags);
  configureJoin(hosts);
}

/** Starts applications of both versions, which write until they are disposed of. */
async function applications(writers: Writers): Promise<AsyncDisposableStack> {
  await using stack = new AsyncDisposableStack();
  for (const [at, open] of [(await release.client()).connect, connect, connect].entries()) {
    const endpoints = [...hosts.slice(at), ...hosts.slice(0, at)].map(({ url }) => url);
    const store = stack.use(await open({ endpoints, transport: at === 2 ? "rest" : "session", ...LONG_TIMEOUT }));
    stack.use(writers.start([(key, value) => store.put(key, value).then(() => delay(PAUSE_MS))]));
  }
  return stack.move();
}

type Replica = MemberStatus & { readonly host: Host };

/** Waits until exactly these replicas are members and three of them vote, and returns them with the leader first. */
async function settled(running: readonly Host[]): Promise<[Replica, Replica, ...Replica[]]> {
  return until(async () => {
    const all = await Promise.all(running.map(async (host) => ({ ...(await host.status()), host })));
    const ids = all.map(({ id }) => id).sort();
    for (const { members } of all) {
      expect(members.map(({ id }) => id).sort()).toEqual(ids);
      expect(members.filter(({ learner }) => !learner)).toHaveLength(VOTERS);
    }
    const inRole = (wanted: Replica["role"]): Replica[] => all.filter(({ role }) => role === wanted);
    const [[leader], [follower, ...followers]] = [inRole("leader"), inRole("follower")];
    if (leader === undefined || follower === undefined || followers.length < VOTERS - 2) return undefined;
    return [leader, follower, ...followers, ...inRole("learner")];
  }, SLOW);
}

test.each(["their own", "empty"])(
  "replicas of the last release are upgraded and rolled back under load, with %s disks",
  TIMEOUT,
  async (disks) => {
    // One replica is a spare, and the last host is free for a replacement.
    await createHosts(VOTERS + 2, "--election-timeout=1000");
    let running = hosts.slice(0, -1);
    // The free host's address does not respond, so the first start needs this flag.
    for (const { argv } of running) argv.push("--found=true");
    await Promise.all(running.map((host) => host.run(release)));
    for (const { argv } of running) argv.pop();
    const [{ clusterId }] = await settled(running);
    const writers = new Writers();
    await using load = await applications(writers);
    await writers.endPhase("last release");

    async function replace({ host, id }: Replica, program: ReleasedProgram): Promise<Replica> {
      if (disks === "empty") {
        const free = hosts.find((each) => !running.includes(each))!;
        rmSync(free.data, { recursive: true });
        await free.run(program);
        await host.stop("SIGTERM");
        running = running.map((each) => (each === host ? free : each));
      } else await host.run(program);
      const all = await settled(running);
      // Even a replica that keeps its disk gives its vote to the spare, is removed, and is added with a new ID.
      expect(all.map((each) => each.id)).not.toContain(id);
      await writers.progress();
      return all[0];
    }

    for (const [phase, program] of Object.entries({ upgrade: today, rollback: release })) {
      const [last, ...others] = await settled(running);
      for (const replica of others) await replace(replica, program);
      await writers.endPhase(`${phase} of all but the leader`);

      // In this step, the leader adds, promotes and removes replicas of the other version. An election repeats it.
      await using admin = new AdminClient(last.host.url, LONG_TIMEOUT);
      for (let isDone = false; !isDone;) {
        await admin.transfer(last.id);
        const [leader, follower] = await settled(running);
        if (leader.id === last.id) isDone = (await replace(follower, program)).term === leader.term;
      }
      await replace(last, program);
      await writers.endPhase(phase);
    }
    await load.disposeAsync();
    await writers.expectIntact(running, clusterId);
  },
);

test.each(["the last release", "this version"])(
  "replicas of two versions found one cluster, whose founder runs %s",
  TIMEOUT,
  async (founder) => {
    const [first, other] = founder === "this version" ? [today, release] : [release, today];
    // The last listed address is down, so a replica founds a cluster only on request.
    await createHosts(VOTERS + 1, "--log-level=warn", "--found=true");
    // The replica with the lowest ID founds, so each directory first gets its ID from a replica that waits alone.
    const ids = new Map<Host, string>();
    for (const host of hosts.slice(0, VOTERS)) {
      await host.run(release, "/livez");
      ids.set(host, (await host.status()).id);
      await host.stop("SIGTERM");
    }
    const running = [...ids].sort(([, a], [, b]) => (a < b ? -1 : 1)).map(([host]) => host);

    await Promise.all(running.map((host, at) => host.run(at === 0 ? first : other)));
    const [{ clusterId }] = await settled(running);
    const writers = new Writers();
    await using load = await applications(writers);
    await writers.endPhase(`founded by ${founder}`);
    await load.disposeAsync();
    expect(running.map(({ log }) => log.includes("join.founding"))).toEqual([true, false, false]);
    await writers.expectIntact(running, clusterId);
  },
);
