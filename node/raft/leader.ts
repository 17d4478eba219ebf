import { invariant } from "../../common/assert.ts";
import { becomeFollower, setLeader } from "./follower.ts";
import { Progress } from "./progress.ts";
import { quorumOf } from "./quorum.ts";
import { type ReadRequest, ReadRounds } from "./read-index.ts";
import {
  abandonTransfer,
  hasActiveQuorum,
  hasCommittedInTerm,
  isActive,
  isGone,
  maybeCommit,
  maybeStartTransfer,
  REPORT_TIMEOUTS,
  sendAllAppends,
  switchToSnapshot,
} from "./replication.ts";
import { handleQueryResponse, QUERY_INDEX, sendQuery } from "./rollback.ts";
import type { ChunkOffer } from "./snapshot.ts";
import type { CoreState, Leadership } from "./state.ts";
import { type Configuration, DISMISSAL, type Index, type MemberId, type Message, NONE } from "./types.ts";

type Of<Type extends Message["type"]> = Extract<Message, { type: Type }>;

const NO_DATA = new Uint8Array(0);
/**
 * A leader hands over when its disk has kept a majority waiting for this many election timeouts. It sends heartbeats
 * without the disk, so no election would replace it.
 */
const STALL_TIMEOUTS = 2;

/** Becomes leader: probes peers from the end of the log and appends a no-op entry (paper, section 8). */
export function becomeLeader(state: CoreState): void {
  setLeader(state, state.id);
  state.role = "leader";
  state.votes.clear();
  state.receiving = undefined;
  state.electionElapsed = 0;
  state.campaignDelay = 0;
  state.heartbeatElapsed = 0;
  const leadership: Leadership = {
    peers: new Map(),
    reads: new ReadRounds(),
    since: state.now,
    uncommittedBytes: 0,
    stalledIndex: 0,
    stalledTicks: 0,
    transferee: NONE,
    transferDeadline: 0,
    transferSent: false,
    lastTransfer: 0,
    appendsDue: true,
  };
  state.leadership = leadership;
  addMissingPeers(state, leadership);
  state.log.push({ type: "normal", index: state.log.lastIndex + 1, term: state.term, data: NO_DATA });
  leadership.uncommittedBytes = state.log.bytesBetween(state.log.commit + 1, state.log.lastIndex);
}

/** Handles a member's current-term message as the leader. */
export function stepLeader(state: CoreState, from: MemberId, message: Message): void {
  const { leadership } = state;
  const progress = leadership?.peers.get(from);
  if (leadership === undefined || progress === undefined || progress.isRolledBack) return;
  progress.hear(state.now);
  switch (message.type) {
    case "appendResponse":
      progress.needSnapshot = message.needSnapshot;
      handleAppendResponse(state, leadership, from, progress, message);
      return;
    case "heartbeatResponse":
      progress.needSnapshot = message.needSnapshot;
      handleHeartbeatResponse(state, leadership, from, progress, message);
      return;
    case "snapshotResponse":
      handleSnapshotResponse(state, leadership, from, progress, message);
      return;
    case "readIndexRequest":
      requestRead(state, leadership, from, message.context);
      return;
    default:
      return;
  }
}

/** A peer whose long message is still arriving is alive, although its responses are behind that message. */
export function hearPeer(state: CoreState, leadership: Leadership, from: MemberId): void {
  const progress = leadership.peers.get(from);
  if (progress?.isRolledBack === false) progress.hear(state.now);
}

export function tickLeader(state: CoreState, leadership: Leadership, missed: number): void {
  const { electionTimeoutTicks, heartbeatTicks } = state.options;
  if (state.now - leadership.since >= electionTimeoutTicks && !hasActiveQuorum(state, leadership)) {
    // CheckQuorum: another member may be leader by now, so step down and let clients find it.
    becomeFollower(state, state.term, NONE);
    return;
  }
  for (const [id, progress] of leadership.peers) tickPeer(state, leadership, id, progress);
  for (const read of leadership.reads.takeExpired(state.now)) failRead(state, read);
  if (leadership.transferee !== NONE && state.now >= leadership.transferDeadline) leadership.transferee = NONE;
  handOverIfStalled(state, leadership);
  // The followers' clocks keep running while the leader is busy.
  state.heartbeatElapsed += 1 + missed;
  if (state.heartbeatElapsed >= heartbeatTicks) {
    state.heartbeatElapsed = 0;
    // All peers compete again, because another one may be faster by now.
    for (const progress of leadership.peers.values()) progress.isSpare = false;
    sendHeartbeats(state, leadership, "members");
  }
}

/** Runs once per `ready()`: sends the accumulated appends and starts one read round for all waiting reads. */
export function flushLeader(state: CoreState, leadership: Leadership): void {
  if (leadership.appendsDue) {
    leadership.appendsDue = false;
    sendAllAppends(state, leadership);
  }
  if (leadership.reads.canStart() && hasCommittedInTerm(state)) {
    leadership.reads.start(state.log.commit);
    leadership.reads.acknowledge(leadership.reads.round, state.id);
    if (!respondToConfirmedReads(state, leadership)) sendHeartbeats(state, leadership, "voters");
  }
}

/** Queues a read: our own (`from` is `NONE`) or that of a follower. */
export function requestRead(state: CoreState, leadership: Leadership, from: MemberId, context: number): void {
  // A voter sends its request in this term after its reads began, so it has already confirmed them. If the two are
  // a majority, no later leader can have been elected before those reads, which is all that a round would prove.
  const isConfirmed = state.isVoter(from) && quorumOf(state.configuration.voters.length) === 2;
  if (isConfirmed && hasCommittedInTerm(state)) {
    state.send(from, { type: "readIndexResponse", term: state.term, context, index: state.log.commit });
    return;
  }
  const read: ReadRequest = { from, context, deadline: state.now + state.options.electionTimeoutTicks };
  if (!leadership.reads.add(read)) failRead(state, read);
}

/** Starts a leadership transfer. Does nothing unless `to` is another voter with an intact state machine. */
export function transferLeadership(state: CoreState, leadership: Leadership, to: MemberId): void {
  const progress = leadership.peers.get(to);
  if (progress === undefined || !state.isVoter(to) || progress.needSnapshot || to === leadership.transferee) return;
  leadership.transferee = to;
  leadership.transferSent = false;
  leadership.transferDeadline = state.now + state.options.electionTimeoutTicks;
  leadership.appendsDue = true;
  progress.paused = false;
  maybeSendTimeoutNow(state, leadership, to, progress);
}

/** Probes `member` again after messages to it were lost. */
export function handleUnreachable(leadership: Leadership, member: MemberId): void {
  const progress = leadership.peers.get(member);
  if (progress?.state !== "replicate") return;
  progress.becomeProbe();
  leadership.appendsDue = true;
}

/** Sends a snapshot chunk supplied by the shell. */
export function handleChunkOffer(state: CoreState, leadership: Leadership, to: MemberId, offer: ChunkOffer): void {
  const sender = leadership.peers.get(to)?.sender;
  if (sender?.transfer !== offer.transfer) return;
  const message = sender.offer(offer, state.term);
  if (message === undefined) return;
  state.send(to, message);
  requestChunk(state, to, sender.transfer, sender.takeRequest());
}

/** Abandons a transfer whose snapshot the shell cannot read. */
export function handleSnapshotUnavailable(
  state: CoreState,
  leadership: Leadership,
  to: MemberId,
  transfer: number,
): void {
  const progress = leadership.peers.get(to);
  if (progress?.sender?.transfer === transfer) abandonTransfer(state, progress);
}

/** Handles a newly applied configuration. A leader that is no longer a voter sends its commit index and steps down. */
export function leadConfiguration(state: CoreState, leadership: Leadership, configuration: Configuration): void {
  if (!state.isVoter(state.id)) {
    sendAllAppends(state, leadership);
    becomeFollower(state, state.term, NONE);
    return;
  }
  for (const id of leadership.peers.keys()) {
    if (!configuration.voters.includes(id) && !configuration.learners.includes(id)) leadership.peers.delete(id);
  }
  addMissingPeers(state, leadership);
  if (leadership.transferee !== NONE && !state.isVoter(leadership.transferee)) leadership.transferee = NONE;
  // The new quorum may be smaller and already satisfied.
  maybeCommit(state, leadership);
  respondToConfirmedReads(state, leadership);
  leadership.appendsDue = true;
}

function addMissingPeers(state: CoreState, leadership: Leadership): void {
  const { inflightMessagesMax: messagesMax, inflightBytesMax: bytesMax } = state.options;
  for (const id of [...state.configuration.voters, ...state.configuration.learners]) {
    if (id === state.id || leadership.peers.has(id)) continue;
    leadership.peers.set(id, new Progress(state.log.lastIndex + 1, { messagesMax, bytesMax }));
  }
}

function handleAppendResponse(
  state: CoreState,
  leadership: Leadership,
  from: MemberId,
  progress: Progress,
  message: Of<"appendResponse">,
): void {
  const { log } = state;
  if (message.index > QUERY_INDEX) handleQueryResponse(state, from, progress, message);
  if (message.index > log.lastIndex) return;
  if (message.refused && message.index <= progress.match && progress.match > 0) {
    sendQuery(state, from, progress);
    return;
  }
  if (message.refused) {
    // Skip every index at which our term is higher than the follower's.
    const hint = log.lastIndexNotAbove(message.hintIndex, message.hintTerm);
    if (!progress.maybeDecrease(message.index, hint)) return;
    leadership.appendsDue = true;
    // The peer needs a snapshot anyway, and that also catches up its log.
    if (progress.needSnapshot) switchToSnapshot(state, leadership, from, progress);
    return;
  }
  const moved = progress.maybeUpdate(message.index);
  if (progress.state === "replicate") {
    progress.window.freeTo(message.index);
  } else if (progress.state === "probe") {
    if (moved || progress.match === message.index) progress.becomeReplicate();
  } else if (progress.match >= log.firstIndex - 1) {
    // The peer can be served from the log again, however it caught up (etcd-io/raft#10308).
    if (!progress.needSnapshot) progress.sender = undefined;
    progress.becomeReplicate();
  }
  leadership.appendsDue = true;
  if (moved) {
    maybeCommit(state, leadership);
    maybeSendTimeoutNow(state, leadership, from, progress);
  }
}

function handleHeartbeatResponse(
  state: CoreState,
  leadership: Leadership,
  from: MemberId,
  progress: Progress,
  message: Of<"heartbeatResponse">,
): void {
  progress.paused = false;
  // The peer is alive but lagging, so appends or their responses may have been lost.
  if (progress.state === "replicate" && progress.match < state.log.lastIndex) progress.pingDue = true;
  leadership.appendsDue = true;
  if (message.round === 0) return;
  const resend = progress.sender?.echoed(message.round) ?? [];
  if (resend === "stalled") abandonTransfer(state, progress);
  else for (const chunk of resend) state.send(from, chunk);
  leadership.reads.acknowledge(message.round, from);
  respondToConfirmedReads(state, leadership);
}

function handleSnapshotResponse(
  state: CoreState,
  leadership: Leadership,
  from: MemberId,
  progress: Progress,
  message: Of<"snapshotResponse">,
): void {
  const sender = progress.sender;
  if (sender?.transfer !== message.transfer) return;
  switch (message.status) {
    case "next":
      sender.storedTo(message.sequence);
      requestChunk(state, from, sender.transfer, sender.takeRequest());
      return;
    case "refused":
      abandonTransfer(state, progress);
      return;
    case "installed": {
      const index = sender.meta?.index;
      if (index === undefined || index > state.log.lastIndex) return;
      progress.sender = undefined;
      progress.needSnapshot = false;
      progress.followsSnapshot = true;
      progress.transferNotBefore = state.now + state.options.electionTimeoutTicks;
      progress.maybeUpdate(index);
      if (progress.state === "snapshot") progress.becomeReplicate();
      leadership.appendsDue = true;
      maybeCommit(state, leadership);
      maybeSendTimeoutNow(state, leadership, from, progress);
    }
  }
}

function requestChunk(state: CoreState, to: MemberId, transfer: number, sequence: number | undefined): void {
  if (sequence !== undefined) state.snapshotRequests.push({ to, transfer, sequence });
}

function maybeSendTimeoutNow(state: CoreState, leadership: Leadership, to: MemberId, progress: Progress): void {
  if (leadership.transferee !== to || leadership.transferSent) return;
  if (progress.match !== state.log.lastIndex || progress.sender !== undefined || progress.needSnapshot) return;
  leadership.transferSent = true;
  state.send(to, { type: "timeoutNow", term: state.term });
}

/** A read round is only for the voters, because it does not count a learner's response. */
function sendHeartbeats(state: CoreState, leadership: Leadership, to: "members" | "voters"): void {
  for (const [id, progress] of leadership.peers) {
    const isVoter = state.isVoter(id);
    if (to === "voters" && !isVoter) continue;
    if (progress.isRolledBack) {
      // Giving up an ID is irreversible, so dismiss the voter only if the others can commit its removal.
      const commit = hasActiveQuorum(state, leadership) ? DISMISSAL : 0;
      state.send(id, { type: "heartbeat", term: state.term, commit, round: 0 });
      continue;
    }
    // Cap the commit index at the peer's match index, since its log may diverge after that.
    const commit: Index = Math.min(state.log.commit, progress.match);
    const round = isVoter && leadership.reads.round > 0 ? leadership.reads.round : (progress.sender?.mark ?? 0);
    state.send(id, { type: "heartbeat", term: state.term, commit, round }, progress.isSpare);
    progress.sentCommit = Math.max(progress.sentCommit, commit);
  }
}

function respondToConfirmedReads(state: CoreState, leadership: Leadership): boolean {
  const confirmed = leadership.reads.takeConfirmed(state.configuration.voters);
  if (confirmed === undefined) return false;
  const { index, requests } = confirmed;
  invariant(index > 0, "A read was confirmed before anything was committed");
  for (const [id, progress] of leadership.peers) progress.isSpare = !leadership.reads.hasAcknowledged(id);
  for (const { from, context } of requests) {
    if (from === NONE) state.reads.push({ context, index });
    else state.send(from, { type: "readIndexResponse", term: state.term, context, index });
  }
  return true;
}

function failRead(state: CoreState, { from, context }: ReadRequest): void {
  if (from === NONE) state.failedReads.push({ context, reason: "timeout" });
  else state.send(from, { type: "readIndexResponse", term: state.term, context, index: 0 });
}

/**
 * Transfers leadership if the leader's disk hangs. Nothing commits until the leader has stored it, and its heartbeats
 * would prevent an election.
 */
function handOverIfStalled(state: CoreState, leadership: Leadership): void {
  const { durable } = state.log;
  const ahead = [...leadership.peers].filter(([id, { match }]) => match > durable && state.isVoter(id));
  const isStalled = durable === leadership.stalledIndex && ahead.length >= quorumOf(state.configuration.voters.length);
  leadership.stalledIndex = durable;
  leadership.stalledTicks = isStalled ? leadership.stalledTicks + 1 : 0;
  if (leadership.stalledTicks < STALL_TIMEOUTS * state.options.electionTimeoutTicks) return;
  const [best] = ahead
    .filter(([, progress]) => isActive(state, progress) && !progress.needSnapshot)
    .sort(([, a], [, b]) => b.match - a.match);
  if (best !== undefined && leadership.transferee === NONE) transferLeadership(state, leadership, best[0]);
}

function tickPeer(state: CoreState, leadership: Leadership, id: MemberId, progress: Progress): void {
  const { electionTimeoutTicks, promotionLagEntries } = state.options;
  const isNear = progress.state === "replicate" && progress.match + promotionLagEntries >= state.log.commit;
  const isReady = isNear && !progress.needSnapshot && isActive(state, progress);
  progress.caughtUpTicks = isReady ? progress.caughtUpTicks + 1 : 0;
  if (progress.needSnapshot) maybeStartTransfer(state, leadership, id, progress);
  progress.silentTicks += 1;
  progress.measureLag(state.log.commit, REPORT_TIMEOUTS * electionTimeoutTicks);
  progress.sender?.tick(electionTimeoutTicks, leadership.reads);
  if (progress.sender !== undefined && isGone(state, progress)) abandonTransfer(state, progress);
}
