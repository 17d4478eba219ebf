import { randomBytes } from "node:crypto";
import { appendFileSync, cpSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { loadAll } from "js-yaml";
import { expect } from "vitest";
import { ROOT } from "../compat/released/checkout.ts";
import { TestCluster } from "./support/cluster.ts";
import { CommandPod } from "./support/command-pod.ts";
import { type GitServer, serveGit } from "./support/git-server.ts";
import { argoCd, CLUSTERS_PATH, flux, NAMESPACE, plainKubectl, type Tool } from "./support/gitops-tools.ts";
import { apply, get, type KubeObject, kubectl, pollFor, run } from "./support/kubectl.ts";
import { imageUnderTest, installOperator } from "./support/operator.ts";
import { type Figures, scenario } from "./support/scenario.ts";

const [endpoint = "", accessKey = "", secretKey = "", bucket = ""] = (process.env["CONCORD_E2E_S3"] ?? "").split(" ");
const CLIENTS = "concord-e2e-gitops";
const cluster = new TestCluster(NAMESPACE, "demo");

function rewrite(git: GitServer, file: string, change: (text: string) => string): void {
  const path = join(git.root, CLUSTERS_PATH, file);
  writeFileSync(path, change(readFileSync(path, "utf8")));
}

/** Commits the shipped folder, with the test's bucket and its credentials. */
async function commitExample(git: GitServer): Promise<void> {
  const folder = join(git.root, CLUSTERS_PATH);
  cpSync(join(ROOT, "operator/gitops/clusters"), folder, { recursive: true });
  const place = `$1bucket: ${bucket}\n$1prefix: e2e-${randomBytes(4).toString("hex")}\n$1endpoint: ${endpoint}\n`;
  rewrite(git, "demo.yaml", (text) => text.replaceAll(/( +)bucket: my-backups\n +region: .*\n/g, place));
  const stringData = { AWS_ACCESS_KEY_ID: accessKey, AWS_SECRET_ACCESS_KEY: secretKey };
  const secret = { apiVersion: "v1", kind: "Secret", metadata: { name: "backup-credentials" }, stringData };
  appendFileSync(join(folder, "demo.yaml"), `---\n${JSON.stringify(secret)}\n`);
  await git.commit("platform.git");
}

/** Starts an application in another namespace, with a copy of the user's present token and CA. */
async function startClient(): Promise<CommandPod> {
  const { data } = (await get<KubeObject & { data: object }>(NAMESPACE, "secret", "web-concord")) ?? {};
  await apply({ apiVersion: "v1", kind: "Secret", metadata: { name: "copy", namespace: CLIENTS }, data });
  const env = {
    CONCORD_ENDPOINTS: `https://demo.${NAMESPACE}.svc:2379`,
    CONCORD_CACERT: "/tls/ca.crt",
    CONCORD_TOKEN_FILE: "/tls/token",
  };
  const volume = { secret: { secretName: "copy" } };
  return CommandPod.start(CLIENTS, "demo", imageUnderTest(), { env, volume, readableKey: "orders/0" });
}

/** Writes one key after another until `loss` makes a write fail, and returns the acknowledged keys. */
async function writeUntil(client: CommandPod, loss: () => Promise<unknown>): Promise<string[]> {
  const writes = client.shell('i=0; while concord put "orders/$i" x >/dev/null; do echo "orders/$i"; i=$((i+1)); done');
  await pollFor("some writes", 60_000, async () => (await keysOf(client)).length >= 20);
  await loss();
  return (await writes).trim().split("\n");
}

const keysOf = async (client: CommandPod): Promise<string[]> =>
  (await client.run("get", "orders/", "--prefix", "--keys-only")).split("\n").filter((key) => key !== "");

async function timed(work: () => Promise<unknown>): Promise<number> {
  const startedMs = Date.now();
  await work();
  return Date.now() - startedMs;
}

const deleteNamespaces = (...names: string[]) => kubectl("delete", "namespace", ...names, "--ignore-not-found");

async function deletedApplication(tool: Tool, git: GitServer, client: CommandPod): Promise<Figures> {
  const objects = () => kubectl("-n", NAMESPACE, "get", "concord,cuser,cschedule,secret", "-o", "name");
  const [before, { clusterID }] = [await objects(), await cluster.status()];
  await tool.deleteApplication();
  expect(await objects()).toBe(before);
  await client.run("put", "orders/protected", "x");

  // Only the namespace keeps its protection.
  const annotations =
    /commonAnnotations:\n([^]*)/.exec(readFileSync(join(git.root, CLUSTERS_PATH, "kustomization.yaml"), "utf8"))?.[1] ??
    "";
  rewrite(git, "kustomization.yaml", (text) => text.replace(/commonAnnotations:[^]*/, ""));
  rewrite(git, "namespace.yaml", (text) => `${text}  annotations:\n${annotations.replaceAll(/^ {2}/gm, "    ")}`);
  rewrite(git, "demo.yaml", (text) => text.replace("deletionProtection: true", "deletionProtection: false"));
  await git.commit("platform.git");
  await tool.sync();
  const written = await writeUntil(client, () => tool.deleteApplication());
  expect(await get(NAMESPACE, "concordcluster", "demo")).toBeUndefined();
  const tookMs = await timed(() => tool.sync());
  expect(await cluster.status()).toMatchObject({ clusterID, recovery: { source: "Volumes" } });
  expect(await pollFor("the old credentials to work", 30_000, () => keysOf(client))).toEqual(
    expect.arrayContaining(written),
  );
  return { writes: written.length, lostWrites: 0, tookMs };
}

async function deletedNamespace(tool: Tool, _: GitServer, client: CommandPod): Promise<Figures> {
  const { clusterID } = await cluster.status();
  const { uid } = (await cluster.object()).metadata;
  const written = await writeUntil(client, () => kubectl("delete", "namespace", NAMESPACE, "--wait=false"));
  await client.stop();
  await pollFor("the namespace to be deleted", 180_000, async () => {
    const objects = await Promise.all([get("", "namespace", NAMESPACE), get(NAMESPACE, "concordcluster", "demo")]);
    return objects[0]?.metadata.deletionTimestamp === undefined && objects[1]?.metadata.uid !== uid;
  });
  const tookMs = await timed(() => tool.sync());
  expect(await cluster.status()).toMatchObject({ recovery: { source: "Backup", clusterID } });
  const keys = await keysOf(await startClient());
  // A continuous backup is up to five seconds behind, and the client writes at most ten keys per second.
  expect(keys).toEqual(expect.arrayContaining(written.slice(0, Math.max(10, written.length - 50))));
  return { writes: written.length, lostWrites: written.filter((key) => !keys.includes(key)).length, tookMs };
}

const TOOLS = [
  ["kubectl", plainKubectl, "s3"],
  ["Argo CD", argoCd, "argoCd"],
  ["Flux", flux, "flux"],
] as const;
const LOSSES = [
  ["a deleted Application, with its credentials", deletedApplication],
  ["a deleted namespace", deletedNamespace],
] as const;

for (const [name, install, needs] of TOOLS) {
  for (const [loss, play] of LOSSES) {
    scenario(`with ${name}, the example recovers from ${loss}`, { needs }, async () => {
      await deleteNamespaces(NAMESPACE, CLIENTS);
      await using git = await serveGit(process.env["CONCORD_E2E_GIT_HOST"] ?? "127.0.0.1");
      await commitExample(git);
      await using tool = await install(git);
      try {
        await kubectl("create", "namespace", CLIENTS);
        const firstSyncMs = await timed(() => tool.sync());
        expect(await cluster.status()).toMatchObject({ recovery: { source: "Empty" } });
        const figures = await play(tool, git, await startClient());
        return { ...figures, reported: "The first sync is healthy", reportedAfterMs: firstSyncMs };
      } finally {
        await kubectl("delete", "namespace", NAMESPACE, CLIENTS, "--wait=false");
      }
    });
  }
}

/** Drops what the API server never returns: nulls, and the write-only field of Secrets. */
const asStored = (object: object): object =>
  JSON.parse(JSON.stringify(object), (key, value: unknown) =>
    value === null || key === "stringData" ? undefined : value,
  ) as object;

scenario("every object of the charts and examples reads back as it was applied", {}, async () => {
  const operator = await installOperator();
  const render = (chart: string, ...values: string[]) =>
    run("helm", ["template", chart, join(ROOT, "charts", chart), ...values.map((each) => `--set=${each}`)]);
  const examples = readdirSync(join(ROOT, "operator/examples")).filter((file) => !file.startsWith("gitops-"));
  const texts = [
    await render(
      "concord-operator",
      "replicaCount=2",
      "podDisruptionBudget.create=true",
      "monitoring.dashboard.create=true",
    ),
    await render(
      "concord-hub",
      "encryption.existingSecret=k",
      "tls.existingSecret=t",
      "ingress.create=true",
      "ingress.host=a.example.com",
    ),
    await kubectl("kustomize", join(ROOT, "operator/gitops/clusters")),
    readFileSync(join(ROOT, "charts/concord-operator.yaml"), "utf8"),
    ...examples.map((file) => readFileSync(join(ROOT, "operator/examples", file), "utf8")),
  ];
  const objects = texts.flatMap((text) => loadAll(text) as (KubeObject | null)[]).filter((each) => each !== null);
  // A dry run creates no namespace.
  const items = objects.map((each) => ({ ...each, metadata: { ...each.metadata, namespace: undefined } }));
  const input = JSON.stringify({ apiVersion: "v1", kind: "List", items });
  const flags = [
    "--server-side",
    "--force-conflicts",
    "--dry-run=server",
    "--namespace=default",
    "-o",
    "json",
    "-f",
    "-",
  ];
  const stored = JSON.parse(await run("kubectl", ["apply", ...flags], { input })) as { items: object[] };
  await operator.uninstall();
  expect(stored.items).toHaveLength(items.length);
  for (const [at, item] of items.entries())
    expect.soft(stored.items[at], `${item.kind} ${item.metadata.name}`).toMatchObject(asStored(item));
  return undefined;
});
