import { Child } from "../../support/child.ts";
import { until } from "../../support/wait.ts";

export interface RunOptions {
  readonly input?: string;
  readonly timeoutMs?: number;
}

/** Runs a program and returns its standard output. If it fails, the error includes its output. */
export function run(program: string, args: readonly string[], options: RunOptions = {}): Promise<string> {
  return new Child(program, args, { input: options.input ?? "", timeout: options.timeoutMs ?? 120_000 }).output();
}

export function kubectl(...args: string[]): Promise<string> {
  return run("kubectl", args);
}

export async function apply(...objects: object[]): Promise<void> {
  const input = JSON.stringify({ apiVersion: "v1", kind: "List", items: objects });
  await run("kubectl", ["apply", "--server-side", "--force-conflicts", "--field-manager=e2e", "-f", "-"], { input });
}

/** The fields of a Kubernetes object that these tests read. */
export interface KubeObject {
  readonly apiVersion: string;
  readonly kind: string;
  readonly metadata: {
    readonly name: string;
    readonly namespace?: string;
    readonly uid: string;
    readonly resourceVersion: string;
    readonly generation?: number;
    readonly deletionTimestamp?: string;
    readonly labels?: Readonly<Record<string, string>>;
    readonly annotations?: Readonly<Record<string, string>>;
    readonly ownerReferences?: readonly { readonly uid: string }[];
  };
  readonly spec?: Readonly<Record<string, unknown>>;
  readonly status?: Readonly<Record<string, unknown>>;
}

/** Returns undefined if the object does not exist. */
export async function get<T extends KubeObject = KubeObject>(
  namespace: string,
  kind: string,
  name: string,
): Promise<T | undefined> {
  const text = await kubectl("-n", namespace, "get", kind, name, "-o", "json", "--ignore-not-found");
  return text.trim() === "" ? undefined : (JSON.parse(text) as T);
}

/** Returns the value of a Secret's key, or an empty string if either is missing. */
export async function secretText(namespace: string, name: string, key: string): Promise<string> {
  const secret = await get<KubeObject & { readonly data?: Record<string, string> }>(namespace, "secret", name);
  return Buffer.from(secret?.data?.[key] ?? "", "base64").toString();
}

export async function list<T extends KubeObject = KubeObject>(
  namespace: string,
  kind: string,
  selector = "",
): Promise<readonly T[]> {
  const filter = selector === "" ? [] : ["-l", selector];
  const text = await kubectl("-n", namespace, "get", kind, ...filter, "-o", "json");
  return (JSON.parse(text) as { items: T[] }).items;
}

/** Calls `until` with an interval that suits probes which start kubectl. */
export const pollFor = <T>(
  what: string,
  timeoutMs: number,
  find: () => Promise<T | undefined | false>,
  intervalMs = 500,
): Promise<T> => until<T>(find, { what, timeoutMs, intervalMs });
