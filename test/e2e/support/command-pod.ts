import { apply, get, kubectl, pollFor } from "./kubectl.ts";

interface Connection {
  readonly env: Readonly<Record<string, string>>;
  /** Mounted at /tls. */
  readonly volume: object;
  readonly readableKey: string;
}

export const withCertificate = (cluster: string, secretName = `${cluster}-client-tls`): Connection => ({
  env: {
    CONCORD_ENDPOINTS: `https://${cluster}:2379`,
    CONCORD_CACERT: "/tls/ca.crt",
    CONCORD_CERT: "/tls/tls.crt",
    CONCORD_KEY: "/tls/tls.key",
  },
  volume: { secret: { secretName } },
  readableKey: "any",
});

/** A pod that runs `concord` against one cluster, as an application's pod would. */
export class CommandPod {
  readonly #namespace: string;
  readonly #name: string;

  private constructor(namespace: string, name: string) {
    this.#namespace = namespace;
    this.#name = name;
  }

  /** Without `connection`, the pod uses the client certificate of a cluster in the same namespace. */
  static async start(
    namespace: string,
    cluster: string,
    image: string,
    connection = withCertificate(cluster),
  ): Promise<CommandPod> {
    const name = `concord-${cluster}`;
    await apply({
      apiVersion: "v1",
      kind: "Pod",
      metadata: { namespace, name },
      spec: {
        terminationGracePeriodSeconds: 1,
        securityContext: { runAsNonRoot: true, runAsUser: 1000, seccompProfile: { type: "RuntimeDefault" } },
        containers: [
          {
            name: "concord",
            image,
            imagePullPolicy: "IfNotPresent",
            command: ["sleep", "7200"],
            env: Object.entries(connection.env).map(([key, value]) => ({ name: key, value })),
            volumeMounts: [{ name: "tls", mountPath: "/tls" }],
            securityContext: { allowPrivilegeEscalation: false, capabilities: { drop: ["ALL"] } },
          },
        ],
        volumes: [{ name: "tls", ...connection.volume }],
      },
    });
    await pollFor(
      `pod ${name} to run`,
      60_000,
      async () => (await get(namespace, "pod", name))?.status?.["phase"] === "Running",
    );
    const pod = new CommandPod(namespace, name);
    // A node's network learns of a ready cluster a moment later.
    await pollFor(`the Service of ${cluster} to respond`, 30_000, () =>
      pod.run("get", connection.readableKey, "--count"),
    );
    return pod;
  }

  /** Returns the output of `concord <argv>`. Throws if it fails. */
  run(...argv: readonly string[]): Promise<string> {
    return kubectl("-n", this.#namespace, "exec", this.#name, "--", "concord", ...argv);
  }

  /** Runs a script that may call `concord`. */
  shell(script: string): Promise<string> {
    return kubectl("-n", this.#namespace, "exec", this.#name, "--", "sh", "-c", script);
  }

  /** A new cluster with the same name has new certificates, and so needs a new pod. */
  async stop(): Promise<void> {
    await kubectl("-n", this.#namespace, "delete", "pod", this.#name, "--wait");
  }
}
