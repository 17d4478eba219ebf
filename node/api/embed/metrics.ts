import type { Registry } from "prom-client";
import { NodeMetrics, type NodeSnapshot } from "../../observability/metrics.ts";
import type { NodeApi } from "../../runtime/node-api.ts";
import { memberNumbers } from "../member-numbers.ts";
import type { MetricsRegistry, StoreParts } from "./store.ts";

/** What only members with doors have, and what is of the process: the program's own metrics have that. */
const OTHERS = /^concord_(auth_|sessions?_|connections_|certificate_|config_|process_|event_loop_)/;

/** Nobody is connected with an embedded member but others of its cluster. */
const NO_DOORS = {
  etcdVersion: "",
  auth: { mode: undefined, denied: 0, wouldDeny: 0 },
  watches: 0,
  watchStreams: 0,
  grpcTraffic: [],
  healthChecks: { passed: 0, failed: 0 },
  connections: 0,
  sessions: 0,
  sessionRequests: 0,
  sessionBufferedBytes: 0,
  sessionLimitHits: {},
  isConfigurationRejected: false,
  certificateNotAfter: 0,
} as const satisfies Partial<NodeSnapshot>;

/** Metrics of a member in a program, under names that nothing else in it has. */
export class EmbeddedMetrics {
  readonly #metrics: NodeMetrics;
  readonly #own: Registry;
  readonly #others = new Set<MetricsRegistry>();

  constructor(node: NodeApi, { limits, peers }: StoreParts) {
    const snapshot = (): NodeSnapshot => ({
      ...NO_DOORS,
      ...memberNumbers(node.info()),
      activity: node.activity(),
      ...limits,
    });
    this.#metrics = new NodeMetrics(node.handle, snapshot, peers);
    this.#own = this.#metrics.registryOf((name) => name.startsWith("concord_") && !OTHERS.test(name));
  }

  text(): Promise<string> {
    return this.#own.metrics();
  }

  addTo(registry: MetricsRegistry): void {
    this.#others.add(registry);
    for (const metric of this.#own.getMetricsAsArray()) registry.registerMetric(metric as never);
  }

  /** Nobody is left to say what they are: they go from the program's registries too. */
  close(): void {
    for (const { name } of this.#own.getMetricsAsArray())
      for (const registry of this.#others) registry.removeSingleMetric(name);
    this.#metrics.close();
  }
}
