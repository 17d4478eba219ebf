import { describe, expect, it } from "vitest";
import { bytes, Fixture, OPTIONS, pagesOf, put, range, remove } from "../../../test/model/machine-fixture.ts";
import { Budget } from "../budget.ts";
import { CorruptPageError, Machine, type PageBytes } from "../machine.ts";
import { RUN_VERSIONS } from "./large-page.ts";
import { isPart, partNumber, readPart } from "./page-parts.ts";

const PAGE_BYTES_MAX = 4_000;
const SMALL = { ...OPTIONS, pageBytesMax: PAGE_BYTES_MAX };
const VERSIONS = 3 * RUN_VERSIONS;

/** One key with a long history that has every optional field. */
function rewritten(options = SMALL, count = VERSIONS): Fixture {
  const at = new Fixture(options);
  at.apply({ type: "leaseGrant", id: 5n, ttlSeconds: 1_000 });
  const kinds = [{}, { lease: 5n }, { contentType: "text/plain" }, { ttlMs: 1e9 }];
  for (let n = 0; n < count; n += 1) at.apply(n % 7 === 5 ? remove("k") : put("k", `v${n}`, kinds[n % 4]));
  expect(at.machine.revision).toBe(1 + count);
  return at;
}

function stateOf({ machine }: Fixture): { pages: PageBytes[]; meta: Uint8Array } {
  const frozen = machine.freeze({ onlyDirty: false });
  const pages = pagesOf(frozen);
  frozen.close();
  return { pages, meta: frozen.meta };
}

function loaded({ pages, meta }: ReturnType<typeof stateOf>): Fixture {
  const loader = Machine.loader(SMALL);
  for (const page of pages) loader.page(page.number, page.bytes);
  const at = new Fixture(SMALL, "none");
  at.machine = loader.finish(meta);
  at.machine.checkInvariants();
  return at;
}

/** Updates a checkpoint. Unless `isReported`, the machine does not learn that the commit succeeded. */
function checkpoint(at: Fixture, stored: Map<number, PageBytes>, isReported = true): number[] {
  const frozen = at.machine.freeze({ onlyDirty: true });
  for (const page of pagesOf(frozen)) stored.set(page.number, page);
  for (const number of frozen.removedPages) stored.delete(number);
  if (isReported) at.machine.checkpointed(frozen);
  frozen.close();
  const pages = [...stored.values()].sort((a, b) => a.number - b.number);
  expect(loaded({ pages, meta: frozen.meta }).hash()).toBe(at.hash());
  return pages.map(({ number }) => number).filter(isPart);
}

describe("a long history", () => {
  it("is split into short parts that add up to the complete page", () => {
    const parts = stateOf(rewritten()).pages.filter(({ number }) => isPart(number));
    const [whole] = stateOf(rewritten({ ...SMALL, pageBytesMax: Infinity })).pages;
    expect(Math.max(...parts.map((part) => part.bytes.length))).toBeLessThan(PAGE_BYTES_MAX);
    expect(Buffer.concat(parts.map((part) => readPart(part).bytes)).equals(whole!.bytes)).toBe(true);
  });

  it("is written in slices as of the freeze, while it grows and is compacted", () => {
    const at = rewritten();
    const hash = at.hash();
    const frozen = at.machine.freeze({ onlyDirty: false });
    const slices = [];
    for (let slice = frozen.nextPages(1); slice !== undefined; slice = frozen.nextPages(1)) {
      slices.push(slice);
      at.apply(put("k", "later"));
      at.apply({ type: "compact", revision: at.machine.revision });
      at.machine.sweep(1_000);
    }
    expect(slices.slice(0, 3)).toEqual([[], [], []]);
    expect(Math.max(...slices.map(({ length }) => length))).toBe(1);
    expect(loaded({ pages: slices.flat(), meta: frozen.meta }).hash()).toBe(hash);
  });

  it("is loaded in slices", () => {
    const at = rewritten(SMALL, 300);
    const { pages, meta } = stateOf(at);
    const loader = Machine.loader(SMALL);
    for (const page of pages) loader.page(page.number, page.bytes);
    // An empty budget ends the slice at every step.
    const loading = loader.finishInSlices(meta, new Budget());
    let slices = 1;
    let step = loading.next();
    for (; step.done !== true; step = loading.next()) slices += 1;
    expect(slices).toBeGreaterThan(300);
    expect(step.value.hash().advance(1e9)?.hash).toBe(at.hash());
  });

  it("leaves no obsolete parts when it shrinks, even after a commit that was reported as failed", () => {
    const at = rewritten(SMALL, 300);
    const stored = new Map<number, PageBytes>();
    const compact = (kept: number): void => {
      at.apply({ type: "compact", revision: at.machine.revision - kept });
      at.sweepAll();
    };
    const first = checkpoint(at, stored).length;
    for (let n = 0; n < 300; n += 1) at.apply(put("k", "more"));
    expect(checkpoint(at, stored, false).length).toBeGreaterThan(first);
    compact(200);
    expect(checkpoint(at, stored).length).toBeLessThan(first);
    at.machine = loaded(stateOf(at)).machine;
    compact(0);
    expect(checkpoint(at, stored)).toEqual([]);
  });

  it("is split by the next checkpoint if an older release stored it as one page", () => {
    const state = stateOf(rewritten({ ...SMALL, pageBytesMax: Infinity }, 300));
    const stored = new Map(state.pages.map((page) => [page.number, page]));
    expect(checkpoint(loaded(state), stored)).toContain(partNumber(1, 0));
    expect(stored.has(1)).toBe(false);
  });

  it("requires a log format that release 0.1.0 rejects, unlike a short one", () => {
    expect(rewritten(SMALL, 20).machine.logFormat).toBe(1);
    const at = rewritten(SMALL, 300);
    expect([at.machine.version, at.machine.logFormat, loaded(stateOf(at)).machine.logFormat]).toEqual([1, 2, 2]);
  });

  it("is rejected if a part is missing, repeated or out of order", () => {
    const { pages, meta } = stateOf(rewritten(SMALL, 120));
    for (const [index, page] of pages.entries()) {
      if (!isPart(page.number)) continue;
      const without = pages.toSpliced(index, 1);
      const misplaced = index === 0 ? [...without, page] : [page, ...without];
      for (const wrong of [without, [...pages, page], misplaced])
        expect(() => loaded({ pages: wrong, meta })).toThrow(CorruptPageError);
    }
  });

  it("can be read at every revision, before and after a compaction and a restart", () => {
    const at = new Fixture(SMALL);
    const last = 1_000;
    for (let revision = 2; revision <= last; revision += 1) at.apply(put("k", String(revision)));
    const expectFrom = (first: number, of: Fixture): void => {
      for (let revision = first; revision <= last; revision += 1)
        expect(of.machine.get(bytes("k"), revision)).toMatchObject({ reply: { rows: [{ modRevision: revision }] } });
    };
    expectFrom(2, at);
    at.apply({ type: "compact", revision: 600 });
    at.sweepAll();
    // Another key takes over the memory of the compacted versions.
    for (let n = 0; n < 600; n += 1) at.apply(put("other", ""));
    expectFrom(600, at);
    expectFrom(600, loaded(stateOf(at)));
    expect(at.keys(range("other", "", { revision: last }))).toEqual([]);
  });
});
