import { createHash, randomInt } from "node:crypto";
import { MEMBER } from "../../machine/access/objects.ts";
import type { NodeApi } from "../../runtime/node-api.ts";

/** The low bits of a lease ID are a counter. The other 35 hold the mark, which a random ID almost never matches. */
const COUNT_BITS = 28n;

/**
 * Revokes the leases that the library granted for itself in earlier runs without listeners or peers. Their holders were
 * in the process that had the data directory, so they are gone. The IDs carry a mark, which is derived from the member's
 * ID and therefore does not match in a restored backup (adr/0059).
 *
 * @returns a function that returns the next marked ID for this run
 */
export async function takeOverLeases(node: NodeApi): Promise<() => bigint> {
  const { clusterId, memberId } = node.header();
  const mark = createHash("sha256").update(`${clusterId}/${memberId}`).digest().readBigUInt64BE() >> (COUNT_BITS + 1n);
  const left = node.leases().filter(({ id }) => id >> COUNT_BITS === mark);
  // A lease that cannot be revoked expires by itself.
  await Promise.allSettled(left.map(({ id }) => node.propose({ type: "leaseRevoke", id }, { actor: MEMBER })));
  let count = BigInt(randomInt(2 ** Number(COUNT_BITS)));
  return () => (mark << COUNT_BITS) | BigInt.asUintN(Number(COUNT_BITS), (count += 1n));
}
