import { parseArgs } from "node:util";
import { EtcdClient } from "../../chaos/etcd-client.ts";
import { keyOf } from "../callers.ts";
import { etcdBinary, positiveInteger } from "../command-line.ts";
import { oneAtATime, settle } from "../isolation.ts";
import { fill, MEMBERS, VALUE_BYTES } from "../measurement.ts";
import { restart } from "../million-steps.ts";
import { startConcord, startEtcd, type Subject } from "../subjects.ts";

// Measures only the restart of `million`, in a fraction of its time, because it loads most keys in transactions. The
// exit status is 1 unless Concord is faster than etcd.

const TXN_KEYS = 100;
const TXNS_IN_FLIGHT = 4;
/** etcd takes a snapshot every 10,000 entries. After this many single puts, it reads no transaction when it restarts. */
const SINGLE_PUTS = 12_000;
const TIMEOUT_MS = 60_000;

const { values } = parseArgs({
  options: {
    keys: { type: "string", default: "1000000" },
    /** The path of etcd. The default is the one on the PATH, and "none" measures only Concord. */
    etcd: { type: "string" },
  },
});

const keys = positiveInteger(values, "keys");
const binary = etcdBinary(values.etcd);
const starts = [() => startConcord(MEMBERS), ...(binary === undefined ? [] : [() => startEtcd(binary, MEMBERS)])];
const [concord = NaN, etcd] = [...(await oneAtATime(starts, 1, restartSeconds)).values()].flat();
const other = etcd === undefined ? "" : ` (etcd ${etcd.toFixed(2)} s, ratio ${(concord / etcd).toFixed(2)})`;
console.log(`restart of ${MEMBERS} members with ${keys} keys, until the first write: ${concord.toFixed(2)} s${other}`);
process.exitCode = concord < (etcd ?? Infinity) ? 0 : 1;

async function restartSeconds(start: () => Promise<Subject>): Promise<number> {
  const subject = await start();
  try {
    const singles = Math.min(keys, SINGLE_PUTS);
    await putInTransactions(subject, singles);
    await fill(subject, singles);
    // In `million`, the members have finished the background work of the load by now too.
    await settle(subject.pids);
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
