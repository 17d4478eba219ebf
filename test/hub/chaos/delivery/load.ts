import { setTimeout as delay } from "node:timers/promises";
import { withRole } from "../../../../hub/history/model/row.ts";
import type { Message, MessageEvent, MessagePage } from "../../../../hub/history/model/schema.ts";
import type { Prng } from "../../../support/prng.ts";
import type { Fault, MockChannel, MockRequest } from "../../channels/mock.ts";
import { eventIn, MockEndpoint } from "../../delivery/endpoint-mock.ts";
import type { Call, Period } from "../calls.ts";
import type { Run } from "../driver.ts";
import { type Channel, type HookRequest, startChannels } from "./channels.ts";
import { check, type Conversation, type Entry, marksIn, type Recording } from "./ledger.ts";

/** A healthy conversation meets no fault of its own, and a flaky one meets all kinds. */
type Kind = "healthy" | "flaky" | "broken";

interface Person {
  readonly person: string;
  readonly kind: Kind;
  readonly entries: Entry[];
  readonly reads: Conversation["reads"][number][];
  readonly followers: MessageEvent[][];
  /** The highest change that a response has shown. */
  acknowledged: number;
}

/** A person on a channel. */
interface Party extends Person {
  readonly channel: Channel;
  readonly address: string;
  /** A channel delivers one person's messages one after the other. */
  delivering: Promise<unknown>;
  readonly deliveries: (() => HookRequest | undefined)[];
}

const PEOPLE_IN_ACCOUNT = 12;
const BROKEN_ACCOUNT = "broken";
const ENDPOINTS = ["healthy", "flaky", "broken"] as const;
/** The probability of each fault in a call to a flaky conversation or endpoint. */
const CHANCES = { hang: 0.003, "rate-limit": 0.005, fail: 0.03, drop: 0.03, hold: 0.1 };

function personNamed(person: string, kind: Kind = "healthy"): Person {
  return { person, kind, entries: [], reads: [], followers: [], acknowledged: 0 };
}

/** Simulates the clients, channels and endpoints of one or several hubs, and records what they see for the ledger. */
export class Load {
  /** One account, one endpoint and one conversation reject everything. */
  isBroken = false;
  /** Some hubs are of version 0.2.0, which does not add the `role` of a sent or received message to its events. */
  hasReleasedHubs = false;
  readonly #run: Run;
  readonly #channels: readonly Channel[];
  readonly #endpoints: ReadonlyMap<string, MockEndpoint>;
  readonly #random: Record<"load" | "faults", Prng>;
  readonly #parties: Party[] = [];
  readonly #groups = ["team", "family"].map((name) => personNamed(name));
  readonly #members = ["ann", "bob", "eve"].map((name) => personNamed(name));
  readonly #people: readonly Person[];
  readonly #byMark = new Map<string, Entry>();
  readonly #calls = new WeakMap<MockRequest, Call>();
  #isStormy = false;

  private constructor(run: Run, channels: Channel[], endpoints: Map<string, MockEndpoint>) {
    [this.#run, this.#channels, this.#endpoints] = [run, channels, endpoints];
    this.#random = { load: run.random.fork("load"), faults: run.random.fork("faults") };
    for (const [number, channel] of channels.entries()) {
      for (let at = 0; at < PEOPLE_IN_ACCOUNT; at++) {
        const address = String(4915100000000 + 100 * number + at);
        const isBroken = channel.name === BROKEN_ACCOUNT || (number === 0 && at === 0);
        const kind = isBroken ? "broken" : at % 3 === 2 ? "healthy" : "flaky";
        const person = personNamed(`${channel.prefix}:${address}`, kind);
        this.#parties.push({ ...person, channel, address, delivering: Promise.resolve(), deliveries: [] });
      }
      channel.mock.chooseFault = (address, request) => this.#atChannel(channel, address, request);
      // The hub polls again after a lost response, and gets the same updates.
      const isLost = ({ path }: MockRequest) => path.endsWith("/getUpdates") && this.#strikes("polls: drop", 0.05);
      channel.mock.fault("drop", { times: Infinity, when: isLost });
    }
    for (const [name, mock] of endpoints) {
      mock.chooseFault = (_, request) => {
        if (name === "broken" && this.isBroken) return this.#note(request, "fail");
        return this.#note(request, name === "flaky" ? this.#randomFault("endpoints") : undefined);
      };
    }
    this.#people = [...this.#parties, ...this.#groups, ...this.#members];
  }

  /** Starts the mocks, and adds them to the hubs. */
  static async open(run: Run): Promise<Load> {
    const endpoints = new Map<string, MockEndpoint>();
    for (const name of ENDPOINTS) endpoints.set(name, await run.mock(new MockEndpoint()));
    const load = new Load(run, await startChannels(run, BROKEN_ACCOUNT), endpoints);
    await load.#configure();
    for (const { person, followers } of load.#people.filter((_, at) => at % 7 === 5)) {
      followers.push([], []);
      for (const [at, events] of followers.entries()) void run.clients.follow(person, events, at === 0);
    }
    return load;
  }

  /** Channels and one endpoint fail at random. On a slow machine, a request can then take any time. */
  set isStormy(isStormy: boolean) {
    this.#run.clients.isPatient = this.#isStormy = isStormy;
  }

  /** The number of messages whose request a hub has confirmed. */
  get confirmedWrites(): number {
    return [...new Set(this.#byMark.values())].filter(({ confirmedMs }) => confirmedMs !== undefined).length;
  }

  /** Offers load for as long as `during` runs, and then waits until the hubs have confirmed all of it. */
  async period(title: string, during: () => Promise<unknown>, unconfirmedMax?: number): Promise<Period> {
    this.#run.options.progress?.(title);
    const [fromMs, load] = [performance.now(), this.#run.offer(() => this.#offer(), unconfirmedMax)];
    await during().finally(load[Symbol.dispose]);
    const toMs = performance.now();
    await this.#run.confirmed();
    return { fromMs, toMs };
  }

  /** Waits until all work that can finish has finished. */
  drain(): Promise<void> {
    this.#run.options.progress?.("Waiting for the queues");
    const isWorking = (kind: Kind): boolean => kind !== "broken" || !this.isBroken;
    const [people, endpoints] = [this.#people.filter(({ kind }) => isWorking(kind)), ENDPOINTS.filter(isWorking)];
    return this.#run.drain("the queues", () =>
      people.reduce((sum, person) => sum + this.#unfinished(person, endpoints), this.#run.unconfirmed),
    );
  }

  /** Repairs the broken parts, lets the queues drain, and checks the ledger. */
  async finish(times: Pick<Recording, "periods" | "faults">): Promise<void> {
    const { clients, findings } = this.#run;
    await this.drain();
    findings.count("5 messages that waited for the broken account", await clients.waiting("accounts/broken"));
    findings.count("5 events that waited for the broken endpoint", await clients.waiting("endpoints/broken"));

    // Nothing restarts from here on, because a restart could bring back work that a running process has lost.
    const repairedMs = performance.now();
    this.isBroken = false;
    await this.#configure();
    await this.drain();
    // The event of a receipt may still be on its way, and only the history tells that.
    const histories = await Promise.all(this.#people.map(({ person }) => clients.history(person)));
    for (const [at, person] of this.#people.entries()) person.acknowledged = histories[at]!.changed;
    await this.drain();
    await this.#run.drain("the endpoints", () => clients.waiting(...ENDPOINTS.map((name) => `endpoints/${name}`)));
    const conversations = this.#people.map((person, at) => this.#conversationOf(person, histories[at]!));
    check({ ...times, conversations, healthyEndpoint: "healthy", repairedMs }, findings);
  }

  /** Counts a person's messages without an outcome, and the changes that endpoints and followers still lack. */
  #unfinished({ person, entries, followers, acknowledged }: Person, endpoints: readonly Kind[]): number {
    const readers = [...endpoints.map((name) => this.#endpoints.get(name)!.events(person)), ...followers];
    const finished = new Set(readers[0]!.flatMap(({ data }) => (data.status === "accepted" ? [] : data.text)));
    const reached = readers.map((events) => events.reduce((highest, { data }) => Math.max(highest, data.changed), 0));
    const changed = Math.max(acknowledged, ...reached);
    const behind = reached.reduce((sum, each) => sum + changed - each, 0);
    return behind + entries.filter(({ marks }) => !finished.has(marks.at(-1))).length;
  }

  /** Saving an account or endpoint again ends its pauses. */
  async #configure(): Promise<void> {
    const hub = this.#random.load.pick(this.#run.hubs);
    const pace = { perSecond: 1e5, perSecondInConversation: 1e5 };
    for (const [name, { endpoint }] of this.#endpoints) await hub.json("PUT", `endpoints/${name}`, endpoint);
    for (const { name, mock } of this.#channels)
      await hub.json("PUT", `accounts/${name}`, { ...mock.account, ...pace });
  }

  #offer(): Promise<unknown> {
    const random = this.#random.load;
    const party = random.pick(this.#parties);
    const direction = random.chance(0.08) ? "group" : random.chance(0.65) ? "out" : "in";
    const parts = direction === "out" && random.chance(0.2) ? ["a", "b", "z"] : ["z"];
    const marks = parts.map((part) => `mk${this.#byMark.size}${part}`);
    const entry: Entry = { marks, direction, ids: [], startedMs: performance.now(), mayFail: false };
    for (const mark of marks) this.#byMark.set(mark, entry);
    if (direction === "group") return this.#appendToGroup(random.pick(this.#groups), entry);
    return direction === "out" ? this.#send(party, entry) : this.#receive(party, entry);
  }

  #send(party: Party, entry: Entry): Promise<void> {
    const random = this.#random.load;
    const files = entry.marks.slice(0, -1).map((mark) => ({ url: `https://files.invalid/${mark}.pdf` }));
    const ttlSeconds = party.kind === "broken" && random.chance(0.5) ? 2 : undefined;
    entry.mayFail = ttlSeconds !== undefined;
    const fields = { account: party.channel.name, to: party.address, files, ttlSeconds, bulk: random.chance(0.15) };
    return this.#write(party, entry, "messages", fields);
  }

  #appendToGroup(group: Person, entry: Entry): Promise<void> {
    for (const { entries } of this.#members) entries.push(entry);
    const copyTo = this.#members.map(({ person }) => person);
    return this.#write(group, entry, `people/${group.person}/messages`, { copyTo });
  }

  async #write(person: Person, entry: Entry, path: string, fields: object): Promise<void> {
    const random = this.#random.load;
    const text = entry.marks.at(-1)!;
    person.entries.push(entry);
    const note = (response: string): void => {
      const { id, changed } = JSON.parse(response) as Message;
      entry.ids.push(id);
      entry.confirmedMs ??= performance.now();
      person.acknowledged = Math.max(person.acknowledged, changed);
    };
    const request = { path, headers: { "idempotency-key": text }, body: JSON.stringify({ ...fields, text }) };
    // A client repeats a request immediately, or much later, without knowing that it has succeeded.
    const waits = random.chance(0.15) ? [0, random.pick([0, 20, 1500])] : [0];
    this.#run.findings.count("2 requests that were repeated on purpose", waits.length - 1);
    await Promise.all(
      waits.map((ms) => delay(ms).then(() => this.#run.clients.confirm({ ...request, attempt: () => note }))),
    );
    if (random.chance(0.3)) await this.#read(person);
  }

  /** A former owner that responds late must still show the writes that were acknowledged before the request. */
  #read(person: Person): Promise<void> {
    const attempt = () => {
      const { acknowledged, reads } = person;
      return (text: string) => reads.push({ acknowledged, changed: (JSON.parse(text) as MessagePage).changed });
    };
    return this.#run.clients.confirm({ path: `people/${person.person}/messages?limit=1`, attempt }, 2);
  }

  #receive(party: Party, entry: Entry): Promise<unknown> {
    const random = this.#random.load;
    const delivery = party.channel.write(party.address, entry.marks[0]!);
    party.entries.push(entry);
    party.deliveries.push(delivery);
    const repeated = random.chance(0.2) ? [random.pick(party.deliveries)] : [];
    this.#run.findings.count("2 deliveries that were repeated on purpose", repeated.length);
    for (const each of [delivery, ...repeated]) {
      party.delivering = party.delivering.then(async () => {
        if (await this.#hook(party.channel, each())) entry.confirmedMs ??= performance.now();
      });
    }
    return party.delivering;
  }

  /** Returns false if there is no hook, because the hub polls. */
  async #hook({ name }: Channel, request: HookRequest | undefined): Promise<boolean> {
    if (request === undefined) return false;
    const copies = this.#run.hubs.length > 1 && this.#random.load.chance(0.2) ? 2 : 1;
    if (copies > 1) this.#run.findings.count("2 deliveries at two hubs at once");
    await this.#run.clients.confirm({ ...request, path: `hooks/${name}` }, copies);
    return true;
  }

  /** Decides whether a fault happens now. Each kind happens at its first chance, so that a short run has them all. */
  #strikes(fault: string, probability: number): boolean {
    const [{ findings }, label] = [this.#run, `faults of ${fault}`];
    const strikes = this.#isStormy && (!(label in findings.figures) || this.#random.faults.chance(probability));
    if (strikes) findings.count(label);
    return strikes;
  }

  #randomFault(place: string): Fault | undefined {
    const kinds = Object.keys(CHANCES) as (keyof typeof CHANCES)[];
    const kind = kinds.find((each) => this.#strikes(`${place}: ${each}`, CHANCES[each]));
    return kind === "hold" ? { hold: delay(this.#random.faults.between(20, 800)) } : kind;
  }

  #atChannel(channel: Channel, address: string, request: MockRequest): Fault | undefined {
    const random = this.#random.faults;
    const { kind } = this.#parties.find((party) => party.channel === channel && party.address === address)!;
    if (kind === "broken" && this.isBroken)
      return this.#note(request, channel.name === BROKEN_ACCOUNT ? { respond: { status: 401 } } : "fail");
    if (kind === "flaky" && this.#strikes("channels: rejection", 0.01)) {
      for (const mark of marksIn(request.body.toString())) this.#byMark.get(mark)!.mayFail = true;
      return this.#note(request, { respond: channel.rejection });
    }
    const fault = kind === "flaky" ? this.#randomFault("channels") : undefined;
    // Receipts race with the response and with each other. On WhatsApp, a conversation waits for that of a file.
    if (request.fields["type"] === "document" || random.chance(0.2)) {
      const report = async (status: "delivered" | "read"): Promise<void> => {
        await delay(random.between(1, 100));
        const seen = channel.mock.seen(address).findLast((each) => each.request === request);
        await this.#hook(channel, seen && channel.receipt?.(address, seen, status));
      };
      this.#run.track(Promise.all([report("delivered"), report("read")]));
    }
    return this.#note(request, fault);
  }

  #note(request: MockRequest, fault: Fault | undefined): Fault | undefined {
    const call = this.#run.callOf(request);
    if (fault === "drop") call.respondedMs = undefined;
    this.#calls.set(request, call);
    if (typeof fault === "object" && "hold" in fault)
      void fault.hold.then(() => (call.respondedMs = performance.now()));
    return fault;
  }

  #conversationOf(who: Person | Party, history: Conversation["history"]): Conversation {
    const { person, kind, entries, reads } = who;
    const upgraded = (event: MessageEvent): MessageEvent =>
      this.hasReleasedHubs ? { ...event, data: withRole(event.data) } : event;
    const followers = who.followers.map((events) => events.map(upgraded));
    const callsAt = <Details>(mock: MockChannel, to: string, details: (request: MockRequest) => Details) =>
      mock.seen(to).map(({ request }) => ({ ...this.#calls.get(request)!, ...details(request) }));
    const marksOf = ({ body }: MockRequest) => ({ marks: marksIn(body.toString()) });
    const shown = "channel" in who ? callsAt(who.channel.mock, who.address, marksOf) : [];
    const eventOf = (request: MockRequest) => ({
      ...upgraded(eventIn(request)),
      webhookId: String(request.headers["webhook-id"]),
    });
    const events = [...this.#endpoints].map(([name, mock]) => [name, callsAt(mock, person, eventOf)] as const);
    const isHealthy = kind === "healthy";
    return { person, isHealthy, entries, reads, followers, shown, events: Object.fromEntries(events), history };
  }
}
