import assert from "node:assert/strict";
import { rmSync } from "node:fs";
import { parseArgs } from "node:util";
import { Concord } from "../../node/index.ts";
import { EtcdClient } from "../chaos/etcd-client.ts";
import { temporaryFolder } from "../support/folder.ts";
import { quantile } from "../support/quantile.ts";
import { DataLoads, keyOf, RARE, valueOf } from "./data-loads.ts";
import { etcdBinary, positiveInteger } from "./command-line.ts";
import { startEtcd } from "./subjects.ts";

// `npm run bench -- data`: queries, indexes and watches of one in-process member on disk, with 256-byte JSON values.

const FIGURES = {
  lookup: { what: "look up one key by index, p50, µs", atMost: 50 },
  scan: { what: "scan all keys with one condition, s", atMost: 10 },
  etcdScan: { what: "  etcd, filtered in the client, s" },
  readDuringScan: { what: "  concurrent single reads, p99, ms", atMost: 20 },
  idleWatches: { what: "puts with 10,000 idle watches, %", atLeast: 95 },
  longestStall: { what: "delete all, 100 watches: longest stall, ms", atMost: 10 },
  turn: { what: "  p99 of the stalls, ms" },
  idleBuild: { what: "build an index, s" },
  build: { what: "build an index under load, s" },
  buildRatio: { what: "  times the idle build", atMost: 5 },
  putsDuringBuild: { what: "  concurrent puts, %", atLeast: 80 },
  indexedPuts: { what: "puts into an indexed range, %", atLeast: 90 },
  adds: { what: "add on one key, % of puts", atLeast: 80 },
  entry: { what: "memory of an index entry, bytes", atMost: 100 },
};
type Round = Partial<Record<keyof typeof FIGURES, number>>;

const { values } = parseArgs({
  options: {
    rows: { type: "string", default: "1000000" },
    rounds: { type: "string", default: "3" },
    /** The path of etcd. The default is the one on the PATH, and "none" measures only Concord. */
    etcd: { type: "string" },
  },
});
const [rows, count] = [Number(values.rows), positiveInteger(values, "rounds")];
assert(rows >= 10_000 && rows % 1000 === 0, `--rows is ${values.rows}, expected a multiple of 1000, at least 10000`);

const etcd = etcdBinary(values.etcd);
// etcd comes first, because its client would otherwise have to collect the garbage of the store in this process.
const rounds: Round[] = etcd === undefined ? [] : await measureEtcd(etcd);
for (let round = 0; round < count; round += 1) rounds.push(await measure());

console.log(`${`${rows} keys, ${count} rounds`.padEnd(44)}${"median (min to max)".padEnd(26)}target`);
for (const [name, figure] of Object.entries(FIGURES)) {
  const found = rounds.flatMap((round) => round[name as keyof Round] ?? []);
  if (found.length === 0) continue;
  const median = quantile(found, 0.5);
  const spread = `${median.toFixed(1)} (${Math.min(...found).toFixed(1)} to ${Math.max(...found).toFixed(1)})`;
  let target = "";
  if ("atMost" in figure) target = `≤ ${figure.atMost}${median > figure.atMost ? ", missed" : ""}`;
  if ("atLeast" in figure) target = `≥ ${figure.atLeast}${median < figure.atLeast ? ", missed" : ""}`;
  console.log(`${figure.what.padEnd(44)}${spread.padEnd(26)}${target}`);
}

async function measure(): Promise<Round> {
  const dataDir = temporaryFolder();
  const store = await Concord.open({ dataDir, quotaBytes: 8 * 2 ** 30 });
  try {
    const loads = new DataLoads(store, rows);
    await loads.fill();
    return {
      ...(await loads.scan()),
      idleWatches: await loads.idleWatches(),
      adds: await loads.adds(),
      ...(await loads.build()),
      lookup: await loads.lookups(),
      indexedPuts: await loads.indexedPuts(),
      ...(await loads.deleteAll()),
    };
  } finally {
    await store.close();
    rmSync(dataDir, { recursive: true, force: true });
  }
}

/** etcd has no filters, so its client reads and parses every value. */
async function measureEtcd(binary: string): Promise<Round[]> {
  const subject = await startEtcd(binary, 1);
  const client = new EtcdClient(subject.members[0]?.clientUrl ?? "");
  const key = (n: number): Buffer => Buffer.from(keyOf(n));
  try {
    const put = (n: number): object => ({ request_put: { key: key(n), value: Buffer.from(valueOf(n)) } });
    const hundred = (from: number): Promise<unknown> =>
      client.unary("KV", "Txn", { success: Array.from({ length: 100 }, (_, n) => put(from + n)) }, 60_000);
    for (let at = 0; at < rows; at += 1000)
      await Promise.all(Array.from({ length: 10 }, (_, n) => hundred(at + 100 * n)));
    const scans = [];
    for (let round = 0; round < count; round += 1) {
      const began = performance.now();
      let matching = 0;
      // Bounded ranges are etcd's best case: with a limit, it would count all remaining keys for each page.
      for (let at = 0; at < rows; at += 10_000) {
        const range = { key: key(at), range_end: key(at + 10_000) };
        const { kvs } = await client.unary<{ kvs: { value: Buffer }[] }>("KV", "Range", range, 60_000);
        matching += kvs.filter(
          ({ value }) => (JSON.parse(String(value)) as { env: string }).env === RARE["/env"],
        ).length;
      }
      assert.equal(matching, rows / 1000);
      scans.push({ etcdScan: (performance.now() - began) / 1000 });
    }
    return scans;
  } finally {
    client.close();
    await subject.stop();
  }
}
