import type { Condition } from "./cluster.ts";
import type { GitServer } from "./git-server.ts";
import {
  awaitStatus,
  type ChartRelease,
  commitRelease,
  currentOperator,
  type GitOpsTool,
  isTrue,
  publishCharts,
  readExample,
  valuesOf,
} from "./gitops.ts";
import { apply, type KubeObject, kubectl } from "./kubectl.ts";

interface HelmRelease extends KubeObject {
  readonly spec: { values: { readonly image: object } };
}

interface Status {
  readonly observedGeneration?: number;
  readonly lastHandledReconcileAt?: string;
  readonly conditions?: readonly Condition[];
  readonly history?: readonly { readonly chartVersion: string }[];
}

const inFlux = (...args: string[]): Promise<string> => kubectl("-n", "flux-system", ...args);

const isReady = (status: Status): boolean => isTrue("Ready", status);

/** Applies an object, and waits until Flux has reconciled it and `holds` is true. */
async function reconcile(object: KubeObject, holds = isReady): Promise<void> {
  const now = new Date().toISOString();
  await apply({ ...object, metadata: { ...object.metadata, annotations: { "reconcile.fluxcd.io/requestedAt": now } } });
  await awaitStatus<Status>(object, (status) => status.lastHandledReconcileAt === now && holds(status));
}

export async function flux(git: GitServer, first = currentOperator()): Promise<GitOpsTool> {
  const read = (release: ChartRelease) =>
    readExample(git, "gitops-flux.yaml", release) as [KubeObject, HelmRelease, KubeObject, KubeObject];
  const [, , charts, clusters] = read(first);
  // `flux bootstrap` creates this source.
  const source = {
    apiVersion: "source.toolkit.fluxcd.io/v1",
    kind: "GitRepository",
    metadata: { name: "flux-system", namespace: "flux-system" },
    spec: { interval: "1h", url: `${git.url}/platform.git`, ref: { branch: "main" } },
  } as unknown as KubeObject;
  const commit = async (release: ChartRelease) => {
    const [repository, helmRelease] = read(release);
    helmRelease.spec.values = valuesOf(release, helmRelease.spec.values);
    const revision = await publishCharts(git, release);
    await commitRelease(git, release, repository, helmRelease);
    return { helmRelease, revision };
  };
  const syncCharts = async (): Promise<void> => {
    await reconcile(source);
    await reconcile(charts);
  };
  await commit(first);
  const remove = (what: string) => inFlux("delete", what, "--ignore-not-found");
  return {
    async sync() {
      await syncCharts();
      await reconcile(clusters);
    },
    async syncUntilFailed() {
      await syncCharts();
      await reconcile(clusters, ({ conditions = [] }) =>
        conditions.some(({ type, message }) => type === "Ready" && message.includes("status: 'Failed'")),
      );
    },
    async release(release) {
      const { helmRelease, revision } = await commit(release);
      await syncCharts();
      await awaitStatus<Status>(helmRelease, (status, { metadata }) => {
        const isCurrent = status.history?.[0]?.chartVersion.endsWith(`+${revision.slice(0, 12)}`) === true;
        return isCurrent && status.observedGeneration === metadata.generation && isReady(status);
      });
    },
    async deleteApplication() {
      // The example prunes nothing, so this is the worse case of a user who has changed that.
      const patch = '--patch={"spec":{"deletionPolicy":"WaitForTermination","prune":true}}';
      await inFlux("patch", "kustomization/concord-clusters", "--type=merge", patch);
      await remove("kustomization/concord-clusters");
    },
    async [Symbol.asyncDispose]() {
      for (const name of ["concord-clusters", "concord-operator"]) await remove(`kustomization/${name}`);
      for (const name of ["concord-hub", "concord-operator"]) await remove(`helmrelease/${name}`);
      await remove("gitrepository/flux-system");
    },
  };
}
