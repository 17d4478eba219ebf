import { setTimeout as delay } from "node:timers/promises";
import { parseArgs } from "node:util";
import { EtcdClient } from "../chaos/etcd-client.ts";
import { sum } from "../support/quantile.ts";
import { keyOf } from "./callers.ts";
import { etcdBinary, positiveInteger } from "./command-line.ts";
import { fill, MEMBERS, VALUE_BYTES } from "./measurement.ts";
import { restart } from "./million-steps.ts";
import { startConcord, startEtcd, type Subject } from "./subjects.ts";
import { cpuSecondsOf } from "./system.ts";

// Measures only the restart of `million`, in a fraction of its time, because it loads most keys in transactions. The
// exit status is 1 unless Concord is faster than etcd.

const TXN_KEYS = 100;
const TXNS_IN_FLIGHT = 4;
/** etcd takes a snapshot every 10,000 entries. After this many single puts, it reads no transaction when it restarts. */
const SINGLE_PUTS = 12_000;
const TIMEOUT_MS = 60_000;
/** This is longer than the pause in writes after which Concord begins a checkpoint. */
const IDLE_MS = 3_000;
const IDLE_CORES_MAX = 0.15;

const { values } = parseArgs({
  options: {
    keys: { type: "string", default: "1000000" },
    /** The path of etcd. The default is the one on the PATH, and "none" measures only Concord. */
    etcd: { type: "string" },
  },
});

const keys = positiveInteger(values, "keys");
const concord = await restartSeconds(await startConcord(MEMBERS));
const binary = etcdBinary(values.etcd);
const etcd = binary === undefined ? undefined : await restartSeconds(await startEtcd(binary, MEMBERS));
const other = etcd === undefined ? "" : ` (etcd ${etcd.toFixed(2)} s, ratio ${(concord / etcd).toFixed(2)})`;
console.log(`restart of ${MEMBERS} members with ${keys} keys, until the first write: ${concord.toFixed(2)} s${other}`);
process.exitCode = concord < (etcd ?? Infinity) ? 0 : 1;

async function restartSeconds(subject: Subject): Promise<number> {
  try {
    const singles = Math.min(keys, SINGLE_PUTS);
    await putInTransactions(subject, singles);
    await fill(subject, singles);
    await idle(subject);
    return (await restart(subject)).seconds;
  } finally {
    await subject.stop();
  }
}

async function putInTransactions(subject: Subject, first: number): Promise<void> {
  const client = new EtcdClient(`http://${await subject.leader()}`);
  const value = Buffer.alloc(VALUE_BYTES, "concord ").toString();
  let next = first;
  const work = async (): Promise<void> => {
    while (next < keys) {
      const length = Math.min(TXN_KEYS, keys - next);
      const puts = Array.from({ length }, () => ({ put: keyOf(next++), value }));
      await client.txn(puts, TIMEOUT_MS);
    }
  };
  try {
    await Promise.all(Array.from({ length: TXNS_IN_FLIGHT }, work));
  } finally {
    client.close();
  }
}

/** Waits until the members have finished the background work of the load, as they have by then in `million`. */
async function idle({ pids }: Subject): Promise<void> {
  for (;;) {
    const before = sum(pids.map(cpuSecondsOf));
    await delay(IDLE_MS);
    if (sum(pids.map(cpuSecondsOf)) - before < (IDLE_CORES_MAX * pids.length * IDLE_MS) / 1000) return;
  }
}
