import type { Bytes, KeyRange } from "../../contract/operations.ts";
import type { Budget } from "../../machine/budget.ts";
import type { ChangeHistory, Machine } from "../../machine/machine.ts";
import type { RowChange, Rows } from "../../machine/scan.ts";
import type { View } from "../../machine/store.ts";
import { ByteArena } from "../../machine/tables/byte-arena.ts";
import type { Pin } from "../../machine/tables/pins.ts";
import { type SlotWalk, type Span, spanOf } from "../../machine/tables/slot-walk.ts";
import { ValueIndex } from "../../machine/value-index.ts";
import { Subject } from "../../query/subject.ts";
import { type Definition, type DefinitionRow, rangeOfPrefix } from "./index-definitions.ts";
import { entryOf, termsOf } from "./index-entries.ts";

const ENTRY_UNITS = 2;
/** A change outside the prefix costs one comparison of keys. */
export const CHANGE_UNITS = 0.1;

/** One index over one machine. It reads the rows of one revision, and then follows the changes after it. */
export class LiveIndex {
  readonly name: string;
  readonly fullName: string;
  readonly tenantPrefix: string;
  readonly definition: Definition;
  readonly range: KeyRange;
  readonly span: Span;
  readonly entries = new ValueIndex();
  readonly #arena = new ByteArena();
  readonly #rows: Rows;
  readonly #changes: ChangeHistory;
  /** The rows that the build has not read yet. */
  #unbuilt: { readonly view: View; readonly next: SlotWalk } | undefined;
  #position: number;
  #pin: Pin;
  #state: "building" | "ready" | "closed" = "building";

  constructor(
    { name, fullName, tenantPrefix }: Pick<DefinitionRow, "name" | "fullName" | "tenantPrefix">,
    definition: Definition,
    { rows, changes, revision }: Machine,
  ) {
    this.name = name;
    this.fullName = fullName;
    this.tenantPrefix = tenantPrefix;
    this.definition = definition;
    this.range = rangeOfPrefix(definition.prefix);
    this.span = spanOf(this.range);
    this.#rows = rows;
    this.#changes = changes;
    this.#position = changes.end;
    this.#pin = rows.pin(revision);
    const view = rows.viewAt(revision);
    this.#unbuilt = { view, next: rows.walk(view, this.span) };
  }

  /** Becomes `ready` when the index first catches up, and stays so. */
  get state(): "building" | "ready" | "closed" {
    return this.#state;
  }

  get isBuilt(): boolean {
    return this.#unbuilt === undefined;
  }

  /**
   * Position of the first change not yet reflected in the entries. A revision would not do: it cannot be looked up once
   * it is compacted, and a slice may end within it.
   */
  get position(): number {
    return this.#position;
  }

  get lag(): number {
    return this.#changes.end - this.#position;
  }

  /** Reads rows until the budget is spent or the index `isBuilt`. */
  build(budget: Budget): void {
    if (this.#unbuilt === undefined) return;
    const { view, next } = this.#unbuilt;
    for (let slot = next(); slot !== 0; slot = next()) {
      this.#apply({ slot, after: this.#rows.versionOf(view, slot) }, budget);
      if (budget.spend()) return;
    }
    this.#unbuilt = undefined;
    this.#moveTo(this.#position);
  }

  /** Applies the changes before position `until`, or until the budget is spent. */
  follow(until: number, budget: Budget): void {
    let position = this.#position;
    while (position < until) {
      const change = this.#rows.changeAt(position, this.span);
      if (change !== undefined) this.#apply(change, budget);
      position += 1;
      if (budget.spend(CHANGE_UNITS)) break;
    }
    this.#moveTo(position);
  }

  /** Lookups that have begun can finish: they have their own pins. */
  close(): void {
    this.#state = "closed";
    this.#pin.release();
  }

  #moveTo(position: number): void {
    this.#position = position;
    this.#pin.release();
    this.#pin = this.#rows.pinChanges(position);
    if (this.lag === 0) this.#state = "ready";
  }

  #apply({ slot, after }: RowChange, budget: Budget): void {
    budget.spend(ENTRY_UNITS * this.entries.set(slot, after === 0 ? [] : this.#entriesOf(after, budget)));
  }

  #entriesOf(version: number, budget: Budget): Bytes[] {
    const row = this.#rows.plain(this.#rows.stored(version, budget), budget);
    const subject = new Subject(row);
    const terms = termsOf(subject.at(this.definition.pointer), row.key);
    budget.spend(subject.units);
    return terms.map((term) => entryOf(term, row.key, this.#arena));
  }
}
