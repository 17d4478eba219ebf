import type { View } from "../view.ts";

const VOLUME_BYTES_MIN = 100 * 2 ** 20;
const UNIT_BYTES: Readonly<Record<string, number>> = {
  "": 1,
  k: 1e3,
  M: 1e6,
  G: 1e9,
  Ki: 2 ** 10,
  Mi: 2 ** 20,
  Gi: 2 ** 30,
};

function isSmall(size: string): boolean {
  const [, amount, unit = ""] = /^([\d.]+)(.*)$/.exec(size) ?? [];
  return Number(amount) * (UNIT_BYTES[unit] ?? Infinity) < VOLUME_BYTES_MIN;
}

/** Returns warnings about a spec that is valid but probably unintended. */
export function specWarnings({ spec, members, observed }: View): readonly string[] {
  const names = members.map(({ name }) => name);
  const unknownNames = (observed.cluster.spec.fencedMembers ?? []).filter((name) => !names.includes(name));
  const { replicas } = spec;
  const remarks: string[] = [];
  if (replicas > 0 && replicas % 2 === 0)
    remarks.push(`${replicas} members tolerate no more failures than ${replicas - 1}: use an odd number`);
  if (unknownNames.length > 0)
    remarks.push(`fencedMembers lists ${unknownNames.join(", ")}, but the members are ${names.join(", ")}`);
  if (isSmall(spec.storage.size))
    remarks.push(`storage.size is ${spec.storage.size}, which leaves little space for data: use at least 100Mi`);
  return remarks;
}
