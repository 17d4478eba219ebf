// Real members in this process, with tiny logs, and numbered writes whose effect the number alone determines.
import { hash } from "node:crypto";
import { join } from "node:path";
import { setTimeout } from "node:timers/promises";
import { type Assembled, openMember } from "../../../node/assembly.ts";
import type { Operation } from "../../../node/contract/operations.ts";
import { MEMBER } from "../../../node/machine/access/objects.ts";
import { RootToken } from "../../../node/root-token.ts";
import type { BootstrapPeer } from "../../../node/runtime/member/member-options.ts";
import { replicaName } from "../../../node/storage/replica-name.ts";
import { SILENT_LOGGER } from "../../support/silent-logger.ts";
import { markAcked, markFound, markSent } from "./ledger.ts";

const REQUEST = { timeoutMs: 20_000, actor: MEMBER };
const COUNTER = Buffer.from("count");
const KEYS = 150;

export interface Site {
  /** Holds the data directories, which are named after the members. */
  readonly directory: string;
  /** The peer ports of a, b and c, or of as many as the cluster has. */
  readonly ports: readonly number[];
  /** Whether the members find each other with `join`, instead of a fixed list. */
  readonly joins: boolean;
  readonly valueBytes: number;
}

export const peersOf = ({ ports, joins }: Site): BootstrapPeer[] =>
  ports.map((port, index) => ({ name: "abc"[index]!, peerUrls: [`${joins ? "https" : "http"}://127.0.0.1:${port}`] }));

/** Write n adds to the counter, and deletes or replaces one key. Half of a value can be compressed. */
function changeOf(number: number, valueBytes: number): { readonly key: string; readonly value: Buffer | undefined } {
  const random = hash("shake128", String(number), { outputEncoding: "buffer", outputLength: valueBytes / 2 });
  const value = number % 11 === 0 ? undefined : Buffer.concat([random], valueBytes);
  return { key: `key/${String(number % KEYS).padStart(3, "0")}`, value };
}

export class Members {
  /** The errors that members logged, such as damage that they found. */
  readonly errors: string[] = [];
  readonly running = new Map<string, Assembled>();
  readonly #site: Site;
  #written = 0;

  constructor(site: Site) {
    this.#site = site;
  }

  get first(): Assembled {
    return [...this.running.values()][0]!;
  }

  /** Starts members, and waits until each serves linearizable reads as a voter. */
  async start(names: string): Promise<void> {
    for (const name of names) await this.open(name);
    const deadline = performance.now() + REQUEST.timeoutMs;
    for (const [name, { node, member }] of this.running) {
      while (!["leader", "follower"].includes(node.info().role) || member.state !== "running") {
        if (performance.now() > deadline || this.errors.some((error) => error.startsWith("Fatal")))
          throw new Error(`${name} is still ${member.state} as ${node.info().role}. ${this.errors.join(". ")}`);
        await setTimeout(5);
      }
      await node.ready(REQUEST);
    }
  }

  async stop(names: Iterable<string> = [...this.running.keys()]): Promise<void> {
    for (const name of names) {
      await this.running.get(name)?.close();
      this.running.delete(name);
    }
  }

  /** Returns the number of writes that the members hold. Throws unless each holds exactly their effect. */
  async read(): Promise<string> {
    const counts = new Set<number>();
    for (const [name, { node }] of this.running) {
      const all = { key: Uint8Array.of(0), rangeEnd: Uint8Array.of(0), keysOnly: false, countOnly: false };
      const order = { limit: 0, revision: 0, sortTarget: "key", sortOrder: "none" } as const;
      const filters = { minModRevision: 0, maxModRevision: 0, minCreateRevision: 0, maxCreateRevision: 0 };
      const found = await node.read({ type: "range", ...all, ...order, ...filters }, "strong", REQUEST);
      if (!found.ok || found.reply.type !== "range") throw new Error(`${name} cannot be read`);
      const rows = new Map(found.reply.rows.map(({ key, value }) => [Buffer.from(key).toString(), Buffer.from(value)]));
      this.#written = Number(rows.get("count") ?? 0);
      counts.add(this.#written);
      rows.delete("count");
      for (let number = Math.max(1, this.#written - KEYS + 1); number <= this.#written; number += 1) {
        const { key, value } = changeOf(number, this.#site.valueBytes);
        if (value === undefined ? rows.has(key) : rows.get(key)?.equals(value) !== true)
          throw new Error(`${name} has a wrong value for ${key} after ${this.#written} writes`);
        rows.delete(key);
      }
      if (rows.size > 0) throw new Error(`${name} has invented ${[...rows.keys()].join(", ")}`);
    }
    if (counts.size > 1) throw new Error(`The members disagree: they hold ${[...counts].join(" and ")} writes`);
    return String(this.#written);
  }

  /** Starts members, and continues the numbering of the writes that they hold. */
  async resume(names: string): Promise<void> {
    await this.start(names);
    markFound(await this.read());
  }

  async write(count: number, burst = 3): Promise<void> {
    for (let left = count; left > 0; left -= burst)
      await Promise.all(Array.from({ length: Math.min(burst, left) }, () => this.#writeNext()));
  }

  async #writeNext(): Promise<void> {
    const number = (this.#written += 1);
    const { key: name, value } = changeOf(number, this.#site.valueBytes);
    const target = { key: Buffer.from(name), previous: false };
    const change: Operation =
      value === undefined
        ? { type: "delete", ...target, rangeEnd: new Uint8Array(0) }
        : { type: "put", ...target, value, lease: 0n, ignoreValue: false, ignoreLease: false };
    const success = [{ type: "add", key: COUNTER, delta: 1n } as const, change];
    markSent(String(number));
    const outcome = await this.first.node.propose({ type: "txn", compares: [], success, failure: [] }, REQUEST);
    if (!outcome.ok) throw new Error(`Write ${number} was rejected: ${outcome.reason}`);
    markAcked(String(number));
  }

  /** Starts a member without waiting for its cluster. */
  async open(name: string): Promise<void> {
    const { directory, joins, valueBytes } = this.#site;
    const peers = peersOf(this.#site);
    const { peerUrls } = peers.find((peer) => peer.name === name)!;
    const dataDir = join(directory, name);
    const sources = this.#site.ports.map((port) => `127.0.0.1:${port}`);
    const segmentBytes = Math.max(32_768, 64 * valueBytes);
    const isAlone = peers.length === 1;
    const member = await openMember({
      name: joins ? replicaName(dataDir) : name,
      dataDir,
      listenPeerUrls: peerUrls,
      advertisePeerUrls: peerUrls,
      clientUrls: [],
      initialCluster: joins ? [] : peers,
      initialClusterState: "new",
      join: joins
        ? { sources, size: peers.length, previousSize: undefined, mayFound: true, replaceAfterMs: 600_000 }
        : undefined,
      ...(isAlone ? { firstUsers: () => new RootToken(dataDir, SILENT_LOGGER).firstUsers() } : {}),
      secrets: joins ? [hash("sha256", "power cuts")] : undefined,
      token: "power-cuts",
      clusterUid: "",
      heartbeatMs: 20,
      electionTimeoutMs: 200,
      logEntriesKept: 5,
      logSizes: { segmentBytes, checkpointLogBytes: segmentBytes / 2 },
      quotaBytes: 1 << 30,
      limits: { keyBytesMax: 1024, valueBytesMax: 1 << 20, operationsMax: 10, nestingMax: 2 },
      compressValuesOver: 0,
      autoCompaction: { mode: "off" },
      peerTls: undefined,
      logger: {
        ...SILENT_LOGGER,
        error: (message, fields) => {
          // A member also logs this one when the others are slow to start.
          if (fields?.["event"] !== "leader.missing") this.errors.push(`${message}: ${JSON.stringify(fields)}`);
        },
      },
      onFatal: (error) => void this.errors.push(`Fatal: ${error.message}`),
    });
    this.running.set(name, member);
  }
}
