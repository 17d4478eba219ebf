import type { Lock as StartLock } from "../../node/client/store/acquire.ts";
import type { LiveMap } from "../../node/client/store/live-map.ts";
import { op, when } from "../../node/client/store/operations.ts";
import type { KeyValueStore } from "../../node/client/store/store.ts";
import { ignore } from "../../common/concurrency.ts";
import { ConcordError } from "../../common/errors.ts";
import type { Logger } from "../../common/observability/log.ts";
import { VERSION } from "../../common/package.ts";
import { assign } from "./assignment.ts";
import { OLDEST_PEER, OWN_FEATURE_LEVEL, type Release } from "./features.ts";
import { isOlder, nameOfHub } from "./older-hubs.ts";
import type { Claim, HubInfo, Keeper, Ownership } from "./ownership.ts";
import { clusterPrefix, type HubRow, HUBS, Registration } from "./registration.ts";

const TICK_MS = 250;
/**
 * How long a stopping hub may take to hand its partitions over. Running calls to channels get 10 seconds, and the rest
 * of a stop must fit into Kubernetes' 30.
 */
const LEAVE_MS = 13_000;
const OWNERS = "owners/";

/** The entry `<prefix>cluster/owners/<partition>`, which is attached to the owner's lease. */
interface Lock {
  readonly hub: string;
  /** Differs for each claim of a hub, so that a late write of an earlier claim fails. */
  readonly serial: number;
}

interface OwnClaim extends Claim {
  readonly lock: Lock;
  /** The revision at which the lock was written. */
  readonly revision: number;
  isReleased: boolean;
}

export interface MembershipOptions {
  readonly store: KeyValueStore;
  readonly prefix: string;
  readonly partitions: number;
  /** See `HubRow.reads`. */
  readonly reads: number;
  /** Takes the start lock again, or rejects if the hub must not register any more. */
  readonly admit: () => Promise<StartLock>;
  readonly logger: Logger | undefined;
}

/** Registers this hub in the store, and keeps locking and handing over partitions until it has its share. */
export class Membership implements Ownership {
  readonly partitions: number;
  readonly claims = new Map<number, OwnClaim>();
  readonly #options: MembershipOptions;
  readonly #keepers: Keeper[] = [];
  /** The running steps. There is at most one for each partition, one for the registration and one for the view. */
  readonly #steps = new Map<number | string, Promise<void>>();
  readonly #timer: NodeJS.Timeout;
  #view: LiveMap<HubRow | Lock>;
  #registration: Registration;
  #row: HubRow;
  #assignment: { readonly ids: string; readonly owners: readonly (string | undefined)[] } = { ids: "", owners: [] };
  /** The ids of the registered hubs that are too old to get work (ADR 61). */
  #tooOld = new Set<string | undefined>();
  #changed = Promise.withResolvers<undefined>();
  #serial = 0;
  #lastProblem: string | undefined;
  #isClosed = false;

  private constructor(options: MembershipOptions, view: LiveMap<HubRow | Lock>, own: Registration, row: HubRow) {
    this.#options = options;
    this.partitions = options.partitions;
    this.#view = view;
    this.#registration = own;
    this.#row = row;
    this.#timer = setInterval(() => this.#reconcile(), TICK_MS);
    void this.#follow(view);
  }

  /**
   * Registers the hub as `starting`. It gets no partition before `start` is called.
   *
   * @param lock - the start lock, which may have expired during a slow start
   */
  static async join(options: MembershipOptions, lock: StartLock): Promise<Membership> {
    const { store, prefix } = options;
    const row: HubRow = {
      version: VERSION,
      reads: options.reads,
      features: OWN_FEATURE_LEVEL,
      state: "starting",
    };
    using opened = new DisposableStack();
    const view = opened.use(await openView(options));
    const registration = (await Registration.open(store, prefix, row, lock)) ?? (await readmit(options, row));
    await view.waitFor(registration.revision).catch(() => undefined);
    opened.move();
    return new Membership(options, view, registration, row);
  }

  get registration(): string | undefined {
    return this.#registration.isValid ? this.#registration.key : undefined;
  }

  get url(): string | undefined {
    return this.#row.url;
  }

  get isActive(): boolean {
    const { state } = this.#row;
    const { id, isValid } = this.#registration;
    return isValid && (state === "active" || (state === "isolated" && this.#eligibleIds().includes(id)));
  }

  async start(url: string): Promise<void> {
    await this.#announce({ ...this.#row, url, state: "active" }, () => true);
  }

  setIsolated(isIsolated: boolean): void {
    if (this.#row.state === "active" || this.#row.state === "isolated")
      this.#row = { ...this.#row, state: isIsolated ? "isolated" : "active" };
  }

  async leave(): Promise<void> {
    const isDone = (): boolean => this.#eligibleIds().length === 0 || this.claims.size + this.#steps.size === 0;
    await this.#announce({ ...this.#row, state: "leaving" }, isDone);
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    clearInterval(this.#timer);
    await this.#steps.get("registration");
    await this.#registration.end();
    this.#view.close();
    this.#changed.resolve(undefined);
  }

  hubs(): HubInfo[] {
    const locks = Map.groupBy(this.#rowsBelow<Lock>(OWNERS), ([, { hub }]) => hub);
    return this.#rowsBelow<HubRow>(HUBS).map(([id, { url, version, state }]) => ({
      id,
      ...(url !== undefined && { url }),
      version,
      state,
      partitions: locks.get(id)?.length ?? 0,
    }));
  }

  olderHubs(than: Release): string[] {
    return this.#rowsBelow<HubRow>(HUBS).flatMap(([, hub]) => (isOlder(hub, than) ? nameOfHub(hub) : []));
  }

  ownerOf(number: number): string | undefined {
    const owner = this.#hub(this.#lockOf(number)?.hub ?? "");
    return owner === undefined || isOlder(owner, OLDEST_PEER) ? undefined : owner.url;
  }

  changed(): Promise<void> {
    return this.#changed.promise;
  }

  keep(keeper: Keeper): Disposable {
    this.#keepers.push(keeper);
    for (const claim of this.claims.values()) keeper.take(claim);
    return { [Symbol.dispose]: () => void this.#keepers.splice(this.#keepers.indexOf(keeper), 1) };
  }

  async #announce(row: HubRow, isDone: () => boolean): Promise<void> {
    this.#row = row;
    this.#reconcile();
    const deadlineMs = performance.now() + LEAVE_MS;
    const isSeen = (): boolean => this.#hub(this.#registration.id)?.state === row.state;
    while (this.#registration.isValid && performance.now() < deadlineMs && !(isSeen() && isDone()))
      await this.changed();
  }

  async #follow(view: LiveMap<HubRow | Lock>): Promise<void> {
    try {
      const updates = view.changes();
      while ((await updates.next()).done !== true) this.#reconcile();
    } catch (error) {
      // `#reconcile` opens a new view.
      this.#report(error);
    }
  }

  /** Compares the actual state with the desired state, and starts the necessary steps. Failed steps are retried. */
  #reconcile(): void {
    if (this.#isClosed) return;
    const registration = this.#registration;
    const { id, isValid } = registration;
    const isSaved = this.#view.revision < registration.revision || this.#hub(id)?.state === this.#row.state;
    if (this.#view.status === "failed") this.#step("view", () => this.#reopenView());
    if (!isValid) this.#step("registration", () => this.#registerAgain());
    else if (!isSaved) this.#step("registration", () => registration.save(this.#row));
    this.#noteOlderHubs();
    const owners = this.#owners();
    const { isActive } = this;
    for (let number = 0; number < this.partitions; number += 1) {
      const claim = this.claims.get(number);
      const lock = this.#lockOf(number);
      // Every active hub stands in for one that is too old, and the first to lock the partition keeps it.
      const owner = isActive && this.#tooOld.has(owners[number]) ? id : owners[number];
      const isFree = lock === undefined || this.#tooOld.has(lock.hub);
      if (claim !== undefined) {
        // An administrator may have deleted the lock.
        if (
          this.#view.revision >= claim.revision &&
          (lock?.hub !== claim.lock.hub || lock.serial !== claim.lock.serial)
        )
          claim.isReleased = true;
        if (!claim.isValid || (owner ?? id) !== id) this.#step(number, () => this.#release(claim));
      } else if (lock?.hub === id) this.#step(number, () => this.#unlock(number, lock));
      else if (isFree && owner === id && isActive) this.#step(number, () => this.#lock(number, lock));
    }
    this.#notify();
  }

  /** Finds the hubs that are too old, and reports each once. One that is starting has no URL and takes no partition. */
  #noteOlderHubs(): void {
    const older = this.#rowsBelow<HubRow>(HUBS).filter(([, hub]) => hub.url !== undefined && isOlder(hub, OLDEST_PEER));
    for (const [id, { url, version }] of older)
      if (!this.#tooOld.has(id))
        this.#options.logger?.error(
          "Another hub is too old to run beside this one, and gets no work. Stop or upgrade it",
          {
            event: "hub.peer_too_old",
            url,
            version,
            oldestSupported: OLDEST_PEER,
          },
        );
    this.#tooOld = new Set(older.map(([id]) => id));
  }

  #notify(): void {
    this.#changed.resolve(undefined);
    this.#changed = Promise.withResolvers();
  }

  #step(name: number | string, work: () => Promise<void>): void {
    if (this.#steps.has(name)) return;
    const running = work().catch((error: unknown) => this.#report(error));
    this.#steps.set(
      name,
      running.finally(() => this.#steps.delete(name)),
    );
  }

  #report(error: unknown): void {
    const detail = (error as Error).message;
    if (detail !== this.#lastProblem && !this.#isClosed)
      this.#options.logger?.error("The hub cannot coordinate with the other hubs, and keeps trying", {
        event: "hub.coordination_failed",
        detail,
      });
    this.#lastProblem = detail;
  }

  async #reopenView(): Promise<void> {
    this.#view = await openView(this.#options);
    if (this.#isClosed) this.#view.close();
    else void this.#follow(this.#view);
  }

  async #registerAgain(): Promise<void> {
    await this.#registration.end();
    this.#registration = await readmit(this.#options, this.#row, this.#registration);
    this.#lastProblem = undefined;
    this.#options.logger?.warn("The hub lost its lease and its partitions, and has registered again", {
      event: "hub.lease_lost",
      id: this.#registration.id,
    });
  }

  /** @param replaced - the lock of a hub that is too old */
  async #lock(number: number, replaced: Lock | undefined): Promise<void> {
    const registration = this.#registration;
    const key = this.#lockKey(number);
    const lock: Lock = { hub: registration.id, serial: ++this.#serial };
    const value = JSON.stringify(lock);
    const put = op.put(key, value, { lease: registration.lease.id });
    const isUnchanged = replaced === undefined ? when.missing(key) : when.value(key, JSON.stringify(replaced));
    const { succeeded, revision } = await this.#options.store.txn({ if: [isUnchanged], then: [put] });
    if (!succeeded || this.#isClosed) return;
    const claim = {
      number,
      lock,
      revision,
      conditions: [when.value(key, value)],
      isReleased: false,
      get isValid(): boolean {
        return !this.isReleased && registration.isValid;
      },
    };
    this.claims.set(number, claim);
    for (const keeper of this.#keepers) keeper.take(claim);
    this.#notify();
  }

  async #release(claim: OwnClaim): Promise<void> {
    for (const keeper of this.#keepers.toReversed()) await keeper.release(claim);
    claim.isReleased = true;
    this.claims.delete(claim.number);
    await this.#options.store.txn({ if: claim.conditions, then: [op.delete(this.#lockKey(claim.number))] });
  }

  /** Removes a lock without a claim, which a transaction with an unknown outcome has left. */
  async #unlock(number: number, lock: Lock): Promise<void> {
    const key = this.#lockKey(number);
    await this.#options.store.txn({ if: [when.value(key, JSON.stringify(lock))], then: [op.delete(key)] });
  }

  #owners(): readonly (string | undefined)[] {
    const eligible = this.#eligibleIds();
    const ids = eligible.join();
    if (ids !== this.#assignment.ids) this.#assignment = { ids, owners: assign(eligible, this.partitions) };
    return this.#assignment.owners;
  }

  /**
   * Returns the hubs that may own partitions, normally the active ones. If none is active, the isolated hubs share the
   * partitions, because no single one of them is at fault.
   */
  #eligibleIds(): string[] {
    const byState = Map.groupBy(this.#rowsBelow<HubRow>(HUBS), ([, { state }]) => state);
    return (byState.get("active") ?? byState.get("isolated") ?? []).map(([id]) => id);
  }

  #rowsBelow<Row extends HubRow | Lock>(folder: string): [name: string, row: Row][] {
    return [...this.#view.lastKnown].flatMap(([key, row]) =>
      key.startsWith(folder) ? [[key.slice(folder.length), row as Row]] : [],
    );
  }

  #hub(id: string): HubRow | undefined {
    return this.#view.lastKnown.get(HUBS + id) as HubRow | undefined;
  }

  #lockOf(number: number): Lock | undefined {
    return this.#view.lastKnown.get(OWNERS + String(number)) as Lock | undefined;
  }

  #lockKey(number: number): string {
    return clusterPrefix(this.#options.prefix) + OWNERS + String(number);
  }
}

/** Takes the start lock again, and registers the hub under it. */
async function readmit(options: MembershipOptions, row: HubRow, former?: Registration): Promise<Registration> {
  const lock = await options.admit();
  try {
    // The store responds again. If it was down, it has extended the old lease, whose locks would delay the recovery.
    await former?.end();
    const registration = await Registration.open(options.store, options.prefix, row, lock);
    if (registration !== undefined) return registration;
  } finally {
    // A lock that cannot be released expires by itself. Throwing here would leak the new registration.
    await lock.release().catch(ignore);
  }
  throw new ConcordError("CONCORD_UNHEALTHY", "The start lock expired before the hub had registered. Try again");
}

function openView({ store, prefix }: MembershipOptions): Promise<LiveMap<HubRow | Lock>> {
  return store.live(clusterPrefix(prefix), { relativeKeys: true, decode: (row) => row.json() as HubRow | Lock });
}
