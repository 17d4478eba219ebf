import { randomUUID } from "node:crypto";
import { once } from "node:events";
import { cpSync, readdirSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { Agent, type IncomingMessage, request } from "node:http";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { jsonLogger } from "../../../common/observability/log.ts";
import type * as Export from "../../../hub/cli/across/export-all.ts";
import type * as Client from "../../../hub/client/index.ts";
import type * as Deliveries from "../../../hub/delivery/delivery.ts";
import type * as Restore from "../../../hub/history/restore-backup.ts";
import type * as Server from "../../../hub/server.ts";
import type * as Store from "../../../node/index.ts";
import { AdminClient } from "../../../node/client/admin-client.ts";
import { Child } from "../../support/child.ts";
import { temporaryFolder } from "../../support/folder.ts";
import { until } from "../../support/wait.ts";
import type { Machine } from "./machine.ts";

export const DAY_MS = 86_400_000;
export const KEEP_MS = 30 * DAY_MS;
const TIMES = { retryMs: 4, retryMaxMs: 40, checkpointMs: 40, graceMs: 200 };
const PARTITIONS = 3;
const PREFIX = "hub/";

/** The users of the shop's applications. Only `app` may both change histories and send. */
const USERS = {
  app: ["hub/person/", "hub/account/"],
  crm: ["hub/person/"],
  sender: ["hub/account/"],
  bot: ["hub/endpoint/"],
};

export interface Deployment {
  /** The root of the source tree whose hub runs. */
  readonly checkout: string;
  /** More than one share a member. */
  readonly hubs: number;
  readonly kafka?: readonly string[] | undefined;
  /** Gets the lines of the hubs' logs. */
  readonly log?: ((line: string) => void) | undefined;
}

export interface Response<Body> {
  readonly status: number;
  readonly ok: boolean;
  readonly bytes: Buffer;
  readonly body: Body & { readonly code?: string };
}

export interface CallOptions {
  readonly token?: string | undefined;
  readonly headers?: Record<string, string>;
}

type Product = typeof Server &
  typeof Deliveries &
  typeof Export &
  typeof Restore &
  Pick<typeof Client, "connect"> &
  Pick<typeof Store, "Concord">;

const ENTRY_POINTS = [
  "node/index.ts",
  "hub/server.ts",
  "hub/delivery/delivery.ts",
  "hub/cli/across/export-all.ts",
  "hub/history/restore-backup.ts",
  "hub/client/index.ts",
];

async function load(checkout: string): Promise<Product> {
  const paths = ENTRY_POINTS.map((path) => join(checkout, path));
  return Object.assign({}, ...(await Promise.all(paths.map((path): Promise<object> => import(path))))) as Product;
}

/** The hubs of a shop. They run in this process, and are reached only over HTTP and through their files. */
export class Site implements AsyncDisposable {
  readonly folder = temporaryFolder({ inMemory: true });
  readonly product: Product;
  readonly tokens = {} as Record<keyof typeof USERS | "root", string>;
  /** Makes the channels ignore all requests, until the returned function is called. */
  cutChannels: () => () => void = () => () => undefined;
  /** The next request is interrupted by a kill after this time, and is then repeated. */
  killAfterMs: number | undefined;
  readonly #deployment: Deployment;
  readonly #hubs: Server.RunningHub[] = [];
  readonly #agent = new Agent({ keepAlive: true });
  readonly #topic = randomUUID();
  #member: Store.Concord | undefined;
  #generation = 0;
  #calls = 0;
  #starts = 0;

  private constructor(product: Product, deployment: Deployment) {
    this.product = product;
    this.#deployment = deployment;
  }

  static async open(deployment: Deployment, machine: Machine): Promise<Site> {
    const product = await load(deployment.checkout);
    const { Delivery, Concord } = product;
    const open = Delivery.open.bind(Delivery);
    machine.replace(Delivery, "open", (options: Parameters<typeof open>[0]) => open({ ...options, testing: TIMES }));
    await using starting = new AsyncDisposableStack();
    const site = starting.use(new Site(product, deployment));
    if (deployment.hubs > 1) {
      const dataDir = join(site.folder, "member");
      site.#member = await Concord.open({ dataDir, auth: "on", listenClientUrls: ["http://127.0.0.1:0"] });
    }
    writeFileSync(site.#keyFile, Buffer.alloc(32, 1).toString("base64"), { mode: 0o600 });
    await site.start();
    site.tokens.root = readFileSync(site.#tokenFile, "utf8").trim();
    await using admin = site.admin();
    for (const [user, prefixes] of Object.entries(USERS)) {
      const permissions = prefixes.map((keyText) => ({ keyText, prefix: true, verbs: ["read", "write", "delete"] }));
      await admin.access.putRole(user, { permissions } as never);
      await admin.access.putUser(user, { roles: [user] });
      site.tokens[user as "app"] = (await admin.access.tokens.create({ user })).token;
    }
    starting.move();
    return site;
  }

  get history(): string {
    return join(this.#dataDir, "history");
  }

  /** The address of a hub. Successive calls take turns. */
  get url(): string {
    return this.#hubs[(this.#calls += 1) % this.#hubs.length]!.url;
  }

  /** Sends a request such as `GET /people` as root, unless it has another token. */
  async call<Body = object>(line: string, body?: unknown, options: CallOptions = {}): Promise<Response<Body>> {
    const [method = "", path = ""] = line.split(" ");
    const send = () => this.#send<Body>(method, `${this.url}/v1${path}`, body, options);
    const { killAfterMs } = this;
    this.killAfterMs = undefined;
    if (killAfterMs !== undefined) {
      const interrupted = send().catch(() => undefined);
      await sleep(killAfterMs);
      await this.kill();
      await interrupted;
    }
    return send();
  }

  admin(): AdminClient {
    return new AdminClient(this.#storeUrl, { credentials: { token: this.tokens.root } });
  }

  /** Runs a subcommand of `concord hub` that calls the store. */
  async command(...words: string[]): Promise<void> {
    const flags = [`--endpoints=${this.#storeUrl}`, `--token-file=${this.#tokenFile}`];
    const program = join(this.#deployment.checkout, "node/cli/concord.js");
    await new Child(process.execPath, [program, "hub", ...words, ...flags]).output();
  }

  async areAllRefusing(): Promise<boolean[]> {
    const responses = await Promise.all(this.#hubs.map(({ url }) => this.#send("GET", `${url}/writez`)));
    return responses.map(({ ok }) => !ok);
  }

  /** Raises or clears the store's alarm, under which it accepts only deletions. */
  async setStoreFull(isFull: boolean): Promise<void> {
    const post = (route: string, body: object) =>
      this.#send<{ header: { member_id: string } }>("POST", `${this.#storeUrl}/v3/maintenance/${route}`, body);
    const memberID = (await post("status", {})).body.header.member_id;
    const { ok, bytes } = await post("alarm", {
      action: isFull ? "ACTIVATE" : "DEACTIVATE",
      memberID,
      alarm: "NOSPACE",
    });
    if (!ok) throw new Error(`The store rejected the alarm: ${String(bytes)}`);
  }

  async start(): Promise<void> {
    const { hubs, kafka, log = () => undefined } = this.#deployment;
    const logger = jsonLogger({ level: "warn", stream: { write: log } });
    const settings = {
      listen: { host: "127.0.0.1", port: 0 },
      auth: "on",
      encryption: "on",
      prefix: PREFIX,
      partitions: PARTITIONS,
      flushAfter: 300_000,
      // Every second shutdown leaves its changes in the journal.
      closingFlush: this.#starts++ % 2 === 0 ? 10_000 : Number.MIN_VALUE,
      keepHistory: KEEP_MS,
      personRate: 0,
      dataDir: this.#dataDir,
      encryptionKeyFile: this.#keyFile,
      ...(this.#member === undefined
        ? { storeUrl: "http://127.0.0.1:0" }
        : { endpoints: this.#member.clientUrls, tokenFile: this.#tokenFile }),
      ...(kafka && { kafka, kafkaTopic: this.#topic, kafkaReplicas: 1 }),
    } as const;
    while (this.#hubs.length < hubs) this.#hubs.push(await this.product.startHub(settings, {}, logger));
    const member = this.#member;
    if (member !== undefined) await until(async () => (await this.#rowsOfOwners()) === Math.min(hubs, PARTITIONS));
  }

  async stop(): Promise<void> {
    await Promise.all(this.#hubs.splice(0).map((hub) => hub.close()));
  }

  /**
   * A single hub returns to the files that it had at this moment, and nothing that it does afterwards has an effect.
   * One of several hubs loses its lease, so the others take over from the journal.
   */
  async kill(): Promise<void> {
    if (this.#member !== undefined) {
      const [hub] = this.#hubs.splice(this.#calls % this.#hubs.length, 1);
      for (const row of await this.#member.list({ prefix: `${PREFIX}data/cluster/hubs/` }))
        if ((row.json() as { url?: string }).url === hub?.url) await this.#member.leaseOf(row.lease!, 8).revoke();
      await hub?.close();
      return this.start();
    }
    const reconnect = this.cutChannels();
    // The marker stays in place, because a copy of it would tell the hub that it was restored.
    const names = readdirSync(this.#dataDir).filter((name) => !name.startsWith("opened-"));
    const copy = join(this.folder, "killed");
    while (!copied(this.#dataDir, copy));
    await this.stop();
    for (const name of names) {
      rmSync(join(this.#dataDir, name), { recursive: true });
      renameSync(join(copy, name), join(this.#dataDir, name));
    }
    reconnect();
    await this.start();
  }

  /** Replaces the stopped hubs' data with a backup, and applies the erasures since then. */
  async restore(backup: string): Promise<void> {
    const [currentHistory, encryptionKeyFile, cluster] = [this.history, this.#keyFile, this.#member];
    await cluster?.delete({ prefix: `${PREFIX}data/` });
    this.#generation += 1;
    const target = cluster === undefined ? {} : { cluster, history: this.history };
    const source = { backup, currentHistory, encryptionKeyFile, prefix: PREFIX, env: {} };
    await this.product.restoreBackup({ ...source, ...target, dataDir: this.#dataDir, allowDamage: true });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.stop();
    await this.#member?.close();
    this.#agent.destroy();
    rmSync(this.folder, { recursive: true, force: true });
  }

  get #dataDir(): string {
    return join(this.folder, `data-${this.#generation}`);
  }

  get #keyFile(): string {
    return join(this.folder, "encryption.key");
  }

  get #tokenFile(): string {
    return this.#member === undefined
      ? join(this.#dataDir, "store/root-token")
      : join(this.folder, "member/root-token");
  }

  get #storeUrl(): string {
    return this.#hubs[0]!.storeUrl;
  }

  /** Counts the hubs that own a partition. */
  async #rowsOfOwners(): Promise<number> {
    const token = readFileSync(this.#tokenFile, "utf8").trim();
    const { body } = await this.call<{ hubs: { partitions: number }[] }>("GET /status", undefined, { token });
    return body.hubs.filter(({ partitions }) => partitions > 0).length;
  }

  async #send<Body>(method: string, url: string, body?: unknown, options: CallOptions = {}): Promise<Response<Body>> {
    const { token = this.tokens.root } = options;
    const headers = { authorization: `Bearer ${token}`, "content-type": "application/json", ...options.headers };
    const sent = request(url, { method, headers, agent: this.#agent });
    sent.end(body === undefined || Buffer.isBuffer(body) ? body : JSON.stringify(body));
    const [response] = (await once(sent, "response")) as [IncomingMessage];
    // The hub resets the connection if a download fails midway.
    const chunks = await response.toArray().catch(() => undefined);
    const [bytes, status] = [Buffer.concat(chunks ?? []), chunks === undefined ? 0 : response.statusCode!];
    const isJson = chunks !== undefined && response.headers["content-type"]?.includes("json") === true;
    return {
      status,
      ok: status >= 200 && status < 300,
      bytes,
      body: (isJson ? JSON.parse(String(bytes)) : {}) as never,
    };
  }
}

/** Returns false if a file was renamed or removed during the copy, which a write that had begun can do. */
function copied(from: string, to: string): boolean {
  const listing = () => readdirSync(from, { recursive: true }).join();
  try {
    const before = listing();
    rmSync(to, { recursive: true, force: true });
    cpSync(from, to, { recursive: true, filter: () => true });
    return listing() === before;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "ENOENT") return false;
    throw error;
  }
}
