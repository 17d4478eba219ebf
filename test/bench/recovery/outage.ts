import assert from "node:assert/strict";
import { setTimeout as delay } from "node:timers/promises";
import { parseArgs } from "node:util";
import { EtcdClient } from "../../chaos/etcd-client.ts";
import { etcdBinary, positiveInteger } from "../command-line.ts";
import { medianOf, oneAtATime } from "../isolation.ts";
import { MEMBERS } from "../measurement.ts";
import { startConcord, startEtcd, type Subject } from "../subjects.ts";

// Measures how long writes pause when the leader of three members fails. Both systems have their default timeouts.

const FAULTS = { crashes: "SIGKILL", hangs: "SIGSTOP", "shuts down": "SIGTERM" } as const;
const PUT_EVERY_MS = 5;
/** A put that was forwarded to the failed leader may never be answered. */
const PUT_TIMEOUT_MS = 500;
const WARM_UP_MS = 2000;
/** The puts continue for at least this long after the fault, and until one of them succeeds. */
const OBSERVED_MS = 3000;
const OUTAGE_MS_MAX = 30_000;

const { values } = parseArgs({
  options: {
    rounds: { type: "string", default: "5" },
    /** The path of etcd. The default is the one on the PATH, and "none" measures only Concord. */
    etcd: { type: "string" },
  },
});

const binary = etcdBinary(values.etcd);
const systems = [
  { name: "Concord", start: () => startConcord(MEMBERS) },
  ...(binary === undefined ? [] : [{ name: "etcd", start: () => startEtcd(binary, MEMBERS) }]),
];
for (const [fault, signal] of Object.entries(FAULTS)) {
  const pauses = await oneAtATime(systems, positiveInteger(values, "rounds"), async ({ start }) => {
    const subject = await start();
    return await longestPauseMs(subject, signal).finally(() => subject.stop());
  });
  for (const [{ name }, rounds] of pauses) {
    const [median, min, max] = [medianOf(rounds), Math.min(...rounds), Math.max(...rounds)].map(Math.round);
    console.log(`${`The leader ${fault}`.padEnd(24)}${name.padEnd(9)}${median} ms (${min} to ${max})`);
  }
}

async function longestPauseMs(subject: Subject, signal: NodeJS.Signals): Promise<number> {
  const leader = await subject.leader();
  const position = subject.members.findIndex(({ clientUrl }) => new URL(clientUrl).host === leader);
  const pid = subject.pids[position]!;
  using follower = new EtcdClient(subject.members[(position + 1) % MEMBERS]!.clientUrl);
  let acknowledgedMs = 0;
  let longestMs = 0;
  const acknowledge = (): void => {
    longestMs = Math.max(longestMs, performance.now() - acknowledgedMs);
    acknowledgedMs = performance.now();
  };
  const put = (): void => void follower.put("beat", "1", PUT_TIMEOUT_MS).then(acknowledge, () => undefined);
  using _puts = setInterval(put, PUT_EVERY_MS);
  await delay(WARM_UP_MS);

  const faultMs = performance.now();
  longestMs = 0;
  process.kill(pid, signal);
  try {
    while (acknowledgedMs < faultMs + OBSERVED_MS) {
      assert.ok(performance.now() < faultMs + OUTAGE_MS_MAX, `${subject.name} accepts no write after ${signal}`);
      await delay(100);
    }
    return longestMs;
  } finally {
    // A stopped process would not react to the signal that shuts it down.
    if (signal === "SIGSTOP") process.kill(pid, "SIGKILL");
  }
}
