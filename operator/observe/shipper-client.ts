import { isIPv6 } from "node:net";
import { obstacleOf } from "../plan/backups/obstacle.ts";
import type { ShipperInfo, ShipperPod, ShipperReport } from "../plan/backups/shipper-report.ts";
import { ANNOTATION } from "../resources/labels.ts";
import { type ClusterName, METRICS_PORT, podName, objectUid } from "../resources/names.ts";
import { controllerOf, RESOURCES } from "../runtime/kubernetes-object.ts";
import type { RestClient } from "../runtime/rest-client.ts";
import { podInfo } from "./object-info.ts";
import { type Incidents, stuckObjects, textOf } from "./incidents.ts";
import { podProblem } from "./pod-problem.ts";
import type { PodObject, StatefulSetObject } from "./shapes.ts";

const TIMEOUT_MS = 2_000;

/**
 * Observes the continuous backup's pod and its status endpoint. That exposes no keys or data, so it uses plain HTTP.
 */
export class ShipperClient {
  readonly #client: RestClient;
  readonly #incidents: Incidents;
  readonly #port: number;
  /** The last report by cluster UID, kept because a pod on a lost node can no longer report its progress. */
  readonly #last = new Map<string, ShipperReport>();

  constructor(client: RestClient, incidents: Incidents, port = METRICS_PORT) {
    this.#client = client;
    this.#incidents = incidents;
    this.#port = port;
  }

  async observe(cluster: ClusterName, statefulSet: StatefulSetObject, signal: AbortSignal): Promise<ShipperInfo> {
    const name = podName(statefulSet.metadata.name);
    const existing = await this.#client.get<PodObject>(RESOURCES.pods, cluster.namespace, name, { signal });
    // A pod with this name may have another owner.
    const pod =
      existing !== undefined && controllerOf(existing)?.uid === statefulSet.metadata.uid ? existing : undefined;
    const report = pod && (await this.#request(pod, signal));
    if (report?.to !== undefined) this.#last.set(objectUid(cluster), report);
    const stuck = stuckObjects({ statefulSets: [statefulSet], pods: pod === undefined ? [] : [pod] }, Date.now());
    const problem = (pod && podProblem(pod)) ?? (await this.#incidents.of(stuck, signal))[0];
    const obstacle = obstacleOf(problem);
    return {
      pod: pod && podOf(pod),
      problem: problem === undefined ? "" : textOf(problem),
      obstacle,
      retryMinute: obstacle?.reason === "PodRefused" ? Math.floor(Date.now() / 60_000) : undefined,
      report,
      lastReport: this.#last.get(objectUid(cluster)),
    };
  }

  forget(clusterUid: string): void {
    this.#last.delete(clusterUid);
  }

  async #request({ status }: PodObject, signal: AbortSignal): Promise<ShipperReport | undefined> {
    const address = status?.podIP;
    if (address === undefined) return undefined;
    const host = isIPv6(address) ? `[${address}]` : address;
    try {
      const response = await fetch(`http://${host}:${this.#port}/status`, {
        // A compromised pod must not be able to redirect the operator's request.
        redirect: "error",
        signal: AbortSignal.any([signal, AbortSignal.timeout(TIMEOUT_MS)]),
      });
      return response.ok ? ((await response.json()) as ShipperReport) : undefined;
    } catch {
      return undefined;
    }
  }
}

function podOf(pod: PodObject): ShipperPod {
  const { name, uid, nodeName, deleting, overdue, annotations } = podInfo(pod, Date.now());
  const holds = (type: string) => pod.status?.conditions?.find((each) => each.type === type)?.status === "True";
  return {
    name,
    uid,
    nodeName,
    deleting,
    overdue,
    templateHash: annotations[ANNOTATION.templateHash],
    // The kubelet sets both conditions. When it is unreachable, Kubernetes resets only Ready.
    isNodeSilent: holds("ContainersReady") && !holds("Ready"),
  };
}
