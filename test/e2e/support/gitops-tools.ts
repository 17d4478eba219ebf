import { cpSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { dump, loadAll } from "js-yaml";
import { parseImage } from "../../../tools/kubernetes/image.ts";
import { ROOT } from "../../compat/released/checkout.ts";
import type { Condition } from "./cluster.ts";
import type { GitServer } from "./git-server.ts";
import { apply, get, type KubeObject, kubectl, list, pollFor } from "./kubectl.ts";
import { imageUnderTest, installOperator } from "./operator.ts";

/** A tool that installs the operator, and applies the folder `concord/clusters` of the repository `platform.git`. */
export interface Tool extends AsyncDisposable {
  /** Applies the newest commit, and returns once the tool reports that everything is healthy. */
  sync(): Promise<void>;
  /** Deletes the Application or Kustomization of the clusters, with the objects that it may delete. */
  deleteApplication(): Promise<void>;
}

export const NAMESPACE = "databases";
export const CLUSTERS_PATH = "platform.git/concord/clusters";
const KINDS = "concordusers,concordbackupschedules,concordclusters";
const SYNC_MS = 420_000;

/** Reads a shipped example with only its placeholders replaced, and publishes the charts that it refers to. */
async function example(git: GitServer, name: string): Promise<KubeObject[]> {
  const { repository, tag } = parseImage(imageUnderTest());
  cpSync(join(ROOT, "charts"), join(git.root, "concord.git/charts"), { recursive: true });
  await git.commit("concord.git", tag);
  const text = readFileSync(join(ROOT, "operator/examples", name), "utf8")
    .replaceAll("https://git.example.com", git.url)
    .replaceAll("registry.example.com/concord", repository)
    .replaceAll("your-tag", tag);
  return loadAll(text) as KubeObject[];
}

/** The status fields of Argo CD's and Flux's objects that these tests read. */
interface Status {
  readonly sync?: { readonly status: string };
  readonly health?: { readonly status: string };
  readonly lastHandledReconcileAt?: string;
  readonly conditions?: readonly Condition[];
}

/** Waits for an object, and names its last status if that takes too long. */
async function awaitStatus(object: KubeObject, holds: (status: Status, live: KubeObject) => boolean) {
  const { namespace = "", name } = object.metadata;
  const kind = `${object.kind}.${object.apiVersion.split("/")[0]}`;
  let live: KubeObject | undefined;
  await pollFor(
    `${kind} ${name} to be healthy`,
    SYNC_MS,
    async () => {
      live = await get(namespace, kind, name);
      return live?.status !== undefined && holds(live.status, live);
    },
    2000,
  ).catch((cause: unknown) => {
    throw new Error(`The status of ${kind} ${name} is ${JSON.stringify(live?.status)}`, { cause });
  });
}

export async function plainKubectl(git: GitServer): Promise<Tool> {
  const operator = await installOperator();
  return {
    async sync() {
      await kubectl("apply", "--server-side", "-k", join(git.root, CLUSTERS_PATH));
      await pollFor(
        "all objects to be healthy",
        SYNC_MS,
        async () => {
          const isHealthy = ({ type, status }: Condition) => type === "Healthy" && status === "True";
          const objects = await list(NAMESPACE, KINDS);
          return objects.every(
            ({ metadata, status = {} }) =>
              status["observedGeneration"] === metadata.generation &&
              (status["conditions"] as Condition[]).some(isHealthy),
          );
        },
        2000,
      );
    },
    async deleteApplication() {
      const objects = await list(NAMESPACE, KINDS);
      for (const { kind, metadata } of objects)
        if (metadata.annotations?.["argocd.argoproj.io/sync-options"] === undefined)
          await kubectl("-n", NAMESPACE, "delete", kind, metadata.name);
    },
    [Symbol.asyncDispose]: () => operator.uninstall(),
  };
}

export async function argoCd(git: GitServer): Promise<Tool> {
  const script = readFileSync(join(ROOT, "operator/gitops/argocd-health.lua"), "utf8");
  const kinds = ["Cluster", "Backup", "BackupSchedule", "Operation", "User", "Tenant"];
  const data = Object.fromEntries(
    kinds.map((kind) => [`resource.customizations.health.concord.io_Concord${kind}`, script]),
  );
  await kubectl("-n", "argocd", "patch", "configmap/argocd-cm", "--type=merge", `--patch=${JSON.stringify({ data })}`);
  // The finalizer makes the deletion of an Application delete its objects, as Argo CD's console does by default.
  const finalizers = ["resources-finalizer.argocd.argoproj.io"];
  const applications = (await example(git, "gitops-argocd.yaml")).map((each) => ({
    ...each,
    metadata: { ...each.metadata, finalizers },
  }));
  const remove = (name: string) => kubectl("-n", "argocd", "delete", "application", name, "--ignore-not-found");
  return {
    async sync() {
      await apply(...applications);
      await kubectl(
        "-n",
        "argocd",
        "annotate",
        "--overwrite",
        "--all",
        "application",
        "argocd.argoproj.io/refresh=hard",
      );
      for (const application of applications) {
        await awaitStatus(application, ({ sync, health }, { metadata }) => {
          const isRefreshed = metadata.annotations?.["argocd.argoproj.io/refresh"] === undefined;
          return isRefreshed && sync?.status === "Synced" && health?.status === "Healthy";
        });
      }
    },
    async deleteApplication() {
      await remove("concord-clusters");
    },
    async [Symbol.asyncDispose]() {
      for (const name of ["concord-clusters", "concord-operator"]) await remove(name);
    },
  };
}

export async function flux(git: GitServer): Promise<Tool> {
  const objects = await example(git, "gitops-flux.yaml");
  const kustomizations = objects.filter(({ kind }) => kind === "Kustomization");
  const folder = join(git.root, "platform.git/concord/operator");
  mkdirSync(folder, { recursive: true });
  const release = objects.filter((each) => !kustomizations.includes(each));
  writeFileSync(join(folder, "operator.yaml"), release.map((each) => dump(each)).join("---\n"));
  await git.commit("platform.git");
  // `flux bootstrap` creates this source.
  const source = {
    apiVersion: "source.toolkit.fluxcd.io/v1",
    kind: "GitRepository",
    metadata: { name: "flux-system", namespace: "flux-system" },
    spec: { interval: "1h", url: `${git.url}/platform.git`, ref: { branch: "main" } },
  } as unknown as KubeObject;
  const remove = (what: string) => kubectl("-n", "flux-system", "delete", what, "--ignore-not-found");
  return {
    async sync() {
      for (const object of [source, ...kustomizations]) {
        const now = new Date().toISOString();
        await apply({
          ...object,
          metadata: { ...object.metadata, annotations: { "reconcile.fluxcd.io/requestedAt": now } },
        });
        await awaitStatus(object, ({ lastHandledReconcileAt, conditions = [] }) => {
          return (
            lastHandledReconcileAt === now &&
            conditions.some(({ type, status }) => type === "Ready" && status === "True")
          );
        });
      }
    },
    async deleteApplication() {
      // The example prunes nothing, so this is the worse case of a user who has changed that.
      const patch = '--patch={"spec":{"deletionPolicy":"WaitForTermination","prune":true}}';
      await kubectl("-n", "flux-system", "patch", "kustomization/concord-clusters", "--type=merge", patch);
      await remove("kustomization/concord-clusters");
    },
    async [Symbol.asyncDispose]() {
      for (const name of [
        "kustomization/concord-clusters",
        "kustomization/concord-operator",
        "gitrepository/flux-system",
      ])
        await remove(name);
    },
  };
}
