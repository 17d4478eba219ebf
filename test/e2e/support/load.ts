import { fileURLToPath } from "node:url";
import { build } from "rolldown";
import { apply, get, kubectl, pollFor } from "./kubectl.ts";

/** The generator's measurements since its first write. */
export interface LoadFigures {
  readonly acknowledged: number;
  /** Requests that were not acknowledged. */
  readonly failed: number;
  /** Failed requests that may have been applied. */
  readonly unknown: number;
  /** Longest time between two acknowledgements of any worker. */
  readonly longestGapMs: number;
  /** Terms that began since the first write. */
  readonly elections: number;
  readonly errors: Readonly<Record<string, number>>;
}

export interface LoadResult extends LoadFigures {
  /** Acknowledged writes that were not read back: must be 0. */
  readonly lostCount: number;
  readonly lost: readonly string[];
  readonly perSecond: number;
  readonly p50Ms: number;
  readonly p99Ms: number;
}

/** Bundles a script with its packages, which the image does not have. */
async function bundledScript(file: string): Promise<string> {
  const input = fileURLToPath(new URL(file, import.meta.url));
  const { output } = await build({ input, platform: "node", write: false, output: { format: "esm", minify: true } });
  return output[0].code;
}

/** A program that prints its figures as JSON lines, and its result once /tmp/stop exists. */
interface Generator {
  readonly file: string;
  readonly args: readonly (string | number)[];
  /** Mounted at /tls. */
  readonly volume: object;
}

let serial = 0;

/** A pod that writes through the client Service of a cluster, from outside its pods. */
export class Load<Result = LoadResult> {
  readonly #namespace: string;
  readonly #pod: string;

  private constructor(namespace: string, pod: string) {
    this.#namespace = namespace;
    this.#pod = pod;
  }

  /** Starts the load, and waits for its first acknowledged writes. */
  static start(
    namespace: string,
    cluster: string,
    image: string,
    options: {
      readonly workers?: number;
      readonly channels?: number;
      readonly pauseMs?: number;
      readonly secretName?: string;
    } = {},
  ): Promise<Load> {
    return Load.run(namespace, image, {
      file: "load-generator.ts",
      args: [`${cluster}.${namespace}.svc:2379`, options.workers ?? 8, options.channels ?? 4, options.pauseMs ?? 0],
      volume: { secret: { secretName: options.secretName ?? `${cluster}-client-tls` } },
    });
  }

  /** Starts any generator, and waits for its first acknowledged writes. */
  static async run<Result>(namespace: string, image: string, { file, args, volume }: Generator): Promise<Load<Result>> {
    serial += 1;
    const pod = `load-${serial}`;
    const metadata = { namespace, labels: { "app.kubernetes.io/name": "concord-e2e" } };
    await apply(
      {
        apiVersion: "v1",
        kind: "ConfigMap",
        metadata: { ...metadata, name: "load-generator" },
        data: { "load-generator.mjs": await bundledScript(file) },
      },
      {
        apiVersion: "v1",
        kind: "Pod",
        metadata: { ...metadata, name: pod },
        spec: {
          restartPolicy: "Never",
          terminationGracePeriodSeconds: 1,
          securityContext: { runAsNonRoot: true, runAsUser: 1000, seccompProfile: { type: "RuntimeDefault" } },
          containers: [
            {
              name: "load",
              image,
              imagePullPolicy: "IfNotPresent",
              command: ["node", "/scripts/load-generator.mjs"],
              args: args.map(String),
              volumeMounts: [
                { name: "scripts", mountPath: "/scripts" },
                { name: "tls", mountPath: "/tls" },
                { name: "tmp", mountPath: "/tmp" },
              ],
              securityContext: { allowPrivilegeEscalation: false, capabilities: { drop: ["ALL"] } },
            },
          ],
          volumes: [
            { name: "scripts", configMap: { name: "load-generator" } },
            { name: "tls", ...volume },
            { name: "tmp", emptyDir: {} },
          ],
        },
      },
    );
    const load = new Load<Result>(namespace, pod);
    await pollFor("acknowledged writes", 60_000, async () => (await load.figures()).acknowledged > 20);
    return load;
  }

  /** Returns the figures so far. */
  async figures(): Promise<LoadFigures> {
    const text = await kubectl("-n", this.#namespace, "logs", this.#pod, "--tail=1");
    return JSON.parse(text.trim()) as LoadFigures;
  }

  /** Waits until `count` more writes are acknowledged. */
  async writes(count: number): Promise<void> {
    const before = (await this.figures()).acknowledged;
    await pollFor(`${count} more acknowledged writes`, 120_000, async () => {
      return (await this.figures()).acknowledged >= before + count;
    });
  }

  /** Stops writing, reads everything back and deletes the pod. */
  async stop(): Promise<Result> {
    const write = "require('node:fs').writeFileSync('/tmp/stop', '')";
    await kubectl("-n", this.#namespace, "exec", this.#pod, "--", "node", "-e", write);
    await pollFor("the end of the load", 120_000, async () => {
      const pod = await get(this.#namespace, "pod", this.#pod);
      return ["Succeeded", "Failed"].includes((pod?.status?.["phase"] as string | undefined) ?? "");
    });
    const lines = (await kubectl("-n", this.#namespace, "logs", this.#pod, "--tail=1")).trim();
    const result = JSON.parse(lines) as Result & { readonly type: string };
    if (result.type !== "result") throw new Error(`Load generator ended without a result: ${lines}`);
    await kubectl("-n", this.#namespace, "delete", "pod", this.#pod, "--wait=false");
    return result;
  }
}
