import { basename } from "node:path";
import { expect } from "vitest";
import { Operator, type OperatorOptions } from "../../../operator/operator.ts";
import { Connection } from "../../../operator/runtime/connection.ts";
import { createLogger, silentLogger } from "../../../operator/runtime/logger.ts";
import { CLUSTER_RULES, LEASE_RULES } from "../../../tools/generate/rbac.ts";
import { freePort } from "../free-port.ts";
import { until } from "../wait.ts";
import type { JsonObject, StoredObject } from "./json.ts";
import { FakeKubelet } from "./kubelet.ts";
import { FakeMembers } from "./members.ts";
import { keepPermissions, Role } from "./role.ts";
import { FakeApiServer } from "./server.ts";

const OPERATOR_TOKEN = "operator";
const CLUSTERS = "concord.io/concordclusters";
/** Set this variable to a level, such as `debug`, to see the operator's log. */
const LOG_LEVEL = process.env["CONCORD_TEST_LOG"];
const LOG = LOG_LEVEL === undefined ? silentLogger : createLogger(LOG_LEVEL);

type Condition = Readonly<Record<"type" | "status" | "reason" | "message", string>>;

interface FakeClusterOptions {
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
  readonly #operators = new Set<RunningOperator>();

  private constructor(server: FakeApiServer, port: number, options: FakeClusterOptions) {
    this.server = server;
    server.podPort = port;
    this.members = new (options.members ?? FakeMembers)(port);
    server.roles.set(OPERATOR_TOKEN, this.#role);
    // Loopback addresses differ per process, so that test files may run at the same time.
    const [a, b] = [1 + (process.pid % 250), Math.floor(process.pid / 250) % 250];
    const addressOf = (pod: number): string => `127.${a}.${(b + Math.floor(pod / 250)) % 250}.${1 + (pod % 250)}`;
    this.kubelet = new FakeKubelet(server.storage, this.members, addressOf);
    const status = { conditions: [{ type: "Ready", status: "True" }] };
    for (const name of ["node-1", "node-2", "node-3"])
      this.create("/nodes", name, { apiVersion: "v1", kind: "Node", status }, "");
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
    const operator = new Operator(connection, LOG, {
      settings: { defaultImage: "concord:test", clusterDomain: "cluster.local", assignsUserIds: false },
      namespaces: undefined,
      leaderElection: undefined,
      healthAddress: undefined,
      instance: "operator-test",
      client: { queriesPerSecond: 2000, burst: 2000 },
      memberClients: { port: this.members.port, freshMs: 20, probeMs: 1000 },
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

  create(resource: string, name: string, object: JsonObject, namespace = "default"): StoredObject {
    return this.server.storage.create({ resource, namespace, name }, object, "test");
  }

  /** Creates one of the operator's own resources, such as a `ConcordBackup`. */
  createCustom(kind: string, name: string, fields: JsonObject, namespace = "default"): StoredObject {
    const object = { apiVersion: "concord.io/v1alpha1", kind, ...fields };
    return this.create(`concord.io/${kind.toLowerCase()}s`, name, object, namespace);
  }

  createCluster(name: string, spec: JsonObject = {}, namespace = "default"): StoredObject {
    return this.createCustom("ConcordCluster", name, { spec }, namespace);
  }

  createOperation(name: string, task: JsonObject, cluster = "demo", namespace = "default"): StoredObject {
    return this.createCustom("ConcordOperation", name, { spec: { clusterRef: { name: cluster }, ...task } }, namespace);
  }

  patchCluster(name: string, patch: JsonObject, namespace = "default"): StoredObject {
    return this.server.storage.patch({ resource: CLUSTERS, namespace, name }, patch);
  }

  get(resource: string, name: string, namespace = "default"): StoredObject | undefined {
    return this.server.storage.get({ resource, namespace, name });
  }

  delete(resource: string, name: string, namespace = "default"): void {
    this.server.storage.delete({ resource, namespace, name });
  }

  /** Returns a decoded value of a Secret, or an empty string if there is none. */
  secretValue(name: string, key: string, namespace = "default"): string {
    const data = this.get("/secrets", name, namespace)?.["data"] as Record<string, string> | undefined;
    return Buffer.from(data?.[key] ?? "", "base64").toString();
  }

  /** Returns the status of a cluster. */
  status(name: string, namespace = "default"): JsonObject {
    return (this.get(CLUSTERS, name, namespace)?.["status"] ?? {}) as JsonObject;
  }

  condition(name: string, type: string, namespace = "default"): Condition | undefined {
    return conditionOf(this.get(CLUSTERS, name, namespace), type);
  }

  /** Returns the status and reason of an operation's Succeeded condition. */
  outcomeOf(name: string, namespace = "default"): string | undefined {
    const condition = conditionOf(this.get("concord.io/concordoperations", name, namespace), "Succeeded");
    return condition && `${condition.status} ${condition.reason}`;
  }

  /** Reports whether the cluster is Ready at its current generation. */
  isReady(name: string, namespace = "default"): boolean {
    const generation = this.get(CLUSTERS, name, namespace)?.metadata["generation"];
    return (
      this.status(name, namespace)["observedGeneration"] === generation &&
      this.condition(name, "Ready", namespace)?.status === "True"
    );
  }

  ready(name = "demo", namespace = "default"): Promise<void> {
    return this.until(`${name} to be Ready`, () => this.isReady(name, namespace));
  }

  /** Waits until the first cluster, which must be named `demo`, is Ready with this many members. */
  readyWith(members: number): Promise<void> {
    const hasThem = (): boolean => this.members.clusters[0]?.members.length === members;
    return this.until(`${members} members`, () => this.isReady("demo") && hasThem());
  }

  /** Most waits last for seconds, because the operator waits between its steps, so the default is to look seldom. */
  async until(what: string, holds: () => boolean, intervalMs = 20): Promise<void> {
    await until(holds, { what, timeoutMs: 180_000, intervalMs });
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

function conditionOf(object: StoredObject | undefined, type: string): Condition | undefined {
  const status = object?.["status"] as { conditions?: Condition[] } | undefined;
  return status?.conditions?.find((condition) => condition.type === type);
}
