import { describe, expect, it } from "vitest";
import { bytes, Fixture, OPTIONS, put, range, remove, txn } from "../../test/model/machine-fixture.ts";
import type { Compare, Operation, RangeOperation } from "../contract/operations.ts";
import type { Command, RejectionReason } from "./commands.ts";
import { checkCommand, checkLimits, LIMIT_CEILINGS } from "./limits.ts";

/** Creates c (mod 2), a (mod 4), b (create 3, mod 5, version 2) and d (mod 6). Their values sort in another order. */
function filled(): Fixture {
  const at = new Fixture();
  for (const [key, value] of [
    ["c", "w"],
    ["b", "z"],
    ["a", "x"],
    ["b", "y"],
    ["d", "v"],
  ] as const)
    at.apply(put(key, value));
  return at;
}

describe("ranges", () => {
  const at = filled();

  it.each<[string, RangeOperation, string]>([
    ["one key", range("b"), "b"],
    ["a missing key", range("bb"), ""],
    ["an interval, excluding its end", range("a", "c"), "ab"],
    ["an open-ended range", range("b", "\0"), "bcd"],
    ["all keys", range("\0", "\0"), "abcd"],
    ["an inverted interval", range("c", "a"), ""],
    ["limited", range("a", "z", { limit: 2 }), "ab"],
    ["descending", range("a", "z", { sortOrder: "descend" }), "dcba"],
    ["descending and limited", range("a", "z", { sortOrder: "descend", limit: 2 }), "dc"],
    ["by mod revision", range("a", "z", { sortTarget: "mod", sortOrder: "ascend" }), "cabd"],
    ["by mod revision without an order: ascending", range("a", "z", { sortTarget: "mod" }), "cabd"],
    [
      "by mod revision, newest first, limited",
      range("a", "z", { sortTarget: "mod", sortOrder: "descend", limit: 1 }),
      "d",
    ],
    ["by create revision", range("a", "z", { sortTarget: "create", sortOrder: "ascend" }), "cbad"],
    ["by version, with ties in key order", range("a", "z", { sortTarget: "version", sortOrder: "ascend" }), "acdb"],
    [
      "by version descending, with ties in key order",
      range("a", "z", { sortTarget: "version", sortOrder: "descend" }),
      "bacd",
    ],
    ["by value", range("a", "z", { sortTarget: "value", sortOrder: "ascend" }), "dcab"],
    ["filtered by mod revision", range("a", "z", { minModRevision: 4, maxModRevision: 5 }), "ab"],
    ["filtered by create revision", range("a", "z", { minCreateRevision: 3, maxCreateRevision: 4 }), "ab"],
    ["filtered before the limit", range("a", "z", { minModRevision: 5, limit: 1 }), "b"],
    ["at an earlier revision", range("a", "z", { revision: 3 }), "bc"],
    ["a single key that a filter excludes", range("b", "", { maxModRevision: 4 }), ""],
  ])("%s", (_name, operation, keys) => {
    for (const units of [1, 2, 1e9])
      expect((at.read(operation, units) as { rows: { key: string }[] }).rows.map(({ key }) => key).join("")).toBe(keys);
  });

  it.each<[string, RangeOperation, number, boolean]>([
    ["ignores the limit and sets more", range("a", "z", { limit: 2 }), 4, true],
    ["does not set more if it equals the limit", range("a", "z", { limit: 4 }), 4, false],
    ["ignores filters", range("a", "z", { minModRevision: 6 }), 4, false],
    ["ignores filters, while more respects them", range("a", "z", { minModRevision: 5, limit: 1 }), 4, true],
    ["only", range("a", "c", { countOnly: true }), 2, false],
    ["only, with a limit", range("a", "z", { countOnly: true, limit: 1 }), 4, false],
    ["only, at an earlier revision", range("a", "z", { countOnly: true, revision: 3 }), 2, false],
    ["at an earlier revision, with a limit", range("a", "z", { revision: 4, limit: 1 }), 3, true],
    ["of one key", range("a", "", { countOnly: true }), 1, false],
    ["of one key that a filter excludes", range("a", "", { minModRevision: 9 }), 1, false],
  ])("count %s", (_name, operation, count, more) => {
    expect(at.read(operation)).toMatchObject({ count, more });
  });
});

describe("compares", () => {
  const at = filled();
  const compare = (target: string, result: string, operand: unknown, key = "b", rangeEnd = ""): Compare =>
    ({ key: bytes(key), rangeEnd: bytes(rangeEnd), target, result, operand }) as Compare;

  it.each<[string, Compare, boolean]>([
    ["version equal", compare("version", "equal", 2), true],
    ["version greater", compare("version", "greater", 2), false],
    ["create less", compare("create", "less", 4), true],
    ["mod not equal", compare("mod", "notEqual", 5), false],
    ["value equal", compare("value", "equal", bytes("y")), true],
    ["value greater", compare("value", "greater", bytes("x")), true],
    ["value less than a longer value with the same prefix", compare("value", "less", bytes("yy")), true],
    ["lease of a key without one", compare("lease", "equal", 0n), true],
    ["lease less", compare("lease", "less", 5n), true],
    ["version 0 of a missing key", compare("version", "equal", 0, "nope"), true],
    ["create of a missing key", compare("create", "greater", 0, "nope"), false],
    ["lease of a missing key", compare("lease", "equal", 0n, "nope"), true],
    ["value of a missing key", compare("value", "notEqual", bytes("q"), "nope"), false],
    ["true for all keys in a range", compare("mod", "greater", 1, "a", "z"), true],
    ["false for one key in a range", compare("mod", "greater", 2, "a", "z"), false],
    ["mod of an empty range", compare("mod", "equal", 0, "x", "z"), true],
    ["value of an empty range", compare("value", "notEqual", bytes("q"), "x", "z"), false],
    ["version of all keys", compare("version", "less", 3, "\0", "\0"), true],
  ])("%s", (_name, condition, succeeded) => {
    expect(at.read(txn([condition], [range("a")], [range("b")]), 1)).toMatchObject({ succeeded });
  });
});

describe("txns", () => {
  it("read their own writes, and see earlier revisions unchanged", () => {
    const at = filled();
    expect(
      at.say(txn([], [put("a", "new"), remove("b"), range("a", "z"), range("a", "z", { revision: 6 }), range("a")])),
    ).toMatchObject({
      replies: [
        {},
        { deleted: 1 },
        { rows: [{ key: "a", value: "new", modRevision: 7 }, { key: "c" }, { key: "d" }], count: 3 },
        { rows: [{ key: "a", value: "x" }, { key: "b" }, { key: "c" }, { key: "d" }], count: 4 },
        { rows: [{ value: "new" }] },
      ],
    });
  });

  it.each<[string, Operation, RejectionReason]>([
    ["a missing lease", put("z", "1", { lease: 5n }), "leaseNotFound"],
    ["ignoreValue on a missing key", put("z", "", { ignoreValue: true }), "keyNotFound"],
    ["ignoreLease on a missing key", put("z", "1", { ignoreLease: true }), "keyNotFound"],
    ["a future revision", range("a", "", { revision: 99 }), "futureRevision"],
    ["a compacted revision", range("a", "", { revision: 2 }), "compacted"],
  ])("fail atomically for %s at any depth, but only in the branch that runs", (_name, operation, reason) => {
    const at = filled();
    at.apply({ type: "compact", revision: 3 });
    const { revision } = at.machine;
    expect(at.say(operation as Command)).toBe(reason);
    expect(at.say(txn([], [put("a", "changed"), txn([], [txn([], [operation])])]))).toBe(reason);
    expect(at.machine.revision).toBe(revision);
    expect(at.say(range("a"))).toMatchObject({ rows: [{ value: "x" }] });
    expect(at.say(txn([], [put("a", "changed")], [operation]))).toMatchObject({ succeeded: true });
    at.machine.checkInvariants();
  });
});

describe("shape and limits", () => {
  const limits = { keyBytesMax: 4, valueBytesMax: 8, operationsMax: 3, nestingMax: 2 };
  const compares = (count: number): Compare[] =>
    Array.from({ length: count }, () => ({
      key: bytes("a"),
      rangeEnd: bytes(""),
      target: "mod",
      result: "equal",
      operand: 1,
    }));

  it.each<[string, Command, RejectionReason | undefined]>([
    ["a put without a key", put("", "1"), "keyEmpty"],
    ["a range without a key", range("", "\0"), "keyEmpty"],
    ["a delete without a key", remove(""), "keyEmpty"],
    ["a compare without a key", txn([{ ...compares(1)[0]!, key: bytes("") }], []), "keyEmpty"],
    ["a key of the maximum length", put("abcd", "1"), undefined],
    ["a key over the limit", put("abcde", "1"), "keyTooLong"],
    ["a range bound just after the longest key", range("abcd\0", "\0"), undefined],
    ["a range bound over the limit", remove("abcd\0\0", "\0"), "keyTooLong"],
    ["a value over the limit", put("a", "123456789"), "valueTooLong"],
    ["a value together with ignoreValue", put("a", "1", { ignoreValue: true }), "valueProvided"],
    ["a lease together with ignoreLease", put("a", "1", { ignoreLease: true, lease: 1n }), "leaseProvided"],
    ["as many operations as allowed", txn([], [range("a"), range("a"), range("a")]), undefined],
    ["one operation too many", txn([], [], [range("a"), range("a"), range("a"), range("a")]), "tooManyOperations"],
    ["too many compares", txn(compares(4), []), "tooManyOperations"],
    ["nested operations within the limit", txn([], [txn([], [range("a"), range("a")])]), undefined],
    ["nested operations over the limit", txn([], [txn([], [range("a"), range("a"), range("a")])]), "tooManyOperations"],
    ["txns nested too deeply", txn([], [txn([], [txn([], [])])]), "nestedTooDeep"],
    ["a nested put without a key", txn([], [], [txn([], [], [put("", "1")])]), "keyEmpty"],
    [
      "a compare with an operand that cannot be encoded",
      txn([{ ...compares(1)[0]!, target: "mod", operand: 2 ** 53 }], []),
      "numberInvalid",
    ],
    ["a nested limit that is not an integer", txn([], [txn([], [range("a", "", { limit: 0.5 })])]), "numberInvalid"],
    ["a revision that is NaN", { type: "compact", revision: Number.NaN }, "numberInvalid"],
    ["a key put twice", txn([], [put("a", "1"), put("a", "2")]), "duplicateKey"],
  ])("%s", (_name, command, reason) => {
    expect(checkCommand(command, limits)).toBe(reason);
  });

  it("use this member's limits before a command is proposed, and the shared ceilings when it is applied", () => {
    const at = new Fixture({ ...OPTIONS, limits });
    expect(at.machine.check(put("abcde", "1"))).toMatchObject({ ok: false, reason: "keyTooLong", revision: 1 });
    expect(at.machine.check(put("abcd", "1"))).toBeUndefined();
    expect(at.say(put("abcde", "1"))).toMatchObject({ type: "put" });
    const many = Array.from({ length: LIMIT_CEILINGS.operationsMax + 1 }, () => range("a"));
    expect(at.say(txn([], many))).toBe("tooManyOperations");
    let deep = txn([], []);
    for (let depth = 0; depth < LIMIT_CEILINGS.nestingMax; depth += 1) deep = txn([], [deep]);
    expect(at.say(deep)).toBe("nestedTooDeep");
    expect(at.read(range("abcdef", "\0"))).toBe("keyTooLong");
    expect(at.machine.get(bytes(""))).toMatchObject({ ok: false, reason: "keyEmpty" });
  });

  it("must be positive and within their ceilings", () => {
    expect(() => checkLimits({ ...limits, nestingMax: 17 })).toThrow("Limit nestingMax is 17, expected 1 to 16");
    expect(() => checkLimits({ ...limits, keyBytesMax: 0 })).toThrow("Limit keyBytesMax is 0");
  });
});
