import { KIND } from "../api/v1alpha1/cluster.ts";
import { contentHash } from "../resources/hash.ts";
import type { KubernetesObject } from "../runtime/kubernetes-object.ts";
import type { ApplyAction } from "../plan/actions.ts";
import type { AuthSettings } from "../plan/auth-settings.ts";
import type { Rejection } from "../plan/observed.ts";
import { contentVersionOf, type LastApplied } from "./object-info.ts";
import { FieldConflicts } from "./field-conflicts.ts";

interface Remembered {
  readonly clusterKey: string;
  readonly uid: string;
  readonly applied: NonNullable<LastApplied>;
}

interface Rejected {
  readonly clusterKey: string;
  readonly rejection: Omit<Rejection, "retry">;
  /** Unix milliseconds. */
  readonly at: number;
}

/** Rejections are retried because their cause, such as a quota, StorageClass or policy, can change unobserved. */
const RETRY_MS = 60_000;

/**
 * Remembers this process's last applies, so that an object is applied again only if its desired state changes or
 * another writer modifies it. It also remembers rejections, so that they are reported instead of being retried every
 * two seconds. A restart loses this memory, which costs one no-op apply per object.
 */
export class LastAppliedMemory {
  /** Maps the key of a cluster to the cluster ID under which the user of its client Secret was created. */
  readonly clientUsers = new Map<string, string | undefined>();
  readonly #entries = new Map<string, Remembered>();
  readonly #rejected = new Map<string, Rejected>();
  readonly #conflicts: FieldConflicts;

  /** @param conflictWindowMs - see `FieldConflicts` */
  constructor(conflictWindowMs?: number) {
    this.#conflicts = new FieldConflicts(conflictWindowMs);
  }

  /**
   * Records a successful apply.
   *
   * @param response - the object that the API server returned
   * @param by - the field manager that had changed the object, if known
   */
  remember(clusterKey: string, { object, hash, seenVersion }: ApplyAction, response: KubernetesObject, by = ""): void {
    const { kind } = object;
    const { name, uid, resourceVersion } = response.metadata;
    const key = keyFor(kind, response);
    this.#rejected.delete(key);
    if (uid === undefined || resourceVersion === undefined) return;
    const before = this.#entries.get(key);
    // The same manifest changed the object again, so this apply reverted another writer's change.
    if (before?.uid === uid && before.applied.hash === hash && contentVersionOf(response) !== seenVersion)
      this.#conflicts.recordRevert(key, { clusterKey, kind, name, hash, by });
    this.#entries.set(key, { clusterKey, uid, applied: { hash, resourceVersion } });
  }

  /** Returns whether another controller may be changing the object repeatedly. */
  hasConflict(kind: string, object: KubernetesObject): boolean {
    return this.#conflicts.isSuspected(keyFor(kind, object));
  }

  get(kind: string, object: KubernetesObject): LastApplied {
    const entry = this.#entries.get(keyFor(kind, object));
    return entry?.uid === object.metadata.uid ? entry?.applied : undefined;
  }

  /** Records that the API server rejected an object. */
  recordRejection(clusterKey: string, { object, hash }: Pick<ApplyAction, "object" | "hash">, message: string): void {
    const { kind, metadata } = object;
    const rejection = { reason: "ObjectRefused", kind, name: metadata.name, hash, message } as const;
    this.#rejected.set(keyFor(kind, object), { clusterKey, rejection, at: Date.now() });
  }

  /** Records that the members rejected these auth settings. */
  recordAuthRejection(clusterKey: string, auth: AuthSettings, message: string): void {
    const rejection = {
      reason: "AuthRefused",
      kind: KIND,
      name: clusterKey,
      hash: contentHash(auth),
      message,
    } as const;
    this.#rejected.set(`${KIND}/${clusterKey}`, { clusterKey, rejection, at: Date.now() });
  }

  /** Forgets a deleted object, so that it can be recreated immediately. */
  drop(kind: string, object: KubernetesObject): void {
    for (const memory of [this.#entries, this.#rejected]) memory.delete(keyFor(kind, object));
  }

  rejections(clusterKey: string): readonly Rejection[] {
    const entries = [...this.#rejected.values()].filter((entry) => entry.clusterKey === clusterKey);
    return [
      ...entries.map(({ rejection, at }) => ({ ...rejection, retry: Date.now() - at >= RETRY_MS })),
      ...this.#conflicts.rejections(clusterKey),
    ];
  }

  /** Drops everything that belongs to one cluster. */
  forget(clusterKey: string): void {
    this.#conflicts.forget(clusterKey);
    this.clientUsers.delete(clusterKey);
    for (const memory of [this.#entries, this.#rejected])
      for (const [key, entry] of memory) if (entry.clusterKey === clusterKey) memory.delete(key);
  }
}

function keyFor(kind: string, object: KubernetesObject): string {
  return `${kind}/${object.metadata.namespace ?? ""}/${object.metadata.name}`;
}
