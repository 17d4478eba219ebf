import { KIND } from "../api/v1alpha1/cluster.ts";
import { contentHash } from "../resources/hash.ts";
import type { KubernetesObject } from "../runtime/kubernetes-object.ts";
import type { ApplyAction } from "../plan/actions.ts";
import type { AuthSettings, Rejection } from "../plan/observed.ts";
import { contentVersionOf, type LastApplied } from "./object-info.ts";
import { FieldConflicts } from "./field-conflicts.ts";

interface Remembered {
  readonly clusterKey: string;
  readonly uid: string;
  readonly applied: NonNullable<LastApplied>;
}

interface Rejected {
  readonly clusterKey: string;
  readonly refusal: Omit<Rejection, "retry">;
  /** Unix milliseconds. */
  readonly at: number;
}

/** What made the API server refuse may be changed behind the operator's back: a quota, a storage class, a policy. */
const RETRY_MS = 60_000;

/**
 * What this process applied last, so that an object is applied again only when it should be different or was touched by
 * somebody else, and what the API server refused, so that it is reported and not sent every two seconds. Lost on a restart,
 * which costs one apply per object that changes nothing.
 */
export class LastAppliedMemory {
  readonly #entries = new Map<string, Remembered>();
  readonly #rejected = new Map<string, Rejected>();
  readonly #conflicts: FieldConflicts;

  /** @param conflictWindowMs - see `FieldConflicts` */
  constructor(conflictWindowMs?: number) {
    this.#conflicts = new FieldConflicts(conflictWindowMs);
  }

  /**
   * @param response - what the API server made of the manifest
   * @param by - who had changed the object, if that is known
   */
  remember(clusterKey: string, { object, hash, seenVersion }: ApplyAction, response: KubernetesObject, by = ""): void {
    const { kind } = object;
    const { name, uid, resourceVersion } = response.metadata;
    const key = keyFor(kind, response);
    this.#rejected.delete(key);
    if (uid === undefined || resourceVersion === undefined) return;
    const before = this.#entries.get(key);
    // The same was wanted and true, was not true any more, and is again.
    if (before?.uid === uid && before.applied.hash === hash && contentVersionOf(response) !== seenVersion)
      this.#conflicts.setBack(key, { clusterKey, kind, name, hash, by });
    this.#entries.set(key, { clusterKey, uid, applied: { hash, resourceVersion } });
  }

  /** Somebody may be changing it again and again. */
  isContested(kind: string, object: KubernetesObject): boolean {
    return this.#conflicts.isSuspected(keyFor(kind, object));
  }

  get(kind: string, object: KubernetesObject): LastApplied {
    const entry = this.#entries.get(keyFor(kind, object));
    return entry?.uid === object.metadata.uid ? entry?.applied : undefined;
  }

  /** The API server did not take an object as it is. */
  refuse(clusterKey: string, { object, hash }: Pick<ApplyAction, "object" | "hash">, message: string): void {
    const { kind, metadata } = object;
    const refusal = { reason: "ObjectRefused", kind, name: metadata.name, hash, message } as const;
    this.#rejected.set(keyFor(kind, object), { clusterKey, refusal, at: Date.now() });
  }

  /** The members did not take these settings. */
  rejectAuth(clusterKey: string, auth: AuthSettings, message: string): void {
    const refusal = { reason: "AuthRefused", kind: KIND, name: clusterKey, hash: contentHash(auth), message } as const;
    this.#rejected.set(`${KIND}/${clusterKey}`, { clusterKey, refusal, at: Date.now() });
  }

  /** It is gone: another one may be made as it is wanted. */
  drop(kind: string, object: KubernetesObject): void {
    for (const memory of [this.#entries, this.#rejected]) memory.delete(keyFor(kind, object));
  }

  refusals(clusterKey: string): readonly Rejection[] {
    const entries = [...this.#rejected.values()].filter((entry) => entry.clusterKey === clusterKey);
    return [
      ...entries.map(({ refusal, at }) => ({ ...refusal, retry: Date.now() - at >= RETRY_MS })),
      ...this.#conflicts.refusals(clusterKey),
    ];
  }

  /** Drops everything that belongs to one cluster. */
  forget(clusterKey: string): void {
    this.#conflicts.forget(clusterKey);
    for (const memory of [this.#entries, this.#rejected])
      for (const [key, entry] of memory) if (entry.clusterKey === clusterKey) memory.delete(key);
  }
}

function keyFor(kind: string, object: KubernetesObject): string {
  return `${kind}/${object.metadata.namespace ?? ""}/${object.metadata.name}`;
}
