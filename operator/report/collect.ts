import { dump } from "js-yaml";
import { ConcordError } from "../../common/errors.ts";
import { API_VERSION, GROUP, KIND, VERSION } from "../api/v1alpha1/cluster.ts";
import { LABEL, MANAGED_BY } from "../resources/labels.ts";
import { ApiError } from "../runtime/api-error.ts";
import { type KubernetesObject, type ObjectMeta, RESOURCES, type ResourceType } from "../runtime/kubernetes-object.ts";
import type { RestClient } from "../runtime/rest-client.ts";
import { FairQueue } from "../../common/fair-queue.ts";
import { describeNode, describePods, type EventObject, eventLine, type PodPart } from "./describe.ts";
import { describeSecret, redactObject, redactText } from "./redact.ts";

export interface ReportRequest {
  readonly namespace: string;
  readonly cluster: string;
  /** The operator's namespace. If undefined, all namespaces are searched. */
  readonly operatorNamespace?: string | undefined;
  /** Number of lines to include from the end of each log. */
  readonly logLines: number;
}

export interface ReportFile {
  /** A relative path with forward slashes. */
  readonly path: string;
  readonly text: string;
}

export interface Report {
  readonly files: readonly ReportFile[];
  /** One line for each item that could not be collected. */
  readonly failures: readonly string[];
}

/** Owners come first, because a cluster's objects are found by their label or by their owner. */
const CHILDREN: readonly ResourceType[] = [
  RESOURCES.statefulSets,
  RESOURCES.jobs,
  RESOURCES.services,
  RESOURCES.persistentVolumeClaims,
  RESOURCES.podDisruptionBudgets,
  RESOURCES.pods,
];
const NODES: ResourceType = { group: "", version: "v1", plural: "nodes", kind: "Node" };
const OWN = `${LABEL.managedBy}=${MANAGED_BY}`;
const OPERATOR = `${LABEL.component}=operator,app.kubernetes.io/part-of=concord`;
const REQUESTS_MAX = 8;

/**
 * Collects diagnostics for a cluster with the caller's permissions. Items that cannot be read are listed and skipped.
 * Credentials and the values of Secrets and environment variables are never included.
 *
 * @throws ConcordError with CONCORD_UNREACHABLE if the API server does not respond, or with CONCORD_NOT_FOUND if
 * neither the cluster nor any of its objects exist
 */
export function collectReport(client: RestClient, request: ReportRequest): Promise<Report> {
  return new Collector(client, request).collect();
}

class Collector {
  readonly #client: RestClient;
  readonly #request: ReportRequest;
  readonly #files: ReportFile[] = [];
  readonly #failures: string[] = [];
  readonly #requests = new FairQueue(REQUESTS_MAX);
  readonly #objects: KubernetesObject[] = [];
  readonly #uids = new Set<string>();

  constructor(client: RestClient, request: ReportRequest) {
    this.#client = client;
    this.#request = request;
  }

  async collect(): Promise<Report> {
    const { cluster, namespace, operatorNamespace } = this.#request;
    const version = await this.#client.text("/version").catch((error: unknown) => {
      throw new ConcordError("CONCORD_UNREACHABLE", `Cannot reach the API server: ${reasonOf(error)}`);
    });
    await this.#add("kubernetes-version.json", () => Promise.resolve(version));
    for (const type of await this.#ownKinds()) await this.#addObjects(type);
    for (const type of CHILDREN) await this.#addObjects(type, OWN);
    if (this.#objects.length === 0 && this.#failures.length === 0)
      throw new ConcordError(
        "CONCORD_NOT_FOUND",
        `ConcordCluster "${cluster}" not found in namespace "${namespace}". See: kubectl get concordclusters -A`,
      );
    const operators = await this.#read("operator/pods.yaml", () =>
      this.#list(RESOURCES.pods, operatorNamespace, OPERATOR),
    );
    await this.#add("operator/pods.yaml", () => Promise.resolve(documents(operators.map(redactObject))));
    await Promise.all([
      this.#add("events.txt", () => this.#events()),
      this.#add("nodes.yaml", async () => documents((await this.#list(NODES, undefined)).map(describeNode))),
      this.#addSecrets(),
      this.#addPods(
        "pods",
        this.#objects.filter(({ kind }) => kind === RESOURCES.pods.kind),
      ),
      this.#addPods("operator", operators),
    ]);
    return { files: this.#files.toSorted(byPath), failures: this.#failures.toSorted() };
  }

  /** Returns every Concord kind that this API server serves. */
  async #ownKinds(): Promise<readonly ResourceType[]> {
    const text = await this.#read(API_VERSION, async () => [await this.#client.text(`/apis/${API_VERSION}`)]);
    const { resources = [] } = JSON.parse(text[0] ?? "{}") as { resources?: { name: string; kind: string }[] };
    return resources
      .filter(({ name }) => !name.includes("/"))
      .map(({ name, kind }) => ({ group: GROUP, version: VERSION, plural: name, kind }));
  }

  async #addObjects(type: ResourceType, selector?: string): Promise<void> {
    const path = `objects/${type.plural}.yaml`;
    const found = await this.#read(path, () => this.#list(type, this.#request.namespace, selector));
    const objects = found.filter((object) => this.#belongs(object));
    for (const object of objects) this.#uids.add(object.metadata.uid ?? "");
    this.#objects.push(...objects);
    if (objects.length > 0) await this.#add(path, () => Promise.resolve(documents(objects.map(redactObject))));
  }

  #belongs(object: KubernetesObject): boolean {
    const { cluster } = this.#request;
    const { name, labels, ownerReferences = [] } = object.metadata;
    if (object.kind === KIND) return name === cluster;
    const { spec } = object as { spec?: { clusterRef?: { name?: string } } };
    return (
      spec?.clusterRef?.name === cluster ||
      labels?.[LABEL.cluster] === cluster ||
      ownerReferences.some(({ uid }) => this.#uids.has(uid))
    );
  }

  async #events(): Promise<string> {
    const { cluster, namespace } = this.#request;
    const names = new Set(this.#objects.map(({ metadata }) => metadata.name));
    // Match by name prefix too, because the Events of deleted objects explain why they are gone.
    const isOurs = (name: string) => names.has(name) || name.replace(/^data-/, "").startsWith(`${cluster}-`);
    const events = (await this.#list(RESOURCES.events, namespace)) as readonly EventObject[];
    const lines = events.filter(({ involvedObject }) => isOurs(involvedObject?.name ?? "")).map(eventLine);
    return lines.toSorted().join("");
  }

  async #addSecrets(): Promise<void> {
    const { namespace } = this.#request;
    const own = await this.#read("secrets.yaml", () => this.#list(RESOURCES.secrets, namespace, OWN));
    const found = own.filter((object) => this.#belongs(object));
    const known = new Set(found.map(({ metadata }) => metadata.name));
    const named = [...secretNames(this.#objects)].filter((name) => !known.has(name));
    const others = named.map((name) =>
      this.#read(`Secret ${name}`, async () => {
        const secret = await this.#client.get(RESOURCES.secrets, namespace, name);
        if (secret === undefined) throw new Error("it is referenced by an object but does not exist");
        return [secret];
      }),
    );
    found.push(...(await Promise.all(others)).flat());
    await this.#add("secrets.yaml", () => Promise.resolve(documents(found.map(describeSecret))));
  }

  async #addPods(directory: string, pods: readonly KubernetesObject[]): Promise<void> {
    const parts = describePods(pods, this.#request.logLines);
    await Promise.all(parts.map((part) => this.#add(`${directory}/${part.file}`, () => this.#query(part))));
  }

  async #query({ path }: PodPart): Promise<string> {
    try {
      return await this.#client.text(path);
    } catch (error) {
      // This is the pod's own response to a failing probe. Errors from the API server have a reason.
      if (error instanceof ApiError && error.status === 503 && error.reason === "") return error.message;
      throw error;
    }
  }

  async #list(type: ResourceType, namespace: string | undefined, selector?: string): Promise<KubernetesObject[]> {
    const { items } = await this.#client.list(type, namespace, { labelSelector: selector });
    return [...items];
  }

  /** On failure, records the error and returns an empty list. */
  async #read<T>(what: string, read: () => Promise<T[]>): Promise<T[]> {
    try {
      return await this.#requests.run(read);
    } catch (error) {
      this.#failures.push(`${what}: ${redactText(reasonOf(error))}`);
      return [];
    }
  }

  /** All content enters the archive through this method, which redacts it. */
  async #add(path: string, read: () => Promise<string>): Promise<void> {
    for (const text of await this.#read(path, async () => [await read()])) {
      this.#files.push({ path, text: redactText(text) });
    }
  }
}

const documents = (values: readonly unknown[]): string =>
  values.map((value) => dump(value, { lineWidth: 120, noRefs: true })).join("---\n");

const byPath = (a: ReportFile, b: ReportFile): number => (a.path < b.path ? -1 : 1);

const reasonOf = (error: unknown): string =>
  (error instanceof Error ? error.message : String(error)).replace(/\s+/g, " ");

/** Returns the Secrets that objects refer to in volumes, environment variables and references. */
function secretNames(value: unknown, key = ""): ReadonlySet<string> {
  if (typeof value === "string") return new Set(key === "secretName" ? [value] : []);
  // The Secrets in `copies` are in other namespaces.
  if (typeof value !== "object" || value === null || key === "copies") return new Set();
  const { name } = value as Partial<ObjectMeta>;
  const own = /^secret$|secret(Key)?Ref$/i.test(key) && typeof name === "string" ? [name] : [];
  return new Set([...own, ...Object.entries(value).flatMap(([each, field]) => [...secretNames(field, each)])]);
}
