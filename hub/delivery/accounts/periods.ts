import type { Period } from "../../history/internal.ts";

// A history's periods are two timelines in one list: that of its numbers, and that of its stable ids. Each period lasts
// until the next of its kind begins, so events give the same result in whatever order they arrive.

/** The placeholder time for a move that an earlier release recorded without a timestamp. */
export const LONG_AGO = 1;
const PERIODS_MAX = 64;

const sameKind = (periods: readonly Period[], { isStable }: Pick<Period, "isStable">): Period[] =>
  periods.filter((each) => each.isStable === isStable);

export const numbersIn = (periods: readonly Period[]): Period[] => sameKind(periods, { isStable: false });

export const idsIn = (periods: readonly Period[]): string[] =>
  sameKind(periods, { isStable: true }).flatMap(({ addresses }) => addresses);

export const hasShared = (periods: readonly Period[] = []): boolean => periods.some(({ isShared }) => isShared);

export const lastWith = (periods: readonly Period[], address: string): Period | undefined =>
  periods.findLast(({ addresses }) => addresses.includes(address));

/** Returns when a period ends, which is `Infinity` while it lasts. */
export function untilOf(periods: readonly Period[], period: Period): number {
  const [next] = sameKind(periods.slice(periods.indexOf(period) + 1), period);
  return Math.min(next?.sinceMs ?? Infinity, period.takenMs ?? Infinity);
}

/** Returns the current address of the person who once had `address`, or undefined if they have lost every address. */
export function currentAddress(periods: readonly Period[], address: string): string | undefined {
  const period = lastWith(periods, address);
  if (period === undefined || untilOf(periods, period) === Infinity) return address;
  const last = sameKind(periods, period).at(-1);
  return (last?.takenMs === undefined ? last : periods.findLast(({ isStable }) => isStable))?.addresses[0];
}

/**
 * Records that a person had these addresses at the time `seen.sinceMs`.
 *
 * @param replaced - the address that they have given up at that time
 */
export function withPeriod(periods: readonly Period[], seen: Period, replaced?: string): readonly Period[] {
  const { addresses, sinceMs: timeMs } = seen;
  if (addresses.length === 0) return periods;
  const line = sameKind(periods, seen);
  const earlier = line.filter(({ sinceMs }) => sinceMs <= timeMs);
  const isReplacing = replaced !== undefined && earlier.at(-1)?.addresses.includes(replaced) === true;
  const running = isReplacing ? [] : earlier.filter((each) => timeMs <= untilOf(periods, each));
  const same = [...running.toReversed(), ...line.slice(earlier.length, earlier.length + 1)].find((each) =>
    each.addresses.some((address) => addresses.includes(address)),
  );
  const merged = same && {
    ...same,
    addresses: [...new Set([...same.addresses, ...addresses])],
    sinceMs: Math.min(same.sinceMs, timeMs),
  };
  const all = merged === undefined ? [...periods, seen] : periods.map((each) => (each === same ? merged : each));
  return all.sort((a, b) => a.sinceMs - b.sinceMs).slice(-PERIODS_MAX);
}

/** Marks a period's address as shared with another history and, if `takenMs` is given, as reassigned at that time. */
export const withShared = (periods: readonly Period[], at: number, takenMs = Infinity): readonly Period[] =>
  periods.map((period, index) => {
    const first = Math.min(takenMs, period.takenMs ?? Infinity);
    return index === at ? { ...period, isShared: true, ...(first < Infinity && { takenMs: first }) } : period;
  });
