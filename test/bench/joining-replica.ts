import assert from "node:assert/strict";
import { pathToFileURL } from "node:url";
import type * as Library from "../../node/index.ts";

// One replica of `npm run bench -- joining`. It responds to each request of its parent with one message.

export interface Settings {
  readonly checkout: string;
  readonly dataDir: string;
  readonly peerUrl: string;
  readonly join: readonly string[];
}

/** Times on the clock that all processes share, in ms. */
export interface Opened {
  readonly calledAt: number;
  readonly openedAt: number;
}

export type Requests = typeof REQUESTS;

const VALUE = Buffer.alloc(256, "v");
const FILL_BATCH = 250;
const WRITTEN_KEYS = 1024;

const { checkout, dataDir, peerUrl, join } = JSON.parse(process.argv[2] ?? "") as Settings;
const { Concord } = (await import(pathToFileURL(`${checkout}/dist/library/index.js`).href)) as typeof Library;
const now = (): number => performance.timeOrigin + performance.now();
const keyOf = (number: number): string => `bench/${String(number).padStart(15, "0")}`;
let store: Library.Concord;
let puts = 0;

const REQUESTS = {
  async open(): Promise<Opened> {
    const calledAt = now();
    const cluster = { join, size: 3, secret: "the secret of a benchmark on loopback", listenPeerUrls: [peerUrl] };
    store = await Concord.open({ dataDir, cluster });
    return { calledAt, openedAt: now() };
  },
  status: () => store.status(),
  cpuUs: () => process.cpuUsage().user + process.cpuUsage().system,
  async fill(keys: number): Promise<number> {
    for (let from = 0; from < keys; from += FILL_BATCH)
      await Promise.all(Array.from({ length: FILL_BATCH }, async (_, at) => store.put(keyOf(from + at), VALUE)));
    return keys;
  },
  /** Returns the time at which this replica has served a strong read of the key. */
  async read(key: number): Promise<number> {
    assert((await store.read(keyOf(key)))?.value.length === VALUE.length, `Key ${key} is missing`);
    return now();
  },
  /** Returns the number of puts. Each writer makes at least one. */
  async write(writers: number, durationMs: number): Promise<number> {
    const [before, until] = [puts, now() + durationMs];
    const writer = async (): Promise<void> => {
      do await store.put(keyOf((puts += 1) % WRITTEN_KEYS), VALUE);
      while (now() < until);
    };
    await Promise.all(Array.from({ length: writers }, writer));
    return puts - before;
  },
};

process.on("message", ([name, ...parameters]: [keyof Requests, ...never[]]) => {
  const request: (...parameters: never[]) => unknown = REQUESTS[name];
  void Promise.resolve(request(...parameters)).then((response) => process.send?.(response));
});
process.on("disconnect", () => process.exit());
