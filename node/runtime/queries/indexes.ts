import type { IndexStatus } from "../../contract/wire/query-types.ts";
import { Budget, type Sliced } from "../../machine/budget.ts";
import type { Machine } from "../../machine/machine.ts";
import { type Span, spanOf } from "../../machine/tables/slot-walk.ts";
import type { RuntimeLogger } from "../environment.ts";
import { FIRST_UNITS, type ReadScheduler, type Work } from "../read-scheduler.ts";
import { type DefinitionRow, DEFINITIONS, definitionsOf, readDefinitions } from "./index-definitions.ts";
import { LiveIndex } from "./live-index.ts";

export const INDEXES_MAX = 32;
const QUOTA_SHARE = 0.1;
/** Tenants have limits apart from those of the cluster, so that they cannot displace its indexes. */
export const TENANT_INDEXES_MAX = 8;
/** Every index looks at every change, so their total is bounded too. */
export const ALL_TENANTS_INDEXES_MAX = 128;
const TENANTS_QUOTA_SHARE = 0.05;
/** Above this many changes, rereading the definitions is faster than searching the changes for them. */
const CHANGES_SEARCHED_MAX = 5_000;
/** An index whose lag exceeds its row count by this much is rebuilt, which is less work and frees the history. */
const LAG_MAX = 100_000;
const DEFINITION_SPAN = spanOf(DEFINITIONS);

/** The parts of the replica that indexes depend on. */
export interface IndexHost {
  readonly machine: Machine;
  readonly scheduler: ReadScheduler;
  readonly logger: Pick<RuntimeLogger, "warn">;
  fatal(error: Error): void;
}

/** The `name` is the full name of the index. */
export type OwnedIndexStatus = IndexStatus & Pick<DefinitionRow, "tenantPrefix">;

/** Why a row has no index. */
type Absence = Pick<IndexStatus, "state" | "reason">;

interface Defined extends DefinitionRow {
  index: LiveIndex | Absence;
}

/** The indexes of one machine: keeps them as their rows define them, up to date, and within their memory. */
export class Indexes {
  readonly #host: IndexHost;
  readonly #machine: Machine;
  readonly #limits: { readonly quotaBytes: number };
  readonly #budget = new Budget();
  /** Indexes that have work scheduled. */
  readonly #working = new Set<LiveIndex>();
  #defined: readonly Defined[] = [];
  #live: readonly LiveIndex[] = [];
  /** Position up to which the changes were searched for definitions. */
  #searched = -Infinity;
  /** The definitions of each tenant, as of an epoch of the access table. */
  #tenants = { epoch: -1, spans: new Map<string, Span>() };
  #definitionsChanged = 0;
  #definitionsRead = 0;
  #isClosed = false;

  constructor(host: IndexHost, limits: { readonly quotaBytes: number }) {
    this.#host = host;
    this.#machine = host.machine;
    this.#limits = limits;
  }

  /** Indexes that are building or ready. */
  get live(): readonly LiveIndex[] {
    return this.#live;
  }

  get isBuilding(): boolean {
    return this.#definitionsRead < this.#definitionsChanged || this.#live.some(({ state }) => state === "building");
  }

  /** Returns statuses sorted by full name, including every definition that was applied before the call. */
  async statuses(): Promise<OwnedIndexStatus[]> {
    const requested = this.#definitionsChanged;
    const isRead = (): true | undefined => this.#isClosed || this.#definitionsRead >= requested || undefined;
    if (!isRead()) await this.#host.scheduler.finish(isRead);
    return this.#defined.map(statusOf).sort((a, b) => (a.name < b.name ? -1 : 1));
  }

  /** Must be called at startup and whenever entries have been applied. */
  advanced(): void {
    if (this.#searchChanges()) {
      const isReading = this.#definitionsRead < this.#definitionsChanged;
      this.#definitionsChanged += 1;
      if (!isReading) {
        const reading = this.#readDefinitions();
        const work = this.#work(() => reading.next().done === true);
        if (!work(FIRST_UNITS)) this.#host.scheduler.add(work);
      }
    }
    for (const index of this.#live) this.#schedule(index);
  }

  close(): void {
    this.#isClosed = true;
    for (const index of this.#live) index.close();
    this.#live = [];
  }

  /** @returns whether a definition may have changed */
  #searchChanges(): boolean {
    const { changes, rows } = this.#machine;
    const { start, end } = changes;
    const from = this.#searched;
    this.#searched = end;
    if (this.#followTenants() || from < start || end - from > CHANGES_SEARCHED_MAX) return true;
    const { spans } = this.#tenants;
    for (let at = from; at < end; at += 1) {
      if (rows.changeAt(at, DEFINITION_SPAN) !== undefined) return true;
      const span = spans.size === 0 ? undefined : spans.get(rows.tenantAt(at) ?? "");
      if (span !== undefined && rows.changeAt(at, span) !== undefined) return true;
    }
    return false;
  }

  /** @returns whether a tenant may have been added or deleted */
  #followTenants(): boolean {
    const { access } = this.#machine;
    const { epoch, spans } = this.#tenants;
    if (access.epoch === epoch) return false;
    const tenants = access.all("tenant");
    const isChanged = tenants.length !== spans.size || tenants.some((tenant) => tenant.epoch > epoch);
    const current = isChanged ? new Map(tenants.map((each) => [each.name, spanOf(definitionsOf(each))])) : spans;
    this.#tenants = { epoch: access.epoch, spans: current };
    return isChanged;
  }

  *#readDefinitions(): Sliced<void> {
    while (this.#definitionsRead < this.#definitionsChanged) {
      const changed = this.#definitionsChanged;
      const rows = yield* readDefinitions(this.#machine, this.#budget);
      const before = new Map(this.#defined.filter(isValid).map((each) => [each.fullName, each]));
      const excess = excessOf(rows.filter(isValid));
      this.#defined = rows.map((row) => ({
        ...row,
        index: this.#indexOf(row, excess.get(row), before.get(row.fullName)),
      }));
      this.#definitionsRead = changed;
      this.#updateLive();
    }
  }

  #indexOf(row: DefinitionRow, excess: string | undefined, before?: Defined): Defined["index"] {
    const { definition, modRevision } = row;
    if (typeof definition === "string") return { state: "invalid", reason: definition };
    if (excess !== undefined) return { state: "invalid", reason: excess };
    if (before?.index instanceof LiveIndex) {
      // Programs define their indexes at every start, which must not cost a build.
      const { prefix, pointer } = before.index.definition;
      if (prefix === definition.prefix && pointer.text === definition.pointer.text) return before.index;
    } else if (before?.index.state === "noSpace" && before.modRevision === modRevision) return before.index;
    return new LiveIndex(row, definition, this.#machine);
  }

  #replace(index: LiveIndex, next: Defined["index"]): void {
    for (const defined of this.#defined) if (defined.index === index) defined.index = next;
    this.#updateLive();
  }

  #updateLive(): void {
    const live = this.#defined.map(({ index }) => index).filter((index) => index instanceof LiveIndex);
    for (const index of this.#live) if (!live.includes(index)) index.close();
    this.#live = live;
    for (const index of live) this.#schedule(index);
  }

  /** Builds run in the background. Following changes cannot, because it has to keep up with the writers. */
  #schedule(index: LiveIndex): void {
    const { isBuilt } = index;
    if (index.state === "closed" || (isBuilt && index.lag === 0) || this.#working.has(index)) return;
    this.#working.add(index);
    const slice = this.#work(() => {
      this.#working.delete(index);
      if (index.state !== "closed") this.#advance(index);
      this.#schedule(index);
      return true;
    });
    this.#host.scheduler.add(slice, isBuilt ? "read" : "background");
  }

  #advance(index: LiveIndex): void {
    const { rows, changes } = this.#machine;
    if (!index.isBuilt) index.build(this.#budget);
    else if (index.lag > LAG_MAX && index.lag > LAG_MAX + rows.count(index.span))
      this.#replace(index, new LiveIndex(index, index.definition, this.#machine));
    else index.follow(changes.end, this.#budget);
    this.#limitMemory(index.tenantPrefix !== "");
  }

  /** Among tenants, the one whose indexes use the most memory loses its largest. */
  #limitMemory(tenantIndexes: boolean): void {
    const bytesMax = Math.floor(this.#limits.quotaBytes * (tenantIndexes ? TENANTS_QUOTA_SHARE : QUOTA_SHARE));
    for (;;) {
      const pool = this.#live.filter(({ tenantPrefix }) => (tenantPrefix !== "") === tenantIndexes);
      if (bytesOf(pool) <= bytesMax) return;
      const owners = [...Map.groupBy(pool, ({ tenantPrefix }) => tenantPrefix).values()];
      const largest = owners
        .reduce((a, b) => (bytesOf(a) > bytesOf(b) ? a : b))
        .reduce((a, b) => (a.entries.bytes > b.entries.bytes ? a : b));
      const cause = tenantIndexes
        ? `The indexes of all tenants need more than ${bytesMax} bytes, 5% of the quota, and this tenant used the most. `
        : `The indexes need more than ${bytesMax} bytes, 10% of the quota, and this was the largest. `;
      const reason = `${cause}Delete another index, narrow the prefix or raise the quota, then create it again`;
      this.#host.logger.warn("An index was dropped, so its queries now scan", {
        event: "index.dropped",
        index: largest.fullName,
        reason,
      });
      this.#replace(largest, { state: "noSpace", reason });
    }
  }

  /** @param slice - spends the budget, and returns whether the work is done */
  #work(slice: () => boolean): Work {
    return (units) => {
      this.#budget.fill(units);
      try {
        return this.#isClosed || slice();
      } catch (error) {
        this.#host.fatal(error instanceof Error ? error : new Error(String(error)));
        return true;
      }
    };
  }
}

function isValid({ definition }: DefinitionRow): boolean {
  return typeof definition !== "string";
}

function bytesOf(indexes: readonly LiveIndex[]): number {
  return indexes.reduce((sum, { entries }) => sum + entries.bytes, 0);
}

/** Finds the definitions that exceed a limit on the number of indexes, each with the reason. Earlier ones win. */
function excessOf(rows: readonly DefinitionRow[]): Map<DefinitionRow, string> {
  const excess = new Map<DefinitionRow, string>();
  const counts = new Map<string, number>();
  let tenantIndexes = 0;
  for (const row of rows) {
    const isTenantIndex = row.tenantPrefix !== "";
    const count = counts.get(row.tenantPrefix) ?? 0;
    if (count === (isTenantIndex ? TENANT_INDEXES_MAX : INDEXES_MAX))
      excess.set(
        row,
        `${isTenantIndex ? "The tenant already has" : "There are already"} ${count} indexes; delete one of them`,
      );
    else if (isTenantIndex && tenantIndexes === ALL_TENANTS_INDEXES_MAX)
      excess.set(
        row,
        `The tenants already have ${tenantIndexes} indexes in total; have an administrator create this one`,
      );
    else {
      counts.set(row.tenantPrefix, count + 1);
      if (isTenantIndex) tenantIndexes += 1;
    }
  }
  return excess;
}

function statusOf({ fullName: name, tenantPrefix, definition, index }: Defined): OwnedIndexStatus {
  const [prefix, path] = typeof definition === "string" ? ["", ""] : [definition.prefix, definition.pointer.text];
  if (!(index instanceof LiveIndex)) return { name, tenantPrefix, prefix, path, ...index, entries: 0, bytes: 0 };
  const { size, bytes } = index.entries;
  return {
    name,
    tenantPrefix,
    prefix,
    path,
    state: index.state === "ready" ? "ready" : "building",
    reason: "",
    entries: size,
    bytes,
  };
}
