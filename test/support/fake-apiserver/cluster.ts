import { basename } from "node:path";
import { expect } from "vitest";
import { Operator, type OperatorOptions } from "../../../operator/operator.ts";
import { Connection } from "../../../operator/runtime/connection.ts";
import { type Logger, silentLogger } from "../../../operator/runtime/logger.ts";
import { CLUSTER_RULES, LEASE_RULES } from "../../../tools/generate/rbac.ts";
import { freePort } from "../free-port.ts";
import { until } from "../wait.ts";
import type { JsonObject, StoredObject } from "./json.ts";
import { FakeKubelet } from "./kubelet.ts";
import { FakeMembers } from "./members.ts";
import { keepPermissions, Role } from "./role.ts";
import { FakeApiServer } from "./server.ts";

const OPERATOR_TOKEN = "operator";

export interface FakeClusterOptions {
  readonly log?: Logger;
  /** Port of every member's admin API. @default a free port */
  readonly port?: number;
  /** The implementation of the members in the pods. @default FakeMembers */
  readonly members?: typeof FakeMembers;
}

/** An operator that a test has started. */
export interface RunningOperator {
  readonly operator: Operator;
  /** Shuts down gracefully, as on SIGTERM. */
  stop(): Promise<void>;
  /** Resolves when the operator has exited or was stopped. */
  readonly ended: Promise<"stopped" | "lost">;
}

/** An in-process Kubernetes cluster: API server, kubelet, members, and any number of operators. */
export class FakeCluster {
  readonly server: FakeApiServer;
  readonly members: FakeMembers;
  readonly kubelet: FakeKubelet;
  /** The operator has the same permissions as the chart grants. */
  readonly #role = new Role([...CLUSTER_RULES, ...LEASE_RULES]);
  readonly #port: number;
  readonly #log: Logger;
  readonly #operators = new Set<RunningOperator>();

  private constructor(server: FakeApiServer, port: number, options: FakeClusterOptions) {
    this.server = server;
    this.#port = port;
    server.podPort = port;
    this.#log = options.log ?? silentLogger;
    this.members = new (options.members ?? FakeMembers)(port);
    server.roles.set(OPERATOR_TOKEN, this.#role);
    // Loopback addresses differ per process, so that test files may run at the same time.
    const [a, b] = [1 + (process.pid % 250), Math.floor(process.pid / 250) % 250];
    const addressOf = (pod: number): string => `127.${a}.${(b + Math.floor(pod / 250)) % 250}.${1 + (pod % 250)}`;
    this.kubelet = new FakeKubelet(server.storage, this.members, addressOf);
    for (const name of ["node-1", "node-2", "node-3"]) this.addNode(name);
  }

  static async open(options: FakeClusterOptions = {}): Promise<FakeCluster> {
    const server = new FakeApiServer();
    await server.open();
    return new FakeCluster(server, options.port ?? (await freePort()), options);
  }

  get kubeconfig(): string {
    return JSON.stringify({
      clusters: [{ name: "fake", cluster: { server: this.server.url, "insecure-skip-tls-verify": true } }],
      users: [{ name: "operator", user: { token: OPERATOR_TOKEN } }],
      contexts: [{ name: "fake", context: { cluster: "fake", user: "operator" } }],
      "current-context": "fake",
    });
  }

  startOperator(options: Partial<OperatorOptions> = {}): RunningOperator {
    const connection = Connection.fromString(this.kubeconfig);
    const operator = new Operator(connection, this.#log, {
      settings: { defaultImage: "concord:test", clusterDomain: "cluster.local", assignsUserIds: false },
      namespaces: undefined,
      leaderElection: undefined,
      healthAddress: undefined,
      instance: "operator-test",
      client: { queriesPerSecond: 2000, burst: 2000 },
      memberClients: { port: this.#port, freshMs: 20, probeMs: 1000 },
      retryMsMax: 200,
      reflector: { backoffMs: 20, backoffMsMax: 100 },
      ...options,
    });
    const stop = new AbortController();
    const ended = operator.run(stop.signal).finally(() => connection.close());
    const running: RunningOperator = {
      operator,
      ended,
      stop: async () => {
        stop.abort();
        await ended;
        this.#operators.delete(running);
      },
    };
    this.#operators.add(running);
    return running;
  }

  addNode(name: string): void {
    const address = { resource: "/nodes", namespace: "", name };
    this.server.storage.create(address, { apiVersion: "v1", kind: "Node", metadata: { name } }, "test");
    this.server.storage.patch(
      address,
      { status: { conditions: [{ type: "Ready", status: "True" }] } },
      { status: true },
    );
  }

  createCluster(name: string, spec: JsonObject = {}, namespace = "default"): StoredObject {
    return this.server.storage.create(
      { resource: "concord.io/concordclusters", namespace, name },
      { apiVersion: "concord.io/v1alpha1", kind: "ConcordCluster", metadata: { name, namespace }, spec },
      "test",
    );
  }

  /** Creates a ConcordOperation. */
  createOperation(name: string, task: JsonObject, cluster = "demo", namespace = "default"): StoredObject {
    return this.server.storage.create(
      { resource: "concord.io/concordoperations", namespace, name },
      {
        apiVersion: "concord.io/v1alpha1",
        kind: "ConcordOperation",
        metadata: { name, namespace },
        spec: { clusterRef: { name: cluster }, ...task },
      },
      "test",
    );
  }

  /** Returns the status and reason of an operation's Succeeded condition. */
  outcomeOf(name: string, namespace = "default"): string | undefined {
    const status = this.get("concord.io/concordoperations", name, namespace)?.["status"] as
      { conditions?: { type: string; status: string; reason: string }[] } | undefined;
    const condition = status?.conditions?.find(({ type }) => type === "Succeeded");
    return condition && `${condition.status} ${condition.reason}`;
  }

  patchCluster(name: string, patch: JsonObject, namespace = "default"): StoredObject {
    return this.server.storage.patch({ resource: "concord.io/concordclusters", namespace, name }, patch);
  }

  get(resource: string, name: string, namespace = "default"): StoredObject | undefined {
    return this.server.storage.get({ resource, namespace, name });
  }

  /** Returns the status of a condition, or undefined if it is not set. */
  condition(name: string, type: string, namespace = "default"): string | undefined {
    const status = this.get("concord.io/concordclusters", name, namespace)?.["status"] as
      { conditions?: { type: string; status: string }[] } | undefined;
    return status?.conditions?.find((condition) => condition.type === type)?.status;
  }

  /** Reports whether the cluster is Ready at its current generation. */
  isReady(name: string, namespace = "default"): boolean {
    const object = this.get("concord.io/concordclusters", name, namespace);
    const status = object?.["status"] as { observedGeneration?: number } | undefined;
    return (
      status?.observedGeneration === object?.metadata["generation"] &&
      this.condition(name, "Ready", namespace) === "True"
    );
  }

  async until(what: string, holds: () => boolean, timeoutMs = 180_000): Promise<void> {
    await until(holds, { what, timeoutMs });
  }

  async close(): Promise<void> {
    await Promise.all([...this.#operators].map((operator) => operator.stop()));
    await this.kubelet.close();
    await this.members.close();
    await this.server.close();
    // Benchmarks also use this class, outside Vitest.
    if (process.env["VITEST"] === undefined) return;
    keepPermissions(basename(expect.getState().testPath ?? ""), this.#role.used);
    expect([...this.#role.refused], "permissions that the chart does not grant").toEqual([]);
  }
}
