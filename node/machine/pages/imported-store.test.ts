import { expect, test } from "vitest";
import { changesFrom } from "../../../test/model/machine-fixture.ts";
import { ImportedStore, type ImportedChange, type ImportedLease, type ImportedRow } from "./imported-store.ts";
import { LIMIT_CEILINGS, Machine } from "../machine.ts";

const bytes = (text: string): Uint8Array => new TextEncoder().encode(text);
const OPTIONS = { limits: LIMIT_CEILINGS, quotaBytes: 1e9, decompress: () => undefined };
const ORIGIN = { clusterId: "00000000000000ab", wallTimeMs: 7 };

function row(
  key: string,
  [createRevision, modRevision, version]: readonly [number, number, number],
  lease = 0n,
): ImportedRow {
  return { key: bytes(key), value: bytes(`value of ${key}`), createRevision, modRevision, version, lease };
}

const put = (...parameters: Parameters<typeof row>): ImportedChange => ({ type: "put", row: row(...parameters) });
const deleted = (key: string, revision: number): ImportedChange => ({
  type: "delete",
  row: row(key, [0, revision, 0]),
});

/** Loads the state as a restore would, validating every page and count. */
function machineOf(store: ImportedStore, leases: readonly ImportedLease[] = []): Machine {
  const frozen = store.freeze(leases, ORIGIN);
  const loader = Machine.loader(OPTIONS);
  for (let pages = frozen.nextPages(1_000); pages !== undefined; pages = frozen.nextPages(1_000))
    for (const page of pages) loader.page(page.number, page.bytes);
  const machine = loader.finish(frozen.meta);
  machine.checkInvariants();
  return machine;
}

function rowsOf(machine: Machine, keys: readonly string[]): readonly unknown[] {
  return keys.map((key) => {
    const result = machine.get(bytes(key));
    return result.ok && result.reply.type === "range" ? result.reply.rows[0] : result;
  });
}

test("imported entries keep their revisions, and later changes apply on top", () => {
  const store = new ImportedStore(OPTIONS.decompress, 9);
  const first = [row("a", [3, 8, 2]), row("b", [4, 4, 1]), row("c", [9, 9, 1], 5n)];
  expect(first.map((each) => store.add(each))).toEqual([true, true, true]);
  expect(store.change([deleted("b", 10), put("a", [3, 10, 3])])).toBe(true);
  expect(store.change([put("b", [11, 11, 1])])).toBe(true);

  const machine = machineOf(store, [{ id: 5n, ttlSeconds: 60, leftSeconds: 20 }]);
  expect(machine).toMatchObject({ revision: 11, compactRevision: 10, clusterId: ORIGIN.clusterId, wallTimeMs: 7 });
  expect(rowsOf(machine, ["a", "b", "c"])).toEqual([row("a", [3, 10, 3]), row("b", [11, 11, 1]), first[2]]);
  expect(machine.leases.list()).toEqual([{ id: 5n, ttlSeconds: 60, deadlineMs: 20_001 }]);
  const { events } = changesFrom(machine, 10);
  expect(events.map(({ type, row: { key, modRevision } }) => [type, String.fromCharCode(...key), modRevision])).toEqual(
    [
      ["delete", "b", 10],
      ["put", "a", 10],
      ["put", "b", 11],
    ],
  );
});

test("rejects inconsistent entries and changes", () => {
  const store = new ImportedStore(OPTIONS.decompress, 9);
  expect(store.add(row("b", [3, 8, 2]))).toBe(true);
  const wrong = [
    row("", [3, 8, 2]),
    row("a", [3, 8, 2]),
    row("b", [3, 8, 2]),
    row("c", [3, 10, 2]),
    row("c", [3, 8, 1]),
    row("c", [8, 8, 2]),
    row("c", [1, 1, 1]),
  ];
  expect(wrong.map((each) => store.add(each))).toEqual(wrong.map(() => false));
  const changed = (change: ImportedChange): boolean => {
    const other = new ImportedStore(OPTIONS.decompress, 9);
    other.add(row("b", [3, 8, 2]));
    return other.change([change]);
  };
  expect(changed(put("b", [3, 10, 3]))).toBe(true);
  const changes = [put("b", [3, 11, 3]), put("b", [3, 10, 4]), put("b", [10, 10, 1]), deleted("a", 10)];
  expect(changes.map(changed)).toEqual(changes.map(() => false));
  const twice = new ImportedStore(OPTIONS.decompress, 9);
  expect(twice.change([put("b", [10, 10, 1]), deleted("b", 10)])).toBe(false);
});

test("adds two no-op revisions if no change follows the base entries", () => {
  const store = new ImportedStore(OPTIONS.decompress, 9);
  store.add(row("\0", [3, 8, 2]));
  const machine = machineOf(store);
  expect(machine).toMatchObject({ revision: 11, compactRevision: 10 });
  expect(machine.stats().keys).toBe(1);
});

test("attaches keys whose lease ended during the import to a lease that expires immediately", () => {
  const store = new ImportedStore(OPTIONS.decompress, 9);
  store.add(row("a", [3, 8, 2], 5n));
  store.change([put("b", [10, 10, 1])]);
  expect(machineOf(store).leases.due(1, 10)).toEqual([{ id: 5n, ttlSeconds: 2, deadlineMs: 1 }]);
});

test("compacts a long history during the import", () => {
  const store = new ImportedStore(OPTIONS.decompress, 9);
  store.add(row("a", [3, 9, 2]));
  for (let revision = 10; revision < 110_000; revision += 1) store.change([put("a", [3, revision, revision - 7])]);
  expect(store.stats.versions).toBeLessThan(100_001);
  const machine = machineOf(store);
  expect(machine.revision - machine.compactRevision).toBeGreaterThan(49_000);
});

test("a lock can change holders during the import", () => {
  const store = new ImportedStore(OPTIONS.decompress, 9);
  expect([store.add(row("job/5", [3, 3, 1], 5n)), store.add(row("job/6", [4, 4, 1], 6n))]).toEqual([true, true]);
  expect(store.change([deleted("job/5", 10)])).toBe(true);
  expect(machineOf(store).rows.queues.next(bytes(""), 1)).toMatchObject({ name: bytes("job"), length: 1 });
});
