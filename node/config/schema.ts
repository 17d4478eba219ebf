import { Type, type Static } from "typebox";

/**
 * The single definition of a node's settings. It generates the types, the flags (`--data-dir`), the environment
 * variables (`CONCORD_DATA_DIR`), the file keys (`data-dir`), defaults, validation, `--help` and the reference page.
 * Flags keep etcd's names where etcd has them.
 *
 * Precedence: flag > environment > file > default.
 */
const urls = (what: string, fallback: readonly string[]) =>
  Type.Array(Type.String({ format: "client-url" }), {
    description: what,
    default: [...fallback],
    maxItems: 8,
    placeholder: "url,...",
  });
const file = (what: string) => Type.String({ description: what, default: "", placeholder: "path" });
const choice = <const T extends readonly [string, ...string[]]>(what: string, values: T, fallback: T[number]) =>
  Type.Unsafe<T[number]>({
    type: "string",
    enum: [...values],
    description: what,
    default: fallback,
    placeholder: values.join("|"),
  });
const integerSetting = (
  what: string,
  options: { minimum: number; maximum: number; default: number; placeholder: string },
) => Type.Integer({ description: what, ...options });
const yesNo = (what: string, fallback = false) =>
  Type.Boolean({ description: what, default: fallback, placeholder: "true|false" });
const text = (what: string, fallback: string, placeholder: string, pattern?: string) =>
  Type.String({
    description: what,
    default: fallback,
    placeholder,
    maxLength: 4096,
    ...(pattern === undefined ? {} : { pattern }),
  });

const names = (what: string, maxItems: number, placeholder: string) =>
  Type.Array(Type.String({ format: "name" }), { description: what, default: [], maxItems, placeholder });
const tlsVersion = (what: string, fallback: string) => text(what, fallback, "TLS1.2|TLS1.3", "^(TLS1\\.[23])?$");

/** Hard limit on key length, regardless of the settings. */
export const KEY_BYTES_MAX = 16 * 1024 * 1024;

const MEMBER = {
  name: text("Name of this member, unique in the cluster", "default", "name", "^[^=,\\s]{1,253}$"),
  dataDir: text("Directory of this member's data. Default: <name>.concord in the working directory", "", "path"),
  startMode: choice(
    "static: found or join the cluster that --initial-cluster describes. wait: do nothing until a cluster is founded here, or adds this member",
    ["static", "wait"],
    "static",
  ),
  clusterUid: text(
    "Unique id of the cluster, on Kubernetes the UID of its ConcordCluster; certificates are checked against it",
    "",
    "uid",
    "^[A-Za-z0-9-]{0,64}$",
  ),
  initialCluster: text(
    "All members of the cluster with their peer URLs. Default: this member alone",
    "",
    "name=url,...",
  ),
  initialClusterState: choice(
    "new: found a cluster with the other members of the list. existing: join a running cluster",
    ["new", "existing"],
    "new",
  ),
  initialClusterToken: text("Distinguishes clusters that are founded from the same list", "concord-cluster", "token"),
  shutdownDelayDuration: text(
    "How long a member still accepts connections after SIGTERM, so that a load balancer can notice that it is not ready. The operator sets 5s",
    "0",
    "duration",
  ),
  shutdownTimeout: text(
    "Longest time that a stop may take; requests that still run then are cut off. At least 5s more than --shutdown-delay-duration, and less than the grace period of a pod",
    "20s",
    "duration",
  ),
  terminationMessagePath: file("File that receives code and message of the error that ended the process, as JSON"),
};

const ADDRESSES = {
  listenClientUrls: urls(
    "Addresses for clients of every kind. URLs with http and https can be mixed; unix:///path is a socket on this machine",
    ["http://localhost:2379"],
  ),
  listenClientHttpUrls: urls("More addresses for clients, without gRPC", []),
  advertiseClientUrls: urls(
    "Addresses that clients are told to use. Default: those of --listen-client-urls that other machines can reach; for 0.0.0.0 the name of this machine",
    [],
  ),
  listenPeerUrls: urls("Addresses for the other members; unix:///path is a socket for members on this machine", [
    "http://localhost:2380",
  ]),
  initialAdvertisePeerUrls: urls(
    "Addresses at which the other members reach this one. Default: --listen-peer-urls; for 0.0.0.0 what --initial-cluster has, or an address of this machine",
    [],
  ),
  enableGrpcGateway: yesNo("Serve etcd's JSON gateway, POST /v3/*, on the client addresses", true),
  listenMetricsUrls: urls(
    "More addresses for /metrics and the probes, which ask for no client certificate; 9568 is the usual port",
    [],
  ),
};

const SECURITY = {
  auth: choice(
    "Whether a new cluster asks for credentials; an existing one keeps its setting. With on, the member that founds it writes the token of root to root-token in its data directory. auto: on if this member listens on all addresses without --advertise-client-urls and without requiring client certificates",
    ["auto", "on", "off"],
    "auto",
  ),
  certFile: file("Server certificate of the client addresses (PEM); read again when it changes"),
  keyFile: file("Private key of the server certificate (PEM)"),
  clientCertAuth: yesNo("Require a certificate that --trusted-ca-file has signed; that flag turns this on"),
  clientCertOptional: yesNo("Accept clients without a certificate too, as anonymous clients"),
  trustedCaFile: file("CA certificates that client certificates are checked against (PEM)"),
  clientCrlFile: file(
    "Revoked client certificates: lists in PEM, or one in DER; read again when it changes. New connections with them are refused",
  ),
  clientCertAllowedHostname: names(
    "Host names; a client certificate must be valid for one of them. Default: any",
    100,
    "host,...",
  ),
  autoTls: yesNo(
    "Encrypt the client addresses with a self-signed certificate, which is kept in fixtures/client of the data directory; nobody is verified",
  ),
  peerCertFile: file("Certificate for connections with other members, as server and as client (PEM)"),
  peerKeyFile: file("Private key of the peer certificate (PEM)"),
  peerClientCertAuth: yesNo("Require a certificate that --peer-trusted-ca-file has signed; that flag turns this on"),
  peerTrustedCaFile: file("CA certificates that peer certificates are checked against (PEM)"),
  peerClientCertFile: file("Certificate that this member shows when it connects to others. Default: --peer-cert-file"),
  peerClientKeyFile: file("Private key of --peer-client-cert-file (PEM)"),
  peerCrlFile: file("Revoked peer certificates, in the form of --client-crl-file"),
  peerCertAllowedCn: names("Common names; a peer certificate must have one of them. Default: any", 100, "name,..."),
  peerCertAllowedHostname: names(
    "Host names; a peer certificate must be valid for one of them. Default: any",
    100,
    "host,...",
  ),
  peerAutoTls: yesNo(
    "Encrypt the peer addresses with a self-signed certificate; nobody is verified. Set it at all members",
  ),
  selfSignedCertValidity: integerSetting("How long certificates of --auto-tls and --peer-auto-tls are valid", {
    minimum: 1,
    maximum: 100,
    default: 1,
    placeholder: "years",
  }),
  tlsMinVersion: tlsVersion("Oldest version of TLS that is accepted", "TLS1.2"),
  tlsMaxVersion: tlsVersion("Newest version of TLS that is accepted. Default: the newest there is", ""),
  cipherSuites: names(
    "Cipher suites of TLS 1.2 by their IANA names, preferred ones first; those of TLS 1.3 are always on. Default: the safe ones",
    50,
    "suite,...",
  ),
};

const CONSOLE = {
  enableConsole: yesNo("Serve the web console at /console/ on the client addresses", true),
  consoleLabel: text("Shown in red beside the name of the cluster, such as production", "", "text", "^.{0,32}$"),
  consoleLinks: Type.Array(Type.String({ format: "link" }), {
    description: "Links to other tools, such as Grafana=https://grafana.example.org. They are shown without signing in",
    default: [],
    maxItems: 8,
    placeholder: "name=url,...",
  }),
  consoleOrigins: Type.Array(Type.String({ format: "origin" }), {
    description:
      "Origins of other web pages that may use the REST API (CORS), such as https://app.example.org. The console needs its address here if a proxy changes the host name, or the member does not know the machine's name",
    default: [],
    maxItems: 32,
    placeholder: "origin,...",
  }),
};

const CONSENSUS = {
  heartbeatInterval: integerSetting("Time between two heartbeats of the leader", {
    minimum: 5,
    maximum: 10_000,
    default: 50,
    placeholder: "ms",
  }),
  electionTimeout: integerSetting(
    "Time without a heartbeat after which an election starts; at least 5 heartbeats, and about 10 round trips between members",
    { minimum: 50, maximum: 50_000, default: 300, placeholder: "ms" },
  ),
  snapshotCount: integerSetting(
    "Log entries that are retained after a checkpoint, at most 16 MiB; a member that lags further gets a snapshot. 0: the default",
    {
      minimum: 0,
      maximum: Number.MAX_SAFE_INTEGER,
      default: 10_000,
      placeholder: "entries",
    },
  ),
};

const STORAGE = {
  quotaBackendBytes: integerSetting(
    "Most data, including history; beyond it writes are refused (NOSPACE). 0: the smallest of 8 GiB, 60 % of the memory this process may use, and 30 % of what the disk has beyond 32 MiB. -1: the same without the 8 GiB",
    { minimum: -1, maximum: Number.MAX_SAFE_INTEGER, default: 0, placeholder: "size" },
  ),
  compressValuesOver: integerSetting(
    "Values longer than this are stored and replicated compressed (zstd); clients see no difference. 0: only when a write asks for it",
    { minimum: 0, maximum: 64 * 1024 * 1024, default: 32_768, placeholder: "size" },
  ),
  autoCompactionMode: choice(
    "Whether --auto-compaction-retention is a duration (periodic) or a number of revisions",
    ["periodic", "revision"],
    "periodic",
  ),
  autoCompactionRetention: text(
    "History to keep: a duration such as 30m (a plain number is hours), or a number of revisions. 0: everything. Default: 1h, but 0 as in etcd when an --initial-cluster flag is given",
    "",
    "duration|revisions",
  ),
};

const LIMITS = {
  maxRequestBytes: integerSetting("Largest request of a client", {
    minimum: 1024,
    maximum: 64 * 1024 * 1024,
    default: 1_572_864,
    placeholder: "size",
  }),
  maxKeyBytes: integerSetting(
    "Longest key of an etcd client; other clients may use 1024 bytes at most. 0: --max-request-bytes",
    {
      minimum: 0,
      maximum: KEY_BYTES_MAX,
      default: 0,
      placeholder: "size",
    },
  ),
  maxTxnOps: integerSetting("Most operations in one branch of a txn of an etcd client; other clients may use 500", {
    minimum: 1,
    maximum: 4096,
    default: 128,
    placeholder: "operations",
  }),
  maxConnections: integerSetting("Most open connections at each client address; those without a user give way", {
    minimum: 1,
    maximum: 1_000_000,
    default: 10_000,
    placeholder: "connections",
  }),
  maxSessions: integerSetting("Most open sessions (WebSocket); further ones are refused", {
    minimum: 1,
    maximum: 1_000_000,
    default: 5_000,
    placeholder: "sessions",
  }),
  maxSessionFrameBytes: integerSetting(
    "Largest frame of a session, which may hold many requests. 0: 512 KiB more than --max-request-bytes",
    { minimum: 0, maximum: 128 * 1024 * 1024, default: 0, placeholder: "size" },
  ),
  maxSessionRequests: integerSetting("Most unanswered requests of a session; further ones are refused", {
    minimum: 1,
    maximum: 100_000,
    default: 1_000,
    placeholder: "requests",
  }),
  maxSessionWatches: integerSetting("Most open watches of a session; further ones are refused", {
    minimum: 1,
    maximum: 100_000,
    default: 1_000,
    placeholder: "watches",
  }),
  maxSessionBufferBytes: integerSetting(
    "Most data that waits for the client of a session to read it. Beyond it requests and watches pause, and watches end after 10 seconds",
    { minimum: 65_536, maximum: 1024 * 1024 * 1024, default: 4_194_304, placeholder: "size" },
  ),
  idempotencyTtl: text(
    "How long the result of a write with an idempotency key is remembered, and the write session of a client",
    "24h",
    "duration",
  ),
  idempotencyBytesMax: integerSetting(
    "Most memory for idempotency keys and write sessions; beyond it writes with new ones are refused. 0: half of the quota",
    { minimum: 0, maximum: Number.MAX_SAFE_INTEGER, default: 0, placeholder: "size" },
  ),
  watchProgressNotifyInterval: text(
    "How often an idle watch gets the current revision, if it asked for progress",
    "10m",
    "duration",
  ),
};

const LOGGING = {
  logLevel: choice(
    "Least severe messages to log. With dpanic, panic and fatal, which etcd has too, nothing is logged: error is the most severe",
    ["debug", "info", "warn", "error", "dpanic", "panic", "fatal"],
    "info",
  ),
  warningUnaryRequestDuration: text("Requests that take longer are logged as a warning. 0: none", "300ms", "duration"),
};

const AUDIT = {
  audit: choice(
    "What the audit log records. access: logins, refusals and administration. writes: also every write. all: also every read. auto: access, but nothing while auth is off",
    ["auto", "off", "access", "writes", "all"],
    "auto",
  ),
  auditSink: choice(
    "Where the audit log goes. file: into the folder audit of the data directory. auto: stdout with --start-mode=wait, as on Kubernetes, otherwise file",
    ["auto", "file", "stdout"],
    "auto",
  ),
  auditKeys: choice("How keys appear in the audit log: as SHA-256, or as they are", ["hashed", "plain"], "hashed"),
};

const TRACING = {
  otlpEndpoint: text(
    "Receiver of OpenTelemetry traces, such as http://localhost:4318; OTEL_EXPORTER_OTLP_ENDPOINT sets it too. Default: no traces",
    "",
    "url",
  ),
  distributedTracingSamplingRate: integerSetting(
    "How many of a million requests start a trace; those that their client has sampled are always traced",
    { minimum: 0, maximum: 1_000_000, default: 0, placeholder: "requests" },
  ),
  distributedTracingServiceName: text(
    "Name of the service in traces; OTEL_SERVICE_NAME sets it too",
    "concord",
    "name",
  ),
  distributedTracingInstanceId: text("Name of this member in traces. Default: --name", "", "name"),
};

/** Groups in the order of `--help`. */
export const SETTING_GROUPS = [
  { title: "Member", properties: MEMBER },
  { title: "Addresses", properties: ADDRESSES },
  { title: "Security", properties: SECURITY },
  { title: "Console", properties: CONSOLE },
  { title: "Consensus", properties: CONSENSUS },
  { title: "Storage", properties: STORAGE },
  { title: "Limits", properties: LIMITS },
  { title: "Logging", properties: LOGGING },
  { title: "Audit", properties: AUDIT },
  { title: "Tracing", properties: TRACING },
] as const;

export const SettingsSchema = Type.Object(
  {
    ...MEMBER,
    ...ADDRESSES,
    ...SECURITY,
    ...CONSOLE,
    ...CONSENSUS,
    ...STORAGE,
    ...LIMITS,
    ...LOGGING,
    ...AUDIT,
    ...TRACING,
  },
  { additionalProperties: false },
);

/** All settings as given, before anything is derived from them. */
export type Settings = Static<typeof SettingsSchema>;
export type SettingName = keyof Settings;

/** Settings that a running member reloads when its configuration file changes. The rest need a restart. */
const RELOADABLE = [
  "logLevel",
  "warningUnaryRequestDuration",
  "distributedTracingSamplingRate",
  "autoCompactionMode",
  "autoCompactionRetention",
  "quotaBackendBytes",
  "compressValuesOver",
  "maxRequestBytes",
  "maxKeyBytes",
  "maxTxnOps",
  "maxConnections",
  "maxSessions",
  "maxSessionFrameBytes",
  "maxSessionRequests",
  "maxSessionWatches",
  "maxSessionBufferBytes",
  "idempotencyTtl",
  "idempotencyBytesMax",
  "watchProgressNotifyInterval",
  "shutdownDelayDuration",
  "shutdownTimeout",
  "enableConsole",
  "consoleLabel",
  "consoleLinks",
] as const satisfies readonly SettingName[];

/** Settings that can change while a member runs. */
export type ReloadableSettings = Pick<Settings, (typeof RELOADABLE)[number]>;

export function isReloadable(name: SettingName): name is keyof ReloadableSettings {
  return (RELOADABLE as readonly SettingName[]).includes(name);
}

/** The parts of a setting's schema that the loader, the help and the reference use. */
export interface SettingSchema {
  readonly type: "string" | "integer" | "boolean" | "array";
  readonly description: string;
  readonly default: unknown;
  readonly placeholder: string;
  readonly enum?: readonly string[];
  readonly pattern?: string;
  readonly minimum?: number;
  readonly maximum?: number;
  readonly maxLength?: number;
  readonly maxItems?: number;
  readonly items?: { readonly format?: string };
}

export function settingSchema(name: SettingName): SettingSchema {
  return SettingsSchema.properties[name] as unknown as SettingSchema;
}

export const SETTING_NAMES = Object.keys(SettingsSchema.properties) as readonly SettingName[];

/** `dataDir` -> `data-dir`: the flag without its dashes, and the key in a file. */
export function flagName(name: string): string {
  return name.replace(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`);
}

/** `dataDir` -> `CONCORD_DATA_DIR`. */
export function variableName(name: string): string {
  return `CONCORD_${flagName(name).replaceAll("-", "_").toUpperCase()}`;
}
