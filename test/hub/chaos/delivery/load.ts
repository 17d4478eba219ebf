import { setTimeout as delay } from "node:timers/promises";
import { withRole } from "../../../../hub/history/model/row.ts";
import type { Message, MessageEvent, MessagePage } from "../../../../hub/history/model/schema.ts";
import { Prng } from "../../../support/prng.ts";
import type { Fault, MockChannel, MockRequest } from "../../channels/mock.ts";
import { type Channel, type HookRequest, startChannels } from "./channels.ts";
import { Clients, STALL_MS } from "../clients.ts";
import { eventIn, MockEndpoint } from "../../delivery/endpoint-mock.ts";
import type { HubProcess } from "../deployment/hub-process.ts";
import {
  type Call,
  check,
  type Conversation,
  type Entry,
  Findings,
  type Life,
  marksIn,
  type Period,
  type Recording,
  type Result,
} from "./ledger.ts";

export interface LoadOptions {
  readonly seed: number;
  /** Messages per second, sent and received together. */
  readonly rate: number;
  /** The directory for the data and the logs. */
  readonly directory: string;
  readonly progress?: (line: string) => void;
  /** Some hubs are of version 0.2.0, which does not add the `role` of a sent or received message to its events. */
  readonly hasReleasedHubs?: boolean;
}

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

export const PID_HEADER = "test-pid";
const ADD_PID = String.raw`const { prototype } = process.getBuiltinModule("node:net").Socket;
  const { write } = prototype;
  const named = (head) => head.replace("\r\nuser-agent: concord/", "\r\n${PID_HEADER}: " + process.pid + "$&");
  prototype.write = function (data, ...rest) {
    return write.call(this, typeof data === "string" ? named(data) : data, ...rest);
  };`;
/** Makes a hub name its process in each call, so that the ledger knows which fault may explain a duplicate. */
export const HUB_ENV = { NODE_OPTIONS: `--import=data:text/javascript,${encodeURIComponent(ADD_PID)}` };

function personNamed(person: string, kind: Kind = "healthy"): Person {
  return { person, kind, entries: [], reads: [], followers: [], acknowledged: 0 };
}

/** Simulates the clients, channels and endpoints of one or several hubs, and records what they see for the ledger. */
export class Load {
  readonly findings = new Findings();
  readonly clients: Clients;
  /** One account, one endpoint and one conversation reject everything. */
  isBroken = false;
  readonly #options: LoadOptions;
  readonly #hubs: readonly HubProcess[];
  readonly #channels: readonly Channel[];
  readonly #endpoints: ReadonlyMap<string, MockEndpoint>;
  readonly #random: Record<"load" | "faults", Prng>;
  readonly #parties: Party[] = [];
  readonly #groups = ["team", "family"].map((name) => personNamed(name));
  readonly #members = ["ann", "bob", "eve"].map((name) => personNamed(name));
  readonly #people: readonly Person[];
  readonly #byMark = new Map<string, Entry>();
  readonly #calls = new WeakMap<MockRequest, Call>();
  readonly #lives = new Map<number, Life>();
  readonly #requests = new Set<Promise<unknown>>();
  /** The work that an earlier wait has given up on. */
  #stalled = 0;
  #isStormy = false;

  private constructor(
    options: LoadOptions,
    hubs: readonly HubProcess[],
    channels: Channel[],
    endpoints: Map<string, MockEndpoint>,
  ) {
    [this.#options, this.#hubs, this.#channels, this.#endpoints] = [options, hubs, channels, endpoints];
    const random = new Prng(options.seed);
    this.#random = { load: random.fork("load"), faults: random.fork("faults") };
    this.clients = new Clients(hubs, random.fork("clients"), this.findings);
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
      const isUnlucky = (): boolean => this.#isStormy && this.#random.faults.chance(0.05);
      channel.mock.fault("drop", { times: Infinity, when: ({ path }) => path.endsWith("/getUpdates") && isUnlucky() });
    }
    for (const [name, mock] of endpoints) {
      mock.chooseFault = (_, request) => {
        if (name === "broken" && this.isBroken) return this.#note(request, "fail");
        return this.#note(request, name === "flaky" ? this.#randomFault() : undefined);
      };
    }
    this.#people = [...this.#parties, ...this.#groups, ...this.#members];
  }

  /** Starts the mocks, and adds them to the hubs. */
  static async open(parts: AsyncDisposableStack, hubs: readonly HubProcess[], options: LoadOptions): Promise<Load> {
    const channels = await startChannels(parts, BROKEN_ACCOUNT);
    const endpoints = new Map<string, MockEndpoint>();
    for (const name of ENDPOINTS) endpoints.set(name, parts.use(await new MockEndpoint().start()));
    const load = new Load(options, hubs, channels, endpoints);
    parts.use(load.clients);
    await load.#configure();
    for (const { person, followers } of load.#people.filter((_, at) => at % 7 === 5)) {
      followers.push([], []);
      for (const [at, events] of followers.entries()) void load.clients.follow(person, events, at === 0);
    }
    return load;
  }

  /** Channels and one endpoint fail at random. On a slow machine, a request can then take any time. */
  set isStormy(isStormy: boolean) {
    this.clients.isPatient = this.#isStormy = isStormy;
  }

  /** The number of messages whose request a hub has confirmed. */
  get confirmedWrites(): number {
    return [...new Set(this.#byMark.values())].filter(({ confirmedMs }) => confirmedMs !== undefined).length;
  }

  lifeOf(pid: number): Life {
    if (!this.#lives.has(pid)) this.#lives.set(pid, {});
    return this.#lives.get(pid)!;
  }

  async stop(hub: HubProcess, signal: "SIGKILL" | "SIGTERM"): Promise<void> {
    const { violations } = this.findings;
    if (!hub.isRunning) violations.push("A hub exited by itself");
    const status = await hub.stop(signal);
    if (status !== 0 && signal === "SIGTERM") violations.push(`SIGTERM gave the status ${status}`);
    Object.assign(this.lifeOf(hub.pid), { signal, endedMs: performance.now() });
  }

  /** Resolves when the requests that are running now have been confirmed. */
  async confirmed(): Promise<void> {
    await Promise.all(this.#requests);
  }

  /**
   * Offers load for as long as `during` runs, and then waits until the hubs have confirmed all of it.
   *
   * @param unconfirmedMax - the load pauses at this many requests, so that it cannot outrun a slow machine
   */
  async period(title: string, during: () => Promise<unknown>, unconfirmedMax = 100): Promise<Period> {
    this.#options.progress?.(title);
    const fromMs = performance.now();
    let offered = 0;
    const timer = setInterval(() => {
      for (; offered < ((performance.now() - fromMs) * this.#options.rate) / 1000; offered++)
        if (this.#requests.size < unconfirmedMax) this.#offer();
    }, 5);
    await during().finally(() => clearInterval(timer));
    const toMs = performance.now();
    while (this.#requests.size > 0) await this.confirmed();
    return { fromMs, toMs };
  }

  /** Waits until all work that can finish has finished, or makes no more progress. The ledger reports the rest. */
  async drain(): Promise<void> {
    this.#options.progress?.("Waiting for the queues");
    let [least, sinceMs] = [Infinity, performance.now()];
    for (let quiet = 0; quiet < 3 && performance.now() - sinceMs < STALL_MS;) {
      await delay(200);
      let left = this.#requests.size;
      for (const name of ENDPOINTS)
        if (name !== "broken" || !this.isBroken) left += await this.#waiting(`endpoints/${name}`);
      for (const party of this.#people) {
        if (party.kind === "broken" && this.isBroken) continue;
        const pendingMembers = this.#endpoints.get("healthy")!.events(party.person);
        const finished = new Set(
          pendingMembers.filter(({ data }) => data.status !== "accepted").map(({ data }) => data.text),
        );
        left += party.entries.filter(({ marks }) => !finished.has(marks.at(-1))).length;
        const changed = pendingMembers.reduce((highest, { data }) => Math.max(highest, data.changed), 0);
        left += party.followers.filter((events) => (events.at(-1)?.data.changed ?? 0) < changed).length;
      }
      if (left < least) [least, sinceMs] = [left, performance.now()];
      quiet = left <= this.#stalled ? quiet + 1 : 0;
    }
    this.#stalled = least;
  }

  /** Repairs the broken parts, lets the queues drain, and checks the ledger. */
  async finish(times: Pick<Recording, "periods" | "faults">): Promise<Result> {
    await this.drain();
    this.findings.count(
      "5 messages that waited for the broken account",
      await this.#waiting(`accounts/${BROKEN_ACCOUNT}`),
    );
    this.findings.count("5 events that waited for the broken endpoint", await this.#waiting("endpoints/broken"));

    // Nothing restarts from here on, because a restart could bring back work that a running process has lost.
    const repairedMs = performance.now();
    this.isBroken = false;
    await this.#configure();
    await this.drain();
    const conversations = await Promise.all(this.#people.map((person) => this.#conversationOf(person)));
    return check({ ...times, conversations, healthyEndpoint: "healthy", repairedMs }, this.findings);
  }

  /** Saving an account or endpoint again ends its pauses. */
  async #configure(): Promise<void> {
    const hub = this.#random.load.pick(this.#hubs);
    const pace = { perSecond: 1e5, perSecondInConversation: 1e5 };
    for (const [name, { endpoint }] of this.#endpoints) await hub.json("PUT", `endpoints/${name}`, endpoint);
    for (const { name, mock } of this.#channels)
      await hub.json("PUT", `accounts/${name}`, { ...mock.account, ...pace });
  }

  #offer(): void {
    const random = this.#random.load;
    const party = random.pick(this.#parties);
    const direction = random.chance(0.08) ? "group" : random.chance(0.65) ? "out" : "in";
    const parts = direction === "out" && random.chance(0.2) ? ["a", "b", "z"] : ["z"];
    const marks = parts.map((part) => `mk${this.#byMark.size}${part}`);
    const entry: Entry = { marks, direction, ids: [], startedMs: performance.now(), mayFail: false };
    for (const mark of marks) this.#byMark.set(mark, entry);
    if (direction === "group") this.#track(this.#appendToGroup(random.pick(this.#groups), entry));
    else if (direction === "out") this.#track(this.#send(party, entry));
    else this.#receive(party, entry);
  }

  #track(request: Promise<unknown>): void {
    const tracked = request
      .catch((error: unknown) => this.findings.violations.push(String(error)))
      .finally(() => this.#requests.delete(tracked));
    this.#requests.add(tracked);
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
    this.findings.count("2 requests that were repeated on purpose", waits.length - 1);
    await Promise.all(
      waits.map((ms) => delay(ms).then(() => this.clients.confirm({ ...request, attempt: () => note }))),
    );
    if (random.chance(0.3)) await this.#read(person);
  }

  /** A former owner that responds late must still show the writes that were acknowledged before the request. */
  #read(person: Person): Promise<void> {
    const attempt = () => {
      const { acknowledged, reads } = person;
      return (text: string) => reads.push({ acknowledged, changed: (JSON.parse(text) as MessagePage).changed });
    };
    return this.clients.confirm({ path: `people/${person.person}/messages?limit=1`, attempt }, 2);
  }

  #receive(party: Party, entry: Entry): void {
    const random = this.#random.load;
    const delivery = party.channel.write(party.address, entry.marks[0]!);
    party.entries.push(entry);
    party.deliveries.push(delivery);
    const repeated = random.chance(0.2) ? [random.pick(party.deliveries)] : [];
    this.findings.count("2 deliveries that were repeated on purpose", repeated.length);
    for (const each of [delivery, ...repeated]) {
      party.delivering = party.delivering.then(async () => {
        if (await this.#hook(party.channel, each())) entry.confirmedMs ??= performance.now();
      });
      this.#track(party.delivering);
    }
  }

  /** Returns false if there is no hook, because the hub polls. */
  async #hook({ name }: Channel, request: HookRequest | undefined): Promise<boolean> {
    if (request === undefined) return false;
    const copies = this.#hubs.length > 1 && this.#random.load.chance(0.2) ? 2 : 1;
    if (copies > 1) this.findings.count("2 deliveries at two hubs at once");
    await this.clients.confirm({ ...request, path: `hooks/${name}` }, copies);
    return true;
  }

  #randomFault(): Fault | undefined {
    const random = this.#random.faults;
    if (!this.#isStormy) return undefined;
    if (random.chance(0.003)) return "hang";
    if (random.chance(0.005)) return "rate-limit";
    if (random.chance(0.06)) return random.pick(["fail", "drop"] as const);
    return random.chance(0.1) ? { hold: delay(random.between(20, 800)) } : undefined;
  }

  #atChannel(channel: Channel, address: string, request: MockRequest): Fault | undefined {
    const random = this.#random.faults;
    const { kind } = this.#parties.find((party) => party.channel === channel && party.address === address)!;
    if (kind === "broken" && this.isBroken)
      return this.#note(request, channel.name === BROKEN_ACCOUNT ? { respond: { status: 401 } } : "fail");
    if (kind === "flaky" && this.#isStormy && random.chance(0.01)) {
      for (const mark of marksIn(request.body.toString())) this.#byMark.get(mark)!.mayFail = true;
      return this.#note(request, { respond: channel.rejection });
    }
    const fault = kind === "flaky" ? this.#randomFault() : undefined;
    // Receipts race with the response and with each other. On WhatsApp, a conversation waits for that of a file.
    if (request.fields["type"] === "document" || random.chance(0.2)) {
      const report = async (status: "delivered" | "read"): Promise<void> => {
        await delay(random.between(1, 100));
        const seen = channel.mock.seen(address).findLast((each) => each.request === request);
        await this.#hook(channel, seen && channel.receipt?.(address, seen, status));
      };
      this.#track(Promise.all([report("delivered"), report("read")]));
    }
    return this.#note(request, fault);
  }

  #note(request: MockRequest, fault: Fault | undefined): Fault | undefined {
    const atMs = performance.now();
    const call = {
      life: this.lifeOf(Number(request.headers[PID_HEADER])),
      atMs,
      respondedMs: fault === "drop" ? undefined : atMs,
    };
    this.#calls.set(request, call);
    if (typeof fault === "object" && "hold" in fault)
      void fault.hold.then(() => (call.respondedMs = performance.now()));
    if (fault !== undefined)
      this.findings.count(`faults: ${typeof fault === "string" ? fault : Object.keys(fault).join()}`);
    return fault;
  }

  async #waiting(path: string): Promise<number> {
    return (await this.clients.get<{ waiting: number }>(path)).waiting;
  }

  async #conversationOf(who: Person | Party): Promise<Conversation> {
    const { person, kind, entries, reads } = who;
    const upgraded = (event: MessageEvent): MessageEvent =>
      this.#options.hasReleasedHubs === true ? { ...event, data: withRole(event.data) } : event;
    const followers = who.followers.map((events) => events.map(upgraded));
    const history = { changed: 0, messages: [] as Message[] };
    for (let query: string | undefined = ""; query !== undefined;) {
      const page: MessagePage = await this.clients.get(`people/${person}/messages?limit=1000${query}`);
      history.changed = page.changed;
      history.messages.push(...page.items);
      query = page.cursor && `&cursor=${page.cursor}`;
    }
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
