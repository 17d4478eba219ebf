import { decodeEntry } from "../../node/codec/entry-data.ts";
import type { Entry, Index, Term } from "../../node/raft/types.ts";
import { LOGGED, type Occurrence } from "./coverage.ts";
import type { SimNode } from "./node.ts";

const APPLIED: Readonly<Record<string, Occurrence>> = {
  compact: "history is compacted",
  expireRows: "a key expires",
  leaseExpire: "a lease expires",
};

/** The entries that one process has appended. */
interface Appended {
  lastIndex: Index;
  /** The index of its last configuration entry, or 0 if that was replaced. */
  changeIndex: Index;
}

/** Recognizes the rare states of consensus and storage in a run's events. It checks and changes nothing. */
export class RareStates {
  readonly #nodes: readonly SimNode[];
  readonly #reached: (state: Occurrence) => void;
  readonly #appended = new Map<SimNode, Appended>();
  readonly #receiving = new Set<SimNode>();
  #lastLedTerm: Term = 0;

  constructor(nodes: readonly SimNode[], reached: (state: Occurrence) => void) {
    this.#nodes = nodes;
    this.#reached = reached;
  }

  leaderBegan(leader: SimNode): void {
    const term = leader.replica?.core.term ?? 0;
    this.#reached("a leader is elected");
    if (this.#lastLedTerm > 0 && term > this.#lastLedTerm + 1) this.#reached("a term ends without a leader");
    this.#lastLedTerm = Math.max(this.#lastLedTerm, term);
    const clusterId = leader.member?.clusterId;
    if (this.#nodes.some((node) => node !== leader && node.leads && node.member?.clusterId === clusterId))
      this.#reached("two members lead at once, in different terms");
  }

  appended(node: SimNode, entries: readonly Entry[]): void {
    const appended = this.#appended.get(node) ?? { lastIndex: 0, changeIndex: 0 };
    this.#appended.set(node, appended);
    for (const { index, type } of entries) {
      if (index <= appended.lastIndex) this.#reached("a conflicting tail is replaced");
      if (index <= appended.changeIndex) {
        this.#reached("an uncommitted membership change is replaced");
        appended.changeIndex = 0;
      }
      appended.lastIndex = index;
      if (type === "configuration") appended.changeIndex = index;
    }
  }

  /** Called when the first member applies an entry. */
  applied(node: SimNode, entry: Entry): void {
    if (node.leads && entry.term < (node.replica?.core.term ?? 0))
      this.#reached("a leader commits an entry of an earlier term");
    if (entry.type === "configuration") {
      const { type, member } = entry.change;
      if (type === "promote") this.#reached("a learner is promoted");
      if (type === "remove") this.#reached("a member is removed");
      if (type === "remove" && member === node.memberId) this.#reached("a leader removes itself");
    } else if (entry.data.length > 0) {
      const state = APPLIED[decodeEntry(entry.data).command.type];
      if (state !== undefined) this.#reached(state);
    }
  }

  logged(node: SimNode, event: string): void {
    const state = LOGGED[event];
    if (state !== undefined) this.#reached(state);
    if (event === "snapshot.receiving") this.#receiving.add(node);
    else if (event.startsWith("snapshot.install")) this.#receiving.delete(node);
  }

  killed(node: SimNode): void {
    if (this.#receiving.delete(node)) this.#reached("a member crashes while it receives a snapshot");
    if (node.leads && (this.#appended.get(node)?.changeIndex ?? 0) > (node.replica?.core.commit ?? 0))
      this.#reached("a leader crashes with an uncommitted membership change");
    this.#appended.delete(node);
  }
}
