import { mapInParallel, Mutex } from "../../../common/concurrency.ts";
import { within } from "../../../common/timers.ts";
import type { AtOwner } from "../../cluster/hubs.ts";
import { movedError } from "../../cluster/ownership.ts";
import type { ChannelEvent } from "../../connectors/connector.ts";
import type { Dependents, Forgotten, ForPerson, Measured, Person, Removed } from "../../history/internal.ts";
import { personSlice } from "../../load/time-slices.ts";
import { personAt } from "../accounts/address-resolver.ts";
import type { Context } from "../context.ts";
import { lanesOf } from "../queue/turn-lanes.ts";
import type { Backlog, Task } from "../queue/backlog.ts";
import { pagesBelow } from "../queue/rows.ts";
import { identityOf } from "../receive/repeats.ts";
import { editFailed, editWaiting, withoutName } from "./events.ts";
import { Mentions, type Wanted } from "./mentions.ts";
import type { SharedHistories } from "./shared-histories.ts";
import type { RestoreScan } from "../restore/restore-scan.ts";

/** An erasure waits this long for the owners of the partitions, and then measures only the histories in the store. */
const LISTING_MS = 1500;

export interface TracesParts {
  readonly restoreScan: RestoreScan;
  readonly shared: SharedHistories;
  /** See `Ledger.forget`. */
  readonly forgetCounted: (backlog: Backlog, pseudonym: string, personId: string) => Promise<void>;
  /** See `Inbox.deferredIn`. */
  readonly deferredIn: (task: Task) => Promise<ChannelEvent | undefined>;
  /** See `SetAside.replace`. */
  readonly replaceSetAside: (account: string, task: Task, event: ChannelEvent | undefined) => void;
}

/** Removes the data that delivery keeps about a person outside their own history. */
export class DeliveryEraser implements Dependents {
  /** Whether retention has removed a person whose aliases are still stored. */
  hasExpiredAliases = false;
  readonly #context: Context;
  readonly #parts: TracesParts;
  readonly #dropTasks: ForPerson<string, void>;
  readonly #dropParked: ForPerson<string, void>;
  readonly #editEvents: ForPerson<string, void>;
  readonly #prepare: AtOwner<Wanted & { readonly partition: number }, string[]>;
  readonly #listShared: AtOwner<number, string[]>;
  readonly #scanning = new Mutex();
  /** The next scan of failed messages and events. All erasures that are waiting for a scan share it. */
  #nextScan: { readonly personIds: Set<string>; readonly done: Promise<void> } | undefined;

  constructor(context: Context, parts: TracesParts) {
    this.#context = context;
    this.#parts = parts;
    const { runner, hubs } = context.engine;
    const routing = { isRepeatable: true };
    this.#dropTasks = runner.define("dropTasks", (pseudonym, id) => this.#dropTasksHere(pseudonym, id), routing);
    this.#dropParked = runner.define("dropParked", (pseudonym, id) => this.#dropParkedHere(pseudonym, id), routing);
    this.#editEvents = runner.define("editEvents", (pseudonym, name) => this.#editEventsHere(pseudonym, name), routing);
    this.#prepare = hubs.atOwner("prepareSearch", (wanted) => this.#prepareHere(wanted.partition, wanted), routing);
    this.#listShared = hubs.atOwner("listShared", (partition) => this.#listSharedHere(partition), routing);
  }

  async isWaiting(person: Person): Promise<boolean> {
    const { backlogs, queues } = this.#context;
    const backlog = backlogs.find(person.pseudonym);
    if (backlog === undefined) return true;
    await person.settled();
    await backlog.feed.caughtUp();
    const has = (kind: string, lane = ""): boolean =>
      queues.names(kind).some((name) => queues.get(`${kind}/${name}`).sizeOf(lane) > 0);
    return (
      !backlog.claim.isValid ||
      lanesOf(person.key?.id ?? "").some((lane) => has("webhook", lane)) ||
      has("early", person.pseudonym)
    );
  }

  async extentFor(name: string): Promise<Measured> {
    const { hubs, tenants } = this.#context.engine;
    if (tenants.channelOf(name) === "") return { extent: {} };
    const unsaved: string[][] = [];
    // The owners are asked before the store, so that a row which is saved meanwhile is found in one of them.
    const listing = hubs
      .forEachPartition(async (partition) => void unsaved.push(await this.#listShared(partition, partition)))
      .then(() => unsaved.flat())
      .catch(() => undefined);
    const listed = await within(LISTING_MS, listing);
    return this.#parts.shared.extentFor(name, listed);
  }

  channels(): string[] {
    const { accounts } = this.#context;
    return [...accounts.all().map((each) => personAt(each, "")), ...accounts.connectors.map(({ name }) => `${name}:`)];
  }

  async forget(removed: Removed): Promise<Forgotten | undefined> {
    const { engine, resolver } = this.#context;
    const { name = this.#channelBehind(removed.channel), personId, isExpired, mentionedIn = [] } = removed;
    const { addresses, extent, otherwise, measuredMs, hasIds } = removed;
    if (personId !== undefined) {
      await this.#dropTasks(engine.pseudonymOf(name), personId);
      // The retention removes nobody who has a waiting message.
      if (!isExpired) await this.#dropParked(engine.pseudonymOf(name), personId);
      await Promise.all([this.#removeFailed(personId), this.#parts.shared.remove(personId)]);
    }
    if (removed.name !== undefined) await this.#removeFromGroups(name, mentionedIn);
    this.hasExpiredAliases ||= isExpired;
    if (isExpired || engine.tenants.channelOf(name) === "") return undefined;
    const own = personId === undefined ? {} : await resolver.aliases.of(personId);
    const spans = await resolver.spansOf(name, own, addresses);
    const aliases = [...Object.keys(own), ...addresses];
    const wanted = { name, aliases, spans, extent, otherwise, measuredMs, hasIds };
    // After a repair, any waiting events belong to the current holder of the name, so they are kept.
    const events: string[] = [];
    if (otherwise > 0)
      await engine.hubs.forEachPartition(async (partition) => {
        events.push(...(await this.#prepare(partition, { ...wanted, partition })));
      });
    const found = await this.#parts.shared.search(wanted);
    // Remove the aliases last, because a retry needs them.
    if (personId !== undefined) await resolver.unlink(name, own);
    return { ...found, events: [...found.events, ...events] };
  }

  /** Returns the prefix of names that has this pseudonym, or an empty string if no channel has it. */
  #channelBehind(pseudonym: string | undefined): string {
    return this.channels().find((prefix) => this.#context.engine.pseudonymOf(prefix) === pseudonym) ?? "";
  }

  /** Removes a name from the events of groups and their members. The history has done so for their messages. */
  async #removeFromGroups(name: string, pseudonyms: readonly string[]): Promise<void> {
    const keys = await mapInParallel(pseudonyms, async (pseudonym) => {
      await this.#editEvents(pseudonym, name);
      return (await this.#context.engine.keyOf(pseudonym)) ?? [];
    });
    await editFailed(this.#context, keys.flat(), (message) => withoutName(message, name));
  }

  async #editEventsHere(pseudonym: string, name: string): Promise<void> {
    const key = await this.#context.engine.keyOf(pseudonym);
    if (key !== undefined) await editWaiting(this.#context, pseudonym, key, (message) => withoutName(message, name));
  }

  async #dropTasksHere(pseudonym: string, personId: string): Promise<void> {
    const { backlogs, queues } = this.#context;
    const backlog = backlogs.of(pseudonym);
    await backlog.feed.caughtUp();
    const lanes = lanesOf(personId);
    for (const name of queues.names("download"))
      for (const lane of queues.get(`download/${name}`).lanes) if (lane.startsWith(personId)) lanes.push(lane);
    for (const task of queues.all().flatMap((queue) => lanes.flatMap((lane) => queue.tasksOf(lane).reverse()))) {
      queues.drop(task);
      await personSlice(pseudonym);
    }
    backlog.attempts.forget(personId);
    await this.#parts.forgetCounted(backlog, pseudonym, personId);
    await backlog.checkpoint();
  }

  async #dropParkedHere(pseudonym: string, personId: string): Promise<void> {
    const backlog = this.#context.backlogs.of(pseudonym);
    for (const shelf of backlog.shelves.all()) await shelf.forget(personId);
    await backlog.checkpoint();
  }

  async #listSharedHere(partition: number): Promise<string[]> {
    const backlog = this.#context.backlogs.at(partition);
    await this.#parts.restoreScan.require(backlog);
    await backlog.feed.caughtUp();
    // The feed of a partition that has begun to move stops early.
    if (this.#context.backlogs.at(partition) !== backlog) throw movedError();
    return this.#parts.shared.listedIn(backlog);
  }

  /**
   * Drops the person's deferred events in a partition, and ensures that all its shared histories are listed. Returns
   * the digests of the dropped events.
   */
  async #prepareHere(partition: number, wanted: Wanted): Promise<string[]> {
    const { engine, backlogs, queues } = this.#context;
    const backlog = backlogs.at(partition);
    const mentions = new Mentions(engine, wanted);
    const own = engine.pseudonymOf(wanted.name);
    const digests: string[] = [];
    for (const account of queues.names("early")) {
      const queue = queues.get(`early/${account}`);
      const lanes = [...queue.lanes].filter((lane) => backlogs.find(lane) === backlog);
      for (const task of lanes.flatMap((lane) => queue.tasksOf(lane))) {
        const event = queue.has(task) ? await this.#parts.deferredIn(task) : undefined;
        const addresses = [event?.address, ...(event?.aliases ?? [])];
        const isOnChannel = this.#parts.shared.isOnChannel(account, wanted);
        const then = mentions.at(event?.timeMs ?? Date.now());
        const isAuthor = event !== undefined && "sender" in event && then.isAuthorOf(event);
        if (task.pseudonym === own || (isOnChannel && (isAuthor || addresses.some((each) => then.isAddress(each))))) {
          queues.drop(task);
          if (event !== undefined) digests.push(...engine.erasures.repeats.digestOfEvent(identityOf(account, event)));
        } else if (isOnChannel && event !== undefined && task.isSetAside === true) {
          const rest = await then.removedFromEvent(event);
          if (rest !== event) this.#parts.replaceSetAside(account, task, rest);
        }
      }
    }
    await backlog.feed.caughtUp();
    await backlog.checkpoint();
    await this.#parts.restoreScan.require(backlog);
    return digests;
  }

  /** Removes a person's rows from the lists of failed messages and events. Their keys contain the history's id. */
  #removeFailed(personId: string): Promise<void> {
    const { store, prefix } = this.#context;
    const personIds = new Set<string>();
    this.#nextScan ??= {
      personIds,
      done: this.#scanning.run(async () => {
        this.#nextScan = undefined;
        for await (const rows of pagesBelow(store, `${prefix}failed-`)) {
          const own = rows.filter(({ key }) => personIds.has(/[-_]([0-9a-f]{32})[-_][^/]*$/.exec(key)?.[1] ?? ""));
          await mapInParallel(own, ({ key }) => store.delete(key));
        }
      }),
    };
    this.#nextScan.personIds.add(personId);
    return this.#nextScan.done;
  }
}
