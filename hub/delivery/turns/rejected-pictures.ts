import { LRUCache } from "lru-cache";
import type { Lease } from "./lease.ts";

// Leaves pictures out of a context after a model has rejected them (ADR 55).

/** Matches how providers and their SDKs reject a picture, or a list of parts in place of a text. */
const REJECTION =
  /image|picture|\bvision|modal|media.?type|file part|content.{0,40}\b(string|type)|too large|bad request|\b(400|41[35]|422)\b/i;

/** The last position of the newest turn that failed with such an error, by endpoint and person. A restart clears it. */
const rejected = new LRUCache<string, number>({ max: 10_000 });

const keyOf = ({ endpoint, offer }: Lease): string => `${endpoint}/${offer.task.personId}`;

export function noteRejection(lease: Lease, problem: string): void {
  if (REJECTION.test(problem)) rejected.set(keyOf(lease), lease.group.last);
}

/** Returns the position after which pictures are attached. The last attempt has none, whatever the errors said. */
export function picturesAfter(lease: Lease): number {
  const { attempt, terms } = lease;
  return attempt > 1 && attempt === terms.attempts ? Infinity : (rejected.get(keyOf(lease)) ?? 0);
}
