import { expect, onTestFinished } from "vitest";
import { Concord } from "../../../node/index.ts";
import type { HookRequest } from "../../hub/chaos/delivery/channels.ts";
import { temporaryFolder } from "../folder.ts";
import { firstScan, QUICK } from "./delivery.ts";
import { StorageFaults } from "./faults.ts";
import { startTestHub, type TestHubOptions } from "./hub.ts";

export type ClusterHub = Awaited<ReturnType<HubCluster["join"]>>;

/** Real hubs in this process, which share one store and one folder and reach each other over loopback. */
export class HubCluster {
  readonly directory = temporaryFolder();
  readonly hubs = new Set<ClusterHub>();
  readonly store: Concord;
  readonly #options: TestHubOptions;

  private constructor(store: Concord, options: TestHubOptions) {
    this.store = store;
    this.#options = options;
  }

  /** Everything is closed when the test ends. */
  static async open(options: TestHubOptions = {}): Promise<HubCluster> {
    const cluster = new HubCluster(await Concord.open({ memory: true }), options);
    onTestFinished(async () => {
      await Promise.all([...cluster.hubs].map((hub) => hub.close()));
      await cluster.store.close();
    });
    return cluster;
  }

  /** Starts a hub, and waits until every hub has its share of the partitions, and each has been scanned. */
  async join(given: TestHubOptions = {}) {
    const options = { ...this.#options, ...given };
    const { store, directory: dataDir } = this;
    const faults = new StorageFaults();
    const { journal, wrapFolder } = faults.attach(store, "hub/data/journal/");
    const started = await startTestHub({
      store,
      dataDir,
      // This makes the hub one of several. It uses `store` instead of connecting.
      endpoints: [],
      auth: "off",
      partitions: 4,
      flushAfter: Infinity,
      delivery: { testing: { ...QUICK, graceMs: 60_000, checkpointMs: 50 } },
      ...options,
      engine: { journal, wrapFolder, ...options.engine },
    });
    const { engine, delivery } = started;
    const { ownership } = engine.hubs;
    const hub = {
      ...started,
      faults,
      call: (line: string, body?: unknown, headers = {}) => started.call(undefined, line, body, headers),
      receive: (account: string, { headers, body }: HookRequest) =>
        delivery.receive(account, { headers, body: Buffer.from(body) }, () => Promise.resolve()),
      owns: (person: string) => engine.hubs.owns(engine.hubs.partitionOf(engine.pseudonymOf(person))),
      /** Returns a name whose person this hub owns. */
      own(prefix = "", form = (name: string) => name): string {
        for (let number = 0; number < 1000; number++)
          if (hub.owns(form(`${prefix}${number}`))) return `${prefix}${number}`;
        throw new Error("The hub owns no partition. It may have lost its lease while this process was stalled");
      },
      /** Ends the hub's lease, and keeps it from getting partitions again. */
      expire: async () => {
        const { lease } = (await store.read(ownership.registration!))!;
        await store.leaseOf(lease!, 8).revoke();
        this.hubs.delete(hub);
        onTestFinished(hub.close);
        void ownership.leave();
        await this.balanced();
      },
      leave: async () => {
        await hub.close();
        await this.balanced();
      },
      close: () => {
        this.hubs.delete(hub);
        return started.close();
      },
    };
    this.hubs.add(hub);
    await this.balanced();
    await firstScan(engine, store);
    return hub;
  }

  async balanced(): Promise<void> {
    await expect
      .poll(() => {
        const statuses = [...this.hubs].map(({ engine }) => engine.status());
        const owned = statuses.reduce((sum, { ownedPartitions }) => sum + ownedPartitions, 0);
        return statuses.every(
          ({ partitions, ownedPartitions, unownedPartitions }) =>
            owned === partitions &&
            unownedPartitions === 0 &&
            Math.abs(ownedPartitions - partitions / statuses.length) < 1,
        );
      })
      .toBe(true);
  }
}
