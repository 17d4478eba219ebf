import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { temporaryFolder } from "../../support/folder.ts";
import { Prng } from "../../support/prng.ts";
import { until, type WaitOptions } from "../../support/wait.ts";
import type { MockChannel, MockRequest } from "../channels/mock.ts";
import { type Call, HUB_ENV, type Life, PID_HEADER } from "./calls.ts";
import { Clients, STALL_MS } from "./clients.ts";
import { Deployment, type DeploymentOptions } from "./deployment/deployment.ts";
import { HubProcess } from "./deployment/hub-process.ts";
import { Findings } from "./findings.ts";

export interface Scenario {
  /** One hub with its own store uses only the flags. A cluster has three hubs, a member and, for Kafka, a broker. */
  readonly deployment?: Partial<DeploymentOptions>;
  /** Offers the load, injects the faults, and adds the results of its checks to `run.findings`. */
  play(run: Run): Promise<void>;
}

export interface Options {
  /** Fixes the random choices, but not their timing. */
  readonly seed: number;
  /** Messages per second. */
  readonly rate: number;
  /** Without it, there is one hub with its own store. */
  readonly journal?: "kafka" | "concord" | undefined;
  /** The directory for the data and the logs. The default is a temporary one. */
  readonly directory?: string;
  readonly progress?: (line: string) => void;
}

const POLL_MS = 50;

/** Starts the scenario's hubs as processes, plays it, and stops everything that it has started. */
export async function runScenario(scenario: Scenario, options: Options): Promise<Findings> {
  await using run = await Run.start(scenario.deployment, options);
  await scenario.play(run);
  return run.findings;
}

/** Gives a scenario its hubs and clients, and the means to offer load, to stop hubs and to wait. */
export class Run implements AsyncDisposable {
  readonly findings = new Findings();
  readonly options: Options & { readonly directory: string };
  readonly hubs: readonly HubProcess[];
  readonly cluster: Deployment | undefined;
  readonly clients: Clients;
  readonly random: Prng;
  /** Is disposed of when the run ends, before the hubs. */
  readonly parts = new AsyncDisposableStack();
  readonly #lives = new Map<number, Life>();
  readonly #requests = new Set<Promise<unknown>>();
  #offered = 0;

  private constructor(servers: HubProcess | Deployment, options: Run["options"]) {
    [this.options, this.random] = [options, new Prng(options.seed)];
    this.parts.use(servers);
    [this.hubs, this.cluster] = servers instanceof Deployment ? [servers.hubs, servers] : [[servers], undefined];
    this.clients = this.parts.use(new Clients(this.hubs, this.random.fork("clients"), this.findings));
  }

  static async start(deployment: Scenario["deployment"], options: Options): Promise<Run> {
    const { journal, directory = temporaryFolder() } = options;
    const setup = { directory, hubs: 3, env: HUB_ENV, ...deployment };
    const servers = await (journal === undefined
      ? HubProcess.open(join(directory, "data"), setup.flags, { log: join(directory, "hub.log"), env: HUB_ENV })
      : Deployment.start({ ...setup, kafka: journal === "kafka" ? (setup.kafka ?? {}) : undefined }));
    return new Run(servers, { ...options, directory });
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.parts.disposeAsync();
  }

  /** The number of requests that no hub has confirmed yet. */
  get unconfirmed(): number {
    return this.#requests.size;
  }

  /** Starts a channel or an endpoint that runs until the end. */
  async mock<Mock extends MockChannel>(mock: Mock): Promise<Mock> {
    return this.parts.use(await mock.start());
  }

  /** Reports and counts a fault, or another event of the scenario. */
  step(label: string): void {
    this.options.progress?.(label);
    this.findings.count(label);
  }

  /**
   * Calls `next` at the run's rate, until the result is disposed of.
   *
   * @param unconfirmedMax - the load pauses at this many requests, so that it cannot outrun a slow machine
   */
  offer(next: () => Promise<unknown>, unconfirmedMax = 100): Disposable {
    let dueMs = performance.now();
    const timer = setInterval(() => {
      for (; dueMs < performance.now(); dueMs += 1000 / this.options.rate) {
        if (this.unconfirmed >= unconfirmedMax) continue;
        this.#offered += 1;
        this.track(next());
      }
    }, 5);
    return { [Symbol.dispose]: () => clearInterval(timer) };
  }

  /** Resolves when this many more messages have been offered. */
  offered(count: number): Promise<void> {
    const goal = this.#offered + count;
    return this.drain("the load to continue", () => goal - this.#offered);
  }

  /** Counts a request as unconfirmed while it runs. Its failure is a violation. */
  track(request: Promise<unknown>): void {
    const tracked = request
      .catch((error: unknown) => this.findings.violations.push(String(error)))
      .finally(() => this.#requests.delete(tracked));
    this.#requests.add(tracked);
  }

  /** Resolves when the requests that are running now have been confirmed. */
  async confirmed(): Promise<void> {
    await Promise.all(this.#requests);
  }

  async stop(hub: HubProcess, signal: "SIGKILL" | "SIGTERM"): Promise<void> {
    this.step(`stops with ${signal}`);
    if (!hub.isRunning) this.findings.violations.push("A hub exited by itself");
    Object.assign(this.lifeOf(hub.pid), { signal, endedMs: performance.now() });
    const status = await hub.stop(signal);
    if (status !== 0 && signal === "SIGTERM") this.findings.violations.push(`SIGTERM gave the status ${status}`);
  }

  /** Stops a random hub, and starts it again. */
  async restart(signal: "SIGKILL" | "SIGTERM"): Promise<void> {
    const hub = this.random.pick(this.hubs);
    await this.stop(hub, signal);
    // The mocks first read the requests that the old process has left in their sockets.
    await delay(this.random.between(100, 400));
    await hub.start();
    this.lifeOf(hub.pid).followsKill = signal === "SIGKILL";
  }

  lifeOf(pid: number): Life {
    if (!this.#lives.has(pid)) this.#lives.set(pid, {});
    return this.#lives.get(pid)!;
  }

  /** Describes a request that has just arrived at a mock. */
  callOf({ headers }: MockRequest): Call {
    const atMs = performance.now();
    if (!(PID_HEADER in headers)) this.findings.violations.push("A call does not name its process. Update HUB_ENV");
    return { life: this.lifeOf(Number(headers[PID_HEADER])), atMs, respondedMs: atMs };
  }

  /** Waits for a condition. A timeout is a violation, but the run continues, so that its checks can name the cause. */
  async waitFor(what: string, holds: () => boolean | Promise<boolean>, options?: WaitOptions): Promise<boolean> {
    try {
      return await until(holds, { what, timeoutMs: STALL_MS, intervalMs: POLL_MS, ...options });
    } catch (error) {
      this.findings.violations.push((error as Error).message);
      return false;
    }
  }

  /** Waits until nothing is left, however long that takes while the amount keeps falling. */
  async drain(what: string, left: () => number | Promise<number>): Promise<void> {
    let least = Infinity;
    const hasFallen = async (): Promise<boolean> => {
      const before = least;
      least = Math.min(least, await left());
      return least < before;
    };
    while ((await this.waitFor(what, hasFallen)) && least > 0) await delay(POLL_MS);
  }
}
