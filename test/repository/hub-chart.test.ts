import { execFileSync } from "node:child_process";
import { mkdirSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { Ajv } from "ajv";
import { describe, expect, it } from "vitest";
import { ROUTES } from "../../hub/api/routes.ts";
import { readConfigFile } from "../../hub/cli/config-file.ts";
import { BUILT_IN } from "../../hub/connectors/index.ts";
import { VERSION } from "../../common/package.ts";
import { STORE_SETTINGS } from "../../hub/history/model/options.ts";
import { temporaryFolder } from "../support/folder.ts";
import {
  ANNOTATIONS,
  commonOptions,
  containing,
  describeOptions,
  helm,
  IMAGE,
  type Json,
  Objects,
  openChart,
  type Option,
  TOLERATION,
  WITH_IMAGE,
} from "./charts.ts";
import { hubValuesSchema } from "../../tools/generate/hub-values.ts";
import { allCommands } from "../../tools/generate/reference.ts";

// The generated key and certificate need a connection to Kubernetes, so test/e2e/hub-chart.test.ts covers them.
const chart = openChart(
  "concord-hub",
  "--namespace=hub",
  '--set-json=encryption.existingSecret="key",tls.existingSecret="tls"',
);
const { values, render } = chart;
const objects = (...settings: string[]): Objects => new Objects(render(...settings.map((each) => `--set=${each}`)));

const BUCKET = "history.s3.bucket=b";
const SCALED = [BUCKET, "autoscaling.enabled=true"];
const INGRESS = ["ingress.create=true", "ingress.host=hub.example.com"];
const ROUTE = ["create=true", "caConfigMap=ca", "host=hub.example.com", "parentRefs[0].name=public"].map(
  (setting) => `httpRoute.${setting}`,
);
const MONITOR = ["monitoring.serviceMonitor.create=true"];
const BACKUP = "backup.schedule=@daily";
const BACKUP_BUCKET = [BACKUP, "backup.s3.bucket=b"];
const RESTORE = "backup.restore.from=s3://b/newest";
const JOB = "spec.jobTemplate.spec.template";
const KAFKA = "kafka.brokers={a:9092}";
const SASL = [KAFKA, "kafka.sasl.mechanism=plain", "kafka.sasl.user=u", "kafka.sasl.passwordSecret=p"];
const ref = (name: string, key: string) => ({ secretKeyRef: { name, key } });

/** An option whose value appears at a path of an object. */
const field = (value: unknown, which: string, path: string, ...others: string[]): Option => ({
  value,
  with: others,
  shown: (o) => o.at(which, path),
});
const flag = (value: unknown, text: string, ...others: string[]): Option => ({
  value,
  with: others,
  shown: (o) => o.container("args"),
  as: containing(text),
});
const jobArgument = (value: unknown, text: string, ...others: string[]): Option => ({
  ...field(value, "CronJob", `${JOB}.spec.containers.0.args`, ...others),
  as: containing(text),
});
const restoreArgument = (value: unknown, text: string, ...others: string[]): Option => ({
  value,
  with: others,
  shown: (o) => o.pod("initContainers.0.args"),
  as: containing(text),
});
const variable = (name: string, value: string, others = [BUCKET]): Option => ({
  value,
  with: others,
  shown: (o) => o.container("env"),
  as: containing({ name, value }),
});
/** An option that names the Secret from which a file comes. */
const file = (path: string, ...others: string[]): Option => ({
  value: "mine",
  with: others,
  shown: (o) => filesOf(o)[path]?.name,
});
const created = (kind: string, value: boolean, ...others: string[]): Option => ({
  value,
  with: others,
  shown: (o) => o.names(kind).length > 0,
});
const cluster = (path: string, value: unknown): [string, Option] => [
  `store.spec.${path}`,
  field(value, "ConcordCluster", `spec.${path}`),
];

/** Returns the Secret and key of each file in the pod. */
function filesOf(o: Objects): Record<string, { name: string; key: string } | undefined> {
  const sources = o.pod("volumes.0.projected.sources") as {
    secret?: { name: string; items: { key: string; path: string }[] };
  }[];
  const secrets = sources.flatMap(({ secret }) => secret ?? []);
  return Object.fromEntries(secrets.flatMap(({ name, items }) => items.map(({ key, path }) => [path, { name, key }])));
}

const configText = (o: Objects): string => (o.at("ConfigMap/concord-hub", "data") as Json)["hub.json"] as string;

describeOptions(chart, {
  ...commonOptions("concord-hub"),
  replicaCount: field(2, "Deployment", "spec.replicas", BUCKET),
  "autoscaling.enabled": {
    value: true,
    with: [BUCKET],
    shown: (o) => [o.at("HorizontalPodAutoscaler", "spec.scaleTargetRef.name"), o.at("Deployment", "spec.replicas")],
    as: ["concord-hub", undefined],
  },
  "autoscaling.minReplicas": field(3, "HorizontalPodAutoscaler", "spec.minReplicas", ...SCALED),
  "autoscaling.maxReplicas": field(3, "HorizontalPodAutoscaler", "spec.maxReplicas", ...SCALED),
  "autoscaling.targetCPUUtilizationPercentage": field(
    50,
    "HorizontalPodAutoscaler",
    "spec.metrics.0.containerResource.target.averageUtilization",
    ...SCALED,
  ),
  updateStrategy: field("Recreate", "Deployment", "spec.strategy.type", BUCKET),
  "podDisruptionBudget.create": created("PodDisruptionBudget", false),
  "history.s3.bucket": flag("b", "--history=s3://b"),
  "history.s3.prefix": flag("/a/b/", "--history=s3://b/a/b", BUCKET),
  "history.s3.region": variable("AWS_REGION", "eu-north-1"),
  "history.s3.endpoint": variable("AWS_ENDPOINT_URL_S3", "https://s3.example.com"),
  "history.s3.credentialsSecret": {
    value: "s3",
    with: [BUCKET],
    shown: (o) => o.container("envFrom.0.secretRef.name"),
  },
  "history.s3.caSecret": file("s3/ca.crt", BUCKET),
  "history.volume.size": field("1Ti", "PersistentVolumeClaim", "spec.resources.requests.storage"),
  "history.volume.storageClassName": field("fast", "PersistentVolumeClaim", "spec.storageClassName"),
  "history.volume.existingClaim": {
    value: "mine",
    shown: (o) => [o.pod("volumes.1.persistentVolumeClaim.claimName"), ...o.names("PersistentVolumeClaim")],
    as: ["mine"],
  },
  "backup.schedule": field("0 3 * * *", "CronJob", "spec.schedule"),
  "backup.timeZone": field("Europe/Berlin", "CronJob", "spec.timeZone", BACKUP),
  "backup.keep": jobArgument(30, "--keep=30", BACKUP),
  "backup.s3.bucket": jobArgument("b", "s3://b", BACKUP),
  "backup.s3.prefix": jobArgument("/a/", "s3://b/a", ...BACKUP_BUCKET),
  "backup.s3.region": variable("AWS_REGION", "eu-north-1", BACKUP_BUCKET),
  "backup.s3.endpoint": variable("AWS_ENDPOINT_URL_S3", "https://s3.example.com", BACKUP_BUCKET),
  "backup.s3.credentialsSecret": {
    value: "s3",
    with: BACKUP_BUCKET,
    shown: (o) => [o.container("envFrom.0.secretRef.name"), ...o.names("PersistentVolumeClaim")],
    as: ["s3", "concord-hub-history"],
  },
  "backup.s3.caSecret": file("s3/ca.crt", ...BACKUP_BUCKET),
  "backup.volume.size": field(
    "1Ti",
    "PersistentVolumeClaim/concord-hub-backups",
    "spec.resources.requests.storage",
    BACKUP,
  ),
  "backup.volume.storageClassName": field(
    "slow",
    "PersistentVolumeClaim/concord-hub-backups",
    "spec.storageClassName",
    BACKUP,
  ),
  "backup.volume.existingClaim": {
    value: "mine",
    with: [BACKUP],
    shown: (o) => [o.pod("volumes.3.persistentVolumeClaim.claimName"), ...o.names("PersistentVolumeClaim")],
    as: ["mine", "concord-hub-history"],
  },
  "backup.restore.from": restoreArgument("s3://b/newest", "s3://b/newest"),
  "backup.restore.currentHistory": restoreArgument("s3://old", "--current-history=s3://old", RESTORE),
  "backup.restore.allowLostErasures": restoreArgument(true, "--allow-lost-erasures", RESTORE),
  "backup.tokenSecret": field("mine", "CronJob", `${JOB}.spec.volumes.0.projected.sources.0.secret.name`, BACKUP),
  "backup.resources": field({ limits: { cpu: "1" } }, "CronJob", `${JOB}.spec.containers.0.resources`, BACKUP),
  "encryption.existingSecret": file("encryption/encryption.key"),
  "store.existingCluster": {
    value: "mine",
    shown: (o) => [o.at("ConcordUser/concord-hub", "spec.clusterRef.name"), ...o.names("ConcordCluster")],
    as: ["mine"],
  },
  "store.existingSecret": {
    value: "mine",
    shown: (o) => [filesOf(o)["store/token"]?.name, ...o.names("ConcordCluster"), ...o.names("ConcordUser")],
    as: ["mine"],
  },
  "store.prefix": {
    value: "chat/",
    shown: (o) => [o.container("args"), o.at("ConcordUser/concord-hub", "spec.permissions")],
    as: [containing("--prefix=chat/"), [{ prefix: "chat/data/", access: ["Read", "Write", "Delete"] }]],
  },
  ...Object.fromEntries([
    cluster("replicas", 5),
    cluster("deletionProtection", false),
    cluster("access.unknownCertificates", "Allow"),
    cluster("storage.size", "30Gi"),
    cluster("resources.requests.cpu", "1"),
    cluster("resources.requests.memory", "1Gi"),
    cluster("resources.limits.memory", "14Gi"),
    cluster("config.autoCompactionMode", "revision"),
    cluster("config.autoCompactionRetention", "1m"),
  ]),
  "kafka.brokers": flag(["a:9092", "[::1]:9092"], "--kafka=a:9092,[::1]:9092"),
  "kafka.topic": flag("t", "--kafka-topic=t", KAFKA),
  "kafka.tls.enabled": flag(false, "--kafka-tls=false", KAFKA),
  "kafka.tls.caSecret": file("kafka-ca/ca.crt", KAFKA),
  "kafka.tls.clientSecret": file("kafka-client/tls.key", KAFKA),
  "kafka.sasl.mechanism": flag("scram-sha-512", "--kafka-sasl=scram-sha-512", ...SASL),
  "kafka.sasl.user": flag("a: b", "--kafka-user=a: b", ...SASL),
  "kafka.sasl.passwordSecret": file("kafka-sasl/password", ...SASL),
  "users.admin.permissions": {
    ...field([{ key: "admin", access: ["Read"] }], "ConcordUser/concord-hub-admin", "spec.permissions"),
    as: [{ key: "hub/admin", access: ["Read"] }],
  },
  accounts: { value: { demo: { type: "sandbox" } }, shown: (o) => (JSON.parse(configText(o)) as Json)["accounts"] },
  endpoints: {
    value: { app: { url: "https://app.example.com", secret: ref("app", "secret") } },
    shown: (o) => filesOf(o)["secrets/app/secret"],
    as: { name: "app", key: "secret" },
  },
  allowAddresses: flag(["app.shop.svc", "10.0.0.0/8"], "--allow-addresses=app.shop.svc,10.0.0.0/8"),
  publicUrl: flag("https://example.com/hub", "--public-url=https://example.com/hub", ...INGRESS),
  "tls.enabled": flag(false, "--allow-plain-http"),
  "tls.existingSecret": file("tls/tls.key"),
  "service.type": field("LoadBalancer", "Service", "spec.type"),
  "service.annotations": field(ANNOTATIONS, "Service", "metadata.annotations"),
  "grpc.enabled": { ...field(true, "Service", "spec.ports.1.port"), as: 8481 },
  "ingress.create": flag(true, "--public-url=https://hub.example.com", "ingress.host=hub.example.com"),
  "ingress.className": field("nginx", "Ingress", "spec.ingressClassName", ...INGRESS),
  "ingress.host": field("chat.example.com", "Ingress", "spec.rules.0.host", ...INGRESS),
  "ingress.tlsSecret": field("mine", "Ingress", "spec.tls.0.secretName", ...INGRESS),
  "ingress.annotations": {
    ...field({ "nginx.ingress.kubernetes.io/proxy-body-size": "1m" }, "Ingress", "metadata.annotations", ...INGRESS),
    as: expect.objectContaining({
      "nginx.ingress.kubernetes.io/proxy-body-size": "1m",
      "nginx.ingress.kubernetes.io/backend-protocol": "HTTPS",
    }),
  },
  "ingress.paths": { ...field(["/v1"], "Ingress", "spec.rules.0.http.paths.0.path", ...INGRESS), as: "/v1" },
  "httpRoute.create": flag(true, "--public-url=https://hub.example.com", ...ROUTE.slice(1)),
  "httpRoute.host": field("chat.example.com", "HTTPRoute", "spec.hostnames.0", ...ROUTE),
  "httpRoute.parentRefs": {
    ...field([{ name: "edge" }], "HTTPRoute", "spec.parentRefs", ...ROUTE.slice(0, 3)),
    flags: ['--set-json=httpRoute.parentRefs=[{"name":"public"}]'],
  },
  "httpRoute.provider": { value: "gke", with: ROUTE, shown: (o) => o.names("HealthCheckPolicy"), as: ["concord-hub"] },
  "httpRoute.caConfigMap": field("mine", "BackendTLSPolicy", "spec.validation.caCertificateRefs.0.name", ...ROUTE),
  "networkPolicy.create": created("NetworkPolicy", true),
  "networkPolicy.from": {
    ...field([{ namespaceSelector: {} }], "NetworkPolicy", "spec.ingress.0.from", "networkPolicy.create=true"),
    as: [{ podSelector: { matchLabels: expect.any(Object) as unknown } }, { namespaceSelector: {} }],
  },
  "monitoring.serviceMonitor.create": created("ServiceMonitor", true),
  "monitoring.serviceMonitor.labels": {
    ...field(ANNOTATIONS, "ServiceMonitor", "metadata.labels", ...MONITOR),
    as: expect.objectContaining(ANNOTATIONS),
  },
  "monitoring.serviceMonitor.interval": field("5s", "ServiceMonitor", "spec.endpoints.0.interval", ...MONITOR),
  "monitoring.serviceMonitor.tlsConfig": field(
    { serverName: "a" },
    "ServiceMonitor",
    "spec.endpoints.0.tlsConfig",
    ...MONITOR,
  ),
  "monitoring.dashboard.create": {
    value: true,
    shown: (o) => JSON.parse(String(Object.values(o.at("ConfigMap/concord-hub-dashboard", "data") as Json))) as unknown,
    as: expect.objectContaining({ uid: "concord-hub" }),
  },
  "monitoring.dashboard.labels.grafana_dashboard": field(
    "yes",
    "ConfigMap/concord-hub-dashboard",
    "metadata.labels.grafana_dashboard",
    "monitoring.dashboard.create=true",
  ),
  podAnnotations: {
    ...field({ "prometheus.io/scrape": "false" }, "Deployment", "spec.template.metadata.annotations"),
    as: expect.objectContaining({ "prometheus.io/scrape": "false", "prometheus.io/port": "8482" }),
  },
  "podSecurityContext.fsGroup": { value: 7, shown: (o) => o.pod("securityContext.fsGroup") },
  "podSecurityContext.fsGroupChangePolicy": {
    value: "Always",
    shown: (o) => o.pod("securityContext.fsGroupChangePolicy"),
  },
  tolerations: { value: [TOLERATION], shown: (o) => o.pod("tolerations") },
});

describe("the default values", () => {
  it("match their schema", () => {
    const validate = new Ajv({ strict: false }).compile(hubValuesSchema());
    expect(validate(values), JSON.stringify(validate.errors)).toBe(true);
  });

  it("make the cluster compact as the embedded store does", () => {
    const { mode, retentionMs } = STORE_SETTINGS.autoCompaction;
    const config = { autoCompactionMode: mode, autoCompactionRetention: `${retentionMs / 1000}s` };
    expect(values).toMatchObject({ store: { spec: { config } } });
  });

  it("route every path of the API through the Ingress, except the metrics, the probes and the description", () => {
    const { paths } = values["ingress"] as { paths: string[] };
    const all = [...ROUTES.map(({ path }) => path), "/widget.js", "/v1/peers"];
    const hidden = all.filter((path) => !paths.some((prefix) => `${path}/`.startsWith(`${prefix}/`)));
    expect(hidden).toEqual([
      "/livez",
      "/health",
      "/writez",
      "/readyz",
      "/ready",
      "/metrics",
      "/openapi.json",
      "/v1/peers",
    ]);
  });
});

describe.skipIf(helm === undefined)("the chart", () => {
  /**
   * Runs a container's command with a `concord` that prints its arguments.
   *
   * @param files - exist in /etc/concord
   */
  function argumentsOf(container: unknown, podIp: string, ...files: string[]): string[] {
    const directory = temporaryFolder();
    const script = '#!/bin/sh\nprintf "%s\\n" "$@"; env | grep ^CONCORD_HUB_ || true';
    writeFileSync(join(directory, "concord"), script, { mode: 0o755 });
    mkdirSync(join(directory, "encryption"));
    for (const path of files) writeFileSync(join(directory, path), "content");
    const { command, args } = container as { command: string[]; args: string[] };
    const [program = "", ...rest] = [...command, ...args].map((each) => each.replaceAll("/etc/concord", directory));
    const env = { POD_IP: podIp, PATH: `${directory}:${process.env["PATH"]}` };
    const output = execFileSync(program, rest, { env, encoding: "utf8" });
    return output.replaceAll(directory, "/etc/concord").trimEnd().split("\n");
  }

  const unknownFlags = (command: string, passed: readonly string[]): string[] => {
    const { options } = allCommands().find(({ path }) => path === command)!.command;
    return passed.filter((each) => !options.some(({ long }) => long === each.split("=")[0]));
  };

  it("passes helm lint, and runs this version", () => {
    expect(execFileSync(helm!, ["lint", "--strict", chart.path, WITH_IMAGE], { stdio: "pipe" }).toString()).toContain(
      "0 chart(s) failed",
    );
    expect(objects().container("image")).toBe(`${IMAGE}:${VERSION}`);
  });

  it.each([
    ["10.0.0.7", "--listen=0.0.0.0:8480", "--advertise-url=https://10.0.0.7:8480"],
    ["fd00::7", "--listen=[::]:8480", "--advertise-url=https://[fd00::7]:8480"],
  ])("advertises the address %s", (podIp, listen, advertise) => {
    expect(argumentsOf(objects().pod("containers.0"), podIp).slice(0, 3)).toEqual(["hub", listen, advertise]);
  });

  it("passes only flags that exist, and files that it mounts", () => {
    const secrets = ["kafka.tls.caSecret=a", "kafka.tls.clientSecret=b", "kafka.topic=t"];
    const others = [...ROUTE, "backup.s3.bucket=backups", "grpc.enabled=true", "allowAddresses={a}"];
    const o = objects(BUCKET, ...SASL, ...INGRESS, ...secrets, ...others);
    const passed = argumentsOf(o.pod("containers.0"), "10.0.0.7").slice(1);
    expect(unknownFlags("hub", passed)).toEqual([]);
    const paths = passed.flatMap((each) => each.split("=/etc/concord/").slice(1));
    expect([...paths, "encryption/rotated.key"].toSorted()).toEqual(
      ["hub.json", ...Object.keys(filesOf(o))].toSorted(),
    );
  });

  it("prefers a rotated key without a change of values, so that every revision finds it", () => {
    const o = objects();
    expect(o.pod("volumes.0.projected.sources")).toContainEqual({
      secret: {
        name: "key-rotated",
        optional: true,
        items: [{ key: "encryption.key", path: "encryption/rotated.key" }],
      },
    });
    const passed = argumentsOf(o.pod("containers.0"), "10.0.0.7", "encryption/rotated.key");
    expect(passed.filter((each) => each.includes("/encryption/"))).toEqual([
      "--encryption-key-file=/etc/concord/encryption/rotated.key",
      "CONCORD_HUB_FALLBACK_KEY_FILE=/etc/concord/encryption/encryption.key",
    ]);
  });

  it("backs up to the volume of the hub, as a user of its own", () => {
    const o = objects(BACKUP);
    const [, , target, ...flags] = argumentsOf(o.at("CronJob", `${JOB}.spec.containers.0`), "", "ca.crt");
    expect(o.container("volumeMounts")).toContainEqual({ name: "scheduled-backups", mountPath: target });
    expect(unknownFlags("hub backup", flags)).toEqual([]);
    expect(flags).toContain("--cacert=/etc/concord/ca.crt");
    expect(o.at("CronJob", `${JOB}.spec.volumes.0.projected.sources.0.secret.name`)).toBe(
      "concord-hub-backup-job-concord",
    );
    expect(o.at("ConcordUser/concord-hub-backup-job", "spec.permissions")).toEqual([
      { key: "hub/admin", access: ["Write"] },
    ]);
  });

  it("tells the hubs where their backups are, and restores with the hubs' store, history and credentials", () => {
    const o = objects(
      ...BACKUP_BUCKET,
      "backup.s3.credentialsSecret=s3",
      RESTORE,
      "backup.restore.allowLostErasures=true",
    );
    expect(o.container("args")).toContain("--scheduled-backups=s3://b");
    const flags = argumentsOf(o.pod("initContainers.0"), "").filter((each) => each.startsWith("--"));
    expect(unknownFlags("hub restore", flags)).toEqual([]);
    const ofHub = argumentsOf(o.pod("containers.0"), "10.0.0.7");
    expect(flags.filter((each) => !ofHub.includes(each))).toEqual(["--if-empty", "--allow-lost-erasures"]);
    for (const name of ["env", "envFrom", "volumeMounts", "securityContext"])
      expect(o.pod(`initContainers.0.${name}`), name).toEqual(o.container(name));
  });

  it("gives GKE a route without timeouts, a health check and a backend policy, and lets any Gateway use TLS 1.2", () => {
    const onGke = (...settings: string[]): Objects =>
      new Objects(
        render("--api-versions=networking.gke.io/v1/HealthCheckPolicy", `--set=${[...ROUTE, ...settings].join()}`),
      );
    const o = onGke();
    expect([o.at("HTTPRoute", "spec.rules.0.timeouts"), o.names("BackendTLSPolicy")]).toEqual([undefined, []]);
    expect(o.at("Service", "spec.ports.0.appProtocol")).toBe("HTTPS");
    expect(o.at("HealthCheckPolicy", "spec.default.config")).toMatchObject({
      type: "HTTPS",
      httpsHealthCheck: { requestPath: o.container("readinessProbe.httpGet.path") },
    });
    expect(o.at("GCPBackendPolicy", "spec.default")).toEqual({ timeoutSec: 3600, logging: { enabled: false } });

    const other = onGke("httpRoute.provider=standard");
    expect(other.at("HTTPRoute", "spec.rules.0.timeouts")).toEqual({ request: "0s" });
    expect(other.container("args")).toContain("--tls-min-version=TLS1.2");
  });

  it("runs backups under the hubs' policies, and lets them reach the hubs without receiving their traffic", () => {
    const policies = {
      imagePullSecrets: [{ name: "registry" }],
      tolerations: [TOLERATION],
      nodeSelector: ANNOTATIONS,
      priorityClassName: "high",
    };
    const settings = {
      ...policies,
      podLabels: ANNOTATIONS,
      podAnnotations: ANNOTATIONS,
      networkPolicy: { create: true },
    };
    const o = new Objects(render(`--set=${BACKUP}`, `--set-json=${JSON.stringify(settings)}`));
    expect(o.at("CronJob", JOB)).toMatchObject({
      metadata: { labels: ANNOTATIONS, annotations: ANNOTATIONS },
      spec: {
        ...policies,
        securityContext: o.pod("securityContext"),
        containers: [{ resources: o.container("resources"), securityContext: o.container("securityContext") }],
      },
    });
    const labels = o.at("CronJob", `${JOB}.metadata.labels`);
    expect(labels).not.toMatchObject(o.at("Service", "spec.selector") as Json);
    expect(labels).toMatchObject(o.at("NetworkPolicy", "spec.ingress.0.from.1.podSelector.matchLabels") as Json);
  });

  it("writes a configuration that the hub reads with its secrets, and restarts the hubs when it changes", () => {
    const shop = { type: "whatsapp", phoneNumberId: "00123456789012345678", perSecond: 1_000_000 };
    const accounts = { shop: { ...shop, token: ref("a", "token"), headers: { "X-Key": ref("a", "key") } } };
    const endpoints = { app: { url: "https://example.com/?a=1&b=<2>", secret: ref("b", "token") } };
    const o = new Objects(render(`--set-json=${JSON.stringify({ accounts, endpoints })}`));
    const directory = temporaryFolder();
    for (const [path, source] of Object.entries(filesOf(o))) {
      mkdirSync(dirname(join(directory, path)), { recursive: true });
      writeFileSync(join(directory, path), `${source?.key} of ${source?.name}`);
    }
    writeFileSync(join(directory, "hub.json"), configText(o).replaceAll("/etc/concord", directory));
    expect(readConfigFile(join(directory, "hub.json"))).toEqual({
      accounts: { shop: { ...shop, perSecond: "1000000", token: "token of a", headers: { "X-Key": "key of a" } } },
      endpoints: { app: { ...endpoints.app, secret: "token of b" } },
    });
    expect(o.at("Deployment", "spec.template.metadata")).not.toEqual(
      objects().at("Deployment", "spec.template.metadata"),
    );
  });

  it("starts a new hub before it stops an old one, unless they would share a volume", () => {
    const rollingUpdate = { maxSurge: 1, maxUnavailable: 0 };
    expect(objects(BUCKET).at("Deployment", "spec.strategy")).toEqual({ type: "RollingUpdate", rollingUpdate });
    expect(objects().at("Deployment", "spec.strategy")).toEqual({ type: "Recreate" });
  });

  it("lets a full store compact early, unless the values forbid it", () => {
    const field = "config.autoCompactionWhenFull";
    const settings = ["store.spec.replicas=3", "store.spec.config=null", `store.spec.${field}=false`];
    expect(settings.map((each) => objects(each).at("ConcordCluster", `spec.${field}`))).toEqual([true, true, false]);
  });

  it("keeps the cluster and the volumes when Helm, Argo CD or Flux removes the release", () => {
    const annotations = {
      "helm.sh/resource-policy": "keep",
      "argocd.argoproj.io/sync-options": "Delete=false,Prune=false",
      "kustomize.toolkit.fluxcd.io/prune": "disabled",
    };
    const kept = render(`--set=${BACKUP}`).filter(({ metadata }) => metadata.annotations?.["helm.sh/resource-policy"]);
    expect(kept).toMatchObject(
      ["concord-hub-history", "concord-hub-backups", "concord-hub-store"].map((name) => ({
        metadata: { name, annotations },
      })),
    );
  });

  it("marks the hub's user, so that its store is not restored without the hub", () => {
    const marked = render().filter(({ metadata }) => metadata.annotations?.["concord.io/hub"] === "true");
    expect(marked).toMatchObject([{ kind: "ConcordUser", metadata: { name: "concord-hub" } }]);
  });

  it("can do without the user admin, and without fsGroup on OpenShift", () => {
    expect(objects("users.admin=null").names("ConcordUser")).toEqual(["concord-hub"]);
    expect(
      new Objects(render("--api-versions=security.openshift.io/v1")).pod("securityContext.fsGroup"),
    ).toBeUndefined();
  });

  const secretSettings = BUILT_IN.flatMap(({ settings }) =>
    Object.entries((settings as { properties: Record<string, object> }).properties).flatMap(([name, schema]) =>
      "writeOnly" in schema ? name : [],
    ),
  );

  it.each([...new Set(secretSettings), "headers.Authorization"])("rejects %s in plain text", (name) => {
    expect(() => objects("accounts.a.type=any", `accounts.a.${name}=plain`)).toThrow("Put it into a Secret");
  });

  it("omits an endpoint's empty list of conversations, which the hub would reject", () => {
    const endpoint = { url: "https://example.com", secret: ref("a", "b"), conversations: [] };
    const text = configText(new Objects(render(`--set-json=endpoints=${JSON.stringify({ a: endpoint })}`)));
    expect(text).toContain("https://example.com");
    expect(text).not.toContain("conversations");
  });

  it.each([
    ["image.tag=0.6.0-fb4a86f", "version 0.6.0, which rejects the flags of this chart.* helm rollback"],
    ["replicaCount=2", "Several hubs cannot share a history on a volume"],
    ["autoscaling.enabled=true", "Several hubs cannot share a history on a volume"],
    ["history.s3.credentialsSecret=s3", "no bucket"],
    [`${BUCKET},history.volume.existingClaim=a`, "cannot be both"],
    ["encryption.existingSecret=", "If the release exists or has data, it must keep its key.* concord-hub-encryption"],
    [`${BACKUP},${BUCKET}`, "cannot share a volume for their backups"],
    [`${BACKUP_BUCKET.join()},${BUCKET},backup.s3.prefix=backups`, "inside the history"],
    [`${BUCKET},backup.s3.bucket=c,backup.s3.region=r`, "Set only bucket and prefix"],
    [`${BACKUP},store.existingSecret=a`, "set backup.tokenSecret"],
    [`${BACKUP},encryption.existingSecret=`, "Save a copy outside of Kubernetes"],
    ["backup.schedule=nightly", "schedule"],
    ["tls.existingSecret=", "another certificate authority"],
    [`${SCALED.join()},autoscaling.minReplicas=9`, "Raise maxReplicas"],
    [`${SCALED.join()},resources=null`, "Set resources.requests.cpu"],
    ["store.existingCluster=a,store.existingSecret=b", "both name a cluster"],
    [
      "store.existingSecret=a,users.web.permissions[0].key=admin,users.web.permissions[0].access={Read}",
      "cannot create users",
    ],
    ["kafka.topic=t", "no brokers"],
    [`${KAFKA},kafka.sasl.user=u`, "kafka.sasl is incomplete"],
    [`${KAFKA},kafka.tls.enabled=false,kafka.tls.caSecret=a`, "Set kafka.tls.enabled"],
    ["ingress.create=true", "Set ingress.host"],
    [`fullnameOverride=${"a".repeat(35)}`, "more than 34 characters"],
    [
      "endpoints.a.url=http://app.shop.svc:3000/events,endpoints.a.secret.secretKeyRef.name=a,endpoints.a.secret.secretKeyRef.key=b",
      "allowAddresses",
    ],
    ["endpoints.a.url=https://example.com", "secret"],
    ["accounts.a.type=messenger,accounts.a.pageId=123456789012345678", "pageId"],
    ["accounts.a.type=telegram,accounts.a.token.secretKeyRef.name=a", "key"],
    ["users.admin.permissions[0].prefix=data/,users.admin.permissions[0].access={Read}", "prefix"],
    ["history.s3.bucket=s3://b", "bucket"],
    ["replicas=2", "replicas"],
  ])("rejects %s", (settings, message) => {
    // The first line of the error repeats the command.
    expect(() => objects(settings)).toThrow(new RegExp(`\\nError: .*${message}`, "s"));
  });
});
