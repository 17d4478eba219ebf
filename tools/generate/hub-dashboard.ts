import { dashboard, type Panel, quantile, RATE } from "./dashboard.ts";

const HUBS = 'namespace="$namespace",job="$job"';
const NO_PROBES = `${HUBS},operation!~"livez|writez|readyz|health|ready|metrics"`;

const sum = (metric: string, by: string, labels = HUBS): string => `sum by (${by}) (concord_hub_${metric}{${labels}})`;
const rate = (metric: string, by: string, labels = HUBS): string =>
  `sum by (${by}) (rate(concord_hub_${metric}{${labels}}[${RATE}]))`;
const p99 = (metric: string, by: string, labels = HUBS): string => quantile(`concord_hub_${metric}`, by, labels);
const panel = (title: string, unit: string, ...queries: Panel["queries"]): Panel => ({ title, unit, queries });

/** The panels follow a message: the API, the delivery, the history, and then the processes. */
const PANELS: readonly Panel[] = [
  panel(
    "Hubs",
    "none",
    [sum("registered", "job"), "registered"],
    [`max(concord_hub_unreachable_hubs{${HUBS}})`, "unreachable"],
  ),
  panel(
    "Partitions",
    "none",
    [sum("owned_partitions", "instance"), "{{instance}}"],
    [`max(concord_hub_unowned_partitions{${HUBS}})`, "without an owner"],
    [sum("failed_partitions", "job"), "failed"],
  ),
  panel("Requests", "reqps", [rate("requests_total", "status", NO_PROBES), "{{status}}"]),
  panel("Request latency (p99)", "s", [p99("request_duration_seconds", "operation", NO_PROBES), "{{operation}}"]),
  panel("Delivery steps", "ops", [rate("delivery_steps_total", "step, result"), "{{step}} {{result}}"]),
  panel("Retries and failures", "ops", [rate("delivery_problems_total", "target, reason"), "{{target}} {{reason}}"]),
  panel(
    "Waiting messages and events",
    "none",
    [sum("account_waiting", "target"), "account {{target}}"],
    [sum("endpoint_waiting", "target"), "endpoint {{target}}"],
  ),
  panel("Queue wait time (p99)", "s", [p99("delivery_wait_seconds", "step"), "{{step}}"]),
  panel("Journal", "bytes", [sum("journal_bytes", "instance"), "{{instance}}"]),
  panel("Background work", "ops", [rate("background_operations_total", "operation, code"), "{{operation}} {{code}}"]),
  panel("Followers", "none", [sum("followers", "instance"), "{{instance}}"]),
  panel("People with changes not yet in Parquet", "none", [sum("waiting_people", "instance"), "{{instance}}"]),
  panel("CPU usage (cores)", "none", [`rate(process_cpu_seconds_total{${HUBS}}[${RATE}])`, "{{instance}}"]),
  panel("Memory", "bytes", [`process_resident_memory_bytes{${HUBS}}`, "{{instance}}"]),
];

/** The Grafana dashboard of the hubs that share a history. */
export const buildHubDashboard = (): Record<string, unknown> =>
  dashboard("Concord hub", PANELS, {
    namespace: "label_values(concord_hub_partitions, namespace)",
    job: 'label_values(concord_hub_partitions{namespace="$namespace"}, job)',
  });
