import { encodeAddition } from "../../codec/command.ts";
import type { AdminRequest, AdminResult, PeerMessage } from "../../codec/message.ts";
import { ConcordError, ERROR_TABLE, type ErrorCode } from "../../../common/errors.ts";
import { isUnclaimed, type Member } from "../../machine/commands.ts";
import { quorumOf } from "../../raft/quorum.ts";
import { type ConfigurationChange, type MemberId, NONE, type Rejection } from "../../raft/types.ts";
import { type AdditionHost, findNewcomer } from "./additions.ts";
import { type Environment, firstRequestNumber } from "../environment.ts";
import type { MachineVersion } from "./machine-version.ts";
import type { ReplicaHost } from "./replica-host.ts";
import type { Situation } from "./situation.ts";
import { type Done, failed, succeeded } from "../settled.ts";

/** Result of a completed membership request. */
export interface MembershipResponse {
  readonly members: readonly Member[];
  readonly leader: MemberId;
}

interface Request {
  readonly request: AdminRequest;
  readonly receivedAt: number;
  readonly deadline: number;
  readonly done: Done<MembershipResponse>;
  /** It came from another member, and is not forwarded again. */
  readonly forwarded: boolean;
  /** An earlier attempt may have succeeded, so finding the change already made counts as success. */
  readonly again: boolean;
}

/** A request waiting for a leader to take office, or for another change to finish. */
interface Waiting {
  readonly request: Request;
  /** The error to report on timeout. */
  readonly code: ErrorCode;
  readonly notBefore: number;
}

interface Transfer {
  readonly from: MemberId;
  readonly request: Request;
  /** When a leader that is being removed stops waiting for the transfer and removes itself anyway. */
  readonly givenUpAt: number;
}

/** Limit on concurrent requests. */
const REQUESTS_MAX = 256;
/** Delay between attempts of a waiting request. */
const PAUSE_MS = 30;
/** A new leader hears from its peers within this time. Until then, it does not know which are up. */
const GREETING_MS = 1_000;
/** Time that a leader being removed waits to transfer leadership first. */
const TRANSFER_MS = 1_500;
/** A promotion waits this long for a running learner to show that it keeps up, and at most half of its own time. */
const KEEPING_UP_MS = 2_000;

const REJECTIONS: Readonly<Record<Rejection, ErrorCode>> = {
  notLeader: "CONCORD_NOT_LEADER",
  transferring: "CONCORD_CHANGE_IN_PROGRESS",
  tooManyUncommitted: "CONCORD_TOO_MANY_REQUESTS",
  notCommittedInTerm: "CONCORD_CHANGE_IN_PROGRESS",
  configurationPending: "CONCORD_CHANGE_IN_PROGRESS",
  unknownMember: "CONCORD_MEMBER_NOT_FOUND",
  alreadyMember: "CONCORD_MEMBER_EXISTS",
  notLearner: "CONCORD_MEMBER_NOT_LEARNER",
  learnerBehind: "CONCORD_LEARNER_NOT_READY",
  wouldLoseQuorum: "CONCORD_WOULD_LOSE_QUORUM",
  lastVoter: "CONCORD_WOULD_LOSE_QUORUM",
};

/** Errors meaning that the member is not, or no longer, the leader and did nothing. */
const TRY_NEXT_MEMBER: ReadonlySet<string> = new Set([
  "CONCORD_NOT_LEADER",
  "CONCORD_LEADER_CHANGED",
  "CONCORD_STOPPED",
]);

interface MembershipHost
  extends
    AdditionHost,
    Pick<
      ReplicaHost,
      "memberId" | "core" | "status" | "inOffice" | "onLeadershipChange" | "step" | "send" | "schedule"
    > {
  readonly version: Pick<MachineVersion, "rising" | "require" | "propose">;
}

/**
 * Membership changes, machine version changes and leadership transfers. Any member accepts them, and the leader
 * executes them. A request survives a leader change: IDs are never reused, so it is safe to retry a change at the next
 * leader, which detects if it was already made.
 */
export class MembershipRequests {
  readonly #replica: MembershipHost;
  readonly #environment: Environment;
  #waiting: Waiting[] = [];
  /** Requests in this leader's log, by index. */
  readonly #inLog = new Map<number, { readonly term: number; readonly request: Request }>();
  readonly #sent = new Map<number, { readonly to: MemberId; readonly request: Request }>();
  #transfers: Transfer[] = [];
  #nextRequestId: number;
  #leaderSince = -Infinity;

  constructor(replica: MembershipHost, environment: Environment) {
    this.#replica = replica;
    this.#environment = environment;
    this.#nextRequestId = firstRequestNumber(environment);
    replica.onLeadershipChange(() => this.#onLeadershipChange());
  }

  request(request: AdminRequest, timeoutMs: number, done: Done<MembershipResponse>): void {
    const receivedAt = this.#environment.now();
    this.#submit({ request, receivedAt, deadline: receivedAt + timeoutMs, done, forwarded: false, again: false });
  }

  /** Serves a request forwarded by another member. */
  serve(from: MemberId, message: Extract<PeerMessage, { type: "forwardAdmin" }>): void {
    const receivedAt = this.#environment.now();
    this.#submit({
      request: message.request,
      receivedAt,
      deadline: receivedAt + message.deadlineMs,
      forwarded: true,
      again: false,
      done: (result) => {
        const response: AdminResult = result.ok
          ? { type: "ok", members: result.value.members, leader: result.value.leader }
          : { type: "failed", code: result.error.code, message: result.error.message };
        this.#replica.send(from, { type: "forwardAdminReply", requestId: message.requestId, result: response });
      },
    });
  }

  answered(requestId: number, result: AdminResult): void {
    const sent = this.#sent.get(requestId);
    if (sent === undefined) return;
    this.#sent.delete(requestId);
    const { request } = sent;
    if (result.type === "ok") request.done(succeeded({ members: result.members, leader: result.leader }));
    else if (TRY_NEXT_MEMBER.has(result.code)) this.#retry(request, asCode(result.code));
    else if (result.code === "CONCORD_OUTCOME_UNKNOWN") this.#resend(sent);
    else request.done({ ok: false, error: new ConcordError(asCode(result.code), result.message) });
  }

  /** Called when a configuration entry has been applied. */
  applied(index: number, term: number): void {
    // The response may come too late for a member that requested its own removal.
    for (const [requestId, { request }] of this.#sent) {
      const { request: asked } = request;
      if (asked.type !== "remove" || !this.#replica.machine.isRemoved(asked.id)) continue;
      this.#sent.delete(requestId);
      request.done(succeeded(this.#respond()));
    }
    const found = this.#inLog.get(index);
    if (found === undefined) return;
    this.#inLog.delete(index);
    if (found.term === term) found.request.done(succeeded(this.#respond()));
    else this.#retry(found.request, "CONCORD_LEADER_CHANGED");
  }

  /** Retries the requests sent to a member that is disconnected or no longer the leader. */
  lost(member: MemberId): void {
    for (const [requestId, sent] of this.#sent) {
      if (sent.to !== member) continue;
      this.#sent.delete(requestId);
      this.#resend(sent);
    }
  }

  expire(now: number, { noLeader, isLost }: Situation): void {
    const waiting = this.#waiting;
    this.#waiting = [];
    for (const each of waiting) {
      const { request, code } = each;
      const isHopeless = isLost && code === "CONCORD_NO_LEADER";
      if (request.deadline <= now || isHopeless)
        request.done(failed(code, code === "CONCORD_NO_LEADER" ? noLeader : undefined));
      else if (each.notBefore <= now) this.#submit(request);
      else this.#waiting.push(each);
    }
    this.#settleTransfers();
    const transfers = this.#transfers;
    this.#transfers = [];
    for (const each of transfers) {
      if (each.request.deadline <= now) each.request.done(failed("CONCORD_TRANSFER_FAILED"));
      else if (each.givenUpAt <= now) this.#remove(each.request);
      else this.#transfers.push(each);
    }
    for (const table of [this.#inLog, this.#sent]) {
      for (const [key, { request }] of table) {
        if (request.deadline > now) continue;
        table.delete(key);
        request.done(failed("CONCORD_OUTCOME_UNKNOWN"));
      }
    }
  }

  stop(): void {
    for (const { request } of this.#waiting) {
      request.done(failed(request.again ? "CONCORD_OUTCOME_UNKNOWN" : "CONCORD_STOPPED"));
    }
    this.#waiting = [];
    this.expire(Number.POSITIVE_INFINITY, { noLeader: undefined, isLost: false });
  }

  #submit(request: Request): void {
    const replica = this.#replica;
    const { leader } = replica.core;
    if (this.#waiting.length + this.#sent.size >= REQUESTS_MAX) {
      request.done(failed("CONCORD_TOO_MANY_REQUESTS"));
    } else if (replica.inOffice) {
      this.#lead(request);
    } else if (request.forwarded && leader !== replica.memberId) {
      request.done(failed("CONCORD_NOT_LEADER"));
    } else if (leader === NONE || leader === replica.memberId) {
      this.#wait(request, "CONCORD_NO_LEADER");
    } else if (request.request.type === "raiseVersion") {
      // An older leader would drop the request without responding.
      const leaders = replica.machine.members().filter(({ id }) => id === leader);
      replica.version.require(request.request.version, leaders, request.deadline, (checked) => {
        if (checked.ok) this.#forward(leader, request);
        else request.done(request.again ? failed("CONCORD_OUTCOME_UNKNOWN") : checked);
      });
    } else {
      this.#forward(leader, request);
    }
  }

  /** @param code - an error that implies no effect, so it is used only if no earlier attempt may have succeeded */
  #wait(request: Request, code: ErrorCode): void {
    const notBefore = this.#environment.now() + PAUSE_MS;
    this.#waiting.push({ request, code: request.again ? "CONCORD_OUTCOME_UNKNOWN" : code, notBefore });
  }

  /** Retries a request that had no effect. A forwarded one fails instead, and its sender retries at the next leader. */
  #retry(request: Request, code: ErrorCode): void {
    if (request.forwarded) request.done(failed(code));
    else this.#wait(request, code);
  }

  /** Retries a request whose outcome is unknown. */
  #resend({ to, request }: { readonly to: MemberId; readonly request: Request }): void {
    // A retry would be a different transfer: the request was meant to choose the very next leader.
    if (request.request.type === "transfer") this.#transfers.push({ from: to, request, givenUpAt: Infinity });
    else this.#wait({ ...request, again: true }, "CONCORD_OUTCOME_UNKNOWN");
  }

  #forward(leader: MemberId, request: Request): void {
    const requestId = this.#nextRequestId++;
    const deadlineMs = Math.max(1, Math.ceil(request.deadline - this.#environment.now()));
    this.#sent.set(requestId, { to: leader, request });
    if (this.#replica.send(leader, { type: "forwardAdmin", requestId, deadlineMs, request: request.request })) return;
    this.#sent.delete(requestId);
    this.#wait(request, "CONCORD_NO_LEADER");
  }

  #lead(request: Request): void {
    const { request: asked } = request;
    switch (asked.type) {
      case "addLearner":
        this.#add(request, asked.name, asked.peerUrls, {});
        return;
      case "addVoter":
        this.#add(request, "", asked.peerUrls, { promoteWhenReady: true });
        return;
      case "expectAt":
        this.#expectAt(request, asked.id, asked.peerUrls);
        return;
      case "promote":
        this.#change(request, { type: "promote", member: asked.id }, new Uint8Array());
        return;
      case "remove":
        if (asked.id === this.#replica.memberId && this.#canHandOver()) this.#handOver(request);
        else this.#remove(request);
        return;
      case "raiseVersion":
        this.#raiseVersion(request, asked.version);
        return;
      case "transfer":
        this.#transfer(request, asked.to);
        return;
    }
  }

  #raiseVersion(request: Request, requested: number): void {
    const { machine, version, status } = this.#replica;
    if (machine.version >= requested) request.done(succeeded(this.#respond()));
    else if (!machine.founding.complete) this.#wait(request, "CONCORD_FOUNDING");
    else if (version.rising || status.configurationPending) this.#wait(request, "CONCORD_CHANGE_IN_PROGRESS");
    else
      version.propose(requested, request.deadline, (proposed) => {
        if (!proposed.ok) request.done(proposed);
        else this.#wait({ ...request, again: request.again || proposed.value }, "CONCORD_CHANGE_IN_PROGRESS");
      });
  }

  #add(request: Request, name: string, peerUrls: readonly string[], role: Pick<Member, "promoteWhenReady">): void {
    if (this.#isTaken(request, name, peerUrls)) return;
    const probedAt = this.#replica.machine.version;
    findNewcomer(this.#replica, name, peerUrls, (found) => {
      if (!found.ok) {
        request.done(found);
        return;
      }
      const { inOffice, machine, version } = this.#replica;
      // The new member was not probed for the version that it may now have to run.
      if (!inOffice || version.rising || machine.version !== probedAt) {
        this.#wait(request, "CONCORD_CHANGE_IN_PROGRESS");
        return;
      }
      const { id } = found.value;
      if (this.#isTaken(request, found.value.name, peerUrls)) return;
      this.#change(request, { type: "addLearner", member: id }, encodeAddition({ ...found.value, ...role }));
    });
  }

  /** Settles the request and returns true if the name, or an unnamed member's address, is already in use. */
  #isTaken(request: Request, name: string, peerUrls: readonly string[]): boolean {
    const members = this.#replica.machine.members();
    const neighbour = members.find((member) => member.peerUrls.some((url) => peerUrls.includes(url)));
    const sameName = name === "" ? undefined : members.find((member) => member.name === name);
    const isAny =
      request.request.type === "addVoter" || (request.request.type === "addLearner" && request.request.name === "");
    if (request.again && neighbour !== undefined && (name === "" || neighbour.name === name))
      request.done(succeeded(this.#respond()));
    else if (isAny && neighbour !== undefined) request.done(failed("CONCORD_PEER_URL_EXISTS"));
    else if (sameName !== undefined)
      request.done(failed("CONCORD_MEMBER_EXISTS", `A member named "${name}" already exists, with id ${sameName.id}`));
    else return false;
    return true;
  }

  #expectAt(request: Request, id: MemberId, peerUrls: readonly string[]): void {
    const member = this.#replica.machine.members().find((known) => known.id === id);
    if (member === undefined) request.done(failed("CONCORD_MEMBER_NOT_FOUND"));
    else if (!isUnclaimed(member))
      request.done(failed("CONCORD_CHANGE_IN_PROGRESS", "the member is still joining; retry shortly"));
    else this.#change(request, { type: "addLearner", member: id }, encodeAddition({ ...member, peerUrls }));
  }

  #remove(request: Request): void {
    const { request: asked } = request;
    if (asked.type === "remove") this.#change(request, { type: "remove", member: asked.id }, new Uint8Array());
  }

  #change(request: Request, change: ConfigurationChange, data: Uint8Array): void {
    const result = this.#replica.core.proposeChange(change, data);
    if (!result.ok) {
      const code = REJECTIONS[result.reason];
      if (request.again && this.#isDone(change)) request.done(succeeded(this.#respond()));
      else if (code === "CONCORD_NOT_LEADER") this.#retry(request, code);
      else if (code === "CONCORD_CHANGE_IN_PROGRESS" || this.#isTooEarly(result.reason, request, change))
        this.#wait(request, code);
      else request.done(failed(code));
      return;
    }
    // The previous entry at this index was truncated, so it can never be committed.
    const replaced = this.#inLog.get(result.firstIndex)?.request;
    this.#inLog.set(result.firstIndex, { term: result.term, request });
    if (replaced !== undefined) this.#retry(replaced, "CONCORD_LEADER_CHANGED");
    this.#replica.schedule();
  }

  /** Whether the change was rejected only because this leader has not yet observed its peers for long enough. */
  #isTooEarly(reason: Rejection, { receivedAt, deadline }: Request, { member }: ConfigurationChange): boolean {
    const now = this.#environment.now();
    const isGreeting = now < this.#leaderSince + GREETING_MS;
    if (reason !== "learnerBehind") return reason === "wouldLoseQuorum" && isGreeting;
    const isRunning = isGreeting || this.#replica.status.peers.some(({ id, active }) => id === member && active);
    return isRunning && now < receivedAt + Math.min(KEEPING_UP_MS, (deadline - receivedAt) / 2);
  }

  #isDone({ type, member: id }: ConfigurationChange): boolean {
    const { machine } = this.#replica;
    if (type === "remove") return machine.isRemoved(id);
    return type === "promote" && machine.members().some((member) => member.id === id && !member.learner);
  }

  #canHandOver(): boolean {
    const { status, memberId } = this.#replica;
    const others = status.peers.filter((peer) => !peer.learner && peer.id !== memberId);
    return others.length > 0 && others.filter((peer) => peer.active).length >= quorumOf(others.length);
  }

  /** Transfers leadership first. The next leader removes this member and keeps serving clients meanwhile. */
  #handOver(request: Request): void {
    const { memberId } = this.#replica;
    this.#transfers.push({ from: memberId, request, givenUpAt: this.#environment.now() + TRANSFER_MS });
    const to = this.#furthest();
    if (to !== undefined) this.#replica.step({ type: "transferLeadership", to });
  }

  #furthest(): MemberId | undefined {
    const { status, memberId } = this.#replica;
    const voters = status.peers.filter((peer) => !peer.learner && peer.id !== memberId && peer.active);
    return voters.sort((a, b) => b.match - a.match)[0]?.id;
  }

  #transfer(request: Request, to: MemberId): void {
    const { status, memberId } = this.#replica;
    const target = to === NONE ? this.#furthest() : to;
    if (target === memberId) {
      request.done(succeeded(this.#respond()));
    } else if (target === undefined || !status.peers.some((peer) => peer.id === target && !peer.learner)) {
      request.done(failed("CONCORD_BAD_LEADER_TRANSFEREE"));
    } else {
      this.#transfers.push({ from: memberId, request, givenUpAt: Infinity });
      this.#replica.step({ type: "transferLeadership", to: target });
    }
  }

  #settleTransfers(): void {
    const { leader } = this.#replica.core;
    if (leader === NONE || this.#transfers.length === 0) return;
    const moved = this.#transfers.filter(({ from }) => from !== leader);
    this.#transfers = this.#transfers.filter(({ from }) => from === leader);
    for (const { request } of moved) {
      if (request.request.type === "transfer") request.done(succeeded(this.#respond()));
      else this.#retry(request, "CONCORD_NOT_LEADER");
    }
  }

  #onLeadershipChange(): void {
    this.#leaderSince = this.#environment.now();
    this.#settleTransfers();
    const waiting = this.#waiting;
    this.#waiting = [];
    for (const { request } of waiting) this.#submit(request);
  }

  #respond(): MembershipResponse {
    return { members: this.#replica.machine.members(), leader: this.#replica.core.leader };
  }
}

function asCode(code: string): ErrorCode {
  return code in ERROR_TABLE ? (code as ErrorCode) : "CONCORD_INTERNAL";
}
