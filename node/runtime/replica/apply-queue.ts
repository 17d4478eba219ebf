import { decodeAddition, decodeDeparture } from "../../codec/command.ts";
import { decodeEntry, type EntryHeader } from "../../codec/entry-data.ts";
import type { Command, Outcome } from "../../machine/commands.ts";
import type { Machine } from "../../machine/machine.ts";
import type { Alarm } from "../../machine/tables/members.ts";
import type { Entry } from "../../raft/types.ts";
import type { Provenance } from "../inspection/provenance.ts";

/** Enough to apply any step of a queue in one piece. */
const LIFTED_UNITS = 1000;

/** Callbacks invoked while entries are applied. */
export interface AppliedHandler {
  /** Records who made each revision. */
  readonly provenance?: Provenance;
  /** Whether a client waits for the outcome of this entry here. Without it, replies have no rows. */
  isAwaited?(entry: Entry): boolean;
  /** `result` is undefined for entries that carry no command. */
  applied(entry: Entry, result: AppliedCommand | undefined): void;
  /** Called after a slice that may have changed the alarms. */
  alarmsChanged?(before: readonly Alarm[], after: readonly Alarm[]): void;
  /** Called when a configuration entry has taken effect. The core must be notified before the next entry is applied. */
  configurationApplied(entry: Entry): void;
}

/** A decoded entry and its outcome. */
export interface AppliedCommand extends DecodedEntry {
  readonly outcome: Outcome;
}

interface DecodedEntry {
  readonly header: EntryHeader;
  readonly command: Command;
}

/**
 * Applies committed entries in order and in slices. A command of any size yields to the event loop after `units` keys,
 * and readers see the previous state until it is complete.
 */
export class ApplyQueue {
  readonly #machine: () => Machine;
  readonly #handler: AppliedHandler;
  #entries: Entry[] = [];
  #position = 0;
  /** The partly applied entry. */
  #current: DecodedEntry | undefined;
  #revisionBefore = 0;

  constructor(machine: () => Machine, handler: AppliedHandler) {
    this.#machine = machine;
    this.#handler = handler;
  }

  get length(): number {
    return this.#entries.length - this.#position;
  }

  /** Whether a command is partly applied, in which case the machine cannot be frozen. */
  get inEntry(): boolean {
    return this.#current !== undefined;
  }

  push(entries: readonly Entry[]): void {
    if (this.#position === this.#entries.length) {
      this.#entries = [...entries];
      this.#position = 0;
    } else {
      this.#entries.push(...entries);
    }
  }

  /** Drops the entries covered by a snapshot that was installed at `index`. */
  skipTo(index: number): void {
    this.#entries = this.#entries.slice(this.#position).filter((entry) => entry.index > index);
    this.#position = 0;
    this.#current = undefined;
    this.#handler.provenance?.replaced();
  }

  /** Applies entries for at most about `units` keys of work. Returns whether work is left. */
  run(units: number): boolean {
    const { alarms } = this.#machine();
    const more = this.#run(units, alarms.length);
    const after = this.#machine().alarms;
    if (after !== alarms) this.#handler.alarmsChanged?.(alarms, after);
    return more;
  }

  #run(units: number, alarmCount: number): boolean {
    let left = units;
    while (left > 0 && this.#position < this.#entries.length) {
      const entry = this.#entries[this.#position];
      if (entry === undefined) break;
      if (!this.#applyOne(entry, left)) return true;
      this.#position += 1;
      left -= 1;
      // `QuotaOverride` clears alarms for a few entries. The slice continues until they are set again.
      if (alarmCount > 0 && this.#machine().alarms.length < alarmCount) left = Math.max(left, LIFTED_UNITS);
    }
    return this.length > 0;
  }

  #applyOne(entry: Entry, units: number): boolean {
    const machine = this.#machine();
    if (entry.type === "configuration") {
      const { change, data } = entry;
      const reason = change.type === "remove" ? decodeDeparture(data) : undefined;
      const added = change.type === "addLearner" ? decodeAddition(data, change.member) : undefined;
      machine.applyMembership(entry.index, { ...change, reason }, added);
      this.#handler.configurationApplied(entry);
      this.#handler.applied(entry, undefined);
      return true;
    }
    if (entry.data.length === 0) {
      machine.applyEmpty(entry.index);
      this.#handler.applied(entry, undefined);
      return true;
    }
    if (this.#current === undefined) {
      this.#current = decodeEntry(entry.data);
      this.#revisionBefore = machine.revision;
      const { header, command } = this.#current;
      machine.start(
        {
          index: entry.index,
          clusterTimeMs: header.clusterTimeMs,
          wallTimeMs: header.wallTimeMs,
          idempotency: header.idempotency,
          actor: header.actor,
          skipsRows: this.#handler.isAwaited?.(entry) !== true,
        },
        command,
      );
    }
    const outcome = machine.advance(units);
    if (outcome === undefined) return false;
    const { header, command } = this.#current;
    this.#current = undefined;
    this.#handler.provenance?.applied(machine, {
      header,
      command,
      term: entry.term,
      revisionBefore: this.#revisionBefore,
    });
    this.#handler.applied(entry, { header, command, outcome });
    return true;
  }
}
