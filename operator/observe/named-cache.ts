import { type KubernetesObject, objectKey, type ResourceType } from "../runtime/kubernetes-object.ts";
import type { RestClient } from "../runtime/rest-client.ts";

interface Entry<T> {
  /** Undefined if the object did not exist. */
  readonly object: T | undefined;
  readonly atMs: number;
}

/** The maximum age of an object that a cluster is waiting for. */
const BLOCKING_AGE_MS_MAX = 2_000;

/** A time-limited cache for a kind whose objects can only be read by name. */
export class NamedCache<T extends KubernetesObject> {
  readonly #client: RestClient;
  readonly #type: ResourceType;
  readonly #ageMsMax: number;
  readonly #now: () => number;
  readonly #entries = new Map<string, Entry<T>>();

  /** @param options.ageMsMax milliseconds after which an object is read again */
  constructor(
    client: RestClient,
    type: ResourceType,
    options: { readonly ageMsMax: number; readonly now?: () => number },
  ) {
    this.#client = client;
    this.#type = type;
    this.#ageMsMax = options.ageMsMax;
    this.#now = options.now ?? (() => performance.now());
  }

  /** @param ageMsMax - a lower maximum age in milliseconds, for an object that must be fresher than the others */
  async get(namespace: string, name: string, signal?: AbortSignal, ageMsMax = this.#ageMsMax): Promise<T | undefined> {
    const entry = this.#entries.get(objectKey(namespace, name));
    if (entry !== undefined && this.#now() - entry.atMs < Math.min(ageMsMax, this.#ageMsMax)) return entry.object;
    return this.read(namespace, name, signal);
  }

  /** Like `get`, but rereads an object that blocks progress within seconds, so that a fix is noticed quickly. */
  async getUnless(
    namespace: string,
    name: string,
    signal: AbortSignal,
    blocks: (object: T) => boolean,
  ): Promise<T | undefined> {
    const object = await this.get(namespace, name, signal);
    return object !== undefined && blocks(object) ? this.get(namespace, name, signal, BLOCKING_AGE_MS_MAX) : object;
  }

  /** Reads an object from the API server, and updates the cache. */
  async read(namespace: string, name: string, signal?: AbortSignal): Promise<T | undefined> {
    const object = await this.#client.get<T>(this.#type, namespace, name, { signal });
    this.#entries.set(objectKey(namespace, name), { object, atMs: this.#now() });
    return object;
  }

  /** Caches the response to a write. */
  put(object: T): void {
    const key = objectKey(object.metadata.namespace ?? "", object.metadata.name);
    this.#entries.set(key, { object, atMs: this.#now() });
  }

  forget(namespace: string, name: string): void {
    this.#entries.delete(objectKey(namespace, name));
  }

  /** Forgets all names for which `test` holds. */
  forgetWhere(namespace: string, test: (name: string) => boolean): void {
    const prefix = `${namespace}/`;
    for (const key of this.#entries.keys()) {
      if (key.startsWith(prefix) && test(key.slice(prefix.length))) this.#entries.delete(key);
    }
  }
}
