import { Agent, request } from "node:http";
import { setTimeout as delay } from "node:timers/promises";
import { Client as GrpcClient, credentials, type MethodDefinition } from "@grpc/grpc-js";
import { Etcd3 } from "etcd3";
import { loadEtcdServices } from "../../node/api/etcd/definition.ts";
import { connect } from "../../node/client/connect.ts";
import { Child } from "../support/child.ts";
import { Load } from "./driver.ts";
import { EtcdClient, fateOf } from "./etcd-client.ts";

/** A cluster client as users run it, with only its own load balancing and retries. */
export interface SteadyClient {
  readonly name: string;
  /** Throws if its user would see a failure. */
  put(key: string, value: string): Promise<void>;
  close(): void;
}

/** This only detects hangs, so it is long enough for a machine that is paused. */
const REQUEST_TIMEOUT_MS = 60_000;

/** grpc-js with all members behind one channel. */
export function grpcClient(endpoints: readonly string[]): SteadyClient {
  const target = `ipv4:${endpoints.map((url) => new URL(url).host).join(",")}`;
  const client = new GrpcClient(target, credentials.createInsecure(), {
    "grpc.use_local_subchannel_pool": 1,
    "grpc.service_config": JSON.stringify({ loadBalancingConfig: [{ round_robin: {} }] }),
    "grpc.initial_reconnect_backoff_ms": 50,
    "grpc.max_reconnect_backoff_ms": 200,
  });
  const { path, requestSerialize, responseDeserialize } = loadEtcdServices().KV["Put"] as MethodDefinition<
    object,
    object
  >;
  return {
    name: "grpc-js",
    put: (key, value) =>
      new Promise((resolve, reject) => {
        const message = { key: Buffer.from(key), value: Buffer.from(value) };
        const deadline = Date.now() + REQUEST_TIMEOUT_MS;
        client.makeUnaryRequest(path, requestSerialize, responseDeserialize, message, { deadline }, (error) => {
          if (error === null) resolve();
          else reject(error);
        });
      }),
    close: () => client.close(),
  };
}

/** Runs `etcdctl put` as a script does, with a new process and new connections for every request. */
export function etcdctlClient(etcdctl: string, endpoints: readonly string[]): SteadyClient {
  const env = { PATH: process.env["PATH"] };
  const put = async (key: string, value: string): Promise<void> => {
    await new Child(etcdctl, ["--endpoints", endpoints.join(","), "put", key, value], { env }).output();
  };
  return { name: "etcdctl", put, close: () => undefined };
}

/** Like etcd's balancer, this retries at the next endpoint only if the error guarantees that nothing was written. */
export function balancedClient(endpoints: readonly string[]): SteadyClient {
  const clients = endpoints.map((url) => new EtcdClient(url));
  let at = 0;
  const put = async (key: string, value: string): Promise<void> => {
    for (let tries = 1; ; tries += 1) {
      try {
        await clients[at++ % clients.length]?.put(key, value, REQUEST_TIMEOUT_MS);
        return;
      } catch (error) {
        if (fateOf(error) === "unknown" || tries === clients.length) throw error;
      }
    }
  };
  return { name: "balanced", put, close: () => clients.forEach((client) => client.close()) };
}

const ETCD3_TRIES = 200;
const ETCD3_PAUSE_MS = 50;

/**
 * The npm package etcd3. It makes four attempts at random members, so all of them may pick the member that is down. The
 * request was then never sent, and is retried.
 */
export function etcd3Client(endpoints: readonly string[]): SteadyClient {
  const client = new Etcd3({ hosts: [...endpoints] });
  const neverSent = (error: unknown): boolean =>
    /No connection established|circuit breaker is open/.test(error instanceof Error ? error.message : "");
  return {
    name: "etcd3",
    put: async (key, value) => {
      for (let tries = 1; ; tries += 1) {
        try {
          await client.put(key).value(value);
          return;
        } catch (error) {
          if (!neverSent(error) || tries === ETCD3_TRIES) throw error;
          await delay(ETCD3_PAUSE_MS);
        }
      }
    },
    close: () => client.close(),
  };
}

export async function sessionClient(endpoints: readonly string[]): Promise<SteadyClient> {
  const client = await connect({ endpoints, transport: "session", timeoutMs: REQUEST_TIMEOUT_MS });
  return {
    name: "session",
    put: async (key, value) => {
      await client.put(key, value);
    },
    close: () => void client.close(),
  };
}

/** HTTP/1.1 with keep-alive connections, to each member in turn. It skips a member only if it cannot connect. */
export function keepAliveClient(endpoints: readonly string[]): SteadyClient {
  const agent = new Agent({ keepAlive: true });
  let next = 0;
  const put = async (key: string, value: string): Promise<void> => {
    next += 1;
    for (let tries = 1, at = next; ; tries += 1, at += 1) {
      try {
        await send(agent, `${endpoints[at % endpoints.length]}/api/v1/kv/${key}`, value);
        return;
      } catch (error) {
        const neverSent = (error as { readonly syscall?: string }).syscall === "connect";
        if (!neverSent || tries === endpoints.length) throw error;
      }
    }
  };
  return { name: "keep-alive", put, close: () => agent.destroy() };
}

function send(agent: Agent, url: string, value: string): Promise<void> {
  return new Promise((resolve, reject) => {
    const sent = request(url, { agent, method: "PUT", timeout: REQUEST_TIMEOUT_MS }, (response) => {
      let body = "";
      response.on("data", (chunk: Buffer) => (body += chunk.toString()));
      response.on("end", () => {
        if (response.statusCode === 200) resolve();
        else reject(new Error(`HTTP status ${response.statusCode}: ${body}`));
      });
      response.on("error", reject);
    });
    sent.on("timeout", () => sent.destroy(new Error("The request timed out")));
    sent.on("error", reject);
    sent.end(value);
  });
}

/** Writes new keys continuously in several lanes, and records every outcome. */
export class SteadyWriter extends Load {
  readonly failures: string[] = [];
  readonly acknowledged = new Map<string, string>();
  /** The monotonic time of every acknowledged write. */
  readonly acknowledgedAt: number[] = [];
  slowestMs = 0;
  readonly #client: SteadyClient;

  constructor(client: SteadyClient, prefix: string, lanes = 1) {
    super();
    this.#client = client;
    this.start(lanes, (lane) => this.#run(`${prefix}${client.name}-${lane}-`));
  }

  /** A failure ends every wait, so that it is reported instead of a timeout. */
  get done(): number {
    return this.failures.length > 0 ? Infinity : this.acknowledged.size;
  }

  get name(): string {
    return this.#client.name;
  }

  override async stop(): Promise<void> {
    await super.stop();
    this.#client.close();
  }

  async #run(prefix: string): Promise<void> {
    for (let sequence = 0; !this.isStopping; sequence += 1) {
      const key = `${prefix}${sequence}`;
      const beganAt = performance.now();
      try {
        await this.#client.put(key, String(sequence));
        this.acknowledged.set(key, String(sequence));
        this.acknowledgedAt.push(performance.now());
      } catch (error) {
        this.failures.push(error instanceof Error ? `${error.name}: ${error.message}` : String(error));
      }
      this.slowestMs = Math.max(this.slowestMs, performance.now() - beganAt);
    }
  }
}
