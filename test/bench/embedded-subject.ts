import { createRequire } from "node:module";
import { join } from "node:path";
import { ClassicLevel } from "classic-level";
import type * as Library from "../../node/index.ts";
import { forSeconds, inFlight } from "./hub-timing.ts";

// One store of `npm run bench:embedded`, in a process of its own, so that no other store's garbage slows it down.

export type SubjectName = "concord" | "lmdb" | "classic-level";
export type Load = { readonly seconds: number } & (
  | { readonly kind: "get" | "list"; readonly keys: number }
  | { readonly kind: "put"; readonly keys: number; readonly inFlight: number }
);
export interface Measured {
  readonly perSecond: number;
  /** Processor time of all threads for one operation. */
  readonly cpuUs: number;
}

interface Subject {
  fill(keys: readonly string[]): unknown;
  get(key: string): Uint8Array | undefined;
  list(from: string): Promise<readonly unknown[]> | readonly unknown[];
  /** Resolves when the write is durable. */
  put(key: string): Promise<unknown>;
}

interface Lmdb {
  get(key: string): Uint8Array | undefined;
  getRange(range: { start: string; limit: number }): Iterable<unknown>;
  put(key: string, value: Uint8Array): Promise<unknown>;
  putSync(key: string, value: Uint8Array): void;
  transactionSync(work: () => void): void;
}

const VALUE = Buffer.alloc(256, "v");
const PAGE = 100;
const FILL_BATCH = 400;
const KEY_END = "bench/key0";
/** Every key has 21 bytes. */
const keyOf = (number: number): string => `bench/key/${10_000_000_000 + number}`;

const OPEN: Record<SubjectName, (directory: string) => Promise<Subject> | Subject> = {
  async concord(dataDir) {
    const built = new URL("../../dist/library/index.js", import.meta.url).href;
    const { Concord, op } = (await import(built)) as typeof Library;
    const store = await Concord.open({ dataDir, quotaBytes: 8 * 1024 ** 3 });
    return {
      fill: (keys) => store.txn({ then: keys.map((key) => op.put(key, VALUE)) }),
      get: (key) => store.get(key)?.value,
      list: (from) => store.list({ from, to: KEY_END }, { limit: PAGE }),
      put: (key) => store.put(key, VALUE),
    };
  },
  lmdb(directory) {
    const { open } = createRequire(import.meta.url)("lmdb") as { open: (options: object) => Lmdb };
    const db = open({ path: join(directory, "db"), encoding: "binary", overlappingSync: false });
    return {
      fill: (keys) => db.transactionSync(() => keys.forEach((key) => db.putSync(key, VALUE))),
      get: (key) => db.get(key),
      list: (start) => [...db.getRange({ start, limit: PAGE })],
      put: (key) => db.put(key, VALUE),
    };
  },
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

const [name, directory = "", count] = process.argv.slice(2);
const subject = await OPEN[name as SubjectName](directory);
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
  return { perSecond: (1000 * operations) / (performance.now() - startedMs), cpuUs: (user + system) / operations };
}

/** Returns the number of keys that were read or written. */
async function run(load: Load, goesOn: () => boolean): Promise<number> {
  const randomKey = (keys = load.keys): string => keyOf(Math.floor(Math.random() * keys));
  if (load.kind === "put") return inFlight(load.inFlight, goesOn, () => subject.put(randomKey()));
  let operations = 0;
  for (; goesOn(); operations += PAGE) {
    let found = 0;
    if (load.kind === "list") found = (await subject.list(randomKey(load.keys - PAGE))).length;
    else for (let at = 0; at < PAGE; at += 1) found += Number(subject.get(randomKey())?.length === VALUE.length);
    if (found !== PAGE) throw new Error(`${name} found ${found} of ${PAGE} keys`);
  }
  return operations;
}
