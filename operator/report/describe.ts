import type { KubernetesObject } from "../runtime/kubernetes-object.ts";

export interface EventObject extends KubernetesObject {
  readonly eventTime?: string | null;
  readonly lastTimestamp?: string | null;
  readonly count?: number;
  readonly series?: { readonly count: number; readonly lastObservedTime: string };
  readonly type?: string;
  readonly reason?: string;
  readonly message?: string;
  readonly involvedObject?: { readonly kind?: string; readonly name?: string };
}

/** Formats an Event as one line. It starts with the time, so that sorting the lines orders the Events. */
export function eventLine(event: EventObject): string {
  const { series, type = "", reason = "", message = "", involvedObject } = event;
  const time = series?.lastObservedTime ?? event.lastTimestamp ?? event.eventTime ?? "";
  const count = series?.count ?? event.count ?? 1;
  const times = count > 1 ? ` (${count} times)` : "";
  const about = `${involvedObject?.kind ?? ""}/${involvedObject?.name ?? ""}`;
  return `${time} ${type} ${reason} ${about}: ${message.replace(/\s+/g, " ")}${times}\n`;
}

interface NodeObject extends KubernetesObject {
  readonly spec?: { readonly unschedulable?: boolean; readonly taints?: readonly object[] };
  readonly status?: {
    readonly allocatable?: Readonly<Record<string, string>>;
    readonly conditions?: readonly { readonly type: string; readonly status: string }[];
    readonly nodeInfo?: Readonly<Record<string, string>>;
  };
}

/** Summarizes a node: its zone, its versions, and whether it accepts pods. */
export function describeNode({ metadata, spec, status }: NodeObject): object {
  const { kubeletVersion, osImage, kernelVersion, architecture, containerRuntimeVersion } = status?.nodeInfo ?? {};
  return {
    name: metadata.name,
    zone: metadata.labels?.["topology.kubernetes.io/zone"] ?? "",
    conditions: (status?.conditions ?? []).filter((each) => each.status === "True").map(({ type }) => type),
    unschedulable: spec?.unschedulable ?? false,
    taints: spec?.taints ?? [],
    allocatable: status?.allocatable ?? {},
    versions: [kubeletVersion, containerRuntimeVersion, osImage, kernelVersion, architecture].join(", "),
  };
}

interface Container {
  readonly name: string;
  readonly ports?: readonly { readonly name?: string; readonly containerPort: number }[];
}

export interface PodObject extends KubernetesObject {
  readonly spec?: { readonly initContainers?: readonly Container[]; readonly containers?: readonly Container[] };
  readonly status?: {
    readonly initContainerStatuses?: readonly { readonly name: string; readonly restartCount: number }[];
    readonly containerStatuses?: readonly { readonly name: string; readonly restartCount: number }[];
  };
}

/** A log or endpoint of a pod that the API server proxies. */
export interface PodPart {
  readonly file: string;
  /** The API path. */
  readonly path: string;
}

/** Lists the current and previous logs of all containers, and the endpoints on the `metrics` port. */
export function describePods(pods: readonly PodObject[], logLines: number): readonly PodPart[] {
  return pods.flatMap(({ metadata, spec, status }) => {
    const path = `/api/v1/namespaces/${metadata.namespace ?? ""}/pods/${metadata.name}`;
    const containers = [...(spec?.initContainers ?? []), ...(spec?.containers ?? [])];
    const statuses = [...(status?.initContainerStatuses ?? []), ...(status?.containerStatuses ?? [])];
    const logs = containers.flatMap(({ name }) => {
      const log = { file: `${metadata.name}/${name}.log`, path: `${path}/log?container=${name}&tailLines=${logLines}` };
      const restarted = statuses.some((each) => each.name === name && each.restartCount > 0);
      const previous = { file: `${metadata.name}/${name}.previous.log`, path: `${log.path}&previous=true` };
      return restarted ? [log, previous] : [log];
    });
    const port = containers.flatMap(({ ports = [] }) => ports).find(({ name }) => name === "metrics")?.containerPort;
    if (port === undefined) return logs;
    return [
      ...logs,
      { file: `${metadata.name}/metrics.txt`, path: `${path}:${port}/proxy/metrics` },
      { file: `${metadata.name}/readyz.txt`, path: `${path}:${port}/proxy/readyz?verbose` },
    ];
  });
}
