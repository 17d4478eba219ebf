import type { RaftCore } from "../../node/raft/core.ts";
import type { Entry, Index, MemberId, Term } from "../../node/raft/types.ts";
import type { SimNode } from "./node.ts";

/** Shortly after a membership change, an entry may have been committed by either configuration. */
const CHANGE_WINDOW_ENTRIES = 256;
/** Simulated terms stay below this, so that an index and a term fit into one number. */
const TERMS_MAX = 2 ** 16;

interface AppendedEntry {
  readonly fingerprint: number;
  /** The term of the previous entry, if known. */
  readonly previousTerm: Term | undefined;
}

interface AppliedEntry {
  readonly term: Term;
  readonly fingerprint: number;
}

/** The last observed state of a process. */
class Observed {
  leads = false;
  term: Term = 0;
  commit: Index = 0;
  applied: Index = 0;
  /** The applied index when the replica last woke its reads, watches and listeners. */
  announced: Index = 0;
  revision = 0;
}

/**
 * Checks Raft's safety properties (figure 3 of the paper) and the store's own during a simulation. Every entry that any
 * replica has committed is remembered, which covers leader completeness and state machine safety across crashes.
 */
export class Invariants {
  /** Leader of each term. */
  readonly #leaders = new Map<Term, MemberId>();
  readonly #applied: AppliedEntry[] = [];
  /** Every entry ever appended to any log, by index and term. */
  readonly #appended = new Map<number, AppendedEntry>();
  readonly #observed = new Map<RaftCore, Observed>();
  /** The disk on which each member id has its data. */
  readonly #disks = new Map<MemberId, SimNode["volume"]>();
  readonly #leads: (node: SimNode) => void;
  #lastChange: Index = 0;

  /** @param leads - called for every new leader */
  constructor(leads: (node: SimNode) => void) {
    this.#leads = leads;
  }

  /** Entries applied anywhere so far. */
  get appliedCount(): number {
    return this.#applied.length;
  }

  /** Checks a running replica. This is cheap when nothing has changed, so it runs after every event. */
  observe(node: SimNode): void {
    const { replica } = node;
    if (replica === undefined) return;
    const { core, machine } = replica;
    let seen = this.#observed.get(core);
    if (seen === undefined) {
      const observed = new Observed();
      const note = (): void => void (observed.announced = replica.machine.appliedIndex);
      note();
      replica.onAdvance(note);
      this.#observed.set(core, (seen = observed));
      const { memberId } = replica;
      if ((this.#disks.get(memberId) ?? node.volume) !== node.volume)
        fail(`${node.name}: member ${memberId} has a second disk`);
      this.#disks.set(memberId, node.volume);
    }
    const { commit, applied, term } = core;
    const leads = core.role === "leader";
    const begins = leads && (!seen.leads || seen.term !== term);
    if (begins) this.#lead(replica.memberId, core);
    if (term < seen.term) fail(`${node.name}: the term went back from ${seen.term} to ${term}`);
    if (commit < seen.commit) fail(`${node.name}: the commit index went back from ${seen.commit} to ${commit}`);
    if (applied < seen.applied) fail(`${node.name}: the applied index went back from ${seen.applied} to ${applied}`);
    if (applied > commit) fail(`${node.name} applied ${applied}, beyond its commit index ${commit}`);
    if (!replica.stopped && seen.announced !== machine.appliedIndex)
      fail(`${node.name} applied entry ${machine.appliedIndex} without waking the reads that wait for it`);
    const { revision } = machine;
    if (revision < seen.revision) fail(`${node.name}: the revision went back from ${seen.revision} to ${revision}`);
    seen.leads = leads;
    seen.term = term;
    seen.commit = commit;
    seen.applied = applied;
    seen.revision = revision;
    if (begins) this.#leads(node);
  }

  /** Forgets a dead process. Its successor is observed from scratch. */
  ended(node: SimNode): void {
    const core = node.replica?.core;
    if (core !== undefined) this.#observed.delete(core);
  }

  /** Checks log matching: an index and a term identify an entry, and the entry before it. */
  appended(node: SimNode, entries: readonly Entry[]): void {
    const core = node.replica?.core;
    const first = entries[0];
    if (first === undefined) return;
    let previousTerm = core?.termAt(first.index - 1);
    for (const entry of entries) {
      const key = entry.index * TERMS_MAX + entry.term;
      const fingerprint = fingerprintOf(entry);
      const known = this.#appended.get(key);
      if (known === undefined) this.#appended.set(key, { fingerprint, previousTerm });
      else if (known.fingerprint !== fingerprint)
        fail(`Log matching: ${node.name} has a different entry at index ${entry.index} of term ${entry.term}`);
      else if (known.previousTerm !== undefined && previousTerm !== undefined && known.previousTerm !== previousTerm)
        fail(`Log matching: the logs with entry ${entry.index} of term ${entry.term} differ before it`);
      previousTerm = entry.term;
    }
  }

  /**
   * Checks that all replicas apply the same entry at an index, and that a majority of voters has it on disk.
   *
   * @returns whether this replica is the first to apply it
   */
  applied(node: SimNode, entry: Entry, nodes: readonly SimNode[]): boolean {
    const { index, term } = entry;
    const known = this.#applied[index];
    const fingerprint = fingerprintOf(entry);
    if (known !== undefined) {
      if (known.term === term && known.fingerprint === fingerprint) return false;
      fail(
        `State-machine safety: ${node.name} applied a different entry at index ${index} (term ${term}) than was applied before (term ${known.term})`,
      );
    }
    this.#applied[index] = { term, fingerprint };
    const { revision = 0, founding } = node.replica?.machine ?? {};
    if (revision > 1 && founding?.complete === false)
      fail(`Bootstrap: ${node.name} wrote before all initial members were voters`);
    if (entry.type === "configuration") this.#lastChange = index;
    if (this.#lastChange > 0 && index <= this.#lastChange + CHANGE_WINDOW_ENTRIES) return true;
    const voters = node.replica?.core.status().configuration.voters ?? [];
    const holders = nodes.filter((each) => voters.includes(each.memberId) && each.witness.holds(index, term));
    // A lost disk may have held and acknowledged the entry.
    const lost = nodes.filter((each) => each.damagedIn !== undefined);
    if (2 * (holders.length + lost.length) <= voters.length)
      fail(`Durability: ${node.name} applied entry ${index}, which ${holders.length} of ${voters.length} disks hold`);
    return true;
  }

  /** Checks election safety and leader completeness: a term has one leader, and it has every committed entry. */
  #lead(member: MemberId, core: RaftCore): void {
    const leader = this.#leaders.get(core.term) ?? member;
    if (leader !== member) fail(`Election safety: ${leader} and ${member} lead in term ${core.term}`);
    this.#leaders.set(core.term, leader);
    if (!core.status().configuration.voters.includes(member)) fail(`${member} is the leader but not a voter`);
    const last = this.#applied.at(-1);
    const index = this.#applied.length - 1;
    if (last === undefined || last.term >= core.term) return;
    const term = core.termAt(index);
    if (term !== last.term && index >= core.status().firstIndex)
      fail(`Leader completeness: ${member} leads in term ${core.term} without entry ${index} of term ${last.term}`);
  }
}

export class InvariantViolation extends Error {
  constructor(message: string) {
    super(message);
    this.name = "InvariantViolation";
  }
}

function fail(message: string): never {
  throw new InvariantViolation(message);
}

export function fingerprintOf(entry: Entry): number {
  let hash = entry.type === "configuration" ? 1 : 0;
  for (let at = 0; at < entry.data.length; at += 1) hash = (Math.imul(hash, 31) + (entry.data[at] ?? 0)) | 0;
  return hash;
}
