import { LRUCache } from "lru-cache";
import type { Lease } from "./lease.ts";
import { looksLikeOutage } from "./retries.ts";

// Leaves pictures out of a context after a model has rejected them. Leaving them out of every retry would make a
// model answer blindly after any short outage.

/** Matches how providers and their SDKs reject a picture, or a list of parts in place of a text. */
const REJECTION =
  /image|picture|\bvision|modal|media.?type|file part|content.{0,40}\b(string|type)|too large|bad request|\b(400|41[35]|422)\b/i;

/** The last position of the newest turn that failed with such an error, by endpoint and person. A restart clears it. */
const rejected = new LRUCache<string, number>({ max: 10_000 });

const keyOf = ({ endpoint, offer }: Lease): string => `${endpoint}/${offer.task.personId}`;

/** An error that names no cause counts as a rejection before the last attempt. */
export function noteRejection(lease: Lease, problem: string): void {
  const isLastChance = lease.attempt + 1 === lease.terms.attempts && !looksLikeOutage(problem);
  if (REJECTION.test(problem) || isLastChance) rejected.set(keyOf(lease), lease.group.last);
}

/** Returns the position after which pictures are attached. */
export const picturesAfter = (lease: Lease): number => rejected.get(keyOf(lease)) ?? 0;
