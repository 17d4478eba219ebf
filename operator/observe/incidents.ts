import type { Incident, Problem } from "../plan/observed.ts";
import { ApiError } from "../runtime/api-error.ts";
import { type KubernetesObject, RESOURCES } from "../runtime/kubernetes-object.ts";
import type { RestClient } from "../runtime/rest-client.ts";
import type { EventObject, PodObject, StatefulSetObject, VolumeClaimObject } from "./shapes.ts";

/** Long enough for what simply takes its time. */
const GRACE_PERIOD_MS = 2_000;
const AGE_MS_MAX = 10_000;

interface Entry {
  readonly incident: Incident | undefined;
  readonly atMs: number;
}

/**
 * Why an object does not get further, where Kubernetes tells it in Events alone: a pod that a quota forbids, a claim for which
 * there is no storage class, a volume that cannot be mounted, a registry that does not answer.
 */
export class Incidents {
  readonly #client: RestClient;
  /** By UID of the object. */
  readonly #known = new Map<string, Entry>();

  constructor(client: RestClient) {
    this.#client = client;
  }

  async of(objects: readonly KubernetesObject[], signal: AbortSignal): Promise<readonly Incident[]> {
    for (const [uid, { atMs }] of this.#known) if (performance.now() - atMs > AGE_MS_MAX) this.#known.delete(uid);
    const found = await Promise.all(objects.map((object) => this.#newest(object, signal)));
    return found.filter((incident) => incident !== undefined);
  }

  /** Of the first of them that has any, as a sentence; empty: none has. */
  async textOf(objects: readonly KubernetesObject[], signal: AbortSignal): Promise<string> {
    const [incident] = await this.of(objects, signal);
    return incident === undefined ? "" : textOf(incident);
  }

  async #newest({ metadata }: KubernetesObject, signal: AbortSignal): Promise<Incident | undefined> {
    const { uid = "", namespace } = metadata;
    const entry = this.#known.get(uid);
    if (entry !== undefined) return entry.incident;
    const incident = await this.#read(namespace, uid, signal);
    this.#known.set(uid, { incident, atMs: performance.now() });
    return incident;
  }

  async #read(namespace: string | undefined, uid: string, signal: AbortSignal): Promise<Incident | undefined> {
    const fieldSelector = `involvedObject.uid=${uid}`;
    try {
      const { items } = await this.#client.list(RESOURCES.events, namespace, { fieldSelector, signal });
      const events = (items as readonly EventObject[]).filter(({ involvedObject }) => involvedObject?.uid === uid);
      const cause = causeAmong(events);
      return cause && { uid, reason: cause.reason ?? "", message: cause.message ?? "" };
    } catch (error) {
      if (error instanceof ApiError && error.status === 403) return undefined;
      throw error;
    }
  }
}

/** The newest warning, or a pull that has not ended: a kubelet waits a minute for a silent registry before it warns. */
function causeAmong(events: readonly EventObject[]): EventObject | undefined {
  const newestFirst = events.toSorted((a, b) => timeOf(b) - timeOf(a));
  // That a claim finds neither a volume nor a default storage class is a normal Event to Kubernetes.
  const warning = newestFirst.find(({ type, reason }) => type === "Warning" || reason === "FailedBinding");
  const pulling = newestFirst.find(({ reason }) => reason === "Pulling");
  const pulled = newestFirst.find(({ reason }) => reason === "Pulled");
  if (pulling === undefined) return warning;
  // Events count whole seconds, so a quick pull ends at the time at which it began.
  const hasEnded = [warning, pulled].some((end) => end !== undefined && timeOf(end) >= timeOf(pulling));
  return hasEnded ? warning : pulling;
}

const timeOf = ({ series, lastTimestamp, eventTime, metadata }: EventObject): number =>
  Date.parse(series?.lastObservedTime ?? lastTimestamp ?? eventTime ?? metadata.creationTimestamp ?? "") || 0;

export const textOf = ({ reason, message }: Problem): string => (message === "" ? reason : `${reason}: ${message}`);

/** Objects that should have come further by now, and do not say themselves why they have not. */
export function stuckObjects(
  objects: {
    readonly statefulSets?: readonly StatefulSetObject[];
    readonly jobs?: readonly KubernetesObject[];
    readonly pods: readonly PodObject[];
    readonly volumeClaims?: readonly VolumeClaimObject[];
  },
  now: number,
): readonly KubernetesObject[] {
  const isOld = ({ metadata }: KubernetesObject): boolean =>
    now - Date.parse(metadata.creationTimestamp ?? "") > GRACE_PERIOD_MS;
  const pods = new Set(objects.pods.map(({ metadata }) => metadata.name));
  const podless = [
    ...(objects.statefulSets ?? []).filter(
      ({ metadata, spec }) => spec?.replicas !== 0 && !pods.has(`${metadata.name}-0`),
    ),
    ...(pods.size === 0 ? (objects.jobs ?? []) : []),
  ];
  const unmounted = objects.pods.filter(({ status }) => {
    const containers = status?.containerStatuses ?? [];
    return (
      status?.phase === "Pending" && containers.every(({ state }) => state?.waiting?.reason === "ContainerCreating")
    );
  });
  const unbound = (objects.volumeClaims ?? []).filter(({ status }) => status?.phase === "Pending");
  return [...podless, ...unmounted, ...unbound].filter(isOld);
}
