import type { Card } from "../../codec/card.ts";
import type { MemberId } from "../../raft/types.ts";
import type { JoinContext } from "./context.ts";

/** The longest that a voter holds its writes back after the leader's last request. */
const HOLD_MS = 2_000;

/** Holds a voter's writes back while the leader takes its vote, so that none is in flight when it is removed. */
export class WriteHold {
  readonly #context: JoinContext;
  #request: { readonly leader: MemberId; readonly sequence: number; readonly at: number } | undefined;

  constructor(context: JoinContext) {
    this.#context = context;
  }

  /** Takes the card of a caller. A later card of the leader that does not name this member ends the hold. */
  called({ id: leader, relieves, sequence }: Card): void {
    const { memberId, replica } = this.#context.member;
    if (leader !== replica?.core.leader || sequence < (this.#request?.sequence ?? 0)) return;
    this.#request = relieves === memberId ? { leader, sequence, at: this.#context.now() } : undefined;
    this.advance();
  }

  advance(): void {
    const { replica } = this.#context.member;
    if (replica === undefined) return;
    const { leader, at = 0 } = this.#request ?? {};
    const isHeld = leader === replica.core.leader && this.#context.now() < at + HOLD_MS;
    if (!isHeld) this.#request = undefined;
    if (replica.proposals.isHeld && !isHeld) replica.schedule();
    replica.proposals.isHeld = isHeld;
  }
}
