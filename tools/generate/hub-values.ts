import { type TSchema, Type } from "typebox";
import { EndpointRequest } from "../../hub/delivery/schema.ts";
import { chartSchema, closed, COMMON, MONITORING, objects, strings } from "./values.ts";

const CLOSED = { additionalProperties: false };
const DNS_NAME = "[a-z0-9]([-a-z0-9.]*[a-z0-9])?";
const ENTRY_NAME = "^[A-Za-z0-9][A-Za-z0-9._-]{0,63}$";

const matching = (pattern: string, description: string) => Type.String({ pattern: `^(${pattern})?$`, description });
const objectName = (description: string) => matching(DNS_NAME, description);
const url = (description: string) => matching("https?://[^?#@ ]+", description);
const count = (minimum: number) => Type.Integer({ minimum, maximum: 1024 });
const byName = (pattern: string, entry: TSchema, description: string) =>
  Type.Object({}, { propertyNames: { pattern }, additionalProperties: entry, description });

const SecretKeyRef = Type.Object(
  { name: Type.String({ pattern: `^${DNS_NAME}$` }), key: Type.String({ pattern: "^[-._a-zA-Z0-9]+$" }) },
  CLOSED,
);
/** A list of types gives a shorter error than a union does. */
const Text = {
  type: ["string", "object"],
  properties: { secretKeyRef: SecretKeyRef },
  required: ["secretKeyRef"],
  ...CLOSED,
};

/** The hub validates the settings, because a loaded connector can have any. */
const Account = Type.Object(
  { type: Type.String({ minLength: 1 }), headers: Type.Optional(byName(".", Text, "Added to every request.")) },
  {
    // Helm would round a long id that is written as a number.
    patternProperties: { "Id$|[Tt]oken$|[Ss]ecret$": Text },
    additionalProperties: { properties: { secretKeyRef: SecretKeyRef } },
  },
);
/** In a chart's values, an empty list means that nothing is set, so the template omits it. */
const conversations = { ...EndpointRequest.properties.conversations, minItems: undefined };
const Endpoint = Type.Object(
  { ...EndpointRequest.properties, conversations: Type.Optional(conversations), url: Text, secret: Text },
  CLOSED,
);

/** No pattern matches `data/`, where the hub keeps its journal and people's keys. */
const Permission = Type.Object(
  {
    prefix: Type.Optional(Type.String({ pattern: "^(person|account)/" })),
    key: Type.Optional(Type.String({ pattern: "^(person/.|account/.|admin$)" })),
    access: Type.Array(Type.Enum(["Read", "Write", "Delete"]), { minItems: 1, uniqueItems: true }),
  },
  { ...CLOSED, minProperties: 2, maxProperties: 2, description: "A prefix or a key, and the access to it." },
);
const User = Type.Object(
  {
    permissions: Type.Array(Permission, { minItems: 1 }),
    serviceAccounts: Type.Optional(Type.Array(Type.String())),
    token: Type.Optional(Type.Object({})),
  },
  CLOSED,
);

const BUCKET = {
  bucket: matching("[A-Za-z0-9._-]+", "The bucket name, without s3://."),
  prefix: Type.String(),
  region: Type.String(),
  endpoint: url("The URL of an S3-compatible service other than Amazon S3."),
  credentialsSecret: objectName("A Secret with AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY."),
  caSecret: objectName("A Secret with ca.crt."),
};
const VOLUME = {
  size: Type.String({ pattern: "^[0-9.]+[MGT]i?$" }),
  storageClassName: objectName("Default: the default StorageClass."),
  existingClaim: objectName("A PersistentVolumeClaim to use instead of a new one."),
};

const Values = closed(
  {
    ...COMMON,
    replicaCount: count(0),
    autoscaling: closed(
      {
        enabled: Type.Boolean(),
        minReplicas: count(1),
        maxReplicas: count(1),
        targetCPUUtilizationPercentage: count(1),
      },
      "A HorizontalPodAutoscaler, which replaces replicaCount.",
    ),
    updateStrategy: Type.Enum(["RollingUpdate", "Recreate"]),
    podDisruptionBudget: closed({ create: Type.Boolean() }, "Lets a drain evict one hub at a time."),
    history: closed(
      {
        s3: closed(BUCKET, "An S3 bucket. Required for more than one hub."),
        volume: closed(VOLUME, "The volume of a single hub without a bucket."),
      },
      "The location of the Parquet files and attachments.",
    ),
    backup: closed(
      {
        schedule: matching(String.raw`@[a-z]+|@every \S+|\S+( +\S+){4}`, "A five-field cron expression."),
        timeZone: Type.String({ minLength: 1, description: "The time zone of the schedule, such as Europe/Berlin." }),
        keep: Type.Integer({ minimum: 1, maximum: 10_000, description: "The number of backups to keep." }),
        s3: closed(BUCKET, "An S3 bucket. Required if the history is in one."),
        volume: closed(VOLUME, "The volume for backups without a bucket."),
        tokenSecret: objectName("A Secret with the token for backups."),
        resources: Type.Object({}),
        restore: closed(
          {
            from: matching("(s3:/)?/.+", "The location of the newest backup."),
            currentHistory: matching("(s3:/)?/.+", "The files that the hubs used last."),
            allowLostErasures: Type.Boolean(),
          },
          "Restores a backup before hubs without data start.",
        ),
      },
      "Scheduled backups.",
    ),
    encryption: closed({ existingSecret: objectName("A Secret with encryption.key.") }, "The encryption key file."),
    store: closed(
      {
        existingCluster: objectName("A ConcordCluster in this namespace."),
        existingSecret: objectName("A Secret with endpoints, token and ca.crt."),
        prefix: Type.String({ pattern: "^[A-Za-z0-9._/-]+/$", description: "The prefix of the hub's keys." }),
        spec: Type.Object({}, { description: "The spec of the ConcordCluster that the chart creates." }),
      },
      "The Concord cluster.",
    ),
    kafka: closed(
      {
        brokers: Type.Array(Type.String({ pattern: "^[^/, ]+:[0-9]+$" })),
        topic: matching("[A-Za-z0-9._-]+", "Default: derived from the history ID."),
        tls: closed(
          {
            enabled: Type.Boolean(),
            caSecret: objectName("A Secret with ca.crt."),
            clientSecret: objectName("A Secret with tls.crt and tls.key."),
          },
          "TLS for connections to the brokers.",
        ),
        sasl: closed(
          {
            mechanism: Type.Enum(["", "plain", "scram-sha-256", "scram-sha-512"]),
            user: Type.String(),
            passwordSecret: objectName("A Secret with the password in the key `password`."),
          },
          "SASL authentication to the brokers.",
        ),
      },
      "Keeps the journal in Apache Kafka.",
    ),
    users: byName("^[a-z0-9]([-a-z0-9]{0,26}[a-z0-9])?$", User, "A ConcordUser for each application."),
    accounts: byName(ENTRY_NAME, Account, "The accounts of the hub's configuration file."),
    endpoints: byName(ENTRY_NAME, Endpoint, "The endpoints of the hub's configuration file."),
    allowAddresses: Type.Array(Type.String({ pattern: "^[^, ]+$" })),
    publicUrl: url("The URL at which channels reach the hub."),
    tls: closed(
      { enabled: Type.Boolean(), existingSecret: objectName("A Secret with tls.crt and tls.key.") },
      "TLS for the APIs.",
    ),
    service: closed(
      {
        type: Type.Enum(["ClusterIP", "NodePort", "LoadBalancer"]),
        annotations: strings("Annotations for the Service."),
      },
      "The Service.",
    ),
    grpc: closed({ enabled: Type.Boolean() }, "The gRPC API on port 8481."),
    ingress: closed(
      {
        create: Type.Boolean(),
        className: objectName("Default: the default IngressClass."),
        host: objectName("The host name, without https://."),
        tlsSecret: objectName("A Secret with the certificate for the host."),
        annotations: strings("Annotations for the Ingress."),
        paths: Type.Array(Type.String({ pattern: "^/" }), { minItems: 1 }),
      },
      "The Ingress.",
    ),
    httpRoute: closed(
      {
        create: Type.Boolean(),
        host: objectName("The host name, without https://."),
        parentRefs: objects("gateway.networking.k8s.io/v1 ParentReference"),
        caConfigMap: objectName("A ConfigMap with the CA of tls.existingSecret."),
        provider: Type.Enum(["", "gke", "standard"]),
      },
      "The route for the Gateway API.",
    ),
    networkPolicy: closed(
      { create: Type.Boolean(), from: objects("networking.k8s.io/v1 NetworkPolicyPeer") },
      "Limits who can connect to the hubs.",
    ),
    monitoring: closed(
      {
        serviceMonitor: closed(
          {
            create: Type.Boolean(),
            labels: strings("Labels for the ServiceMonitor."),
            interval: Type.String({ pattern: "^[0-9]+(s|m)$" }),
            tlsConfig: Type.Object({}),
          },
          "A ServiceMonitor that scrapes the hubs.",
        ),
        ...MONITORING,
      },
      "serviceMonitor and rules require the Prometheus Operator CRDs.",
    ),
    logging: closed({ level: Type.Enum(["debug", "info", "warn", "error"]) }, "Logs are JSON lines."),
  },
  "Values of the chart concord-hub",
);

export const hubValuesSchema = (): Record<string, unknown> => chartSchema("concord-hub", Values);
