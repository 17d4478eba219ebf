import { setTimeout as delay } from "node:timers/promises";
import type { Browser } from "playwright-core";
import { op } from "../../../node/client/store/operations.ts";
import { cpuSecondsOf, residentBytesOf } from "../../bench/system.ts";
import { Profile } from "../support/tabs.ts";
import { type Members, paced, startMembers } from "./members.ts";
import { quantile } from "../../support/quantile.ts";
import { report } from "./report.ts";

const SECONDS = 20;
const PUTS_PER_SECOND = 20;
const BATCH = 500;
const VALUE = "x".repeat(100);
const keyOf = (n: number): string => `registry/pods/pod-${String(n).padStart(7, "0")}`;

/** Each view has a text that shows that it has loaded. The views are assigned to tabs round-robin. */
const VIEWS = [
  ["#/overview", "Members"],
  ["#/keys/registry/pods/", "pod-0000000"],
  ["#/overview", "Members"],
  ["#/changes", "Live changes"],
  ["#/locks", "nightly-report"],
] as const;

/** Opens visible tabs on the leader while a client writes to the folder that some of them show. */
export async function measureViewers(browser: Browser, keys: number, tabs: number): Promise<void> {
  // This many tabs can starve the members of CPU, and the benchmark must not measure an election.
  await using members = await startMembers(3, { CONCORD_ELECTION_TIMEOUT: "10000" });
  for (let at = 0; at < keys; at += BATCH)
    await members.client.txn({ then: Array.from({ length: BATCH }, (_, n) => op.put(keyOf(at + n), VALUE)) });
  await members.client.lock("jobs/nightly-report");
  // This lets checkpoints and garbage collection catch up after the bulk load.
  await delay(SECONDS * 1000);
  const title = `${keys.toLocaleString("en")} keys, ${PUTS_PER_SECOND} puts a second`;
  await observe(members, `${title}, no tab`);
  await using profile = await Profile.open(browser);
  const before = cpuSecondsOf(members.pids[0]!);
  for (let tab = 0; tab < tabs; tab += 1) {
    const [view, text] = VIEWS[tab % VIEWS.length]!;
    await (await profile.tab(members.url, view)).getByRole("main").getByText(text).first().waitFor();
  }
  const openingMs = ((cpuSecondsOf(members.pids[0]!) - before) * 1000) / tabs;
  await observe(members, `${title}, ${tabs} tabs`);
  report("processor time of the leader while a tab opens, at most", `${openingMs.toFixed(0)} ms`);
}

async function observe({ pids, client }: Members, title: string): Promise<void> {
  const before = pids.map(cpuSecondsOf);
  const began = performance.now();
  const times: number[] = [];
  await paced(PUTS_PER_SECOND * SECONDS, SECONDS, async (n) => {
    const sent = performance.now();
    await client.put(keyOf(n), VALUE);
    times.push(performance.now() - sent);
  });
  const seconds = (performance.now() - began) / 1000;
  const [leader, follower] = pids.map((pid, at) => (((cpuSecondsOf(pid) - before[at]!) / seconds) * 100).toFixed(1));
  const memory = (residentBytesOf(pids[0]!) / 2 ** 20).toFixed(0);
  const put = quantile(times, 0.5).toFixed(1);
  report(title, `leader ${leader!} % of a processor and ${memory} MiB, a follower ${follower!} %, put p50 ${put} ms`);
}
