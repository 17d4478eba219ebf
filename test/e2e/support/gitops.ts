import { randomBytes } from "node:crypto";
import { appendFileSync, cpSync, mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { dump, loadAll } from "js-yaml";
import { parseImage } from "../../../tools/kubernetes/image.ts";
import { ROOT } from "../../compat/released/checkout.ts";
import type { Condition } from "./cluster.ts";
import type { GitServer } from "./git-server.ts";
import { get, type KubeObject, kubectl, list, pollFor } from "./kubectl.ts";
import { imageUnderTest, installOperator, OPERATOR_NAMESPACE } from "./operator.ts";

/** A tool that installs the operator, and applies the folder `concord/clusters` of the repository `platform.git`. */
export interface Tool extends AsyncDisposable {
  /** Applies the newest commit, and returns once the tool reports that everything is healthy. */
  sync(): Promise<void>;
  /** Deletes the Application or Kustomization of the clusters, with the objects that it may delete. */
  deleteApplication(): Promise<void>;
}

export interface GitOpsTool extends Tool {
  /** Commits a release of a chart, and returns once the tool reports that it is healthy. */
  release(release: ChartRelease): Promise<void>;
  /** Applies the newest commit, and returns once the tool reports that the clusters' folder has failed. */
  syncUntilFailed(): Promise<void>;
}

export interface ChartRelease {
  readonly chart: "concord-operator" | "concord-hub";
  readonly namespace: string;
  /** The folder with both charts. */
  readonly charts: string;
  readonly image: string;
  readonly values?: object;
}

export const NAMESPACE = "databases";
export const CLUSTERS_PATH = "platform.git/concord/clusters";
const KINDS = "concordusers,concordbackupschedules,concordclusters";
const SYNC_MS = 420_000;

export const currentOperator = (): ChartRelease => ({
  chart: "concord-operator",
  namespace: OPERATOR_NAMESPACE,
  charts: join(ROOT, "charts"),
  image: imageUnderTest(),
});

export function rewrite(git: GitServer, file: string, change: (text: string) => string): void {
  const path = join(git.root, CLUSTERS_PATH, file);
  writeFileSync(path, change(readFileSync(path, "utf8")));
}

export function append(git: GitServer, ...objects: object[]): void {
  appendFileSync(join(git.root, CLUSTERS_PATH, "demo.yaml"), objects.map((each) => `---\n${dump(each)}`).join(""));
}

/** Commits the shipped folder, with the test's bucket and its credentials. */
export async function commitClusters(git: GitServer): Promise<void> {
  const [endpoint, accessKey, secretKey, bucket] = (process.env["CONCORD_E2E_S3"] ?? "").split(" ");
  cpSync(join(ROOT, "operator/gitops/clusters"), join(git.root, CLUSTERS_PATH), { recursive: true });
  const place = `$1bucket: ${bucket}\n$1prefix: e2e-${randomBytes(4).toString("hex")}\n$1endpoint: ${endpoint}\n`;
  rewrite(git, "demo.yaml", (text) => text.replaceAll(/( +)bucket: my-backups\n +region: .*\n/g, place));
  const stringData = { AWS_ACCESS_KEY_ID: accessKey, AWS_SECRET_ACCESS_KEY: secretKey };
  append(git, { apiVersion: "v1", kind: "Secret", metadata: { name: "backup-credentials" }, stringData });
  await git.commit("platform.git");
}

/** Publishes the charts of a release under its image's tag, and returns that commit. */
export function publishCharts(git: GitServer, { charts, image }: ChartRelease): Promise<string> {
  const folder = join(git.root, "concord.git/charts");
  rmSync(folder, { recursive: true, force: true });
  cpSync(charts, folder, { recursive: true });
  return git.commit("concord.git", parseImage(image).tag);
}

/** Reads a shipped example. For the operator under test, only its placeholders are replaced. */
export function readExample<T extends KubeObject>(git: GitServer, file: string, release: ChartRelease): T[] {
  const { repository, tag } = parseImage(release.image);
  const text = readFileSync(join(ROOT, "operator/examples", file), "utf8")
    .replaceAll("https://git.example.com", git.url)
    .replaceAll("registry.example.com/concord", repository)
    .replaceAll("your-tag", tag)
    .replaceAll("concord-operator", release.chart)
    .replaceAll(OPERATOR_NAMESPACE, release.namespace);
  return loadAll(release.chart === "concord-hub" ? text.replaceAll(/name: concord$/gm, "name: hub") : text) as T[];
}

/** Adds a release's values to those of an example, which are for the operator. */
export const valuesOf = ({ chart, values }: ChartRelease, example: { readonly image: object }) => ({
  ...(chart === "concord-operator" ? example : { image: example.image }),
  ...values,
});

/** Commits the objects that install a chart. */
export async function commitRelease(git: GitServer, { chart }: ChartRelease, ...objects: object[]): Promise<void> {
  const folder = join(git.root, "platform.git/concord/operator");
  mkdirSync(folder, { recursive: true });
  writeFileSync(join(folder, `${chart}.yaml`), objects.map((each) => dump(each)).join("---\n"));
  await git.commit("platform.git");
}

/** Waits for an object's status, and names the last one if that takes too long. */
// oxlint-disable-next-line typescript/no-unnecessary-type-parameters -- Each tool has a status of its own.
export async function awaitStatus<Status>(
  { apiVersion, kind, metadata: { namespace = "", name } }: KubeObject,
  holds: (status: Status, live: KubeObject) => boolean,
): Promise<void> {
  let live: KubeObject | undefined;
  const probe = async (): Promise<boolean> => {
    live = await get(namespace, `${kind}.${apiVersion.split("/")[0]}`, name);
    return live?.status !== undefined && holds(live.status as Status, live);
  };
  await pollFor(`the status of ${kind} ${name}`, SYNC_MS, probe, 2000).catch((cause: unknown) => {
    throw new Error(`The status of ${kind} ${name} is ${JSON.stringify(live?.status)}`, { cause });
  });
}

export const isTrue = (type: string, { conditions = [] }: { readonly conditions?: readonly Condition[] }): boolean =>
  conditions.some((each) => each.type === type && each.status === "True");

/** Waits until the cluster, the user and the schedule of the example are healthy. */
export async function awaitHealthy(): Promise<void> {
  const probe = async (): Promise<boolean> => {
    const objects = await list(NAMESPACE, KINDS);
    const unhealthy = objects.filter(
      ({ metadata, status = {} }) => status["observedGeneration"] !== metadata.generation || !isTrue("Healthy", status),
    );
    return objects.length > 0 && unhealthy.length === 0;
  };
  await pollFor("all objects to be healthy", SYNC_MS, probe, 2000).catch(async (cause: unknown) => {
    throw new Error(await kubectl("-n", NAMESPACE, "get", `${KINDS},pods`, "-o", "wide"), { cause });
  });
}

export async function plainKubectl(git: GitServer): Promise<Tool> {
  const operator = await installOperator();
  return {
    async sync() {
      await kubectl("apply", "--server-side", "-k", join(git.root, CLUSTERS_PATH));
      await awaitHealthy();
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
