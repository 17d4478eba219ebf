import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { Ajv } from "ajv";
import { load, loadAll } from "js-yaml";
import { describe, expect, it } from "vitest";
import { VERSION } from "../../node/package.ts";
import { buildCrds } from "../../operator/api/v1alpha1/crd.ts";
import { buildManifest } from "./gen/manifest.ts";
import { valuesSchema } from "./gen/values.ts";
import { programPath } from "./programs.ts";

const CHART = new URL("../../charts/concord-operator", import.meta.url).pathname;
const values = load(readFileSync(join(CHART, "values.yaml"), "utf8")) as Json;
const helm = programPath("helm");

type Json = Record<string, unknown>;

interface Rendered {
  readonly kind: string;
  readonly metadata: {
    readonly name: string;
    readonly namespace?: string;
    readonly labels?: Readonly<Record<string, string>>;
    readonly annotations?: Readonly<Record<string, string>>;
  };
  readonly [field: string]: unknown;
}

const known = new Map<string, readonly Rendered[]>();

function render(...options: string[]): readonly Rendered[] {
  const before = known.get(options.join(" "));
  if (before !== undefined) return before;
  const args = ["template", "concord-operator", CHART, "-n", "concord-system", ...options];
  const text = execFileSync(helm ?? "", args, { stdio: ["ignore", "pipe", "pipe"] });
  const objects = (loadAll(text.toString()) as (Rendered | null)[]).filter((object) => object !== null);
  known.set(options.join(" "), objects);
  return objects;
}

const isCrd = ({ kind }: Rendered): boolean => kind === "CustomResourceDefinition";

describe("values", () => {
  it("have defaults that fit their schema", () => {
    const validate = new Ajv({ strict: false }).compile(valuesSchema());
    expect(validate(values), JSON.stringify(validate.errors)).toBe(true);
  });

  it
    .skipIf(helm === undefined)
    .each(["replicas=2", "image.pullPolicy=Sometimes", "watchNamespaces={A_b}", "crds.instal=true"])(
    "%s is refused before anything is installed",
    (wrong) => {
      expect(() => render(`--set=${wrong}`)).toThrow(/don't meet the specifications of the schema/);
    },
  );
});

/** What a test reads of the rendered objects. */
class Objects {
  readonly #all: readonly Rendered[];
  constructor(all: readonly Rendered[]) {
    this.#all = all;
  }

  names(kind: string): readonly string[] {
    return this.#all.filter((each) => each.kind === kind).map(({ metadata }) => metadata.name);
  }

  /** Of the only object of this kind. */
  at(kind: string, path: string): unknown {
    const [object, ...others] = this.#all.filter((each) => each.kind === kind);
    expect(others).toEqual([]);
    return path.split(".").reduce<unknown>((value, key) => (value as Json | undefined)?.[key], object);
  }

  pod(path: string): unknown {
    return this.at("Deployment", `spec.template.spec.${path}`);
  }

  container(path: string): unknown {
    return this.pod(`containers.0.${path}`);
  }
}

const ANNOTATIONS = { "example.com/a": "b" };
const labelled = expect.objectContaining(ANNOTATIONS) as unknown;
const containing = (item: unknown): unknown => expect.arrayContaining([item]);
const TOLERATION = { key: "dedicated", operator: "Exists" };
const AWAY = ["not-ready", "unreachable"].map(
  (state) => expect.objectContaining({ key: `node.kubernetes.io/${state}`, tolerationSeconds: 30 }) as unknown,
);
const AFFINITY = { nodeAffinity: { preferredDuringSchedulingIgnoredDuringExecution: [] } };
const SPREAD = { maxSkew: 1, topologyKey: "zone", whenUnsatisfiable: "ScheduleAnyway" };
const VARIABLE = { name: "TZ", value: "UTC" };
const VOLUME = { name: "extra", emptyDir: {} };
const MOUNT = { name: "extra", mountPath: "/extra" };
const IMAGE = "ghcr.io/concord-kv/concord";
const DIGEST = `sha256:${"0".repeat(64)}`;

interface Option {
  readonly value: unknown;
  /** Further values that it needs to have an effect. */
  readonly with?: readonly string[];
  readonly shown: (objects: Objects) => unknown;
  /** @default the value itself */
  readonly as?: unknown;
}

/** Every value of values.yaml: one that is not the default, and where it shows. */
const OPTIONS: Readonly<Record<string, Option>> = {
  nameOverride: { value: "kv", shown: (o) => o.at("Deployment", "metadata.name"), as: "concord-operator-kv" },
  fullnameOverride: { value: "kv", shown: (o) => o.at("Deployment", "metadata.name") },
  replicaCount: { value: 2, shown: (o) => o.at("Deployment", "spec.replicas") },
  "image.registry": { value: "r.example", shown: (o) => o.container("image"), as: `r.example/${IMAGE}:${VERSION}` },
  "image.repository": { value: "mine/kv", shown: (o) => o.container("image"), as: `mine/kv:${VERSION}` },
  "image.tag": { value: "9", shown: (o) => o.container("image"), as: `${IMAGE}:9` },
  "image.digest": { value: DIGEST, shown: (o) => o.container("image"), as: `${IMAGE}@${DIGEST}` },
  "image.pullPolicy": { value: "Always", shown: (o) => o.container("imagePullPolicy") },
  imagePullSecrets: { value: [{ name: "s" }], shown: (o) => o.pod("imagePullSecrets") },
  "crds.install": { value: false, shown: (o) => o.names("CustomResourceDefinition"), as: [] },
  "crds.keep": {
    value: false,
    shown: (o) => o.names("CustomResourceDefinition").length,
    as: buildCrds().length,
  },
  watchNamespaces: { value: ["a", "b"], shown: (o) => o.container("args"), as: containing("--watch-namespaces=a,b") },
  clusterDomain: {
    value: "k8s.local",
    shown: (o) => o.container("args"),
    as: containing("--cluster-domain=k8s.local"),
  },
  concurrency: { value: 9, shown: (o) => o.container("args"), as: containing("--concurrency=9") },
  "leaderElection.enabled": {
    value: false,
    shown: (o) => o.container("args"),
    as: containing("--leader-election=false"),
  },
  "logging.level": { value: "debug", shown: (o) => o.container("args"), as: containing("--log-level=debug") },
  "tracing.endpoint": {
    value: "http://collector:4318",
    shown: (o) => o.container("args"),
    as: containing("--otlp-endpoint=http://collector:4318"),
  },
  "tracing.samplingRate": {
    value: 500_000,
    with: ["tracing.endpoint=http://collector:4318"],
    shown: (o) => o.container("args"),
    as: containing("--distributed-tracing-sampling-rate=500000"),
  },
  "rbac.create": { value: false, shown: (o) => [...o.names("ClusterRole"), ...o.names("RoleBinding")], as: [] },
  "rbac.aggregateClusterRoles": { value: false, shown: (o) => o.names("ClusterRole"), as: ["concord-operator"] },
  "serviceAccount.create": { value: false, shown: (o) => o.pod("serviceAccountName"), as: "default" },
  "serviceAccount.name": {
    value: "other",
    shown: (o) => [o.pod("serviceAccountName"), ...o.names("ServiceAccount")],
    as: ["other", "other"],
  },
  "serviceAccount.annotations": { value: ANNOTATIONS, shown: (o) => o.at("ServiceAccount", "metadata.annotations") },
  "metrics.service.create": { value: false, shown: (o) => o.names("Service"), as: [] },
  "metrics.service.labels": { value: ANNOTATIONS, shown: (o) => o.at("Service", "metadata.labels"), as: labelled },
  "metrics.service.annotations": { value: ANNOTATIONS, shown: (o) => o.at("Service", "metadata.annotations") },
  "metrics.serviceMonitor.create": { value: true, shown: (o) => o.names("ServiceMonitor"), as: ["concord-operator"] },
  "metrics.serviceMonitor.labels": {
    value: ANNOTATIONS,
    with: ["metrics.serviceMonitor.create=true"],
    shown: (o) => o.at("ServiceMonitor", "metadata.labels"),
    as: labelled,
  },
  "metrics.serviceMonitor.interval": {
    value: "5s",
    with: ["metrics.serviceMonitor.create=true"],
    shown: (o) => o.at("ServiceMonitor", "spec.endpoints.0.interval"),
  },
  "monitoring.podMonitor.create": {
    value: true,
    shown: (o) => o.names("PodMonitor"),
    as: ["concord-operator-members"],
  },
  "monitoring.podMonitor.labels": {
    value: ANNOTATIONS,
    with: ["monitoring.podMonitor.create=true"],
    shown: (o) => o.at("PodMonitor", "metadata.labels"),
    as: labelled,
  },
  "monitoring.podMonitor.interval": {
    value: "5s",
    with: ["monitoring.podMonitor.create=true"],
    shown: (o) => o.at("PodMonitor", "spec.podMetricsEndpoints.0.interval"),
  },
  "monitoring.rules.create": {
    value: true,
    shown: (o) => o.at("PrometheusRule", "spec.groups.0.name"),
    as: expect.any(String),
  },
  "monitoring.rules.labels": {
    value: ANNOTATIONS,
    with: ["monitoring.rules.create=true"],
    shown: (o) => o.at("PrometheusRule", "metadata.labels"),
    as: labelled,
  },
  "monitoring.dashboard.create": {
    value: true,
    shown: (o) => JSON.parse((o.at("ConfigMap", "data") as Record<string, string>)["concord.json"] ?? "") as unknown,
    as: expect.objectContaining({ panels: expect.any(Array) as unknown }),
  },
  "monitoring.dashboard.labels.grafana_dashboard": {
    value: "yes",
    with: ["monitoring.dashboard.create=true"],
    shown: (o) => (o.at("ConfigMap", "metadata.labels") as Json)["grafana_dashboard"],
  },
  "podDisruptionBudget.create": { value: true, shown: (o) => o.names("PodDisruptionBudget"), as: ["concord-operator"] },
  podLabels: { value: ANNOTATIONS, shown: (o) => o.at("Deployment", "spec.template.metadata.labels"), as: labelled },
  podAnnotations: {
    value: { "prometheus.io/scrape": "false" },
    shown: (o) => o.at("Deployment", "spec.template.metadata.annotations"),
    as: { "prometheus.io/scrape": "false", "prometheus.io/port": "9568", "prometheus.io/path": "/metrics" },
  },
  "podSecurityContext.runAsNonRoot": { value: false, shown: (o) => o.pod("securityContext.runAsNonRoot") },
  "podSecurityContext.seccompProfile.type": {
    value: "Localhost",
    shown: (o) => o.pod("securityContext.seccompProfile.type"),
  },
  "securityContext.allowPrivilegeEscalation": {
    value: true,
    shown: (o) => o.container("securityContext.allowPrivilegeEscalation"),
  },
  "securityContext.readOnlyRootFilesystem": {
    value: false,
    shown: (o) => o.container("securityContext.readOnlyRootFilesystem"),
  },
  "securityContext.capabilities.drop": {
    value: ["KILL"],
    shown: (o) => o.container("securityContext.capabilities.drop"),
  },
  "resources.requests.cpu": { value: "1", shown: (o) => o.container("resources.requests.cpu") },
  "resources.requests.memory": { value: "1Gi", shown: (o) => o.container("resources.requests.memory") },
  "resources.limits.memory": { value: "1Gi", shown: (o) => o.container("resources.limits.memory") },
  nodeSelector: { value: ANNOTATIONS, shown: (o) => o.pod("nodeSelector") },
  tolerations: { value: [TOLERATION], shown: (o) => o.pod("tolerations"), as: [...AWAY, TOLERATION] },
  affinity: { value: AFFINITY, shown: (o) => o.pod("affinity") },
  topologySpreadConstraints: { value: [SPREAD], shown: (o) => o.pod("topologySpreadConstraints") },
  priorityClassName: { value: "system-cluster-critical", shown: (o) => o.pod("priorityClassName") },
  extraArgs: { value: ["--kube-qps=50"], shown: (o) => o.container("args"), as: containing("--kube-qps=50") },
  extraEnv: { value: [VARIABLE], shown: (o) => o.container("env"), as: containing(VARIABLE) },
  extraVolumes: { value: [VOLUME], shown: (o) => o.pod("volumes"), as: containing(VOLUME) },
  extraVolumeMounts: { value: [MOUNT], shown: (o) => o.container("volumeMounts"), as: containing(MOUNT) },
  extraObjects: {
    value: [{ apiVersion: "v1", kind: "ConfigMap", metadata: { name: "{{ .Release.Name }}-extra" } }],
    shown: (o) => o.names("ConfigMap"),
    as: ["concord-operator-extra"],
  },
};

/** Paths of values.yaml that have no others below them. */
const leaves = (value: unknown, path = ""): readonly string[] =>
  typeof value === "object" && value !== null && !Array.isArray(value) && Object.keys(value).length > 0
    ? Object.entries(value).flatMap(([key, field]) => leaves(field, path === "" ? key : `${path}.${key}`))
    : [path];

describe("an option of the chart", () => {
  it("has its test", () => {
    expect(Object.keys(OPTIONS).toSorted()).toEqual(leaves(values).toSorted());
  });

  it.skipIf(helm === undefined).each(Object.entries(OPTIONS))("%s", (path, { value, with: others = [], shown, as }) => {
    const needed = others.map((each) => `--set=${each}`);
    const rendered = render(...needed, `--set-json=${path}=${JSON.stringify(value)}`);
    expect(shown(new Objects(rendered))).toEqual(as ?? value);
    expect(rendered).not.toEqual(render(...needed));
  });
});

describe.skipIf(helm === undefined)("the chart", () => {
  it("renders what the plain manifest holds", () => {
    const withoutHelm = (object: Rendered) => ({ ...object, metadata: { ...object.metadata, labels: {} } });
    const key = ({ kind, metadata }: Rendered) => `${kind} ${metadata.name}`;
    const rendered = new Map(render("--set=crds.keep=false").map((object) => [key(object), withoutHelm(object)]));
    for (const object of buildManifest() as unknown as Rendered[]) {
      if (object.kind !== "Namespace") expect(rendered.get(key(object)), key(object)).toEqual(withoutHelm(object));
    }
    expect(rendered.size).toBe(buildManifest().length - 1);
  });

  it("needs no cluster-wide rights for given namespaces", () => {
    const kinds = render("--set=watchNamespaces={a,b}").map(
      ({ kind, metadata }) => `${kind} ${metadata.namespace ?? ""}`,
    );
    expect(kinds.filter((kind) => kind.startsWith("ClusterRole"))).toEqual([]);
    expect(kinds).toEqual(expect.arrayContaining(["Role a", "Role b", "RoleBinding a", "RoleBinding b"]));
  });

  it("brings its CRDs with every upgrade, and leaves them when it goes", () => {
    const crds = render("--is-upgrade").filter(isCrd);
    expect(crds.map(({ metadata }) => metadata.name)).toEqual(
      buildCrds().map(({ metadata }) => (metadata as { name: string }).name),
    );
    for (const { metadata } of crds) expect(metadata.annotations).toEqual({ "helm.sh/resource-policy": "keep" });
    for (const { metadata } of render("--set=crds.keep=false").filter(isCrd))
      expect(metadata.annotations).toBeUndefined();
  });

  it("lets the operator's metrics keep the namespaces that they are about", () => {
    const [endpoint] = new Objects(render("--set=metrics.serviceMonitor.create=true")).at(
      "ServiceMonitor",
      "spec.endpoints",
    ) as readonly Json[];
    expect(endpoint).toMatchObject({ honorLabels: true });
  });

  it("leaves a node that does not answer as late as a person wants", () => {
    const [, unreachable] = AWAY;
    const patient = { key: "node.kubernetes.io/not-ready", operator: "Exists", tolerationSeconds: 600 };
    const rendered = render(`--set-json=tolerations=${JSON.stringify([patient])}`);
    expect(new Objects(rendered).pod("tolerations")).toEqual([unreachable, patient]);
  });

  it("takes the registry of all charts before its own", () => {
    const [image] = render("--set=global.imageRegistry=all.example,image.registry=own.example")
      .filter(({ kind }) => kind === "Deployment")
      .map((deployment) => new Objects([deployment]).container("image"));
    expect(image).toBe(`all.example/${IMAGE}:${VERSION}`);
  });
});
