import type { Entry, HardState, Index } from "../../raft/types.ts";
import { entriesFault, identityFault, LogState } from "../log-state.ts";
import type { LogRecord } from "./record.ts";

/** Builds the state and the entries of a log from its records, in order. */
export class Replay {
  readonly state: LogState;
  /** Contiguous entries after `base`. */
  entries: Entry[] = [];
  /** Entries up to here are not known: they are in a checkpoint, or in segments that were recycled. */
  base: Index;

  /** @param start the first record of the oldest segment */
  constructor(start: LogRecord & { readonly type: "start" }) {
    const { info } = start;
    this.state = new LogState(info.identity);
    this.state.hardState = info.hardState;
    this.state.checkpoint = info.checkpoint;
    this.state.lastIndex = info.lastIndex;
    this.base = info.lastIndex;
  }

  /** @returns a description of the problem if the record cannot follow those already replayed */
  apply(record: LogRecord): string | undefined {
    switch (record.type) {
      case "start":
        return this.#compare(record);
      case "identity": {
        const fault = identityFault(this.state.identity, record.identity);
        if (fault === undefined) this.state.identity = record.identity;
        return fault;
      }
      case "hardState":
        return this.#setHardState(record.hardState);
      case "checkpoint":
        this.state.setCheckpoint(record.checkpoint, record.reset);
        if (record.reset) {
          this.entries = [];
          this.base = record.checkpoint.meta.index;
        }
        return undefined;
      case "entries":
        return this.#addEntries(record.entries);
      case "seal":
        return undefined;
    }
  }

  #setHardState(next: HardState): string | undefined {
    const { hardState, lastIndex } = this.state;
    if (next.term < hardState.term) return `Term decreases to ${next.term}`;
    if (next.commit < hardState.commit) return `Commit index decreases to ${next.commit}`;
    if (next.commit > lastIndex) return `Commit index is ${next.commit}, but the log ends at entry ${lastIndex}`;
    this.state.hardState = next;
    return undefined;
  }

  /** Entries that the log overwrites are superseded. */
  #addEntries(entries: readonly Entry[]): string | undefined {
    const first = entries[0];
    if (first === undefined) return undefined;
    const fault = entriesFault(entries, this.state.lastIndex, this.state.hardState.term);
    if (fault !== undefined) return fault;
    if (first.index <= this.state.hardState.commit) return `Entry ${first.index} overwrites a committed one`;
    if (first.index <= this.base) {
      this.base = first.index - 1;
      this.entries = [];
    } else this.entries.length = first.index - this.base - 1;
    const before = this.entries.at(-1);
    if (before !== undefined && before.term > first.term)
      return `Entry ${first.index} has term ${first.term}, lower than the previous entry's`;
    for (const entry of entries) this.entries.push(entry);
    this.state.addEntries(entries);
    return undefined;
  }

  /** Checks that a segment's start record matches the state replayed so far. */
  #compare(record: LogRecord & { readonly type: "start" }): string | undefined {
    const { info } = record;
    const { identity, hardState, checkpoint, lastIndex } = this.state;
    const same =
      info.lastIndex === lastIndex &&
      info.hardState.term === hardState.term &&
      info.hardState.vote === hardState.vote &&
      info.hardState.commit === hardState.commit &&
      info.checkpoint.meta.index === checkpoint.meta.index &&
      info.checkpoint.directory === checkpoint.directory &&
      info.identity.memberId === identity.memberId &&
      info.identity.clusterId === identity.clusterId;
    return same ? undefined : "Segment's initial state does not match the end of the previous segment";
  }
}
