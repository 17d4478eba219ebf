import { decodeProposal, encodeProposal } from "../../codec/proposal.ts";
import type { ForwardResult, PeerMessage } from "../../codec/message.ts";
import { decodeOutcome, encodeOutcome } from "../../codec/outcome.ts";
import { ConcordError } from "../../../common/errors.ts";
import type { Outcome } from "../../machine/commands.ts";
import { type MemberId, NONE } from "../../raft/types.ts";
import type { MembershipRequests } from "./membership-requests.ts";
import type { ReplicaHost } from "./replica-host.ts";
import type { Settled } from "../settled.ts";

interface ForwardingHost extends Pick<
  ReplicaHost,
  "environment" | "proposals" | "events" | "memberId" | "core" | "submit" | "send" | "schedule"
> {
  readonly membership: Pick<MembershipRequests, "answered" | "serve">;
}

/** Forwards this member's writes to the leader, and serves writes forwarded by other members. */
export class Forwarding {
  readonly #replica: ForwardingHost;

  constructor(replica: ForwardingHost) {
    this.#replica = replica;
  }

  /** Forwards waiting proposals to the leader. They keep waiting if there is no leader or it is unreachable. */
  forwardWaiting(): void {
    const { proposals, core, environment, memberId } = this.#replica;
    const { leader } = core;
    const waiting = proposals.take();
    const kept = [];
    for (const proposal of waiting) {
      if (proposal.forwarded && leader !== memberId) {
        proposal.done({ ok: false, error: new ConcordError("CONCORD_NOT_LEADER") });
        continue;
      }
      if (leader === NONE || leader === memberId || proposals.isHeld) {
        kept.push(proposal);
        continue;
      }
      const requestId = proposals.sent(leader, proposal);
      const deadlineMs = Math.max(1, Math.ceil(proposal.deadline - environment.now()));
      const sent = this.#replica.send(leader, {
        type: "forward",
        requestId,
        deadlineMs,
        command: encodeProposal(proposal),
      });
      if (sent) {
        this.#replica.events.forwarded(leader, proposal);
        continue;
      }
      proposals.unsent(requestId);
      kept.push(proposal);
    }
    proposals.putBack(kept);
  }

  /** Returns whether the message was a forwarding message. */
  handle(from: MemberId, message: PeerMessage): boolean {
    switch (message.type) {
      case "forward":
        this.#serve(from, message);
        return true;
      case "forwardReply":
        this.#replica.proposals.answered(message.requestId, readResult(message.result));
        this.#replica.schedule();
        return true;
      case "forwardAdmin":
        this.#replica.membership.serve(from, message);
        return true;
      case "forwardAdminReply":
        this.#replica.membership.answered(message.requestId, message.result);
        return true;
      default:
        return false;
    }
  }

  #serve(from: MemberId, message: Extract<PeerMessage, { type: "forward" }>): void {
    const { environment, core, memberId } = this.#replica;
    const reply = (result: ForwardResult): void => {
      this.#replica.send(from, { type: "forwardReply", requestId: message.requestId, result });
    };
    if (core.leader !== memberId) {
      reply({ type: "refused", reason: "notLeader" });
      return;
    }
    this.#replica.submit({
      ...decodeProposal(message.command),
      deadline: environment.now() + message.deadlineMs,
      forwarded: true,
      done: (result) => {
        reply(writeResult(result));
      },
    });
  }
}

function writeResult(result: Settled<Outcome>): ForwardResult {
  if (result.ok) return { type: "outcome", outcome: encodeOutcome(result.value) };
  if (result.error.outcome === "unknown") return { type: "unknown" };
  return {
    type: "refused",
    reason: result.error.code === "CONCORD_TOO_MANY_REQUESTS" ? "tooManyUncommitted" : "notLeader",
  };
}

/** Returns undefined if the write was definitely not proposed and can be retried. */
function readResult(result: ForwardResult): { outcome: Outcome } | { error: ConcordError } | undefined {
  switch (result.type) {
    case "outcome":
      return { outcome: decodeOutcome(result.outcome) };
    case "unknown":
      return { error: new ConcordError("CONCORD_OUTCOME_UNKNOWN") };
    case "refused":
      return result.reason === "tooManyUncommitted"
        ? { error: new ConcordError("CONCORD_TOO_MANY_REQUESTS") }
        : undefined;
  }
}
