import { rmSync, statfsSync } from "node:fs";
import { createInterface } from "node:readline";
import { setTimeout as delay } from "node:timers/promises";
import { AdminClient } from "../../../node/client/admin-client.ts";
import { Child } from "../../support/child.ts";
import type { Prng } from "../../support/prng.ts";
import { type Cluster, retried, REPLACE_AFTER_MS } from "./cluster.ts";
import { shell } from "./hosts.ts";
import type { Member } from "./member.ts";
import { paddedWrite } from "./probe.ts";
import { scaled } from "./time.ts";

const CALL_TIMEOUT_MS = scaled(1_000);
const FILL_EVERY_MS = 100;
const FILL_MS_MAX = scaled(15_000);
const LARGE_WRITE = paddedWrite(512 << 10);
/** strace tampers with every call that it prints. */
const TAMPERED = /(sync|pwrite\w+)\(\d/;
const CLOCK_STEPS = 4;
const CLOCK_JUMPS_MS = [500, 10_000, 3_600_000, 400 * 86_400_000];

export interface Round {
  readonly cluster: Cluster;
  readonly random: Prng;
  /** All members in a random order. The first is the fault's main target, and is often the leader. */
  readonly members: readonly [Member, ...Member[]];
  readonly holdMs: number;
}

/** Applies a fault, keeps it for `holdMs`, removes it, and counts its effects. */
export type Injection = (round: Round) => Promise<void>;

/** Kills the first `count` members at the same moment. */
export async function kill({ cluster, members, holdMs }: Round, count: number): Promise<void> {
  const victims = members.slice(0, count);
  cluster.count("kills", victims.filter(({ pid }) => pid !== undefined).length);
  await Promise.all(victims.map(async (member) => member.stop()));
  await delay(holdMs);
  for (const member of victims) member.start();
}

export const pause: Injection = async ({ cluster, members: [member], holdMs }) => {
  const resume = member.pause();
  const [status] = await Promise.all([member.status(), delay(holdMs)]);
  if (status === undefined) cluster.count("pauses");
  resume();
};

let tables = 0;

/** Drops the packets that a member receives and that match its nftables expression. */
async function dropPackets(round: Round, matchOf: (at: number) => string | undefined): Promise<void> {
  const table = `inet fault${(tables += 1)}`;
  const rules = round.members.flatMap(({ host }, at) => {
    const match = matchOf(at);
    return match === undefined ? [] : [{ host, match }];
  });
  const chain = (match: string): string => `chain input { type filter hook input priority 0; ${match} counter drop; }`;
  await Promise.all(rules.map(async ({ host, match }) => shell(`nft 'table ${table} { ${chain(match)}; }'`, host)));
  await delay(round.holdMs);
  const remove = `nft list table ${table}; nft delete table ${table}`;
  for (const listing of await Promise.all(rules.map(async ({ host }) => shell(remove, host))))
    round.cluster.count("dropped packets", Number(/packets (\d+)/.exec(listing)?.[1]));
}

/** Cuts the links for which `isCut` is true. Its arguments are positions in the round's order of the members. */
const partition = async (round: Round, isCut: (from: number, to: number) => boolean): Promise<void> =>
  dropPackets(round, (to) => {
    const sources = round.members.filter((_, from) => from !== to && isCut(from, to));
    return sources.length === 0 ? undefined : `ip saddr { ${sources.map(({ host }) => host.peerAddress).join(", ")} }`;
  });

/** The target is in a minority of one or two. */
export const halves: Injection = async (round) => {
  const minority = round.random.between(1, round.members.length >> 1);
  await partition(round, (from, to) => from < minority !== to < minority);
};

/** The target is still cut off when it resumes, so a former leader gets requests before it learns of its successor. */
export const pauseCutOff: Injection = async (round) => {
  const cut = partition({ ...round, holdMs: round.holdMs + scaled(500) }, (from, to) => from === 0 || to === 0);
  await Promise.all([pause(round), cut]);
};

/** The target can only send, or only receive. */
export const oneWay: Injection = async (round) => {
  const isDeaf = round.random.chance(0.5);
  await partition(round, (from, to) => (isDeaf ? to : from) === 0);
};

/** Two halves are connected only through the last member. */
export const bridge: Injection = async (round) => {
  const last = round.members.length - 1;
  await partition(round, (from, to) => from !== last && to !== last && from < last / 2 !== to < last / 2);
};

/** Each member reaches only its two neighbors, so each of five sees a different majority. */
export const ring: Injection = async (round) =>
  partition(round, (from, to) => ![1, round.members.length - 1].includes(Math.abs(from - to)));

/** The target or all members lose a share of their packets. In half of the rounds, that includes those from clients. */
export const loss: Injection = async (round) => {
  const { random } = round;
  const match = `${random.pick(["iifname peers", "iifname != lo"])} numgen random mod 100 < ${random.between(5, 30)}`;
  const isEverywhere = random.chance(0.5);
  await dropPackets(round, (at) => (at === 0 || isEverywhere ? match : undefined));
};

/** The target's link to its peers is throttled, so that packets queue for up to 400 ms. */
export const throttle: Injection = async ({ cluster, random, members: [{ host }], holdMs }) => {
  await shell(`tc qdisc add dev peers root tbf rate ${random.between(1, 8)}mbit burst 16k latency 400ms`, host);
  await delay(holdMs);
  const statistics = await shell("tc -s qdisc show dev peers; tc qdisc del dev peers root", host);
  cluster.count("delayed packets", Number(/overlimits (\d+)/.exec(statistics)?.[1]));
};

/** The target's clock jumps back and forth, by up to 400 days. A jump counts if the member reports the wrong time. */
export const clockJumps: Injection = async ({ cluster, random, members: [member], holdMs }) => {
  await using admin = new AdminClient(cluster.product.adminUrl(member));
  for (let step = 0; step < CLOCK_STEPS; step += 1) {
    const offsetMs = random.pick([-1, 1]) * random.pick(CLOCK_JUMPS_MS);
    member.shiftClock(offsetMs);
    await delay(holdMs / CLOCK_STEPS);
    const time = (await admin.status({ timeoutMs: holdMs }).catch(() => undefined))?.health?.time ?? "";
    if (Math.abs(Date.parse(time) - Date.now() - offsetMs) < Math.abs(offsetMs) / 2) cluster.count("clock jumps");
  }
  member.shiftClock(0);
};

/** Another file takes the free space of the target's volume. The round's time begins when the member has noticed. */
export const fullDisk: Injection = async ({ cluster, random, members, members: [member], holdMs }) => {
  for (const status of cluster.product.diskExits) member.excused.add(status);
  const errors = (): number => member.logLines(/no space left|ENOSPC/i).length;
  const [before, filler] = [errors(), `${member.volume}/filler`];
  for (let filled = 0, until = performance.now() + FILL_MS_MAX; performance.now() < until;) {
    const { bavail, bsize } = statfsSync(member.volume);
    // The member may take some of the space first, and then the next attempt gets the rest.
    if (bavail > 0) await shell(`fallocate -o ${filled} -l ${bavail * bsize} ${filler} || true`);
    filled += bavail * bsize;
    // Large writes use up the space that the log has allocated in advance.
    const write = random.pick(members).control.unary("KV", "Txn", LARGE_WRITE, CALL_TIMEOUT_MS);
    await Promise.all([write.catch(() => undefined), delay(FILL_EVERY_MS)]);
    if (errors() > before) until = Math.min(until, performance.now() + holdMs);
  }
  cluster.count("ENOSPC errors", errors() - before);
  rmSync(filler, { force: true });
};

/** Tampers with the target's syncs by strace, also after a restart. */
async function tamper({ cluster, members: [member], holdMs }: Round, action: string, effect: string): Promise<void> {
  const calls = cluster.product.syncCalls;
  const tracers: Child[] = [];
  member.onStart = (pid) => {
    const tracer = new Child("strace", ["-f", `--attach=${pid}`, `--trace=${calls}`, `--inject=${calls}:${action}`]);
    tracers.push(tracer);
    createInterface(tracer.process.stderr!).on("line", (line) => TAMPERED.test(line) && cluster.count(effect));
  };
  if (member.pid !== undefined) member.onStart(member.pid);
  await delay(holdMs);
  member.onStart = undefined;
  await Promise.all(tracers.map((tracer) => tracer.stop("SIGTERM")));
}

export const failingSyncs: Injection = async (round) => {
  for (const status of round.cluster.product.diskExits) round.members[0].excused.add(status);
  await tamper(round, "error=EIO", "EIO errors");
};

export const slowSyncs: Injection = async (round) =>
  tamper(round, `delay_enter=${scaled(round.random.pick([20, 100, 400]))}ms`, "delayed syncs");

export const hangingSyncs: Injection = async (round) => tamper(round, "delay_enter=600s", "hanging syncs");

interface MemberList {
  readonly members: readonly { readonly ID: string; readonly peerURLs: string[]; readonly isLearner: boolean }[];
}

/** Removes the target, wipes it, adds it as a learner and promotes it. Each step is repeated until it has happened. */
export const replace: Injection = async ({ cluster, random, members: [member, ...others], holdMs }) => {
  const { product } = cluster;
  const step = async (goal: string, change: (via: Member, listed?: MemberList["members"][0]) => unknown) =>
    retried(`the ${goal} of ${member.name}`, async () => {
      const via = random.pick(others);
      const { members } = await via.control.unary<MemberList>(
        "Cluster",
        "MemberList",
        { linearizable: true },
        CALL_TIMEOUT_MS,
      );
      await change(
        via,
        members.find(({ peerURLs }) => peerURLs.includes(member.peerUrl)),
      );
      cluster.count("membership changes");
    });
  // A removed member exits with 0, and etcd with 1 if it starts again.
  for (const status of product.name === "etcd" ? [0, 1] : [0]) member.excused.add(status);
  await step("removal", (via, listed) => listed && product.remove(via, listed.ID));
  await delay(holdMs / 2);
  await member.wipe();
  member.flags = [cluster.initialCluster, "--initial-cluster-state=existing"];
  await step("addition", (via, listed) => (listed ? member.start() : product.add(via, member, () => member.start())));
  await step("promotion", (via, listed) => listed?.isLearner === false || product.promote(via, listed?.ID ?? "0"));
};

/** A replica leaves for so long that it is replaced. It returns with its data, or empty under its own or a new name. */
export const comeAndGo: Injection = async ({ random, members: [member], holdMs }) => {
  await member.stop(random.pick(["SIGKILL", "SIGTERM"] as const));
  await delay(random.pick([0, REPLACE_AFTER_MS]) + holdMs / 2);
  const change = random.pick(["none", "disk", "name"]);
  if (change !== "none") await member.wipe();
  if (change === "name") member.name = `${member.host.name}-${random.next()}`;
  member.start();
};
