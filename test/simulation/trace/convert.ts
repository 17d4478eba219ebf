import { isLearner } from "../../../node/raft/membership.ts";
import { type Configuration, type MemberId, NONE } from "../../../node/raft/types.ts";
import { type Delivery, isResponse, type Msg, pair } from "./messages.ts";
import type { Step, View } from "./recorder.ts";

/** One line of a trace, in the format of etcd's `state_trace.go`. */
export interface TraceEvent {
  readonly name: string;
  readonly nid: string;
  readonly state: { readonly term: number; readonly vote: string; readonly commit: number };
  readonly role: string;
  readonly log: number;
  readonly conf: readonly [readonly string[], readonly string[]];
  readonly msg?: Msg;
  /** The message has no effect on its receiver. */
  readonly lost?: true;
  readonly prop?: { readonly cc: { readonly changes: readonly { readonly nid: string; readonly action: string }[] } };
}

export interface Trace {
  readonly events: readonly TraceEvent[];
  /** The situations that the trace contains. */
  readonly features: ReadonlySet<string>;
}

type Shown = Pick<View, "term" | "vote" | "role" | "lastIndex" | "commit" | "configuration">;

const ACTIONS = { addLearner: "AddLearner", promote: "AddNewServer", remove: "RemoveServer" };
const NUMBERS = ["term", "lastIndex", "commit"] as const;
const NOBODY: Configuration = { voters: [], learners: [] };
const EMPTY: Shown = { term: 0, vote: NONE, role: "Follower", lastIndex: 0, commit: 0, configuration: NOBODY };

const nameOf = (verb: "Send" | "Receive", msg: Msg): string =>
  verb +
  (msg.type.startsWith("MsgVote") ? "RequestVote" : "AppendEntries") +
  (isResponse(msg) ? "Response" : "Request");
const storedOf = ({ term, vote, lastIndex, terms }: View): string => [term, vote, lastIndex, terms.at(-1)].join();
const textOf = ({ voters, learners }: Configuration): string => [voters.toSorted(), learners.toSorted()].join("/");
const isEqual = (one: Configuration, other: Configuration): boolean => one === other || textOf(one) === textOf(other);
const truncates = ({ before, after }: Step): boolean =>
  after.lastIndex < before.lastIndex ||
  before.terms.some((term, at) => term !== (after.terms[before.commit + at - after.commit] ?? term));

/**
 * Finds out from each restart which steps the crash has undone, and which step's commit index it has kept. A write
 * that was reported as durable is never among the undone ones, so TLC rejects a restart without it.
 */
function fatesOf(steps: readonly Step[]): { undone: Set<Step>; hidden: Set<Step>; kept: Set<Step> } {
  const fates = { undone: new Set<Step>(), hidden: new Set<Step>(), kept: new Set<Step>() };
  for (const own of Map.groupBy(steps, ({ member }) => member).values()) {
    let life: Step[] = [];
    for (const step of own) {
      if (step.cause.type === "start") {
        const durable = Math.max(0, ...life.map(({ cause }) => (cause.type === "persisted" ? cause.ready : 0)));
        const survives = ({ cause, after }: Step): boolean =>
          cause.type === "ready"
            ? cause.number <= durable || storedOf(after) === storedOf(step.after)
            : cause.type === "install";
        const undone = life.slice(life.findLastIndex(survives) + 1);
        for (const each of undone) fates.undone.add(each);
        // The specification remembers only the length of the durable log, so it cannot undo a truncation.
        if (undone.some(truncates))
          for (const each of undone.slice(undone.findIndex(truncates))) fates.hidden.add(each);
        const kept = life.find(({ cause, after }) => cause.type === "ready" && after.commit >= step.after.commit);
        if (kept !== undefined) fates.kept.add(kept);
        life = [];
      }
      life.push(step);
    }
  }
  return fates;
}

/** Translates the steps of all cores into the events of etcd's trace specification. The README has the rules. */
export function convert(steps: readonly Step[]): Trace {
  const { undone, hidden, kept } = fatesOf(steps);
  const visible = steps.filter((step) => !hidden.has(step));
  const { receipts, deliveries } = pair(visible);
  const events: TraceEvent[] = [];
  const features = new Set<string>(hidden.size > 0 ? ["a truncation that a crash undid (left out)"] : []);
  const ids: MemberId[] = [NONE];
  const nid = (id: MemberId): string => String(ids.includes(id) ? ids.indexOf(id) : ids.push(id) - 1);
  const members = new Map<MemberId, (step: Step) => void>();

  function eventOf(member: MemberId, name: string, shown: Shown, msg?: Msg): TraceEvent {
    const { term, vote, commit, role, lastIndex, configuration } = shown;
    const head = { name, nid: nid(member), state: { term, vote: nid(vote), commit }, role: `State${role}` };
    const message = msg && { msg: { ...msg, from: nid(msg.from), to: nid(msg.to) } };
    return { ...head, log: lastIndex, conf: [configuration.voters.map(nid), []], ...message };
  }

  function converterOf(member: MemberId, first: View): (step: Step) => void {
    let shown: Shown = first;
    let durable = first.configuration;
    /** The number of a write that has begun, and whose `Ready` is not yet in the trace. */
    let writing: number | undefined;
    let hasAppended = false;
    let outgoing: Delivery[] = [];
    let own: { msg: Msg; ready: number }[] = [];

    function finishWrite(): void {
      if (writing === undefined) return;
      [writing, durable] = [undefined, shown.configuration];
      events.push(eventOf(member, "Ready", shown));
    }

    function emit(name: string, change: Partial<Shown> = {}, msg?: Msg, more?: Partial<TraceEvent>): void {
      finishWrite();
      shown = { ...shown, ...change };
      events.push({ ...eventOf(member, name, shown, msg), ...more });
    }

    function sendToSelf(msg: Omit<Msg, "from" | "to" | "term">): void {
      const whole = { ...msg, from: member, to: member, term: shown.term };
      emit(nameOf("Send", whole), {}, whole);
      own.push({ msg: whole, ready: Infinity });
    }

    /** Emits the actions that lead to `view`. If they do not explain it, TLC rejects the last event. */
    function reach(view: View, { cause }: Step): void {
      const { term, vote, role, commit, configuration } = view;
      if ((role !== "Follower" || !view.isCatchingUp) && !isEqual(configuration, shown.configuration))
        emit("ApplyConfChange", { configuration });
      if (term > shown.term) {
        emit(role === "Candidate" ? "BecomeCandidate" : "LearnTerm", { term, vote, role });
        if (role === "Candidate") sendToSelf({ type: "MsgVoteResp", reject: false });
      }
      if (shown.role !== "Leader" && commit > shown.commit && cause.type === "message" && "known" in cause.message)
        emit("LearnCommit", { commit });
      if (role !== shown.role) emit(`Become${role}`, { role });
      while (role === "Leader" && shown.lastIndex < view.lastIndex) {
        hasAppended = true;
        const grown = { lastIndex: shown.lastIndex + 1 };
        const change = cause.type === "change" ? cause.change : undefined;
        if (change === undefined || (change.type === "addLearner" && isLearner(configuration, change.member))) {
          emit("Replicate", grown);
          continue;
        }
        const changes = [{ nid: nid(change.member), action: ACTIONS[change.type] }];
        emit("ChangeConf", grown, undefined, { prop: { cc: { changes } } });
        if (change.type === "remove") features.add(change.member === member ? "a leader's removal" : "a removal");
      }
      if (role === "Leader" && commit > shown.commit) emit("Commit", { commit });
      if (NUMBERS.some((name) => view[name] !== shown[name]) || vote !== shown.vote) emit("Unexplained", view);
    }

    function receive(msg: Msg, step: Step): void {
      const { term, vote, role, lastIndex, commit } = step.after;
      if (step.cause.type === "install" && msg.term < term)
        emit("InstallLate", { lastIndex, commit }, step.sent.map((sent) => deliveries.get(sent)?.msg).at(-1));
      else emit(nameOf("Receive", msg), {}, msg);
      if (term > shown.term || !isResponse(msg)) shown = { ...shown, term, vote, role };
      if (!isResponse(msg) && msg.type !== "MsgVote") shown = { ...shown, lastIndex, commit };
      if (truncates(step)) features.add("a truncated tail");
      if (step.cause.type === "install" && step.before.commit > 0) features.add("a snapshot for a lagging member");
    }

    function beginWrite(step: Step, number: number, writes: boolean): void {
      if (hasAppended && shown.role === "Leader")
        sendToSelf({ type: "MsgAppResp", index: shown.lastIndex, reject: false });
      hasAppended = false;
      for (const each of own) each.ready = Math.min(each.ready, number);
      const received = outgoing.filter(({ copies }) => copies.length > 0);
      const early = received.filter(({ sent }) => sent.isImmediate);
      outgoing = [];
      // A response that overtakes its write gets no `Ready`, so that TLC checks whether it had to wait.
      const overtakes = undone.has(step) || (writes && early.some(({ msg }) => isResponse(msg)));
      if (overtakes) for (const msg of early.flatMap(({ copies }) => copies)) emit("SendEarly", {}, msg);
      if (undone.has(step) && writes) features.add("a write that a crash undid");
      if (undone.has(step) || !(writes || received.length > 0 || kept.has(step))) return;
      writing ??= number;
      if (early.length > 0 && !overtakes) finishWrite();
    }

    return (step) => {
      const { cause, after } = step;
      if (cause.type === "start") {
        finishWrite();
        if (after !== first) features.add(shown.role === "Leader" ? "a leader's restart" : "a follower's restart");
        [outgoing, own] = [[], []];
        emit("InitState", { ...after, configuration: durable });
      } else if (cause.type === "persisted") {
        if ((writing ?? Infinity) <= cause.ready) finishWrite();
        for (const { msg, ready } of own)
          if (ready <= cause.ready && msg.term === shown.term) emit(nameOf("Receive", msg), {}, msg);
        own = own.filter(({ ready }) => ready > cause.ready);
      }
      const receipt = receipts.get(step);
      if (receipt !== undefined) receive(receipt, step);
      for (const delivery of step.sent.flatMap((sent) => deliveries.get(sent) ?? [])) {
        const { msg, sent, copies, isRepeated } = delivery;
        if (!isResponse(msg)) reach(sent.view, step);
        for (const copy of copies) emit(nameOf("Send", copy), {}, copy);
        if (copies.length === 0 && !isRepeated) emit(nameOf("Send", msg), {}, msg, { lost: true });
        outgoing.push(delivery);
        if (copies.length > 1 && msg.type === "MsgApp") features.add("a replayed append");
        if (copies.length === 0 && msg.type === "MsgApp") features.add("a lost append");
        if (msg.reject === true) features.add(msg.type === "MsgVoteResp" ? "a refused vote" : "a rejected append");
      }
      reach(after, step);
      if (cause.type === "ready") beginWrite(step, cause.number, cause.writes);
      if (cause.type === "install") writing = 0;
    };
  }

  for (const step of visible)
    members.set(step.member, members.get(step.member) ?? converterOf(step.member, step.after)).get(step.member)?.(step);
  const terms = events.filter(({ name }) => name === "BecomeCandidate").map(({ state }) => state.term);
  if (new Set(terms).size < terms.length) features.add("competing candidates");
  if (new Set(events.filter(({ name }) => name === "BecomeLeader").map((event) => event.nid)).size > 1)
    features.add("a change of leader");
  // The first event is the founder's start. The specification needs to know all other members from the beginning.
  events.splice(1, 0, ...ids.slice(2).map((id) => eventOf(id, "InitState", EMPTY)));
  return { events, features };
}
