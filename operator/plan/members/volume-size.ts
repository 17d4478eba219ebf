import { quantityValue } from "../../resources/quantity.ts";
import type { View } from "../view.ts";

// Kubernetes cannot shrink a volume. A smaller `storage.size`, as a rollback of the manifest sets it, therefore leaves
// the volumes as they are.

/** Converts a Kubernetes quantity, such as `1.5Gi` or `2e9`, to bytes. */
export const bytesOf = (quantity: string): number => Math.round(quantityValue(quantity));

/** Returns the sizes of the members' bound PVCs by serial, once they may hold data. */
function boundSizes({ clusterId, members }: View): ReadonlyMap<number, string> {
  if (clusterId === undefined) return new Map();
  return new Map(
    members.flatMap(({ serial, claim }) => (claim?.phase === "Bound" ? [[serial, claim.requestedSize] as const] : [])),
  );
}

/** Returns the size of a member's PVC. A new member holds the same data, so its PVC is at least the smallest in use. */
export function volumeSize(view: View, serial: number): string {
  const { size } = view.spec.storage;
  const sizes = boundSizes(view);
  const least = sizes.get(serial) ?? [...sizes.values()].sort((a, b) => bytesOf(a) - bytesOf(b))[0] ?? size;
  return bytesOf(least) > bytesOf(size) ? least : size;
}

/** Returns the size of a PVC that is larger than the spec requests. */
export const keptSize = (view: View): string | undefined =>
  [...boundSizes(view).values()].find((size) => bytesOf(size) > bytesOf(view.spec.storage.size));
