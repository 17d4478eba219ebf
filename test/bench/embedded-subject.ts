import { createRequire } from "node:module";
import { join } from "node:path";
import { ClassicLevel } from "classic-level";
import type * as Library from "../../node/index.ts";
import { forSeconds, inFlight } from "./hub/timing.ts";

// One store of `npm run bench -- embedded`, in a process of its own, so that no other store's garbage slows it down.

export type SubjectName = `${"concord" | "lmdb"}${"" | " text" | " pooled"}` | "classic-level";
export type Load = { readonly seconds: number } & (
  | { readonly kind: "get" | "list"; readonly keys: number }
  | { readonly kind: "put"; readonly keys: number; readonly inFlight: number }
);
export interface Measured {
  readonly operations: number;
  readonly seconds: number;
  /** The CPU time of all threads. */
  readonly cpuSeconds: number;
}

interface Subject {
  fill(keys: readonly string[]): unknown;
  get(key: string): Uint8Array | string | undefined;
  list(from: string): Promise<readonly unknown[]> | readonly unknown[];
  /** Resolves when the write is durable. */
  put(key: string): Promise<unknown>;
}

interface Lmdb {
  get(key: string): Uint8Array | string | undefined;
  getRange(range: { start: string; limit: number }): Iterable<unknown>;
  put(key: string, value: Uint8Array | string): Promise<unknown>;
  putSync(key: string, value: Uint8Array | string): void;
  transactionSync(work: () => void): void;
}

const VALUE = Buffer.alloc(256, "v");
const PAGE = 100;
const FILL_BATCH = 400;
const KEY_END = "bench/key0";
const [name, ownDirectory = "", count] = process.argv.slice(2);
const KEY_STARTS = Array.from({ length: Math.ceil(Number(count) / 1000) }, (_, at) => `bench/key/${10_000_000 + at}`);
const KEY_ENDS = Array.from({ length: 1000 }, (_, at) => String(at).padStart(3, "0"));
/** Every key is a new string of 21 bytes. Formatting its number each time would take a fifth as long as a read. */
const keyOf = (number: number): string =>
  `${KEY_STARTS[Math.floor(number / 1000)] ?? ""}${KEY_ENDS[number % 1000] ?? ""}`;

async function openConcord(dataDir: string, values: "bytes" | "text" | "pooled"): Promise<Subject> {
  const built = new URL("../../dist/library/index.js", import.meta.url).href;
  const { Concord, op } = (await import(built)) as typeof Library;
  const store = await Concord.open({ dataDir, quotaBytes: 8 * 1024 ** 3, pooledBuffers: values === "pooled" });
  return {
    fill: (keys) => store.txn({ then: keys.map((key) => op.put(key, VALUE)) }),
    get: values === "text" ? (key) => store.getText(key) : (key) => store.get(key)?.value,
    list: (from) => store[values === "text" ? "listText" : "list"]({ from, to: KEY_END }, { limit: PAGE }),
    put: (key) => store.put(key, VALUE),
  };
}

function openLmdb(directory: string, encoding: object, value: Uint8Array | string = VALUE): Subject {
  const { open } = createRequire(import.meta.url)("lmdb") as { open: (options: object) => Lmdb };
  const db = open({ path: join(directory, "db"), overlappingSync: false, ...encoding });
  return {
    fill: (keys) => db.transactionSync(() => keys.forEach((key) => db.putSync(key, value))),
    get: (key) => db.get(key),
    list: (start) => [...db.getRange({ start, limit: PAGE })],
    put: (key) => db.put(key, value),
  };
}

/** A decoder gets the buffer of `getBinaryFast`, which the next read overwrites. This one copies it to Node's pool. */
const POOLING_ENCODER = {
  encode: (value: Buffer): Buffer => value,
  decode(reused: Buffer): Buffer {
    const value = Buffer.allocUnsafe(reused.length);
    value.set(new Uint8Array(reused.buffer, reused.byteOffset, reused.length));
    return value;
  },
};

const OPEN: Record<SubjectName, (directory: string) => Promise<Subject> | Subject> = {
  concord: (directory) => openConcord(directory, "bytes"),
  "concord text": (directory) => openConcord(directory, "text"),
  "concord pooled": (directory) => openConcord(directory, "pooled"),
  lmdb: (directory) => openLmdb(directory, { encoding: "binary" }),
  "lmdb text": (directory) => openLmdb(directory, { encoding: "string" }, VALUE.toString()),
  "lmdb pooled": (directory) => openLmdb(directory, { encoder: POOLING_ENCODER }),
  async "classic-level"(directory) {
    const db = new ClassicLevel<string, Uint8Array>(directory, { valueEncoding: "view" });
    await db.open();
    let group: { batch: ReturnType<typeof db.batch>; written: Promise<void> } | undefined;
    return {
      fill: (keys) => keys.reduce((batch, key) => batch.put(key, VALUE), db.batch()).write(),
      get: (key) => db.getSync(key),
      list: (gte) => db.iterator({ gte, limit: PAGE }).all(),
      // Puts that begin together share one batch and one sync, which is the fastest way to use LevelDB.
      put(key) {
        if (group === undefined) {
          const batch = db.batch();
          const written = new Promise(setImmediate).then(() => ((group = undefined), batch.write({ sync: true })));
          group = { batch, written };
        }
        group.batch.put(key, VALUE);
        return group.written;
      },
    };
  },
};

const subject = await OPEN[name as SubjectName](ownDirectory);
const emptyBytes = process.memoryUsage.rss();
for (let first = 0; first < Number(count); first += FILL_BATCH)
  await subject.fill(Array.from({ length: Math.min(FILL_BATCH, Number(count) - first) }, (_, at) => keyOf(first + at)));
process.send?.({ bytesForKey: (process.memoryUsage.rss() - emptyBytes) / Number(count) });
process.on("message", (load: Load) => void measure(load).then((measured) => process.send?.(measured)));
process.on("disconnect", () => process.exit());

async function measure(load: Load): Promise<Measured> {
  const [cpu, startedMs] = [process.cpuUsage(), performance.now()];
  const operations = await run(load, forSeconds(load.seconds));
  const { user, system } = process.cpuUsage(cpu);
  return { operations, seconds: (performance.now() - startedMs) / 1000, cpuSeconds: (user + system) / 1e6 };
}

/** Returns the number of keys that were read or written. */
async function run(load: Load, shouldContinue: () => boolean): Promise<number> {
  const randomKey = (keys = load.keys): string => keyOf(Math.floor(Math.random() * keys));
  if (load.kind === "put") return inFlight(load.inFlight, shouldContinue, () => subject.put(randomKey()));
  let operations = 0;
  for (; shouldContinue(); operations += PAGE) {
    let found = 0;
    if (load.kind === "list") found = (await subject.list(randomKey(load.keys - PAGE))).length;
    else for (let at = 0; at < PAGE; at += 1) found += Number(subject.get(randomKey())?.length === VALUE.length);
    if (found !== PAGE) throw new Error(`${name} found ${found} of ${PAGE} keys`);
  }
  return operations;
}
