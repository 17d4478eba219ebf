import { compareResourceVersions, keyOf, type KubernetesObject } from "./kubernetes-object.ts";

export type StoreChange<T> =
  | { readonly type: "added"; readonly object: T }
  | { readonly type: "modified"; readonly object: T; readonly previous: T }
  | { readonly type: "deleted"; readonly object: T };

/** Index functions by name. Each returns the values under which `byIndex(name, value)` finds an object. */
export type Indexers<T> = Readonly<Record<string, (object: T) => readonly string[]>>;

const LAST_APPLIED = "kubectl.kubernetes.io/last-applied-configuration";

/**
 * The cached objects of one kind. Callers must treat them as immutable.
 *
 * Invariant: every index holds exactly the keys that its function returns for the stored objects.
 */
export class Store<T extends KubernetesObject> {
  readonly #objects = new Map<string, T>();
  readonly #indexers: Indexers<T>;
  readonly #indexes = new Map<string, Map<string, Set<string>>>();
  readonly #listeners = new Set<(change: StoreChange<T>) => void>();
  #resourceVersion = "";

  constructor(indexers: Indexers<T> = {}) {
    this.#indexers = indexers;
    for (const name of Object.keys(indexers)) this.#indexes.set(name, new Map());
  }

  /** The latest resource version seen, including bookmarks. Empty before the first list. */
  get resourceVersion(): string {
    return this.#resourceVersion;
  }

  get size(): number {
    return this.#objects.size;
  }

  get(key: string): T | undefined {
    return this.#objects.get(key);
  }

  values(): readonly T[] {
    return [...this.#objects.values()];
  }

  /** @throws TypeError for an index that was not declared */
  byIndex(index: string, value: string): readonly T[] {
    const keys = this.#indexes.get(index);
    if (keys === undefined) throw new TypeError(`Cannot read index "${index}": it was not declared`);
    const objects: T[] = [];
    for (const key of keys.get(value) ?? []) {
      const object = this.#objects.get(key);
      if (object !== undefined) objects.push(object);
    }
    return objects;
  }

  /** Returns whether the cache reflects all changes up to this version. */
  hasSeen(resourceVersion: string): boolean {
    return this.#resourceVersion !== "" && compareResourceVersions(this.#resourceVersion, resourceVersion) >= 0;
  }

  /**
   * Listeners run synchronously and must only enqueue.
   *
   * @returns a function that unsubscribes
   */
  onChange(listener: (change: StoreChange<T>) => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  /** Replaces the contents with a new list. Objects missing from it were deleted while no watch was running. */
  replace(objects: readonly T[], resourceVersion: string): void {
    const listed = new Set(objects.map(keyOf));
    for (const [key, object] of [...this.#objects]) if (!listed.has(key)) this.#remove(key, object);
    for (const object of objects) this.#put(object);
    this.#resourceVersion = resourceVersion;
  }

  upsert(object: T): void {
    this.#put(object);
    this.#advance(object);
  }

  delete(object: T): void {
    const key = keyOf(object);
    // The event carries the last state, which the cache may not have seen.
    if (this.#objects.has(key)) this.#remove(key, strip(object));
    this.#advance(object);
  }

  bookmark(resourceVersion: string): void {
    this.#resourceVersion = resourceVersion;
  }

  #advance(object: T): void {
    if (object.metadata.resourceVersion !== undefined) this.#resourceVersion = object.metadata.resourceVersion;
  }

  #put(raw: T): void {
    const object = strip(raw);
    const key = keyOf(object);
    const previous = this.#objects.get(key);
    if (previous !== undefined) {
      if (previous.metadata.resourceVersion === object.metadata.resourceVersion) return;
      if (previous.metadata.uid !== object.metadata.uid) {
        // The object was deleted and recreated between two lists, so listeners must see two separate objects.
        this.#remove(key, previous);
        this.#put(raw);
        return;
      }
      this.#unindex(key, previous);
    }
    this.#objects.set(key, object);
    this.#index(key, object);
    this.#emit(previous === undefined ? { type: "added", object } : { type: "modified", object, previous });
  }

  #remove(key: string, object: T): void {
    const stored = this.#objects.get(key);
    if (stored !== undefined) this.#unindex(key, stored);
    this.#objects.delete(key);
    this.#emit({ type: "deleted", object });
  }

  #index(key: string, object: T): void {
    for (const [name, indexer] of Object.entries(this.#indexers)) {
      const index = this.#indexes.get(name);
      for (const value of indexer(object)) {
        const keys = index?.get(value);
        if (keys === undefined) index?.set(value, new Set([key]));
        else keys.add(key);
      }
    }
  }

  #unindex(key: string, object: T): void {
    for (const [name, indexer] of Object.entries(this.#indexers)) {
      const index = this.#indexes.get(name);
      for (const value of indexer(object)) {
        const keys = index?.get(value);
        keys?.delete(key);
        if (keys?.size === 0) index?.delete(value);
      }
    }
  }

  #emit(change: StoreChange<T>): void {
    for (const listener of this.#listeners) listener(change);
  }
}

/** Drops metadata that the operator never reads and that makes up half of an object's size. */
function strip<T extends KubernetesObject>(object: T): T {
  const metadata = { ...object.metadata } as Record<string, unknown>;
  const { managedFields } = object.metadata;
  if (managedFields !== undefined) metadata["managedFields"] = managedFields.map(({ manager }) => ({ manager }));
  const annotations = object.metadata.annotations;
  if (annotations?.[LAST_APPLIED] !== undefined) {
    metadata["annotations"] = Object.fromEntries(Object.entries(annotations).filter(([name]) => name !== LAST_APPLIED));
  }
  return { ...object, metadata };
}
