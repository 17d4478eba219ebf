import { ConcordError } from "../../contract/errors.ts";
import type { FrozenState, Machine } from "../../machine/machine.ts";
import type { Entry, SnapshotMeta } from "../../raft/types.ts";
import type { LoadedCheckpoint } from "../../storage/checkpoint-store.ts";
import type { CheckpointPointer, LogStore } from "../../storage/log-store.ts";
import type { CheckpointSlot, CheckpointSlots } from "./checkpoint-slots.ts";
import { paced, writeFrozen, writeWholeCheckpoint } from "./checkpoint-writing.ts";
import { membersConfiguration } from "./members-configuration.ts";
import type { Replica } from "./replica.ts";

/**
 * A checkpoint follows this much log, so that a restart replays about as much: half a second of work. Sooner would cost
 * more than the writes themselves, as random writes change nearly every page of a small store in a moment (measured: a
 * checkpoint every 10 000 entries halves the throughput).
 */
const LOG_BYTES = 32 << 20;
const LOG_ENTRIES = 100_000;
/** A shorter log is written up too once it is quiet: then a restart has next to nothing to replay, and memory is let go. */
const QUIET_LOG_BYTES = 1 << 20;
const QUIET_MS = 2_000;
/**
 * What is kept behind a checkpoint for followers that lag is bounded in bytes too: it lies in memory as well as on disk. As a
 * share of the log that a checkpoint follows: 16 MiB.
 */
const KEPT_SHARE = 0.5;
/** The most that is retained for log readers, such as a continuous backup: 64 MiB. */
const HELD_SHARE = 2;
/** After a failed write (a full disk) the next try waits. */
const RETRY_MS = 5_000;
/** A member that is told to stop waits for its checkpoint for so long. */
const SETTLED_MS = 1_000;
/** Of the machine, about: an entry changes one or two. */
const PAGE_BYTES = 16 << 10;

type Done = (error: Error | undefined) => void;

interface Written {
  readonly machine: Machine;
  readonly frozen: FrozenState;
  readonly meta: SnapshotMeta;
}

interface LoggedGroup {
  readonly lastIndex: number;
  readonly entries: number;
  readonly bytes: number;
}

/** Writes the machine's changed pages to the checkpoint store as the log grows, and lets go of the log behind. */
export class Checkpointer {
  readonly #replica: Replica;
  readonly #slots: CheckpointSlots;
  readonly #log: LogStore;
  readonly #switching: () => boolean;
  #groups: LoggedGroup[] = [];
  #bytes = 0;
  #entries = 0;
  #loggedAt = 0;
  /** Of the last checkpoint that was written. */
  #index = 0;
  #failing = false;
  #running = false;
  #onSettled = (): void => undefined;
  /** The member is about to stop, and waits for the checkpoint. */
  #isAwaited = false;
  #retryAt = 0;
  /** The current checkpoint cannot be built on: the next one has every page, and a directory of its own. */
  #damaged = false;
  #stopped = false;

  /** @param switching - whether a snapshot from the leader is about to take the place of the state */
  constructor(replica: Replica, slots: CheckpointSlots, log: LogStore, switching: () => boolean) {
    this.#replica = replica;
    this.#slots = slots;
    this.#log = log;
    this.#switching = switching;
  }

  get #logBytes(): number {
    return this.#replica.options.checkpointLogBytes ?? LOG_BYTES;
  }

  /** Entries went to the log. */
  logged(entries: readonly Entry[]): void {
    const last = entries.at(-1);
    if (last === undefined) return;
    let bytes = 0;
    for (const { data } of entries) bytes += data.length;
    this.#groups.push({ lastIndex: last.index, entries: entries.length, bytes });
    this.#bytes += bytes;
    this.#entries += entries.length;
    this.#loggedAt = this.#replica.environment.now();
  }

  maybeStart(): void {
    if (this.#running || this.#stopped || !this.#replica.betweenEntries) return;
    const { options, environment, machine } = this.#replica;
    const due =
      this.#damaged ||
      (this.#log.full && machine.appliedIndex > this.#index) ||
      this.#bytes >= this.#logBytes ||
      this.#entries >= (options.checkpointEntries ?? LOG_ENTRIES) ||
      (this.#bytes >= QUIET_LOG_BYTES && environment.now() - this.#loggedAt >= QUIET_MS);
    if (!due || environment.now() < this.#retryAt) return;
    // Release 0.1.0 deletes a checkpoint that it cannot read, so the log must stop it first.
    if (this.#log.format < machine.logFormat) this.#log.raiseFormat(machine.logFormat);
    else this.#start();
  }

  stop(): void {
    this.#stopped = true;
  }

  /** Calls back when no checkpoint is being written, or soon: what is saved now need not be replayed after a restart. */
  settled(done: () => void): void {
    if (!this.#running || this.#stopped) {
      done();
      return;
    }
    this.#isAwaited = true;
    const cancel = this.#replica.environment.timer(SETTLED_MS, () => this.#onSettled());
    this.#onSettled = () => {
      this.#onSettled = () => undefined;
      cancel();
      done();
    };
  }

  /** The last one did not work out: there may be no room for it. */
  get failing(): boolean {
    return this.#failing;
  }

  /** Writes a checkpoint of the present state. */
  #start(): void {
    const { machine, core } = this.#replica;
    const { current } = this.#slots;
    const term = core.termAt(machine.appliedIndex);
    if (current === undefined || term === undefined) return;
    const meta = { index: machine.appliedIndex, term, configuration: membersConfiguration(machine.members()) };
    const [bytes, entries] = [this.#bytes, this.#entries];
    this.#running = true;
    const whole = this.#damaged || this.#isCrowded(current);
    const frozen = machine.freeze({ onlyDirty: !whole });
    const over = this.#replica.events.checkpoint(meta.index);
    const finish = (error: Error | undefined, commitMs?: number): void => {
      frozen.close();
      this.#running = false;
      this.#onSettled();
      if (this.#stopped) return;
      over(error === undefined ? commitMs : undefined);
      this.#failing = error !== undefined;
      if (error === undefined) {
        this.#bytes -= bytes;
        this.#entries -= entries;
        this.#index = meta.index;
      } else this.#failed(error);
    };
    const environment = paced(this.#replica.environment, this.#mayPause());
    const cancelled = (): boolean => this.#stopped;
    const state = { machine, frozen, meta };
    if (whole) {
      writeWholeCheckpoint({ slots: this.#slots, environment }, frozen, meta, cancelled, (error, slot, commitMs) => {
        if (slot === undefined) finish(error);
        else this.#replace(slot, state, (failure) => finish(failure, commitMs));
      });
      return;
    }
    writeFrozen(environment, current.store.begin(), frozen, meta, cancelled, (error, commitMs) => {
      if (error !== undefined || this.#isOutdated(machine)) finish(error);
      else this.#update(current, state, (failure) => finish(failure, commitMs));
    });
  }

  /** Pauses are of no use without writes, and must end if the log grows faster than the checkpoint can finish. */
  #mayPause(): () => boolean {
    const { environment, options } = this.#replica;
    const bytesMax = this.#bytes + this.#logBytes / 2;
    const entriesMax = this.#entries + (options.checkpointEntries ?? LOG_ENTRIES) / 2;
    return () =>
      !this.#isAwaited &&
      !this.#log.full &&
      this.#bytes < bytesMax &&
      this.#entries < entriesMax &&
      environment.now() - this.#loggedAt < QUIET_MS;
  }

  /**
   * Keeps the log and retries later. Without room for either, this member stops: the others continue, and it may
   * rejoin.
   */
  #failed(error: Error): void {
    const { environment, logger } = this.#replica;
    this.#retryAt = environment.now() + RETRY_MS;
    logger.warn("Checkpoint failed, the log is kept", { error: error.message });
    if (!this.#log.full) return;
    const message = `There is no room for a checkpoint, and none for more log: ${error.message}`;
    this.#replica.fatal(new ConcordError("CONCORD_STORAGE_FAILED", message, { cause: error }));
  }

  /**
   * Changed pages lie beside those that they replace until LevelDB has tidied up. Where a whole checkpoint would not fit
   * behind that any more, a whole one is written now: the old one goes, with all that it has collected.
   */
  #isCrowded({ store }: CheckpointSlot): boolean {
    const { freeBytes } = this.#replica.options.room?.() ?? { freeBytes: Infinity };
    const stored = Math.max(store.bytes(), this.#replica.machine.stats().bytes);
    const changed = Math.min(stored, this.#bytes + this.#entries * PAGE_BYTES);
    return freeBytes < 2 * changed + 2 * stored && freeBytes > 1.5 * stored;
  }

  /** A snapshot from the leader took the place of the state that was written, or is about to. */
  #isOutdated(machine: Machine): boolean {
    return this.#stopped || this.#replica.machine !== machine || this.#switching();
  }

  /** The pages are in the current checkpoint: the log names it, and it is read back. */
  #update({ directory, store }: CheckpointSlot, { machine, frozen, meta }: Written, finish: Done): void {
    machine.checkpointed(frozen);
    this.#append({ meta, directory }, () => {
      if (this.#stopped) {
        finish(undefined);
        return;
      }
      store.verify((found) => {
        const error = errorOf(found);
        if (error === undefined) this.#letGo(meta.index);
        this.#damaged = found.type === "damaged";
        if (this.#damaged)
          this.#replica.logger.error("The checkpoint is damaged and is written again", { reason: error?.message });
        finish(error);
      });
    });
  }

  /** Memory is the truth while running. What was there stays until the new one was read back, and the log names it. */
  #replace(slot: CheckpointSlot, { machine, frozen, meta }: Written, finish: Done): void {
    slot.store.verify((found) => {
      const error = errorOf(found);
      if (error !== undefined || this.#isOutdated(machine)) {
        this.#slots.discard(slot, () => finish(error));
        return;
      }
      machine.checkpointed(frozen);
      this.#damaged = false;
      this.#append({ meta, directory: slot.directory }, () => {
        this.#slots.switchTo(slot, () => {
          this.#letGo(meta.index);
          finish(undefined);
        });
      });
    });
  }

  #append(checkpoint: CheckpointPointer, done: () => void): void {
    this.#log.append({ checkpoint }, (error) => {
      if (error === undefined) done();
      else this.#replica.fatal(error);
    });
  }

  /** The checkpoint was read back whole: the log before it may go, but for what slow followers may want. */
  #letGo(index: number): void {
    if (this.#stopped) return;
    const { logHolds, options } = this.#replica;
    const { wantedAfter } = logHolds;
    // Who wants more than there is room for gets a snapshot.
    const { full } = this.#log;
    const isMuch = (entries: number, bytes: number): boolean =>
      full || entries >= options.logEntriesKept || bytes >= KEPT_SHARE * this.#logBytes;
    let [entries, bytes, keepFrom] = [0, 0, index];
    for (let position = this.#groups.length - 1; position >= 0; position -= 1) {
      const group = this.#groups[position];
      if (group === undefined) break;
      entries += group.entries;
      bytes += group.bytes;
      keepFrom = Math.min(keepFrom, group.lastIndex - group.entries);
      if (isMuch(entries, bytes) && (full || keepFrom <= wantedAfter || bytes >= HELD_SHARE * this.#logBytes)) {
        this.#groups = this.#groups.slice(position);
        break;
      }
    }
    if (!isMuch(entries, bytes)) return;
    this.#log.release(keepFrom);
    this.#replica.core.compact(keepFrom);
  }
}

function errorOf(found: LoadedCheckpoint): Error | undefined {
  if (found.type === "failed") return found.error;
  return found.type === "damaged" ? new Error(found.reason) : undefined;
}
