import { ConcordError } from "../../../common/errors.ts";
import { type Card, type Intent, REPLICAS_MAX, type Standing } from "../../codec/card.ts";
import { Machine } from "../../machine/machine.ts";
import { quorumOf } from "../../raft/quorum.ts";
import { NONE } from "../../raft/types.ts";
import type { Found } from "../../transport/discovery.ts";
import type { Meeting, Peer } from "../../transport/transport.ts";
import type { Member } from "../member/member.ts";
import { idsOf } from "../member/notes.ts";
import { Autopilot } from "./autopilot.ts";
import { Contacts } from "./contacts.ts";
import type { JoinOptions } from "./options.ts";
import {
  contactProblems,
  foundingProblem,
  joiningProblem,
  lookupProblem,
  LOST_MAJORITY,
  obstacleTo,
  type Problem,
  secondClusters,
  twinProblem,
  waitingProblem,
} from "./problems.ts";
import { JoiningReport } from "./report.ts";
import { type Arrival, decideArrival } from "./rules/arrival.ts";
import { meetingPeriods } from "./schedule.ts";

/** The time between two rounds of observing and deciding, and the time after something has changed. */
const ROUND_MS = 100;
const SOON_MS = 10;
/** The time between searches, without and with a leader. */
const SEARCH_MS = 500;
const LED_SEARCH_MS = 5_000;
/** A member looks for the others once it has had no leader for this long, which an election does not take. */
const LEADERLESS_MS = 1_000;
/** The longest that a new learner waits for its promotion before it counts as ready. */
const PROMOTION_MS = 3_000;
/** Members with a fixed list report a removal without its reason. It is final if no card explains it in this time. */
const UNEXPLAINED_MS = 30_000;
/** A replica stops if it finds its own ID elsewhere this soon after its start. Later, the other may be the copy. */
const STARTING_MS = 10_000;

export interface DepartOptions {
  /** Whether to be removed even if no spare takes the vote. */
  readonly forGood: boolean;
  readonly timeoutMs: number;
}

/** Takes a replica into its cluster, keeps it there, and takes it out again, by exchanging cards (adr/0058). */
export class Joining {
  readonly #member: Member;
  readonly #options: JoinOptions;
  readonly #contacts: Contacts;
  readonly #autopilot: Autopilot;
  readonly #report: JoiningReport;
  readonly #run: string;
  #sequence = 0;
  #promise = { founder: NONE, wants: "" };
  #arrival: Arrival = { type: "wait", obstacle: "searching" };
  #intent: Intent = "staying";
  #found: Found | undefined;
  /** Monotonic times, in ms. */
  #startedAt = 0;
  #searchedAt = -Infinity;
  #ledAt = -Infinity;
  #listedAt = Infinity;
  #removalReportedAt = Infinity;
  #roundAt = Infinity;
  #cancelRound: () => void = () => undefined;
  #departures: { readonly deadline: number; readonly done: (isRemoved: boolean) => void }[] = [];
  /** Whether the cluster has confirmed that this closing replica need not wait. */
  #mayClose = false;
  #isReleased = false;
  #stopped = false;

  constructor(member: Member, options: JoinOptions) {
    const { environment, logger } = member.options;
    this.#member = member;
    this.#options = options;
    this.#run = environment.randomId();
    const events = { ownCard: () => this.#card(), onMeeting: this.#onMeeting.bind(this) };
    this.#contacts = new Contacts({ meet: (...call) => member.transport.meet(...call) }, environment, events);
    this.#autopilot = new Autopilot(this.#contacts, options);
    this.#report = new JoiningReport(logger);
  }

  get size(): number {
    return this.#options.size;
  }

  /** The cluster that may adopt this replica, or empty. */
  get wants(): string {
    return this.#promise.wants;
  }

  /** False while this replica is a new learner that is about to fill a vacancy, so that a deploy waits for that. */
  get isSettled(): boolean {
    const { replica, memberId, transport } = this.#member;
    const voters = replica?.core.configuration.voters ?? [];
    if (voters.includes(memberId) || this.#now() >= this.#listedAt + PROMOTION_MS) return true;
    return voters.filter((id) => transport.connected(id)).length >= this.size;
  }

  start(): void {
    this.#startedAt = this.#now();
    this.#round();
  }

  stop(): void {
    this.#stopped = true;
    this.#cancelRound();
    this.#options.discovery.close();
    for (const { done } of this.#departures.splice(0)) done(false);
  }

  /** Sentences on why this replica is not in a working cluster, and on other clusters that it has met. */
  problems(): string[] {
    return this.#problems(this.#card()).map(({ text }) => text);
  }

  /** The IDs of the other clusters that this member has met lately. */
  otherClusters(): string[] {
    const { clusterId } = this.#member;
    const ids = new Set(clusterId === "" ? [] : this.#contacts.heard.map((card) => card.clusterId));
    return [...ids].filter((id) => id !== "" && id !== clusterId);
  }

  /** Announces that this replica is about to close, so that it gets no vote and does not stay the leader. */
  drain(): void {
    if (this.#intent === "staying") this.#intend("draining");
  }

  /** Calls `done` once this replica has been removed, or waiting for that is futile or has timed out. */
  depart({ forGood, timeoutMs }: DepartOptions, done: (isRemoved: boolean) => void): void {
    if (this.#stopped) {
      done(false);
      return;
    }
    this.#departures.push({ deadline: this.#now() + timeoutMs, done });
    this.#intend(forGood || this.#intent === "leaving" ? "leaving" : "closing");
  }

  /** Called when a member reports that this one was removed. The next meeting tells whether it may return. */
  removalReported(): void {
    if (this.#removalReportedAt === Infinity) this.#hurry();
    this.#removalReportedAt = Math.min(this.#removalReportedAt, this.#now());
    if (this.#now() >= this.#removalReportedAt + UNEXPLAINED_MS) this.#member.expel();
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
    if (this.#stopped || card.run === this.#run) return this.#card();
    this.#take(card);
    if (!this.#contacts.isReached(card)) this.#hurry(card.urls);
    const own = this.#card();
    const isCandidate = card.clusterId === "" || card.clusterId === own.clusterId;
    const obstacle = isCandidate ? obstacleTo(card, own, this.#member.replica, this.#contacts) : undefined;
    return { ...own, standing: this.#standingOf(card, own), obstacle };
  }

  #standingOf({ id, clusterId, seen, intent }: Card, own: Card): Standing | undefined {
    const { replica } = this.#member;
    if (replica === undefined) return undefined;
    const { machine } = replica;
    if (clusterId === "" && seen !== "" && machine.isRemoved(seen)) return "restored";
    if (clusterId !== "" && clusterId !== own.clusterId) return undefined;
    if (machine.isRemoved(id)) return machine.departures.some((each) => each.id === id) ? "released" : "expelled";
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

  #onMeeting(meeting: Meeting, sent: Card): void {
    if (this.#stopped) return;
    this.#schedule(SOON_MS);
    if (meeting.type !== "met" || meeting.card.run === this.#run) return;
    const { card } = meeting;
    if (card.id === sent.id && this.#now() < this.#startedAt + STARTING_MS) {
      this.#member.fail(new ConcordError("CONCORD_DATA_DIR_LOCKED", twinProblem(card).text));
      return;
    }
    if (card.standing === "restored" && this.#member.clusterId === "") this.#member.see(card.clusterId);
    this.#take(card);
    // A standing applies to the ID and the intent on the card that was sent.
    if (sent.id !== this.#member.memberId) return;
    if (card.standing === "expelled") this.#member.expel();
    else if (card.standing === "irreplaceable") this.#mayClose ||= sent.intent === this.#intent;
    else if (card.standing === "released") this.#released();
  }

  #released(): void {
    this.#removalReportedAt = Infinity;
    if (this.#intent !== "staying") {
      this.#isReleased = true;
      return;
    }
    this.#member.takeNewId();
    this.#ledAt = -Infinity;
    this.#listedAt = Infinity;
    this.#hurry();
  }

  #take(card: Card): void {
    if (card.id === this.#member.memberId) return;
    const before = this.#contacts.cardOf(card.id);
    this.#contacts.record(card);
    if (this.#member.clusterId === "") {
      if (this.#member.seen === "" && card.clusterId !== "" && !card.isFounding) this.#member.see(card.clusterId);
      this.#arrive();
    } else if (before?.run !== card.run || before.urls.length !== card.urls.length) this.#member.replica?.setPeers();
    this.#schedule(SOON_MS);
  }

  #round(): void {
    this.#roundAt = Infinity;
    const { replica } = this.#member;
    const now = this.#now();
    const members = replica?.machine.members() ?? [];
    if (replica !== undefined && this.#isListed && replica.core.leader !== NONE) {
      this.#ledAt = now;
      this.#listedAt = Math.min(this.#listedAt, now);
      this.#report.members(replica.machine);
    }
    // The note outlasts a log that is too damaged to name its cluster.
    if (this.#member.state === "running") this.#member.see(this.#member.clusterId);
    if (this.#stopped) return;
    this.#search(now);
    if (replica === undefined) this.#arrive();
    const own = this.#card();
    const isBusy = replica !== undefined && this.#autopilot.advance(replica, own);
    const situation = { own, replica, found: this.#found?.urls ?? [], isLed: this.#isLed };
    this.#contacts.call(meetingPeriods(situation, this.#contacts), (id) => members.some((each) => each.id === id));
    this.#report.problems(this.#problems(own), now);
    this.#finishDepartures(own, now);
    this.#schedule(isBusy || this.#departures.length > 0 ? 2 * SOON_MS : ROUND_MS);
  }

  #schedule(delayMs: number): void {
    const at = this.#now() + delayMs;
    if (this.#stopped || at >= this.#roundAt) return;
    this.#roundAt = at;
    this.#cancelRound();
    this.#cancelRound = this.#member.options.environment.timer(delayMs, () => this.#round());
  }

  #search(now: number): void {
    const { discovery } = this.#options;
    if (now < this.#searchedAt + (this.#isLed && discovery.ownUrls.length > 0 ? LED_SEARCH_MS : SEARCH_MS)) return;
    this.#searchedAt = Infinity;
    const members = this.#member.replica?.machine.members() ?? [];
    const known = [...this.#contacts.heard.flatMap(({ urls }) => urls), ...members.flatMap(({ peerUrls }) => peerUrls)];
    const hadUrls = discovery.ownUrls.length > 0;
    discovery.find(known, (found) => {
      this.#searchedAt = this.#now();
      this.#found = found;
      if (!hadUrls && discovery.ownUrls.length > 0) this.#hurry();
      this.#schedule(0);
    });
  }

  /** Decides as a replica without a cluster. This runs before each response, so that a card never lags behind. */
  #arrive(): void {
    if (this.#stopped || this.#member.cannotBootstrap !== undefined) return;
    const own = this.#card();
    const contacts = this.#contacts;
    const { heard, meetings } = contacts;
    const count = (type: Meeting["type"]): number => meetings.filter(([, meeting]) => meeting?.type === type).length;
    const situation = { own, replica: undefined, found: this.#found?.urls ?? [], isLed: false };
    const isUntried = [...meetingPeriods(situation, contacts).keys()].some((url) => !contacts.meetingAt(url));
    const arrival = decideArrival({
      own,
      heard,
      reached: heard.filter((card) => contacts.isReached(card)),
      isSearching: isUntried || own.urls.length === 0 || this.#found?.problems.length !== 0,
      declined: count("declined"),
      untrusted: count("untrusted"),
    });
    this.#arrival = arrival;
    if (arrival.type === "found") this.#foundCluster(heard);
    else if (arrival.type === "wait") this.#promiseTo(NONE, "");
    else if (arrival.type === "join") this.#promiseTo(NONE, arrival.clusterId);
    else if (arrival.type === "promise") this.#promiseTo(arrival.founder.id, arrival.founder.wants);
    else if (own.founder !== own.id) this.#promiseTo(own.id, this.#member.options.environment.randomId());
  }

  #promiseTo(founder: string, wants: string): void {
    const before = this.#promise;
    if (before.founder === founder && before.wants === wants) return;
    this.#promise = { founder, wants };
    // A proposal and its withdrawal concern everyone, and the rest only the founder or the leader.
    const { memberId } = this.#member;
    const { heard } = this.#contacts;
    if (founder === memberId || before.founder === memberId) this.#hurry();
    else this.#hurry(heard.flatMap((card) => (card.id === founder ? card.urls : card.leaderUrls)));
  }

  #foundCluster(heard: readonly Card[]): void {
    const { clusterUid, logger, onFatal } = this.#member.options;
    const { wants: clusterId } = this.#promise;
    const version = Math.min(Machine.versionMax, ...heard.map(({ versionMax }) => versionMax));
    logger.warn("No existing cluster was found, so this replica founds a new, empty one", {
      event: "join.founding",
      clusterId,
      replicas: heard.filter(({ wants }) => wants === clusterId).map(({ name }) => name),
    });
    this.#member.bootstrap({ clusterId, clusterUid, version, size: this.size, awaited: [] }, (error) => {
      if (this.#stopped) return;
      if (error === undefined) this.#hurry();
      else onFatal(error);
    });
  }

  #intend(intent: Intent): void {
    if (intent !== this.#intent) {
      this.#intent = intent;
      this.#mayClose = false;
      this.#hurry();
    }
    this.#schedule(0);
  }

  #finishDepartures(own: Card, now: number): void {
    if (this.#departures.length === 0) return;
    const { replica, transport } = this.#member;
    const voters = replica?.core.configuration.voters ?? [];
    const present = voters.filter((id) => id === own.id || transport.connected(id));
    const isCutOff = replica === undefined || replica.quorum.isCutOff || present.length < quorumOf(voters.length);
    // A removed member loses its connections at once, possibly before it has applied its removal. It must still hear
    // that the others know of it.
    const mayBeRemoved = this.#intent === "leaving" || replica?.machine.isRemoved(own.id) === true;
    const isFutile = isCutOff && !(mayBeRemoved && this.#isLed);
    const isOver = this.#isReleased || this.#mayClose || isFutile || this.#mayGo(own.id, own);
    const finished = this.#departures.filter(({ deadline }) => isOver || deadline <= now);
    this.#departures = this.#departures.filter((each) => !finished.includes(each));
    for (const { done } of finished) done(this.#isReleased || replica?.machine.isRemoved(own.id) === true);
  }

  #problems(own: Card): Problem[] {
    const contacts = this.#contacts;
    const { heard } = contacts;
    const met = contacts.meetings.flatMap(([, meeting]) => (meeting?.type === "met" ? meeting.card : []));
    const twins = met.filter(({ id, run }) => id === own.id && run !== own.run).map(twinProblem);
    const rivals = [...twins, ...(own.clusterId === "" ? [] : secondClusters(own, heard))];
    if (own.intent !== "staying" || (this.#isLed && !own.isFounding)) return rivals;
    const failures = this.#found?.problems.map((text): Problem => ({ text, kind: "mistake" }));
    const searches = failures ?? [lookupProblem(this.#options.sources)];
    return [...rivals, ...searches, ...contactProblems(own, contacts), ...this.#decisionProblems(own, heard)];
  }

  #decisionProblems(own: Card, heard: readonly Card[]): Problem[] {
    const arrival = this.#arrival;
    const { replica } = this.#member;
    if (replica !== undefined && this.#isListed) {
      if (replica.quorum.isCutOff) return [LOST_MAJORITY];
      const [size, members] = [replica.machine.founding.size, replica.machine.members().length];
      return own.isFounding && members < size ? [foundingProblem(size, members)] : [];
    }
    if (own.clusterId !== "") return [joiningProblem(own.clusterId, heard)];
    if (arrival.type === "join") return [joiningProblem(arrival.clusterId, heard)];
    const reached = heard.filter((card) => this.#contacts.isReached(card)).length;
    return [waitingProblem(arrival.type === "wait" ? arrival.obstacle : "noProposal", own, heard, reached)];
  }

  get #isListed(): boolean {
    return this.#member.replica?.machine.members().some(({ id }) => id === this.#member.memberId) === true;
  }

  get #isLed(): boolean {
    return this.#now() < this.#ledAt + LEADERLESS_MS;
  }

  #hurry(urls?: readonly string[]): void {
    this.#contacts.hurry(urls);
    this.#schedule(0);
  }

  #card(): Card {
    const { replica, memberId: id, clusterId, state, transport, options } = this.#member;
    const { size, previousSize, mayFound, discovery } = this.#options;
    const members = replica?.machine.members() ?? [];
    const urlsOf = ({ id: peer, peerUrls }: (typeof members)[number]): readonly string[] =>
      peer === id ? discovery.ownUrls : (this.#contacts.cardOf(peer)?.urls ?? peerUrls);
    const others = new Set([
      ...members.filter((member) => transport.connected(member.id)).flatMap(urlsOf),
      ...this.#contacts.heard.flatMap(({ urls }) => urls),
    ]);
    return {
      id,
      name: options.name,
      urls: discovery.ownUrls,
      run: this.#run,
      sequence: (this.#sequence += 1),
      sizes: previousSize === undefined ? [size] : [size, previousSize],
      versionMax: Machine.versionMax,
      clusterId,
      isFounding: state === "founding",
      seen: this.#member.seen,
      mayFound,
      ...(clusterId === "" ? this.#promise : { founder: NONE, wants: "" }),
      intent: this.#intent,
      leaderUrls: members.filter((member) => member.id === replica?.core.leader).flatMap(urlsOf),
      others: [...others].slice(0, REPLICAS_MAX),
    };
  }

  #now(): number {
    return this.#member.options.environment.now();
  }
}
