import type { Prng } from "../../support/prng.ts";
import { type Filter, type Operators, type Scalar, TOO_LONG } from "./plain-filter.ts";

/** These strings are near the lengths at which an index and a sort truncate a scalar. */
const LONG = [254, 255, 1023].flatMap((length) => ["", "a", "b"].map((end) => "z".repeat(length) + end));
const TEXTS = ["", "1", "a", "a\0", "a\0\0k", "a\x01", "ab", "é", "\uffff", "😀", ...LONG];
const NUMBERS = [-(2 ** 63), -(2 ** 53 - 1), -2, -0.5, 0, 1, 2, 256, 2 ** 53 - 1, 2 ** 60];
const SCALARS = [null, false, true, ...NUMBERS, ...TEXTS];
export const PATHS = ["/a", "/a", "/a", "/a", "/b/c", "/a/0", ""];

export function drawKey(prng: Prng): string {
  return `${prng.pick(["j/", "k/", "k/", "k/", "k/x/", "k0"])}${prng.below(80)}${prng.chance(0.1) ? "\0" : ""}`;
}

/** Returns a key and a range end. */
export function drawRange(prng: Prng): readonly [string, string] {
  if (prng.chance(0.6)) return ["k/", "k0"];
  const key = drawKey(prng);
  return prng.pick([
    ["k/x/", "k/x0"],
    ["j", "\0"],
    [key, ""],
    [key, "k0"],
    [key, drawKey(prng)],
  ] as const);
}

export function drawValue(prng: Prng): string {
  if (prng.chance(0.02)) return prng.pick(["", "plain text", '{"a":1', TOO_LONG]);
  const part = (): unknown => {
    if (prng.chance(0.2)) return Array.from({ length: prng.below(4) }, part);
    return prng.chance(0.05) ? prng.pick([2 ** 60, {}, undefined]) : prng.pick(SCALARS);
  };
  const b = prng.chance(0.3) ? [{ c: part() }, { c: part() }] : { c: part() };
  return JSON.stringify(prng.chance(0.05) ? (part() ?? null) : { a: part(), b });
}

export function drawFilter(prng: Prng, depth = 0): Filter {
  const test = { [prng.pick(PATHS)]: drawTest(prng) };
  if (depth === 2 || prng.chance(0.6)) return test;
  const other = drawFilter(prng, depth + 1);
  return prng.pick<Filter>([
    { ...other, ...test },
    { and: [test, other] },
    { or: [test, other] },
    { not: other },
    { ...test, not: other },
    { ...test, version: { gt: 1 } },
    { key: { contains: "1" }, contentType: { exists: false } },
    {},
  ]);
}

function drawTest(prng: Prng): Scalar | Operators {
  const ordered = prng.pick<readonly Scalar[]>([NUMBERS, TEXTS, LONG]);
  const low = { [prng.pick(["gt", "gte"])]: prng.pick(ordered) };
  const high = { [prng.pick(["lt", "lte"])]: prng.pick(ordered) };
  const among = { in: Array.from({ length: prng.below(5) }, () => prng.pick(SCALARS)) };
  const text = { [prng.pick(["startsWith", "contains"])]: prng.pick(TEXTS) };
  const scalar = prng.pick(SCALARS);
  return prng.pick([
    scalar,
    scalar,
    among,
    low,
    high,
    { ...low, ...high },
    { ...among, ...low },
    text,
    { exists: prng.chance(0.5) },
  ]);
}
