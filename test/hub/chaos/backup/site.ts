import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { closeSync, cpSync, openSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { COMMAND, HubProcess } from "../deployment/hub-process.ts";
import { Deployment } from "../deployment/deployment.ts";

export interface Output {
  /** Null if the command was killed. */
  readonly status: number | null;
  readonly text: string;
}

/** The hubs whose history is saved and restored: one with its own store, or several on a cluster. */
export interface Site {
  readonly hubs: readonly HubProcess[];
  /** The folder or bucket that the hubs use now. */
  history: string;
  readonly keyFile: string;
  /** Returns a new place for a backup. */
  placeFor(name: string): string;
  /** Returns the flags with which a command reaches a hub. */
  flagsFor(hub: HubProcess): string[];
  run(words: readonly string[], killAfterMs?: number): Promise<Output>;
  /** Discards the stopped hubs' store, points them at a new place, and returns the flags that restore to it. */
  moveTo(name: string): Promise<string[]>;
  /** Restores only the store, for the current files. A cluster has no such steps. */
  readonly restoreByHand?: (backup: string, name: string) => Promise<void>;
  /** Starts the stopped hubs. */
  start(): Promise<void>;
}

const FLAGS = ["--flush-after=300ms", "--partitions=4"];

function runner(env: Readonly<Record<string, string>>): Site["run"] {
  return (words, timeout = 0) =>
    new Promise((resolve) => {
      const options = { env: { ...process.env, ...env }, timeout, killSignal: "SIGKILL" } as const;
      const child = execFile(process.execPath, [COMMAND, ...words], options, (_, out, err) =>
        resolve({ status: child.exitCode, text: out + err }),
      );
    });
}

async function succeeded(running: Promise<Output>): Promise<void> {
  const { status, text } = await running;
  assert.equal(status, 0, text);
}

export async function singleSite(directory: string, parts: AsyncDisposableStack): Promise<Site> {
  const log = parts.adopt(openSync(join(directory, "hub.log"), "a"), closeSync);
  let dataDir = join(directory, "data");
  const hub = parts.use(await HubProcess.open(dataDir, FLAGS, { log }));
  const moveTo = (name: string): string[] => {
    dataDir = join(directory, name);
    site.history = join(dataDir, "history");
    hub.words.push(`--data-dir=${dataDir}`);
    return [`--data-dir=${dataDir}`];
  };
  const site: Site = {
    hubs: [hub],
    history: join(dataDir, "history"),
    keyFile: join(dataDir, "encryption.key"),
    placeFor: (name) => join(directory, name),
    flagsFor: ({ url }) => [`--url=${url}`, `--data-dir=${dataDir}`],
    run: runner({}),
    moveTo: (name) => Promise.resolve(moveTo(name)),
    async restoreByHand(backup, name) {
      const current = site.history;
      moveTo(name);
      await succeeded(site.run(["snapshot", "restore", join(backup, "store.zst"), `--data-dir=${dataDir}/store`]));
      cpSync(current, site.history, { recursive: true });
      cpSync(site.keyFile, join(dataDir, "encryption.key"));
    },
    async start() {
      await hub.start();
      hub.authorization = `Bearer ${readFileSync(join(dataDir, "store/root-token"), "utf8").trim()}`;
    },
  };
  return site;
}

export async function clusterSite(directory: string, hasKafka: boolean, parts: AsyncDisposableStack): Promise<Site> {
  const kafka = hasKafka ? ({ brokers: 1 } as const) : undefined;
  const deployment = parts.use(await Deployment.start({ directory, hubs: 3, history: "bucket", flags: FLAGS, kafka }));
  const { hubs, keyFile, endpoints, tokenFile, rootTokenFile } = deployment;
  const asHub = [`--endpoints=${endpoints.join()}`, `--token-file=${tokenFile}`];
  let places = 0;
  const site: Site = {
    hubs,
    history: "s3://bucket/history",
    keyFile,
    placeFor: (name) => (places++ % 2 === 0 ? `s3://bucket/${name}` : join(directory, name)),
    flagsFor: ({ url }) => [`--url=${url}`, `--token-file=${rootTokenFile}`],
    run: runner(deployment.env),
    async moveTo(name) {
      // The cluster and its id stay the same, so only the restore can tell the hubs that it has happened.
      await succeeded(site.run(["del", "hub/data/", "--prefix", ...asHub]));
      site.history = `s3://bucket/${name}`;
      for (const { words } of hubs) words.push(`--history=${site.history}`);
      return [...asHub, `--history=${site.history}`];
    },
    start: async () => {
      await Promise.all(hubs.map((hub) => hub.start()));
    },
  };
  return site;
}
