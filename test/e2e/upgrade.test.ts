import { randomBytes } from "node:crypto";
import { join } from "node:path";
import { expect } from "vitest";
import { createCa, issueCertificate } from "../../common/certificates/pki.ts";
import { parseImage } from "../../tools/kubernetes/image.ts";
import { imageFlags } from "../../tools/kubernetes/plan.ts";
import { ROOT } from "../compat/released/checkout.ts";
import { Release } from "../compat/released/release.ts";
import { temporaryFolder } from "../support/folder.ts";
import { argoCd } from "./support/argo-cd.ts";
import { TestCluster } from "./support/cluster.ts";
import { CommandPod } from "./support/command-pod.ts";
import { flux } from "./support/flux.ts";
import { type GitServer, serveGit } from "./support/git-server.ts";
import { type ChartRelease, currentOperator, type GitOpsTool } from "./support/gitops.ts";
import { LOAD_VALUES, prepareHubLoad, startHubLoad } from "./support/hub.ts";
import { apply, kubectl, pollFor, run } from "./support/kubectl.ts";
import { TAKE_OVER } from "./support/operator.ts";
import { createNamespace, scenario, underLoad } from "./support/scenario.ts";

const PREVIOUS = Release.last();

type Installer = Pick<GitOpsTool, "release"> & AsyncDisposable;

/** Installs a chart with Helm's own commands. A return to the first image is a rollback. */
function plainHelm(_: GitServer, first: ChartRelease): Promise<Installer> {
  const installed = new Map<string, string>();
  const helm = (command: string, chart: string, namespace: string, args: readonly string[], input = "") =>
    run("helm", [command, chart, ...args, `--namespace=${namespace}`, "--wait", "--timeout=180s"], {
      input,
      timeoutMs: 200_000,
    });
  return Promise.resolve({
    async release({ chart, namespace, charts, image, values = {} }) {
      const args = [join(charts, chart), ...imageFlags(parseImage(image))];
      if (!installed.has(chart))
        await helm(
          "install",
          chart,
          namespace,
          [...args, "--values=-", "--create-namespace", ...TAKE_OVER],
          JSON.stringify(values),
        );
      else if (image === first.image) await helm("rollback", chart, namespace, ["1"]);
      else await helm("upgrade", chart, namespace, [...args, "--reset-then-reuse-values"]);
      installed.set(chart, namespace);
    },
    async [Symbol.asyncDispose]() {
      for (const [chart, namespace] of installed) await helm("uninstall", chart, namespace, []);
    },
  });
}

/** Creates the key and the certificate that the hub's chart cannot generate under Argo CD, and returns their values. */
async function provideSecrets(namespace: string): Promise<object> {
  const ca = await createCa({ commonName: "company", days: 365 });
  const dnsNames = [`concord-hub.${namespace}.svc`];
  const server = await issueCertificate(ca, { commonName: "hub", dnsNames, usages: ["serverAuth"], days: 90 });
  const object = (kind: string, name: string) => ({ apiVersion: "v1", kind, metadata: { name, namespace } });
  await apply(
    { ...object("Secret", "hub-key"), stringData: { "encryption.key": randomBytes(32).toString("base64") } },
    { ...object("Secret", "hub-tls"), stringData: { "tls.crt": server.certificate, "tls.key": server.privateKey } },
    { ...object("ConfigMap", "concord-hub-ca"), data: { "ca.crt": ca.certificate } },
  );
  return { encryption: { existingSecret: "hub-key" }, tls: { existingSecret: "hub-tls" } };
}

const imageOf = ({ chart, namespace }: ChartRelease): Promise<string> =>
  kubectl("-n", namespace, "get", `deployment/${chart}`, "-o", "jsonpath={..containers[0].image}");

/** Returns a folder with the charts of the previous release, from this repository's history. */
async function previousCharts(): Promise<string> {
  const { commit } = PREVIOUS.json("release.json") as { readonly commit: string };
  const folder = temporaryFolder();
  await run("git", ["-C", ROOT, "archive", `--output=${folder}/charts.tar`, commit, "charts"]);
  await run("tar", ["-xf", `${folder}/charts.tar`, "-C", folder]);
  return join(folder, "charts");
}

const TOOLS = [
  ["Helm", plainHelm, ["previous"]],
  ["Argo CD", argoCd, ["previous", "argoCd"]],
  ["Flux", flux, ["previous", "flux"]],
] as const;

for (const [at, [name, install, needs]] of TOOLS.entries()) {
  const namespace = `concord-e2e-upgrade-${at}`;
  scenario(
    `with ${name}, both charts are upgraded from the previous release and rolled back under load`,
    { level: "full", needs },
    async () => {
      const previous = { charts: await previousCharts(), image: process.env["CONCORD_E2E_PREVIOUS"]! };
      const operator = currentOperator();
      await using git = await serveGit();
      await using tool: Installer = await install(git, { ...operator, ...previous });
      await using _ = await createNamespace(namespace);
      await tool.release({ ...operator, ...previous });
      await prepareHubLoad(namespace);
      const values = { ...LOAD_VALUES, ...(install === argoCd && (await provideSecrets(namespace))) };
      const hub = { ...operator, chart: "concord-hub", namespace, values } as const;
      await tool.release({ ...hub, ...previous });
      const store = new TestCluster(namespace, "concord-hub-store");
      await store.waitReady();

      const messages = await startHubLoad(namespace, operator.image);
      const steps = [operator, hub, { ...hub, ...previous }, { ...operator, ...previous }];
      const figures = await underLoad(
        store,
        async (writes) => {
          for (const [step, release] of steps.entries()) {
            await tool.release(release);
            await kubectl("-n", release.namespace, "rollout", "status", `deployment/${release.chart}`);
            expect(await imageOf(release)).toBe(release.image);
            // An operation proves that the new operator is working.
            if (release.chart === "concord-operator") await store.order(`step-${step}`, { checkConsistency: {} });
            await store.waitReady();
            // A new operator may ask for a choice in the spec, which the hub's new chart then makes.
            if (step > 0) await store.conditionBecomes("Healthy", "True", "AsSpecified");
            await Promise.all([writes.writes(50), messages.writes(64)]);
          }
        },
        { workers: 2, pauseMs: 100 },
      );
      const result = await messages.stop();
      console.log(result);
      expect(result).toMatchObject({ delivered: result.acknowledged, lost: 0, duplicates: 0, reordered: 0 });
      expect(figures).toMatchObject({ restarts: 0, failed: 0 });
      return figures;
    },
  );
}

scenario(
  "members are upgraded and rolled back under load, and keep rejecting unknown certificates",
  { level: "full", needs: "previous" },
  async () => {
    const operator = currentOperator();
    const previous = { ...operator, charts: await previousCharts(), image: process.env["CONCORD_E2E_PREVIOUS"]! };
    await using git = await serveGit();
    await using helm = await plainHelm(git, previous);
    const cluster = new TestCluster("concord-e2e-upgrade-members", "demo");
    await using _ = await createNamespace(cluster.namespace);
    await helm.release(previous);
    await cluster.create();
    await cluster.waitReady();
    const runMembersOf = async ({ image }: ChartRelease): Promise<void> => {
      await cluster.patch({ image: { tag: parseImage(image).tag } });
      await cluster.waitReady(420_000);
      expect((await cluster.status()).access).toEqual({ mode: "On", unknownCertificates: "Reject" });
    };
    const figures = await underLoad(
      cluster,
      async () => {
        await helm.release(operator);
        await cluster.patch({ access: { unknownCertificates: "Reject" } });
        await runMembersOf(operator);
        await runMembersOf(previous);
        await helm.release(previous);
        await cluster.order("rolled-back", { checkConsistency: {} });
        await cluster.conditionBecomes("Healthy", "True", "AsSpecified");
      },
      { workers: 2, pauseMs: 100 },
    );
    expect(figures).toMatchObject({ restarts: 3, failed: 0 });
    return figures;
  },
);

scenario(
  "a cluster that the previous release restored under a new name keeps accepting its client Secret",
  { level: "full", needs: "previous" },
  async () => {
    const operator = currentOperator();
    const previous = { ...operator, charts: await previousCharts(), image: process.env["CONCORD_E2E_PREVIOUS"]! };
    await using git = await serveGit();
    await using helm = await plainHelm(git, previous);
    const namespace = "concord-e2e-upgrade-renamed";
    const [source, copy] = [new TestCluster(namespace, "demo"), new TestCluster(namespace, "copy")];
    await using _ = await createNamespace(namespace);
    await helm.release(previous);
    await source.create({ replicas: 1 });
    await source.waitReady();
    await (await CommandPod.start(namespace, source.name, previous.image)).run("put", "greeting", "hello");
    const metadata = { name: "saved", namespace };
    const claim = { accessModes: ["ReadWriteOnce"], resources: { requests: { storage: "1Gi" } } };
    const backup = { clusterRef: { name: source.name }, destination: { volume: { claimName: metadata.name } } };
    await apply(
      { apiVersion: "v1", kind: "PersistentVolumeClaim", metadata, spec: claim },
      { apiVersion: "concord.io/v1alpha1", kind: "ConcordBackup", metadata, spec: backup },
    );
    await copy.create({ replicas: 1, bootstrap: { restore: { backupRef: { name: metadata.name } } } });
    await copy.waitReady();
    const client = await CommandPod.start(namespace, copy.name, previous.image);
    const greeting = async () => (await pollFor("the copy", 30_000, () => client.run("get", "greeting"))).trim();
    expect(await greeting()).toBe("hello");

    await helm.release(operator);
    for (const spec of [
      { access: { unknownCertificates: "Reject" } },
      { image: { tag: parseImage(operator.image).tag } },
    ]) {
      await copy.patch(spec);
      await copy.waitReady();
      expect((await copy.status()).access).toEqual({ mode: "On", unknownCertificates: "Reject" });
      expect(await greeting()).toBe("hello");
    }
    return undefined;
  },
);
