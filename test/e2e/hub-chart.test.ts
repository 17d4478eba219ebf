import { randomBytes } from "node:crypto";
import { expect } from "vitest";
import type { PodObject } from "./support/cluster.ts";
import type { HubLoadResult } from "./support/hub-load-generator.ts";
import { apply, kubectl, list, pollFor, run } from "./support/kubectl.ts";
import { Load } from "./support/load.ts";
import { installChart } from "./support/operator.ts";
import { scenario, Stage } from "./support/scenario.ts";

const NAMESPACE = "concord-e2e-hub";
const [endpoint = "", accessKey = "", secretKey = "", bucket = ""] = (process.env["CONCORD_E2E_S3"] ?? "").split(" ");
const stage = new Stage(NAMESPACE);

const here = (...args: string[]): Promise<string> => kubectl("-n", NAMESPACE, ...args);
const install = (values: object): Promise<string> => installChart("concord-hub", NAMESPACE, stage.image, values);
const uninstall = (): Promise<string> =>
  run("helm", ["uninstall", "concord-hub", "-n", NAMESPACE, "--wait", "--ignore-not-found"]);
const hubs = () => list<PodObject>(NAMESPACE, "pods", "app.kubernetes.io/name=concord-hub");
const object = (kind: string, name: string, fields: object) => ({
  apiVersion: "v1",
  kind,
  metadata: { name, namespace: NAMESPACE },
  ...fields,
});

/** Runs `concord hub <command>` in a hub's pod, as the user admin. */
async function hub(name: string, ...command: string[]): Promise<string> {
  const token = await here("get", `secret/${name}-admin-concord`, "-o", "go-template={{.data.token | base64decode}}");
  const ca = await here("get", `configmap/${name}-ca`, "-o", String.raw`jsonpath={.data.ca\.crt}`);
  const script = `echo "$0" >/tmp/ca.crt; cat >/tmp/token
    concord hub "$@" --cacert=/tmp/ca.crt --url=https://${name}:8480 --token-file=/tmp/token`;
  const exec = ["-n", NAMESPACE, "exec", "-i", `deployment/${name}`, "--", "sh", "-c", script, ca, ...command];
  return run("kubectl", exec, { input: token });
}

const conversation = (name: string): Promise<string> =>
  hub(name, "sql", "sandbox:ann", "select status, text from messages order by position");

scenario("hubs scale from 2 to 4 to 2, and are upgraded under load", { needs: "s3" }, async () => {
  const secret = `whsec_${randomBytes(32).toString("base64")}`;
  await apply(
    object("Secret", "s3", { stringData: { AWS_ACCESS_KEY_ID: accessKey, AWS_SECRET_ACCESS_KEY: secretKey } }),
    object("Secret", "sms", { stringData: { secret } }),
    object("Service", "sms", {
      spec: { selector: { "app.kubernetes.io/name": "concord-e2e" }, ports: [{ port: 8080 }] },
    }),
  );
  const sms = { type: "webhook", url: "http://sms:8080", secret: { secretKeyRef: { name: "sms", key: "secret" } } };
  const permissions = [
    { key: "account/sms", access: ["Write"] },
    { prefix: "person/sms:", access: ["Read"] },
  ];
  const values = {
    replicaCount: 2,
    history: { s3: { bucket, prefix: `hub-${Date.now()}`, endpoint, credentialsSecret: "s3" } },
    accounts: { sms },
    allowAddresses: ["sms"],
    users: { app: { permissions } },
    // The API server validates these too, although the test sends nothing through them.
    ingress: { create: true, host: "hub.example.com" },
    networkPolicy: { create: true },
    grpc: { enabled: true },
  };
  await install(values);
  expect(await hub("concord-hub", "send", "sandbox", "ann", "Hello", "--wait")).toMatch(/sent|read/);
  expect(await conversation("concord-hub")).toContain("Hello");

  const sources = [
    { secret: { name: "concord-hub-app-concord", items: [{ key: "token", path: "token" }] } },
    { configMap: { name: "concord-hub-ca" } },
  ];
  const load = await Load.run<HubLoadResult>(NAMESPACE, stage.image, {
    file: "hub-load-generator.ts",
    args: [`https://concord-hub.${NAMESPACE}.svc:8480`],
    volume: { projected: { sources } },
  });
  const change = async (changed: { replicaCount: number; accounts?: object }): Promise<string[]> => {
    await install({ ...values, ...changed });
    await here("rollout", "status", "deployment/concord-hub", "--timeout=100s");
    const pods = await pollFor(`${changed.replicaCount} hubs that share the partitions`, 60_000, async () => {
      const all = await hubs();
      if (all.length !== changed.replicaCount) return false;
      const owned = await Promise.all(all.map(ownedPartitions));
      return owned.every((count) => count > 0) && owned.reduce((sum, count) => sum + count) === 16 && all;
    });
    await load.writes(64);
    expect(pods.map(({ status }) => status.containerStatuses?.[0]?.restartCount)).toEqual(pods.map(() => 0));
    return pods.map(({ metadata }) => metadata.name);
  };
  await change({ replicaCount: 4 });
  const before = await change({ replicaCount: 2 });
  const after = await change({ replicaCount: 2, accounts: { sms, demo: { type: "sandbox" } } });
  expect(after.filter((pod) => before.includes(pod))).toEqual([]);

  const result = await load.stop();
  console.log(result);
  const { acknowledged, errors, longestGapMs } = result;
  expect(result).toMatchObject({ delivered: acknowledged, lost: 0, duplicates: 0, reordered: 0 });
  const failed = Object.values(errors).reduce((sum, count) => sum + count, 0);
  return { lostWrites: result.lost, writes: acknowledged, failed, longestGapMs };
});

async function ownedPartitions({ metadata }: PodObject): Promise<number> {
  const metrics = await kubectl(
    "get",
    "--raw",
    `/api/v1/namespaces/${NAMESPACE}/pods/https:${metadata.name}:8480/proxy/metrics`,
  );
  return Number(/^concord_hub_owned_partitions (\d+)$/m.exec(metrics)?.[1]);
}

scenario("a default hub's history and key survive an uninstall", { level: "full" }, async () => {
  await uninstall();
  // The scenario above has left a cluster that belongs to its bucket.
  const values = { fullnameOverride: "single" };
  await install(values);
  await hub("single", "say", "ann", "Where is my parcel?");
  await uninstall();
  await install(values);
  expect(await conversation("single")).toContain("Where is my parcel?");

  await here("delete", "secret/single-encryption");
  await expect(install(values)).rejects.toThrow("a new key could not decrypt the history");
  return {};
});
