import { ConcordError } from "../../../common/errors.ts";
import { type Card, REPLICAS_MAX, type Standing } from "../../codec/card.ts";
import { Machine } from "../../machine/machine.ts";
import { NONE } from "../../raft/types.ts";
import type { Meeting, Peer } from "../../transport/transport.ts";
import type { MemberHost } from "../member/member-host.ts";
import { idsOf } from "../member/notes.ts";
import { knowsRemoval } from "../member/startup-checks.ts";
import type { Replica } from "../replica/replica.ts";
import { Autopilot } from "./autopilot.ts";
import { ClusterTracker, Seniority } from "./clusters.ts";
import { Contacts } from "./contacts.ts";
import type { JoinContext } from "./context.ts";
import { type DepartOptions, Departure } from "./departure.ts";
import { Newcomer } from "./newcomer.ts";
import type { JoinOptions } from "./options.ts";
import {
  contactProblems,
  foundedBeside,
  memberProblems,
  obstacleTo,
  otherClusters,
  type Problem,
  secondClusters,
  twinProblem,
  VOTE_AWAITED,
} from "./problems.ts";
import { JoiningReport } from "./report.ts";
import { contenders, mustYield } from "./rules/rivals.ts";
import { meetingPeriods } from "./schedule.ts";
import { Search } from "./search.ts";
import { type Loaded, StartGate } from "./start-gate.ts";
import { VoteWait } from "./vote-wait.ts";
import { WriteHold } from "./write-hold.ts";

/** The time between two rounds of observing and deciding, and the time after something has changed. */
const ROUND_MS = 100;
const SOON_MS = 10;
/** A member looks for the others once it has had no leader for this long, which an election does not take. */
const LEADERLESS_MS = 1_000;
/** Members with a fixed list report a removal without its reason. It is final if no card explains it in this time. */
const UNEXPLAINED_MS = 30_000;
/** A replica stops if it finds its own ID elsewhere this soon after its start. Later, the other may be the copy. */
const STARTING_MS = 10_000;
/** The longest that a member of a superseded cluster takes to tell the others before it stops. */
const FAREWELL_MS = 1_000;

/** Takes a replica into its cluster, keeps it there, and takes it out again, by exchanging cards (adr/0058). */
export class Joining {
  readonly #member: MemberHost;
  readonly #options: JoinOptions;
  readonly #context: JoinContext;
  readonly #contacts: Contacts;
  readonly #clusters: ClusterTracker;
  readonly #seniority: Seniority;
  readonly #search: Search;
  readonly #newcomer: Newcomer;
  readonly #voteWait: VoteWait;
  readonly #writeHold: WriteHold;
  readonly #departure: Departure;
  readonly #autopilot: Autopilot;
  readonly #report: JoiningReport;
  readonly #run: string;
  #sequence = 0;
  #gate: StartGate | undefined;
  #superseded: { readonly by: string; readonly at: number } | undefined;
  /** Monotonic times, in ms. */
  #startedAt = Infinity;
  #ledAt = -Infinity;
  #removalReportedAt = Infinity;
  #roundAt = Infinity;
  #cancelRound: () => void = () => undefined;
  #stopped = false;

  constructor(member: MemberHost, options: JoinOptions) {
    const { environment, logger } = member.options;
    this.#member = member;
    this.#options = options;
    this.#run = environment.randomId();
    const events = { ownCard: () => this.#card(), onMeeting: this.#onMeeting.bind(this) };
    const contacts = new Contacts({ meet: (...call) => member.transport.meet(...call) }, environment, events);
    this.#contacts = contacts;
    this.#clusters = new ClusterTracker(environment);
    this.#seniority = new Seniority(environment);
    this.#context = {
      member,
      options,
      contacts,
      found: () => this.#search.found,
      clusters: () => this.#clusters.of(contacts.heard),
      hasUntried: (own) => [...this.#periods(own).keys()].some((url) => contacts.meetingAt(url) === undefined),
      hurry: (urls) => this.#hurry(urls),
      now: () => environment.now(),
    };
    this.#search = new Search(this.#context);
    this.#newcomer = new Newcomer(this.#context, this.#seniority);
    this.#voteWait = new VoteWait(this.#context);
    this.#writeHold = new WriteHold(this.#context);
    this.#departure = new Departure(this.#context);
    this.#autopilot = new Autopilot(this.#context);
    this.#report = new JoiningReport(logger);
  }

  get size(): number {
    return this.#options.size;
  }

  /** The cluster that may adopt this replica, or empty. */
  get wants(): string {
    return this.#newcomer.promise.wants;
  }

  /** False until this replica is a voter, or a spare of a cluster that does not need its vote. */
  get isSettled(): boolean {
    return this.#voteWait.advance();
  }

  /** Starts the rounds. Until then, a member that is loading its data only responds. */
  start(loaded?: Loaded): void {
    this.#gate = loaded && new StartGate(this.#context, loaded);
    this.#startedAt = this.#context.now();
    if (this.#stopped) this.#gate?.open();
    else this.#round();
  }

  stop(): void {
    this.#stopped = true;
    this.#cancelRound();
    this.#options.discovery.close();
    this.#departure.stop();
    this.#gate?.open();
  }

  /** Sentences on why this replica is not in a working cluster, and on other clusters that it has met. */
  problems(): string[] {
    return this.#problems(this.#card()).map(({ text }) => text);
  }

  /** The IDs of the other clusters that this member has met lately. */
  otherClusters(): string[] {
    return this.#member.replica === undefined ? [] : otherClusters(this.#member.clusterId, this.#contacts.heard);
  }

  /** Announces that this replica is about to close, so that it gets no vote and does not stay the leader. */
  drain(): void {
    this.#departure.drain();
  }

  /** Calls `done` once this replica has been removed, or waiting for that is futile or has timed out. */
  depart(options: DepartOptions, done: (isRemoved: boolean) => void): void {
    if (this.#stopped) done(false);
    else this.#departure.begin(options, done);
  }

  /** Called when a member reports that this one was removed. The next meeting tells whether it may return. */
  removalReported(): void {
    const now = this.#context.now();
    if (this.#removalReportedAt === Infinity) this.#hurry();
    this.#removalReportedAt = Math.min(this.#removalReportedAt, now);
    if (now >= this.#removalReportedAt + UNEXPLAINED_MS) this.#member.expel();
  }

  /** Prefers the name and address on a member's card, since a move cannot be committed without a leader. */
  locate(peers: readonly Peer[]): Peer[] {
    const ownIds = idsOf(this.#member.options.notes, this.#member.memberId);
    return peers.flatMap((peer) => {
      const card = this.#contacts.cardOf(peer.id);
      if (card === undefined) return ownIds.includes(peer.id) ? [] : peer;
      return { ...peer, name: card.name, urls: [...new Set([...card.urls, ...peer.urls])] };
    });
  }

  /** Takes the card of a replica that has called, and returns this one's. */
  respond(card: Card): Card {
    if (this.#stopped || this.#startedAt === Infinity || card.run === this.#run) return this.#card();
    const { replica } = this.#member;
    this.#take(card);
    if (!this.#contacts.isReached(card)) this.#hurry(card.urls);
    this.#writeHold.called(card);
    const own = this.#card();
    if (card.clusterId !== "" && card.clusterId !== own.clusterId) return own;
    return {
      ...own,
      standing: this.#standingOf(card, own),
      obstacle: obstacleTo(card, own, replica, this.#contacts),
      isSpare:
        card.isOpening === true && replica?.inOffice ? this.#autopilot.isSpare(replica, own, card.id) : undefined,
    };
  }

  #standingOf({ id, clusterId, seen, intent }: Card, own: Card): Standing | undefined {
    const { replica } = this.#member;
    if (replica === undefined) return undefined;
    const { machine } = replica;
    if (clusterId === "" && seen !== "" && machine.isRemoved(seen)) return "restored";
    if (knowsRemoval(replica, id)) return machine.departures.some((each) => each.id === id) ? "released" : "expelled";
    const isDeparting = intent === "closing" || intent === "leaving";
    return isDeparting && this.#mayGo(id, own) ? "irreplaceable" : undefined;
  }

  /** Whether this replica leads, and has nothing more to do for a departing one. */
  #mayGo(id: string, own: Card): boolean {
    const { replica } = this.#member;
    if (replica?.inOffice !== true) return false;
    const member = replica.machine.members().find((each) => each.id === id);
    if (member === undefined) return !replica.status.configurationPending;
    return !member.learner && this.#autopilot.isAtRest(replica, own);
  }

  #onMeeting(meeting: Meeting, sent: Card, sentAt: number): void {
    if (this.#stopped) return;
    this.#schedule(SOON_MS);
    if (meeting.type !== "met" || meeting.card.run === this.#run) return;
    const { card } = meeting;
    const now = this.#context.now();
    // If two replicas share an ID, one that is still at its start gate or has yet to join stops by itself.
    const isEven =
      card.stage === undefined && sent.stage === undefined && (card.clusterId !== "" || sent.clusterId === "");
    if (card.id === sent.id && isEven && now < this.#startedAt + STARTING_MS) {
      this.#member.fail(new ConcordError("CONCORD_DATA_DIR_LOCKED", twinProblem(card).text));
      return;
    }
    // Only a response bounds the age, because a caller's card may have been under way for any time.
    if (card.ageMs !== undefined && card.clusterId === (this.#member.clusterId || this.wants))
      this.#seniority.founded(card.clusterId, card.ageMs + now - sentAt);
    this.#take(card);
    // A standing applies to the ID and the intent on the card that was sent.
    if (sent.id !== this.#member.memberId) return;
    if (sent.isOpening === true) this.#voteWait.responded(card);
    this.#departure.responded(card, sent);
    // A member with another log may report a removal that never happened in this one (adr/0073).
    const core = this.#member.replica?.core;
    if (core?.isBacked === true && core.leader !== card.id) return;
    if (card.standing === "expelled") this.#member.expel();
    else if (card.standing === "released") this.#released();
  }

  #released(): void {
    this.#removalReportedAt = Infinity;
    if (this.#departure.hasBegun) return;
    this.#member.takeNewId();
    this.#ledAt = -Infinity;
    this.#writeHold.advance();
    this.#hurry();
  }

  #take(card: Card): void {
    const { memberId, clusterId, replica } = this.#member;
    this.#schedule(SOON_MS);
    const mayBeCopy = card.stage !== undefined || card.id === memberId;
    const before = this.#contacts.cardOf(card.id);
    this.#contacts.record(card, mayBeCopy);
    this.#clusters.record(card);
    if (clusterId === "") {
      this.#newcomer.heard(card);
      this.#decideArrival();
      return;
    }
    if (!mayBeCopy && (before?.run !== card.run || before.urls.join() !== card.urls.join())) replica?.setPeers();
    if (card.clusterId !== clusterId) {
      if (replica !== undefined && mustYield(this.#card(), card)) this.#supersede(card.clusterId);
    } else if (card.supersededBy !== undefined) this.#supersede(card.supersededBy);
    else if (card.servingMs !== undefined) this.#seniority.served(card.servingMs);
  }

  /** Records that this cluster must stop. The member first tells the others, which may not reach the older one. */
  #supersede(by: string): void {
    if (this.#superseded !== undefined || !this.#member.note("superseded", by)) return;
    this.#superseded = { by, at: this.#context.now() };
    this.#hurry();
  }

  #round(): void {
    this.#roundAt = Infinity;
    const now = this.#context.now();
    const superseded = this.#superseded;
    if (superseded !== undefined && (this.#contacts.isIdle || now >= superseded.at + FAREWELL_MS))
      this.#member.fail(foundedBeside(this.#member.clusterId, superseded.by));
    else if (superseded === undefined) this.#passGate();
    this.#observe(now);
    if (this.#stopped) return;
    this.#search.advance(this.#isLed, this.#gate?.urls ?? []);
    const { replica, clusterId } = this.#member;
    if (clusterId === "") this.#decideArrival();
    const own = this.#card();
    const isBusy = replica !== undefined && this.#autopilot.advance(replica, own);
    const members = replica?.machine.members() ?? [];
    this.#contacts.call(this.#periods(own), (id) => members.some((each) => each.id === id));
    this.#report.problems(this.#problems(own), now);
    if (this.#departure.isAwaited) this.#departure.advance(this.#isLed, this.#mayGo(own.id, own));
    this.#schedule(isBusy || this.#departure.isAwaited ? 2 * SOON_MS : ROUND_MS);
  }

  #passGate(): void {
    const gate = this.#gate;
    if (gate?.mayStart(this.#card()) !== true) return;
    this.#gate = undefined;
    gate.start();
    this.#contacts.hurry();
  }

  #observe(now: number): void {
    const { replica, state, clusterId } = this.#member;
    if (replica === undefined || this.#stopped) return;
    if (this.#isListed && replica.core.leader !== NONE) {
      this.#ledAt = now;
      if (state === "running") this.#seniority.led();
      this.#report.members(replica.machine);
    }
    this.#voteWait.advance();
    this.#writeHold.advance();
    // Record the cluster ID in a note, which survives even if the log is too damaged to provide it.
    if (state === "running") this.#member.see(clusterId);
  }

  #decideArrival(): void {
    if (!this.#stopped) this.#newcomer.decide(this.#card());
  }

  #periods(own: Card): Map<string, number> {
    const found = [...(this.#search.found?.urls ?? []), ...(this.#gate?.urls ?? [])];
    return meetingPeriods({ own, replica: this.#member.replica, found, isLed: this.#isLed }, this.#contacts);
  }

  #schedule(delayMs: number): void {
    const at = this.#context.now() + delayMs;
    if (this.#stopped || this.#startedAt === Infinity || at >= this.#roundAt) return;
    this.#roundAt = at;
    this.#cancelRound();
    this.#cancelRound = this.#member.options.environment.timer(delayMs, () => this.#round());
  }

  #problems(own: Card): Problem[] {
    const contacts = this.#contacts;
    const { heard } = contacts;
    const { replica } = this.#member;
    const met = contacts.meetings.flatMap(([, meeting]) => (meeting?.type === "met" ? meeting.card : []));
    const twins = met.filter(({ id, run, stage }) => id === own.id && run !== own.run && stage === undefined);
    const rivals = replica === undefined ? [] : [...twins.map(twinProblem), ...secondClusters(own, heard)];
    if (own.intent !== "staying") return rivals;
    if (this.#isLed && !own.isFounding) return this.#voteWait.isWaiting ? [...rivals, VOTE_AWAITED] : rivals;
    const decisions =
      this.#gate?.problems ??
      (own.clusterId === ""
        ? [this.#newcomer.problem(own)]
        : memberProblems(own, replica, heard, this.#search.isMoving));
    return [...rivals, ...this.#search.problems, ...contactProblems(own, contacts), ...decisions];
  }

  get #isListed(): boolean {
    return this.#member.replica?.machine.members().some(({ id }) => id === this.#member.memberId) === true;
  }

  get #isLed(): boolean {
    return this.#context.now() < this.#ledAt + LEADERLESS_MS;
  }

  #hurry(urls?: readonly string[]): void {
    this.#contacts.hurry(urls);
    this.#schedule(0);
  }

  #card(): Card {
    const { replica, memberId: id, clusterId, seen, state, transport, options } = this.#member;
    const { size, previousSize, mayFound, placement, discovery } = this.#options;
    const { heard } = this.#contacts;
    const members = replica?.machine.members() ?? [];
    const urlsOf = ({ id: peer, peerUrls }: (typeof members)[number]): readonly string[] =>
      peer === id ? discovery.ownUrls : (this.#contacts.cardOf(peer)?.urls ?? peerUrls);
    const others = new Set([
      ...members.filter((member) => transport.connected(member.id)).flatMap(urlsOf),
      ...heard.flatMap(({ urls }) => urls),
    ]);
    const card: Card = {
      id,
      name: options.name,
      urls: discovery.ownUrls,
      run: this.#run,
      sequence: (this.#sequence += 1),
      sizes: previousSize === undefined ? [size] : [size, previousSize],
      versionMax: Machine.versionMax,
      clusterId,
      // A member without its state knows only from its note whether the founding was complete.
      isFounding: state === "founding" || (state !== "running" && clusterId !== "" && seen !== clusterId),
      seen,
      mayFound,
      ...(clusterId === "" ? this.#newcomer.promise : { founder: NONE, wants: "" }),
      ...this.#departure.description,
      leaderUrls: members.filter((member) => member.id === replica?.core.leader).flatMap(urlsOf),
      others: [...others].slice(0, REPLICAS_MAX),
      placement,
      supersededBy: this.#superseded?.by,
      ...(this.#startedAt === Infinity ? { stage: "loading" } : this.#gate?.description),
    };
    return replica === undefined ? card : this.#memberCard(card, replica, heard);
  }

  #memberCard(card: Card, { machine, core, proposals }: Replica, heard: readonly Card[]): Card {
    const { clusterId } = card;
    const durations = this.#seniority.durations(clusterId);
    const own: Card = {
      ...card,
      ...durations,
      revision: machine.revision,
      index: core.commit,
      isSeeded: machine.founding.size === 1 && durations.ageMs === undefined,
      isOpening: this.#voteWait.isWaiting,
      relieves: this.#autopilot.relieved,
      isQuiet: proposals.isHeld && proposals.unresolved === proposals.waiting,
    };
    const others = this.#clusters.of(heard).filter(({ id }) => id !== clusterId);
    const clusters = contenders([...others, { id: clusterId, cards: [own], leaderlessMs: 0 }]);
    return { ...own, rival: clusters.find(({ id }) => id !== clusterId)?.id };
  }
}
