import { type KubernetesObject, keyOf } from "./kubernetes-object.ts";
import type { Store } from "./store.ts";

type AnyStore = Pick<Store<KubernetesObject>, "get" | "hasSeen">;

/** A change that a cache does not reflect yet. */
export interface PendingExpectation {
  readonly kind: string;
  readonly name: string;
  readonly waitingFor: string;
}

interface Pending extends PendingExpectation {
  readonly satisfied: () => boolean;
}

/**
 * Tracks this process's writes until its caches reflect them. Acting on a stale cache could delete two members at once.
 * Expectations are kept only in memory, because a restart refills the caches.
 */
export class Expectations {
  readonly #pending = new Map<string, Pending[]>();

  /**
   * Records that the cache has yet to show a written object.
   *
   * @param owner - key of the cluster on whose behalf the object was written
   */
  expectWrite(owner: string, store: AnyStore, written: KubernetesObject): void {
    const version = written.metadata.resourceVersion;
    if (version === undefined) return;
    this.#add(owner, {
      kind: written.kind ?? "",
      name: written.metadata.name,
      waitingFor: `version ${version}`,
      satisfied: () => {
        const seen = store.get(keyOf(written));
        return seen?.metadata.resourceVersion === version || store.hasSeen(version);
      },
    });
  }

  /** Expects the object to be deleted, marked for deletion, or replaced by another with the same name. */
  expectDelete(owner: string, store: AnyStore, deleted: KubernetesObject): void {
    const { uid } = deleted.metadata;
    this.#add(owner, {
      kind: deleted.kind ?? "",
      name: deleted.metadata.name,
      waitingFor: "the deletion",
      satisfied: () => {
        const seen = store.get(keyOf(deleted));
        return seen === undefined || seen.metadata.uid !== uid || seen.metadata.deletionTimestamp !== undefined;
      },
    });
  }

  /** Returns the owner's unmet expectations. If there are none, the caches are fresh enough to act on. */
  pending(owner: string): readonly PendingExpectation[] {
    const left = (this.#pending.get(owner) ?? []).filter((item) => !item.satisfied());
    if (left.length === 0) this.#pending.delete(owner);
    else this.#pending.set(owner, left);
    return left.map(({ kind, name, waitingFor }) => ({ kind, name, waitingFor }));
  }

  forget(owner: string): void {
    this.#pending.delete(owner);
  }

  #add(owner: string, item: Pending): void {
    const items = this.#pending.get(owner);
    if (items === undefined) this.#pending.set(owner, [item]);
    else items.push(item);
  }
}
