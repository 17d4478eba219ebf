import { parseArgs } from "node:util";
import { type Idempotency, Machine } from "../../node/machine/machine.ts";
import { Prng } from "../support/prng.ts";
import { BOOTSTRAP, OPTIONS, put } from "../model/machine-fixture.ts";

// Measures the memory that idempotency records take. It writes at a steady rate for the keys' retention time plus an
// hour, in simulated time. The exit status is 1 if a write is rejected because the budget is exhausted.

const { values } = parseArgs({
  options: {
    rate: { type: "string", default: "1000" },
    hours: { type: "string", default: "24" },
    /** The number of clients that number their writes. With 0, each write has an idempotency key. */
    sessions: { type: "string", default: "0" },
    /** Half of the default quota. */
    budget: { type: "string", default: String(4 * 1024 ** 3) },
  },
});

const KEYS = 1000;
/** The number of writes that each numbering client has in flight. */
const IN_FLIGHT = 10;
const HOUR_MS = 3_600_000;
const COMPACT_EVERY = 100_000;

const machine = new Machine(OPTIONS);
machine.apply({ index: 1, clusterTimeMs: 0, wallTimeMs: 0 }, BOOTSTRAP);
const random = new Prng(1);
const commands = Array.from({ length: KEYS }, (_, number) => put(`key-${number}`, "x".repeat(64)));
const ttlMs = Number(values.hours) * HOUR_MS;
const sessions = Number(values.sessions);
const ids = Array.from({ length: sessions }, () => Uint8Array.from({ length: 16 }, () => random.below(256)));
const writes = ((ttlMs + HOUR_MS) / 1000) * Number(values.rate);
const words = new Uint32Array(6);
const digests = new Uint8Array(words.buffer);
let index = 1;
let rejected = 0;
let longestMs = 0;

const startedAt = process.cpuUsage();
for (let number = 0; number < writes; number += 1) {
  for (let word = 0; word < words.length; word += 1) words[word] = random.next();
  const shared = { request: digests.slice(16), ttlMs, budgetBytes: Number(values.budget) };
  const idempotency = sessions === 0 ? { key: digests.slice(0, 16), ...shared } : { ...numbered(number), ...shared };
  const clusterTimeMs = Math.floor((number * 1000) / Number(values.rate));
  const before = performance.now();
  const outcome = machine.apply(
    { index: ++index, clusterTimeMs, wallTimeMs: clusterTimeMs, idempotency },
    commands[number % KEYS]!,
  );
  longestMs = Math.max(longestMs, performance.now() - before);
  if (!outcome.ok) rejected += 1;
  if (number % COMPACT_EVERY === COMPACT_EVERY - 1) {
    machine.apply(
      { index: ++index, clusterTimeMs, wallTimeMs: clusterTimeMs },
      {
        type: "compact",
        revision: machine.revision,
      },
    );
    while (!machine.sweep(100_000));
  }
}
const cpu = process.cpuUsage(startedAt);
const cpuUs = (cpu.user + cpu.system) / writes;
const { records, sessions: known, recordBytes } = machine.stats();
const mebibytes = (bytes: number): string => `${(bytes / 1024 ** 2).toFixed(1)} MiB`;
process.stdout.write(
  `${writes} writes: ${rejected} rejected; ${records} keys, ${known} sessions, ${mebibytes(recordBytes)} of ${mebibytes(Number(values.budget))}; ` +
    `RSS ${mebibytes(process.memoryUsage.rss())}; ${cpuUs.toFixed(2)} us of CPU per write, longest ${longestMs.toFixed(1)} ms\n`,
);
process.exitCode = rejected === 0 ? 0 : 1;

function numbered(write: number): Pick<Idempotency, "key" | "inSession"> {
  const sequence = Math.floor(write / sessions) + 1;
  const inSession = { sequence, acknowledgedBelow: Math.max(1, sequence - IN_FLIGHT + 1) };
  return { key: ids[write % sessions]!, inSession };
}
