import { afterAll, beforeAll, test, type TestContext } from "vitest";
import { TestCluster } from "./cluster.ts";
import { apply, kubectl } from "./kubectl.ts";
import { Load } from "./load.ts";
import { imageUnderTest, installOperator, type InstalledOperator } from "./operator.ts";

const IS_FULL = process.env["CONCORD_E2E_LEVEL"] === "full";

/** Optional parts of the environment, with the variable that provides each. test/e2e/README.md describes them. */
const NEEDS = {
  faults: "CONCORD_E2E_FAULTS",
  s3: "CONCORD_E2E_S3",
  argoCd: "CONCORD_E2E_ARGOCD",
  flux: "CONCORD_E2E_FLUX",
  velero: "CONCORD_E2E_VELERO",
  certManager: "CONCORD_E2E_CERT_MANAGER",
  rebuild: "CONCORD_E2E_REBUILD",
  next: "CONCORD_E2E_NEXT",
  previous: "CONCORD_E2E_PREVIOUS",
  sizedVolumes: "CONCORD_E2E_SIZED_CLASS",
};

/** A scenario's effect on the clients of the cluster. */
export interface Figures {
  /** Acknowledged writes that were not read back. */
  readonly lostWrites?: number;
  readonly writes?: number;
  /** Requests that failed after the client's own retries. */
  readonly failed?: number;
  readonly longestGapMs?: number;
  readonly elections?: number;
  /** Member pods that were restarted or replaced. */
  readonly restarts?: number;
  /** The message in the status, and how long after its cause it appeared. */
  readonly reported?: string;
  readonly reportedAfterMs?: number;
  /** Duration of the step that the scenario measures. */
  readonly tookMs?: number;
}

type Need = keyof typeof NEEDS;

interface ScenarioOptions {
  readonly level?: "full";
  readonly needs?: Need | readonly Need[];
}

declare module "vitest" {
  interface TaskMeta {
    skipReason?: string;
    figures?: Figures;
  }
}

/** Defines a test whose returned figures appear in the table at the end of the run. */
export function scenario(
  name: string,
  { level, needs = [] }: ScenarioOptions,
  play: (context: TestContext) => Promise<Figures | undefined>,
): void {
  const missing = [needs].flat().find((need) => (process.env[NEEDS[need]] ?? "") === "");
  const skipReason = level === "full" && !IS_FULL ? "needs --level full" : missing ? `needs ${NEEDS[missing]}` : "";
  test(name, { skip: skipReason !== "", meta: { skipReason } }, async (context) => {
    context.task.meta.figures = (await play(context)) ?? {};
  });
}

/** Creates an empty namespace. */
export async function createNamespace(namespace: string): Promise<AsyncDisposable> {
  // A previous run may have left the namespace, or may still be deleting it.
  await kubectl("delete", "namespace", namespace, "--wait", "--ignore-not-found", "--timeout=100s");
  // Every pod in these tests must pass the strictest Pod Security level.
  const labels = { "pod-security.kubernetes.io/enforce": "restricted" };
  await apply({ apiVersion: "v1", kind: "Namespace", metadata: { name: namespace, labels } });
  return {
    async [Symbol.asyncDispose]() {
      await kubectl("delete", "namespace", namespace, "--wait=false", "--ignore-not-found");
    },
  };
}

/** Runs `work` while clients write continuously. Throws if an acknowledged write is lost. */
export async function underLoad(
  cluster: TestCluster,
  work: (load: Load) => Promise<unknown>,
  options: Parameters<typeof Load.start>[3] = {},
): Promise<Figures> {
  const before = await cluster.incarnations();
  const load = await Load.start(cluster.namespace, cluster.name, imageUnderTest(), options);
  await work(load);
  await load.writes(options.pauseMs === undefined ? 100 : 20);
  const { lostCount, lost, acknowledged, failed, errors, longestGapMs, elections } = await load.stop();
  if (failed > 0) console.log(`The failed requests, by error: ${JSON.stringify(errors)}`);
  if (lostCount > 0) throw new Error(`${lostCount} acknowledged writes are lost: ${lost.join(", ")}`);
  const after = await cluster.incarnations();
  const restarts = Object.keys(before).filter((pod) => after[pod] !== before[pod]).length;
  return { lostWrites: 0, writes: acknowledged, failed, longestGapMs, elections, restarts };
}

/** A namespace and an installed operator, shared by the scenarios of one file. */
export class Stage {
  readonly namespace: string;
  #image = "";
  #created: AsyncDisposable | undefined;
  #operator: InstalledOperator | undefined;

  /** @param prepare - runs once, after the operator is installed */
  constructor(namespace: string, prepare: () => Promise<void> = () => Promise.resolve()) {
    this.namespace = namespace;
    beforeAll(async () => {
      this.#image = imageUnderTest();
      this.#operator = await installOperator();
      this.#created = await createNamespace(namespace);
      await prepare();
    });
    afterAll(async () => {
      await this.#created?.[Symbol.asyncDispose]();
      await this.#operator?.uninstall();
    });
  }

  /** Reinstalls the operator, optionally with another image. */
  async installOperator(image?: string): Promise<void> {
    this.#operator = await installOperator(image);
  }

  operator(): InstalledOperator {
    if (this.#operator === undefined) throw new Error("The operator is not installed yet");
    return this.#operator;
  }

  get image(): string {
    return this.#image;
  }

  cluster(name = "demo"): TestCluster {
    return new TestCluster(this.namespace, name);
  }

  startLoad(cluster: TestCluster, options: Parameters<typeof Load.start>[3] = {}): Promise<Load> {
    return Load.start(this.namespace, cluster.name, this.#image, options);
  }
}
