import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { onTestFinished } from "vitest";
import { Access, type AccessOptions } from "../../../hub/api/access/access.ts";
import { Observer } from "../../../hub/api/observability/observer.ts";
import { Overload } from "../../../hub/load/overload.ts";
import { type ApiOptions, serveApi } from "../../../hub/api/server.ts";
import { openEngine } from "../../../hub/history/open.ts";
import type { OpenOptions } from "../../../hub/history/model/options.ts";
import { ConcordJournal } from "../../../hub/journal/concord-journal.ts";
import type { Journal } from "../../../hub/journal/journal.ts";
import type { Folder } from "../../../common/objects/location.ts";
import { Concord } from "../../../node/index.ts";
import { SILENT_LOGGER } from "../../support/silent-logger.ts";
import type { HookRequest } from "../chaos/delivery/channels.ts";
import { openDelivery, until } from "../delivery/rig.ts";
import { injected } from "../model/rig.ts";
import { send } from "../secured-hub.ts";

export interface HubOptions {
  readonly engine?: OpenOptions;
  readonly access?: Partial<AccessOptions>;
  readonly api?: Partial<ApiOptions>;
  readonly advertiseUrl?: string;
}

export type ClusterHub = Awaited<ReturnType<HubCluster["join"]>>;

/** Real hubs in this process, which share one store and one folder and reach each other over loopback. */
export class HubCluster {
  readonly directory = mkdtempSync(join(tmpdir(), "concord-hubs-"));
  readonly hubs = new Set<ClusterHub>();
  readonly store: Concord;
  readonly #options: HubOptions;

  private constructor(store: Concord, options: HubOptions) {
    this.store = store;
    this.#options = options;
  }

  /** Everything is closed when the test ends. */
  static async open(options: HubOptions = {}): Promise<HubCluster> {
    const cluster = new HubCluster(await Concord.open({ memory: true }), options);
    onTestFinished(async () => {
      await Promise.all([...cluster.hubs].map((hub) => hub.close()));
      await cluster.store.close();
      rmSync(cluster.directory, { recursive: true, force: true });
    });
    return cluster;
  }

  /** Starts a hub, and waits until every hub has its share of the partitions. */
  async join(given: HubOptions = {}) {
    const options = { ...this.#options, ...given };
    const { store, directory: dataDir } = this;
    let gate: { matching: RegExp; reach: () => void; opened: Promise<void> } | undefined;
    const cut = { isJournalCut: false };
    const step = async <Result>(name: string, work: () => Promise<Result>): Promise<Result> => {
      if (cut.isJournalCut && name.startsWith("journal")) throw injected(name);
      if (gate?.matching.test(name)) {
        gate.reach();
        await gate.opened;
      }
      return work();
    };
    const real = new ConcordJournal(store, "hub/data/journal/");
    const journal: Journal = {
      append: (...args) => step("journal.append", () => real.append(...args)),
      read: (...args) => real.read(...args),
      end: (...args) => step("journal.end", () => real.end(...args)),
      trim: (...args) => real.trim(...args),
    };
    const wrapFolder = (folder: Folder): Folder => ({
      name: folder.name,
      list: (below) => folder.list(below),
      readEnd: (...args) => folder.readEnd(...args),
      location: (name) => ({
        name,
        read: () => folder.location(name).read(),
        remove: () => folder.location(name).remove(),
        write: (bytes) => step(`folder.write ${name}`, () => folder.location(name).write(bytes)),
      }),
    });
    const logger = SILENT_LOGGER;
    const settings = { dataDir, store, journal, wrapFolder, partitions: 4, flushAfterMs: Infinity, ...options.engine };
    const engine = await openEngine(settings, true);
    const delivery = await openDelivery(engine, store, { testing: { graceMs: 60_000, checkpointMs: 50 } });
    const access = new Access({
      auth: "off",
      store: { endpoints: ["http://127.0.0.1:1"] },
      prefix: "hub/",
      logger,
      ...options.access,
      secrets: engine,
      hubs: engine.hubs,
      names: delivery.names,
      auditDir: mkdtempSync(join(dataDir, "audit-")),
    });
    const observer = await Observer.open({ engine, delivery, audit: access.audit, logger });
    const parts = { engine, delivery, access, observer, logger, testing: { overload: new Overload() } };
    const api = await serveApi({ ...parts, host: "127.0.0.1", port: 0, ...options.api });
    const { ownership } = engine.hubs;
    const hub = {
      engine,
      delivery,
      api,
      cut,
      url: api.url,
      call: (line: string, body?: unknown, headers = {}) => send(api.url, undefined, line, body, headers),
      receive: (account: string, { headers, body }: HookRequest) =>
        delivery.receive(account, { headers, body: Buffer.from(body) }, () => Promise.resolve()),
      owns: (person: string) => engine.hubs.owns(engine.hubs.partitionOf(engine.pseudonymOf(person))),
      /** Returns a name whose person this hub owns. */
      own(prefix = "", form = (name: string) => name): string {
        for (let number = 0; ; number++) if (hub.owns(form(`${prefix}${number}`))) return `${prefix}${number}`;
      },
      /** Holds this hub's matching storage operations back, as a pause of its process would. */
      hold(matching: RegExp) {
        const [reached, opened] = [Promise.withResolvers<undefined>(), Promise.withResolvers<undefined>()];
        gate = { matching, reach: () => reached.resolve(undefined), opened: opened.promise };
        return {
          reached: reached.promise,
          release: () => {
            gate = undefined;
            opened.resolve(undefined);
          },
        };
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
        await ownership.leave();
        await hub.close();
        await this.balanced();
      },
      close: async () => {
        this.hubs.delete(hub);
        for (const part of [api, observer, access, delivery, engine]) await part.close();
      },
    };
    this.hubs.add(hub);
    await ownership.start(options.advertiseUrl ?? api.url);
    await this.balanced();
    return hub;
  }

  async balanced(): Promise<void> {
    await until(() => {
      const statuses = [...this.hubs].map(({ engine }) => engine.status());
      const owned = statuses.reduce((sum, { ownedPartitions }) => sum + ownedPartitions, 0);
      return statuses.every(
        ({ partitions, ownedPartitions, unownedPartitions }) =>
          owned === partitions &&
          unownedPartitions === 0 &&
          Math.abs(ownedPartitions - partitions / statuses.length) < 1,
      );
    }).toBe(true);
  }
}
