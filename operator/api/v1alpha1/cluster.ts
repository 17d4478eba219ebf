import { Type, type Static } from "typebox";
import { AccessSpec } from "./access.ts";
import { ContinuousBackup, RestoreSource } from "./backup.ts";
import { choice, cronSchedule, DAY_SECONDS, intOrString, written } from "./parts.ts";
import { TlsSpec } from "./tls.ts";

/**
 * ConcordCluster, `concord.io/v1alpha1`. This schema is the single source of the types and of
 * `crds/concordclusters.yaml`; `kubectl explain concordcluster.spec` shows its descriptions.
 *
 * Only `replicas` has a default in the API server, because the scale sub-resource cannot read an absent field. All other
 * defaults live in `defaults.ts`: a default written into `spec` by the API server looks like drift to GitOps tools.
 */
export const GROUP = "concord.io";
export const VERSION = "v1alpha1";
export const API_VERSION = `${GROUP}/${VERSION}`;
export const KIND = "ConcordCluster";
export const PLURAL = "concordclusters";

export const REPLICAS_DEFAULT = 3;
export const REPLICAS_MAX = 7;
/** Longest cluster name: leaves room for `-m<serial>` and the revision hash that a StatefulSet puts into a label. */
export const CLUSTER_NAME_LENGTH_MAX = 40;

/** Flags that only the operator may set; `spec.config.extra` cannot name them. */
export const OPERATOR_FLAGS = [
  "name",
  "data-dir",
  "start-mode",
  "cluster-uid",
  "initial-cluster",
  "initial-cluster-state",
  "initial-cluster-token",
  "listen-client-urls",
  "advertise-client-urls",
  "listen-peer-urls",
  "initial-advertise-peer-urls",
  "listen-metrics-urls",
  "cert-file",
  "key-file",
  "client-cert-auth",
  "client-cert-optional",
  "config-file",
  "trusted-ca-file",
  "peer-cert-file",
  "peer-key-file",
  "peer-client-cert-auth",
  "peer-trusted-ca-file",
  "termination-message-path",
] as const;

/** Also `0.5`, which a schema of Kubernetes cannot name; the API server validates it in the pod. */
const quantity = () => Type.Unsafe<number | string>({ "x-kubernetes-preserve-unknown-fields": true });

/** A name of one or more parts in lower case, where it may come from, and what people paste with it. */
const IMAGE_NAME = String.raw`^([A-Za-z0-9.-]+(:[0-9]+)?/|\[[0-9A-Fa-f:]+\](:[0-9]+)?/)?[a-z0-9]+([._-]+[a-z0-9]+)*(/[a-z0-9]+([._-]+[a-z0-9]+)*)*(:[A-Za-z0-9_][A-Za-z0-9_.-]*)?(@sha256:[0-9a-f]{64})?$`;

/** A piece of the Kubernetes API that is passed on as it is; the API server validates it in the object it ends up in. */
const passThrough = (description: string) =>
  Type.Unsafe<Record<string, unknown>>({
    type: "object",
    "x-kubernetes-preserve-unknown-fields": true,
    description,
  });

const passThroughList = (description: string) =>
  Type.Unsafe<Record<string, unknown>[]>({
    type: "array",
    maxItems: 64,
    items: { type: "object", "x-kubernetes-preserve-unknown-fields": true },
    "x-kubernetes-list-type": "atomic",
    description,
  });

const labelMap = (description: string) => Type.Record(Type.String(), Type.String({ maxLength: 4096 }), { description });

export const ImageSpec = Type.Object(
  {
    repository: Type.Optional(
      written(IMAGE_NAME, "the name of an image in lower case, such as ghcr.io/concord-kv/concord, without https://", {
        maxLength: 512,
        description: "Name of the image, with its registry. Default: that of the operator's image.",
      }),
    ),
    tag: Type.Optional(
      written("^[A-Za-z0-9_][A-Za-z0-9_.-]{0,127}$", "a tag alone, such as 1.2.3", {
        maxLength: 256,
        description: "Version to run. Upgrade one minor version at a time.",
      }),
    ),
    digest: Type.Optional(
      written("^sha256:[0-9a-f]{64}$", "sha256: and 64 hex digits", {
        maxLength: 256,
        description: "Takes precedence over `tag`.",
      }),
    ),
    pullPolicy: Type.Optional(
      choice(["Always", "IfNotPresent", "Never"], "Default: Always for the tag `latest`, IfNotPresent for all others."),
    ),
    pullSecrets: Type.Optional(
      Type.Array(Type.Object({ name: Type.String({ minLength: 1, maxLength: 253 }) }), {
        maxItems: 16,
        "x-kubernetes-list-type": "map",
        "x-kubernetes-list-map-keys": ["name"],
        description: "Secrets in the same namespace with credentials for the registry.",
      }),
    ),
  },
  {
    description:
      "Image of the members. Default: the operator's own image when the cluster was created. Upgrading the operator does not change it.",
    "x-kubernetes-validations": [
      {
        rule: "!has(self.tag) || !has(self.repository) || !self.repository.matches(':[^/@]*(@|$)')",
        message: "the tag is given twice: in image.repository and in image.tag",
      },
    ],
  },
);

export const StorageSpec = Type.Object(
  {
    size: Type.Optional(
      intOrString({
        maxLength: 32,
        description:
          "Size of each volume, for data, checkpoints and the log. Default 1Gi, recommended minimum 100Mi. It can only grow once volumes hold data.",
        "x-kubernetes-validations": [
          {
            rule: "isQuantity(string(self)) && quantity(string(self)).compareTo(quantity('0')) > 0",
            message: "storage.size must be a size such as 10Gi",
          },
        ],
      }),
    ),
    storageClassName: Type.Optional(
      Type.String({
        maxLength: 253,
        description: "Default: the default class of the Kubernetes cluster. It cannot change once volumes hold data.",
      }),
    ),
    retentionPolicy: Type.Optional(
      Type.Object({
        whenDeleted: Type.Optional(
          choice(
            ["Retain", "Delete"],
            "What happens to the volumes when the ConcordCluster is deleted. Default Retain. Deleting the namespace always deletes the volume claims; their disks are kept only if the reclaim policy of the storage class is Retain.",
          ),
        ),
        whenScaled: Type.Optional(
          choice(
            ["Retain", "Delete"],
            "What happens to the volume of a member after the member was safely removed. Default Delete.",
          ),
        ),
      }),
    ),
  },
  {
    description: "Each member has one volume, which the operator creates.",
  },
);

export const ResourcesSpec = Type.Object(
  {
    limits: Type.Optional(Type.Record(Type.String(), quantity())),
    requests: Type.Optional(Type.Record(Type.String(), quantity())),
  },
  { description: "Resources of the container `concord`. Default: requests of 100m CPU and 256Mi memory, no limits." },
);

export const SchedulingSpec = Type.Object({
  affinity: Type.Optional(passThrough("core/v1 Affinity. It replaces the anti-affinity that the operator sets.")),
  antiAffinity: Type.Optional(
    choice(
      ["Preferred", "Required", "Disabled"],
      "Whether members may share a node. Preferred (default): only if there are too few nodes. Required: never. Disabled: the operator sets no anti-affinity.",
    ),
  ),
  tolerations: Type.Optional(passThroughList("core/v1 Toleration.")),
  nodeSelector: Type.Optional(labelMap("Labels that a node must have.")),
  topologySpreadConstraints: Type.Optional(
    passThroughList(
      "core/v1 TopologySpreadConstraint. They replace the one that the operator sets, which spreads members over zones.",
    ),
  ),
  priorityClassName: Type.Optional(Type.String({ maxLength: 253, description: "PriorityClass of the pods." })),
});

export const ConfigSpec = Type.Object(
  {
    heartbeatPeriodMilliseconds: Type.Optional(
      Type.Integer({
        minimum: 10,
        maximum: 10_000,
        description: "Time between two heartbeats of the leader. Default 50.",
      }),
    ),
    electionTimeoutMilliseconds: Type.Optional(
      Type.Integer({
        minimum: 50,
        maximum: 50_000,
        description: "Time without a heartbeat before an election starts. At least 5 heartbeats. Default 300.",
      }),
    ),
    snapshotEntries: Type.Optional(
      Type.Integer({
        minimum: 100,
        maximum: 10_000_000,
        description:
          "Log entries that are kept after a checkpoint, 16 MiB at most. A member that lags further behind gets a snapshot. Default 10000.",
      }),
    ),
    quotaBackendBytes: Type.Optional(
      Type.Integer({
        minimum: 16_777_216,
        description:
          "Size of the data, including history, above which writes are rejected (NOSPACE). Default: the smallest of 8 GiB, 60 % of the memory that the container may use, and 30 % of what the volume has beyond 32 MiB.",
      }),
    ),
    maxRequestBytes: Type.Optional(
      Type.Integer({
        minimum: 1024,
        maximum: 67_108_864,
        description: "Size of the largest request. Default 1572864.",
      }),
    ),
    autoCompactionMode: Type.Optional(
      choice(
        ["periodic", "revision"],
        "Whether `autoCompactionRetention` is a time (periodic, the default) or a number of revisions (revision).",
      ),
    ),
    autoCompactionRetention: Type.Optional(
      intOrString({
        maxLength: 32,
        description: "History to keep: a duration such as 1h30m, or a number of revisions. 0 keeps all. Default 1h.",
        "x-kubernetes-validations": [
          {
            rule: "string(self).matches('^([0-9]{1,14}(ms|s|m|h))+$|^[0-9]+$')",
            message: "expected a duration such as 1h30m, or a number of revisions",
          },
        ],
      }),
    ),
    logLevel: Type.Optional(choice(["debug", "info", "warn", "error"], "Default info.")),
    extra: Type.Optional(
      Type.Array(
        Type.Object(
          {
            name: written("^[a-z][a-z0-9-]*$", "the name of a flag without leading dashes, such as max-key-bytes", {
              maxLength: 64,
              description: "Without leading dashes.",
            }),
            value: intOrString({ maxLength: 1024 }),
          },
          {
            "x-kubernetes-validations": [
              {
                rule: `!(self.name in [${OPERATOR_FLAGS.map((flag) => `'${flag}'`).join(", ")}])`,
                message: "the operator sets this flag itself",
              },
            ],
          },
        ),
        {
          maxItems: 32,
          description: "Other flags of `concord node`. They take precedence over the fields beside this one.",
          "x-kubernetes-list-type": "map",
          "x-kubernetes-list-map-keys": ["name"],
        },
      ),
    ),
  },
  {
    description:
      "Settings of the members. Reloadable ones apply without a restart, within two minutes. For all others the members restart, one at a time.",
    "x-kubernetes-validations": [
      {
        rule: "self.?electionTimeoutMilliseconds.orValue(300) >= 5 * self.?heartbeatPeriodMilliseconds.orValue(50)",
        message: "electionTimeoutMilliseconds (300 if not given) must be at least 5 heartbeatPeriodMilliseconds (50)",
      },
      {
        rule: "!has(self.autoCompactionMode) || self.autoCompactionMode != 'revision' || has(self.autoCompactionRetention) && string(self.autoCompactionRetention).matches('^[0-9]+$')",
        message: "autoCompactionRetention must be a number of revisions when autoCompactionMode is revision",
      },
    ],
  },
);

export const PodTemplateSpec = Type.Object(
  {
    metadata: Type.Optional(
      Type.Object({
        labels: Type.Optional(labelMap("Added to the pods.")),
        annotations: Type.Optional(labelMap("Added to the pods.")),
      }),
    ),
    spec: Type.Optional(passThrough("core/v1 PodSpec, any part of it.")),
  },
  {
    description: "Merged into the generated pod template as a strategic merge patch. The container is named `concord`.",
  },
);

export const ClientServiceSpec = Type.Object({
  type: Type.Optional(choice(["ClusterIP", "NodePort", "LoadBalancer"], "Default ClusterIP.")),
  labels: Type.Optional(labelMap("Added to the Service.")),
  annotations: Type.Optional(labelMap("Added to the Service.")),
});

export const MemberReplacementSpec = Type.Object({
  enabled: Type.Optional(
    Type.Boolean({
      description:
        "Whether lost members are replaced automatically. Default true. If false, a lost member waits for a ConcordOperation with `replaceMember`.",
    }),
  ),
  unreachableSeconds: Type.Optional(
    Type.Integer({
      minimum: 30,
      maximum: 86_400,
      description:
        "How long a node may be unreachable or gone before its member is replaced. A member is replaced only while the others have a majority. Default 600.",
    }),
  ),
  restartThreshold: Type.Optional(
    Type.Integer({
      minimum: 3,
      maximum: 100,
      description:
        "Restarts after which a member that keeps crashing is replaced, if another member runs with the same pod template. Default 5.",
    }),
  ),
});

export const UpdateStrategySpec = Type.Object(
  {
    type: Type.Optional(
      choice(
        ["Rolling", "Supervised", "OnDelete"],
        "Rolling (default): members restart one at a time, the leader last. Supervised: the same, but the leader restarts only after a person moved the leadership or deleted its pod. OnDelete: each member restarts when a person deletes its pod.",
      ),
    ),
    minReadySeconds: Type.Optional(
      Type.Integer({
        minimum: 0,
        maximum: 86_400,
        description: "How long a restarted member must be ready before the next one restarts. Default 0.",
      }),
    ),
  },
  { description: "How a changed pod template reaches running members." },
);

export const MaintenanceWindow = Type.Object({
  schedule: cronSchedule("When the window opens, in the five fields of cron: `0 2 * * 6` is every Saturday at 02:00."),
  timeZone: Type.Optional(
    Type.String({ maxLength: 64, description: "IANA name of the time zone, such as Europe/Berlin. Default UTC." }),
  ),
  durationSeconds: Type.Integer({
    minimum: 60,
    maximum: 7 * DAY_SECONDS,
    description: "How long the window stays open.",
  }),
});
export type MaintenanceWindow = Static<typeof MaintenanceWindow>;

export const ConcordClusterSpec = Type.Object(
  {
    replicas: Type.Optional(
      Type.Integer({
        minimum: 0,
        maximum: REPLICAS_MAX,
        default: REPLICAS_DEFAULT,
        description:
          "Number of voting members. Odd numbers are better: 4 members survive no more failures than 3. 0 stops all members and keeps their data; any other number starts them again.",
      }),
    ),
    image: Type.Optional(ImageSpec),
    storage: Type.Optional(StorageSpec),
    resources: Type.Optional(ResourcesSpec),
    scheduling: Type.Optional(SchedulingSpec),
    tls: Type.Optional(TlsSpec),
    access: Type.Optional(AccessSpec),
    config: Type.Optional(ConfigSpec),
    services: Type.Optional(Type.Object({ client: Type.Optional(ClientServiceSpec) })),
    podTemplate: Type.Optional(PodTemplateSpec),
    podDisruptionBudget: Type.Optional(
      Type.Object({
        enabled: Type.Optional(
          Type.Boolean({
            description:
              "Whether a PodDisruptionBudget protects the majority while nodes are drained. Default true. A cluster of one member has none.",
          }),
        ),
      }),
    ),
    recovery: Type.Optional(Type.Object({ memberReplacement: Type.Optional(MemberReplacementSpec) })),
    updateStrategy: Type.Optional(UpdateStrategySpec),
    maintenanceWindows: Type.Optional(
      Type.Array(MaintenanceWindow, {
        maxItems: 16,
        "x-kubernetes-list-type": "atomic",
        description:
          "Running members restart for a changed pod template only while one of these windows is open. Default: at any time. Repairs never wait.",
      }),
    ),
    continuousBackup: Type.Optional(ContinuousBackup),
    bootstrap: Type.Optional(
      Type.Object(
        { restore: Type.Optional(RestoreSource) },
        {
          description:
            "Data that the cluster starts with. It is used once: you can remove it when the cluster is Ready.",
        },
      ),
    ),
    fencedMembers: Type.Optional(
      Type.Array(Type.String({ minLength: 1, maxLength: 63 }), {
        maxItems: REPLICAS_MAX,
        "x-kubernetes-list-type": "set",
        description:
          "Members that stay stopped, and keep their volumes, until you remove them from this list. No more members are stopped than the majority can do without.",
      }),
    ),
    deletionProtection: Type.Optional(
      Type.Boolean({
        description:
          "If true, the API server rejects the deletion of this object. It does not prevent the deletion of the namespace, which deletes the volume claims too: after that, only backups outside of the Kubernetes cluster are left, and disks whose reclaim policy is Retain. Default false.",
      }),
    ),
    paused: Type.Optional(
      Type.Boolean({ description: "If true, the operator observes the cluster but changes nothing. Default false." }),
    ),
    progressDeadlineSeconds: Type.Optional(
      Type.Integer({
        minimum: 30,
        maximum: 86_400,
        description: "Time without progress after which the condition `Stalled` becomes True. Default 600.",
      }),
    ),
  },
  {
    description: "Desired state of the cluster. An empty spec gives three members with TLS and a 1-GiB volume each.",
  },
);
export type ConcordClusterSpec = Static<typeof ConcordClusterSpec>;
