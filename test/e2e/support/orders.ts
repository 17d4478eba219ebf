import { TestCluster } from "./cluster.ts";
import { CommandPod } from "./command-pod.ts";
import { NAMESPACE } from "./gitops.ts";
import { apply, get, type KubeObject, kubectl, pollFor } from "./kubectl.ts";
import { imageUnderTest } from "./operator.ts";

// This is an application of the user `web` in operator/gitops/clusters. It runs in its own namespace.

const CLIENTS = "concord-e2e-gitops";

/** A continuous backup is up to five seconds behind, and the rest is for its upload. */
export const BACKUP_LAG_MS = 8000;

export const cluster = new TestCluster(NAMESPACE, "demo");

/** Deletes the example and its application. The wait is for what a previous scenario has left. */
export const deleteNamespaces = ({ wait }: { readonly wait: boolean }): Promise<string> =>
  kubectl("delete", "namespace", NAMESPACE, CLIENTS, "--ignore-not-found", `--wait=${wait}`);

/** Returns the user's present token and CA. */
export const credentials = async (): Promise<object> =>
  (await get<KubeObject & { readonly data: object }>(NAMESPACE, "secret", "web-concord"))!.data;

/** Starts the application with a copy of the credentials, and waits until it can read. */
export async function startClient(data: object): Promise<CommandPod> {
  await apply(
    { apiVersion: "v1", kind: "Namespace", metadata: { name: CLIENTS } },
    { apiVersion: "v1", kind: "Secret", metadata: { name: "copy", namespace: CLIENTS }, data },
  );
  const env = {
    CONCORD_ENDPOINTS: `https://demo.${NAMESPACE}.svc:2379`,
    CONCORD_CACERT: "/tls/ca.crt",
    CONCORD_TOKEN_FILE: "/tls/token",
  };
  const volume = { secret: { secretName: "copy" } };
  return CommandPod.start(CLIENTS, "demo", imageUnderTest(), { env, volume, readableKey: "orders/0" });
}

/** The time at which each write was acknowledged, by its key. */
export type Writes = ReadonlyMap<string, number>;

/** Writes one key after another until `loss` makes a write fail. */
export async function writeUntil(client: CommandPod, loss: () => Promise<unknown>): Promise<Writes> {
  const written = new Map<string, number>();
  const write = async (): Promise<void> => {
    for (;;) {
      const key = `orders/${written.size}`;
      await client.run("put", key, "x");
      written.set(key, Date.now());
    }
  };
  const failure = write().catch(() => undefined);
  await pollFor("some writes", 120_000, () => Promise.resolve(written.size >= 20));
  await loss();
  await failure;
  return written;
}

/** Returns how long before the last acknowledged write each lost one was acknowledged. */
export async function lostWrites(client: CommandPod, written: Writes): Promise<number[]> {
  const read = () => client.run("get", "orders/", "--prefix", "--keys-only");
  const keys = (await pollFor("the credentials to work", 60_000, read)).split("\n");
  const lastMs = Math.max(...written.values());
  return [...written].filter(([key]) => !keys.includes(key)).map(([, atMs]) => lastMs - atMs);
}

export async function timed(work: () => Promise<unknown>): Promise<number> {
  const startedMs = Date.now();
  await work();
  return Date.now() - startedMs;
}
