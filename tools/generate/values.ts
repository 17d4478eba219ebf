import { Type, type TSchema } from "typebox";

const name = (description: string) => Type.String({ description, maxLength: 253 });
export const strings = (description: string) => Type.Record(Type.String(), Type.String(), { description });
export const objects = (description: string) => Type.Array(Type.Object({}), { description });
export const closed = (properties: Record<string, TSchema>, description: string) =>
  Type.Partial(Type.Object(properties), { additionalProperties: false, description });

/** The values that both charts have. */
export const COMMON = {
  global: Type.Object({}, { description: "Helm's global values; `imageRegistry` wins over `image.registry`." }),
  nameOverride: name("Replaces the chart's name in object names."),
  fullnameOverride: name("Replaces the whole prefix of object names."),
  image: closed(
    {
      registry: name("Put before the repository when not empty."),
      repository: Type.String({ minLength: 1 }),
      tag: Type.String({ description: "Default: the chart's appVersion." }),
      digest: Type.String({ pattern: "^(sha256:[0-9a-f]{64})?$", description: "Wins over the tag." }),
      pullPolicy: Type.Enum(["Always", "IfNotPresent", "Never"]),
    },
    "The container image.",
  ),
  imagePullSecrets: Type.Array(Type.Object({ name: Type.String({ minLength: 1 }) })),
  serviceAccount: closed(
    { create: Type.Boolean(), name: name("Default: the full name."), annotations: strings("Added to it.") },
    "The identity of the pods.",
  ),
  podLabels: strings("Added to the pods."),
  podAnnotations: strings("Added to the pods."),
  podSecurityContext: Type.Object({}),
  securityContext: Type.Object({}),
  resources: Type.Object({}),
  nodeSelector: strings("Labels a node must have."),
  tolerations: objects("core/v1 Toleration"),
  affinity: Type.Object({}),
  topologySpreadConstraints: objects("core/v1 TopologySpreadConstraint"),
  priorityClassName: name("The PriorityClass of the pods."),
  extraArgs: Type.Array(Type.String(), { description: "Further flags of the command." }),
  extraEnv: objects("core/v1 EnvVar"),
  extraVolumes: objects("core/v1 Volume"),
  extraVolumeMounts: objects("core/v1 VolumeMount"),
  extraObjects: objects("Further objects; strings in them are rendered as templates."),
};

export const MONITORING = {
  rules: closed({ create: Type.Boolean(), labels: strings("Added to it.") }, "PrometheusRule with the alerts."),
  dashboard: closed(
    { create: Type.Boolean(), labels: strings("By which Grafana finds it.") },
    "ConfigMap with the Grafana dashboard.",
  ),
};

/** Schema of the chart's values; `values.yaml` holds the defaults. */
const Values = closed(
  {
    ...COMMON,
    replicaCount: Type.Integer({
      minimum: 0,
      maximum: 5,
      description: "Operator pods; one works, the others stand by.",
    }),
    crds: closed(
      {
        install: Type.Boolean({ description: "Install and upgrade the CustomResourceDefinitions with the chart." }),
        keep: Type.Boolean({ description: "Leave them, and with them all clusters, when the release is uninstalled." }),
      },
      "CustomResourceDefinitions",
    ),
    watchNamespaces: Type.Array(Type.String({ pattern: "^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?$" }), {
      description: "Only these namespaces, with Roles instead of a ClusterRole. Empty: all.",
      uniqueItems: true,
    }),
    clusterDomain: name("DNS domain of the Kubernetes cluster."),
    concurrency: Type.Integer({ minimum: 1, maximum: 64, description: "ConcordClusters worked on at the same time." }),
    leaderElection: closed({ enabled: Type.Boolean() }, "Needed for more than one replica."),
    logging: closed({ level: Type.Enum(["trace", "debug", "info", "warn", "error", "fatal"]) }, "Logs are JSON lines."),
    tracing: closed(
      {
        endpoint: Type.String({
          pattern: "^(https?://.+)?$",
          description: "Where OTLP over HTTP is received, such as http://collector.monitoring:4318. Empty: no traces.",
        }),
        samplingRate: Type.Integer({
          minimum: 1,
          maximum: 1_000_000,
          description: "Of a million reconciles, how many are traced.",
        }),
      },
      "OpenTelemetry traces of what the operator does.",
    ),
    rbac: closed(
      {
        create: Type.Boolean(),
        aggregateClusterRoles: Type.Boolean({
          description: "Kubernetes' roles view, edit and admin are good for clusters and backups, too.",
        }),
      },
      "Roles and bindings",
    ),
    metrics: closed(
      {
        service: closed(
          { create: Type.Boolean(), labels: strings("Added."), annotations: strings("Added.") },
          "Service",
        ),
        serviceMonitor: closed(
          { create: Type.Boolean(), labels: strings("Added."), interval: Type.String({ pattern: "^[0-9]+(s|m)$" }) },
          "For the Prometheus operator",
        ),
      },
      "Port 9568: /metrics, /healthz, /readyz",
    ),
    monitoring: closed(
      {
        podMonitor: closed(
          { create: Type.Boolean(), labels: strings("Added to it."), interval: Type.String() },
          "PodMonitor that scrapes the members of all clusters.",
        ),
        ...MONITORING,
      },
      "Of the clusters; the first two need the CRDs of the Prometheus operator.",
    ),
    podDisruptionBudget: closed({ create: Type.Boolean() }, "Only useful for more than one replica."),
  },
  "Values of the chart concord-operator",
);

/** JSON Schema for `values.schema.json`; draft 7 is the newest that every Helm 3 understands. */
export function chartSchema(title: string, values: TSchema): Record<string, unknown> {
  return { $schema: "http://json-schema.org/draft-07/schema#", title, ...json(values) };
}

export const valuesSchema = (): Record<string, unknown> => chartSchema("concord-operator", Values);

const json = (schema: TSchema): Record<string, unknown> =>
  JSON.parse(JSON.stringify(schema)) as Record<string, unknown>;
