import { AccessPages } from "./access-pages.ts";
import { invariant } from "../assert.ts";
import { LeasePages } from "./lease-pages.ts";
import type { FrozenLeases } from "../tables/leases.ts";
import type { FrozenState, PageBytes } from "../machine-types.ts";
import { type Meta, encodeMeta } from "./meta.ts";
import { PageWriter } from "./page-bytes.ts";
import { encodePage } from "./pages.ts";
import type { Pin } from "../tables/pins.ts";
import type { FrozenEnds } from "../tables/row-ends.ts";
import type { Store } from "../store.ts";
import { LeafCursor } from "../tables/tree-node.ts";
import { RecordPages, recordPage } from "./write-record-pages.ts";
import { SessionPages } from "./write-session-pages.ts";

/** How far something has come: of the tree, the leases, the write records, the write sessions and the users. */
export interface Epochs {
  readonly tree: number;
  readonly leases: number;
  readonly records: number;
  readonly sessions: number;
  readonly access: number;
}

export const NOTHING_CLEAN: Epochs = { tree: -1, leases: -1, records: -1, sessions: -1, access: -1 };
/** Of a store that is new, or was just loaded. */
export const ALL_CLEAN: Epochs = { tree: 0, leases: 0, records: 0, sessions: 0, access: 0 };

/** The later of each. */
export function laterEpochs(a: Epochs, b: Epochs): Epochs {
  return {
    tree: Math.max(a.tree, b.tree),
    leases: Math.max(a.leases, b.leases),
    records: Math.max(a.records, b.records),
    sessions: Math.max(a.sessions, b.sessions),
    access: Math.max(a.access, b.access),
  };
}

/** The part of the meta that a store does not know. */
type MachineMeta = Pick<Meta, "appliedIndex" | "clusterTimeMs" | "wallTimeMs" | "machineVersion" | "cluster">;

function metaOf(store: Store, machine: MachineMeta): Meta {
  return {
    ...machine,
    revision: store.revision,
    compactRevision: store.compactRevision,
    pages: store.committedPages,
    liveKeys: store.committed.root.live,
    leases: store.leases.count,
    records: store.records.count,
    nextRecordSegment: store.records.nextSegment,
    sessions: store.sessions.count,
    nextPage: store.tree.nextPage,
    access: store.access.meta,
  };
}

/**
 * The committed state of one moment, paged out while the store keeps changing. A page is dirty when its leaf was
 * stamped in an epoch after the last checkpoint's; nothing is cleared when a freeze begins, so a checkpoint that fails
 * loses nothing.
 */
export class FrozenStore implements FrozenState {
  readonly revision: number;
  readonly appliedIndex: number;
  readonly meta: Uint8Array;
  readonly removedPages: readonly number[];
  /** Changes up to these epochs are in the pages. */
  readonly epochs: Epochs;
  readonly #store: Store;
  readonly #bounds: { readonly revision: number; readonly compactRevision: number };
  readonly #pin: Pin;
  readonly #cursor: LeafCursor;
  /** Leaves stamped in this epoch or before are left out. */
  readonly #cleanEpoch: number;
  readonly #writer = new PageWriter();
  readonly #ends: FrozenEnds;
  readonly #leases: LeasePages;
  readonly #records: RecordPages;
  readonly #sessions: SessionPages;
  readonly #access: AccessPages;
  #closed = false;

  /** `clean`: epochs of the last committed checkpoint, to page out what changed since; `NOTHING_CLEAN` for everything. */
  constructor(store: Store, machine: MachineMeta, clean: Epochs) {
    const meta = metaOf(store, machine);
    this.#store = store;
    this.#bounds = meta;
    this.revision = meta.revision;
    this.appliedIndex = meta.appliedIndex;
    this.meta = encodeMeta(meta);
    this.#cleanEpoch = clean.tree;
    this.#cursor = new LeafCursor(store.committed.root, store.keys);
    this.#pin = store.pinHistory();
    this.#ends = store.ends.freeze();
    const leases: FrozenLeases = store.leases.freeze();
    this.#leases = new LeasePages(leases, clean.leases, this.#writer);
    const records = store.records.freeze();
    this.#records = new RecordPages(records, clean.records, this.#writer);
    const sessions = store.sessions.freeze();
    this.#sessions = new SessionPages(sessions, clean.sessions, this.#writer);
    this.#access = new AccessPages(store.access.freeze(), clean.access, this.#writer);
    this.epochs = {
      tree: this.#pin.epoch,
      leases: leases.epoch,
      records: records.epoch,
      sessions: sessions.epoch,
      access: store.access.writes,
    };
    const removed = store.tree.removedPages.filter(({ epoch }) => epoch <= this.epochs.tree);
    this.removedPages = [...removed.map(({ page }) => page), ...records.removed.map(recordPage)];
  }

  /** Whether all pages were taken. */
  get isDrained(): boolean {
    const tables = [this.#leases, this.#records, this.#sessions, this.#access];
    return this.#cursor.leaf === undefined && tables.every(({ isDrained }) => isDrained);
  }

  isOf(store: Store): boolean {
    return this.#store === store;
  }

  nextPages(bytes: number): readonly PageBytes[] | undefined {
    invariant(!this.#closed, "Frozen state was closed");
    const pages: PageBytes[] = [];
    let taken = 0;
    for (let { leaf } = this.#cursor; leaf !== undefined && taken < bytes; leaf = this.#cursor.leaf) {
      if (leaf.stamp > this.#cleanEpoch) {
        const page = encodePage(this.#store, leaf, { ...this.#bounds, ends: this.#ends }, this.#writer);
        pages.push({ number: leaf.page, bytes: page });
        taken += page.length;
      }
      this.#cursor.advance();
    }
    while (taken < bytes) {
      const page = this.#leases.next() ?? this.#records.next() ?? this.#sessions.next() ?? this.#access.next();
      if (page === undefined) break;
      pages.push(page);
      taken += page.bytes.length;
    }
    return pages.length === 0 && this.isDrained ? undefined : pages;
  }

  close(): void {
    this.#closed = true;
    this.#pin.release();
  }
}
