import { closeSync, openSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import type { Message, MessagePage } from "../../../hub/history/schema.ts";
import { Prng } from "../../support/prng.ts";
import type { Fault, MockChannel, MockRequest } from "../channels/mock.ts";
import { type Channel, type HookRequest, startChannels } from "./chaos-channels.ts";
import { eventIn, MockEndpoint } from "./endpoint-mock.ts";
import { HubProcess } from "./hub-process.ts";
import { type Call, check, type Conversation, type Entry, type Life, marksIn, type Verdict } from "./ledger.ts";

export interface ChaosOptions {
  readonly seed: number;
  /** For how long the hub runs between kills, in total. */
  readonly seconds: number;
  /** Messages a second, sent and received together. */
  readonly rate: number;
  /** Gets the hub's data and its log. */
  readonly directory: string;
  readonly progress?: (line: string) => void;
}

/** A healthy conversation meets no fault of its own, and a flaky one meets all kinds. */
type Kind = "healthy" | "flaky" | "broken";

interface Party {
  readonly channel: Channel;
  readonly address: string;
  readonly person: string;
  readonly kind: Kind;
  readonly entries: Entry[];
  /** A channel delivers one person's messages one after the other. */
  delivering: Promise<unknown>;
  readonly deliveries: (() => HookRequest | undefined)[];
}

const PEOPLE_IN_ACCOUNT = 12;
/** The load pauses at this many unconfirmed requests, so that it cannot outrun a slow machine. */
const UNCONFIRMED_MAX = 100;
const BROKEN_ACCOUNT = "broken";
const ENDPOINTS = ["healthy", "flaky", "broken"] as const;
/** Longer than a call that hangs, followed by several pauses between retries. */
const STALL_MS = 100_000;

/** Runs a hub under load and faults, and checks the ledger. The seed fixes the choices, but not their timing. */
export async function runChaos(options: ChaosOptions): Promise<Verdict> {
  await using parts = new AsyncDisposableStack();
  const log = parts.adopt(openSync(join(options.directory, "hub.log"), "a"), closeSync);
  const channels = await startChannels(parts, BROKEN_ACCOUNT);
  const endpoints = new Map<string, MockEndpoint>();
  for (const name of ENDPOINTS) endpoints.set(name, parts.use(await new MockEndpoint().start()));
  const flags = ["--flush-after=300ms", "--partitions=4"];
  const hub = parts.use(await HubProcess.open(join(options.directory, "data"), flags, log));
  return await new Run(options, hub, channels, endpoints).run();
}

class Run {
  readonly #options: ChaosOptions;
  readonly #hub: HubProcess;
  readonly #channels: readonly Channel[];
  readonly #endpoints: ReadonlyMap<string, MockEndpoint>;
  readonly #random: Record<"load" | "faults" | "kills", Prng>;
  readonly #parties: Party[] = [];
  readonly #byMark = new Map<string, Entry>();
  readonly #calls = new WeakMap<MockRequest, Call>();
  readonly #requests = new Set<Promise<unknown>>();
  readonly #counts: Record<string, number> = {};
  readonly #violations: string[] = [];
  #life: Life = {};
  /** The work that an earlier wait has given up on. */
  #stalled = 0;
  #started: Promise<void> | undefined;
  #isStormy = false;
  #isBroken = false;

  constructor(options: ChaosOptions, hub: HubProcess, channels: Channel[], endpoints: Map<string, MockEndpoint>) {
    [this.#options, this.#hub, this.#channels, this.#endpoints] = [options, hub, channels, endpoints];
    const random = new Prng(options.seed);
    this.#random = { load: random.fork("load"), faults: random.fork("faults"), kills: random.fork("kills") };
    for (const [number, channel] of channels.entries()) {
      for (let at = 0; at < PEOPLE_IN_ACCOUNT; at++) {
        const address = String(4915100000000 + 100 * number + at);
        const isBroken = channel.name === BROKEN_ACCOUNT || (number === 0 && at === 0);
        const kind = isBroken ? "broken" : at % 3 === 2 ? "healthy" : "flaky";
        const person = `${channel.prefix}:${address}`;
        this.#parties.push({
          channel,
          address,
          person,
          kind,
          entries: [],
          delivering: Promise.resolve(),
          deliveries: [],
        });
      }
      channel.mock.chooseFault = (address, request) => this.#atChannel(channel, address, request);
      // The hub polls again after a lost response, and gets the same updates.
      const isUnlucky = (): boolean => this.#isStormy && this.#random.faults.chance(0.05);
      channel.mock.fault("drop", { times: Infinity, when: ({ path }) => path.endsWith("/getUpdates") && isUnlucky() });
    }
    for (const [name, mock] of endpoints) {
      mock.chooseFault = (_, request) => {
        if (name === "broken" && this.#isBroken) return this.#note(request, "fail");
        return this.#note(request, name === "flaky" ? this.#randomFault() : undefined);
      };
    }
  }

  async run(): Promise<Verdict> {
    const { seconds } = this.#options;
    const calmSeconds = Math.min(10, seconds / 4);
    await this.#configure();
    await this.#period("Warming up", () => delay(500 * calmSeconds));
    const alone = await this.#period("Without faults", () => delay(1000 * calmSeconds));
    await this.#drain();
    this.#isBroken = this.#isStormy = true;
    await this.#period("Killing the hub", () => this.#kill(1000 * seconds));
    this.#isStormy = false;
    await this.#drain();
    const beside = await this.#period("Beside the broken parts", () => delay(1000 * calmSeconds));
    await this.#drain();
    this.#count("7 messages that waited for the broken account", await this.#waiting(`accounts/${BROKEN_ACCOUNT}`));
    this.#count("7 events that waited for the broken endpoint", await this.#waiting("endpoints/broken"));

    // Nothing restarts from here on, because a restart could bring back work that the running process has lost.
    const repairedMs = performance.now();
    this.#isBroken = false;
    await this.#configure();
    await this.#drain();
    const conversations = await Promise.all(this.#parties.map((party) => this.#conversationOf(party)));
    const periods = { "with nothing broken": alone, "with three parts broken": beside };
    const { figures, violations } = check({ conversations, healthyEndpoint: "healthy", periods, repairedMs });
    return { figures: { ...this.#counts, ...figures }, violations: [...this.#violations, ...violations] };
  }

  #count(label: string, amount = 1): void {
    this.#counts[label] = (this.#counts[label] ?? 0) + amount;
  }

  /** Saving an account or endpoint again ends its pauses. */
  async #configure(): Promise<void> {
    const pace = { perSecond: 1e5, perSecondInConversation: 1e5 };
    for (const [name, { endpoint }] of this.#endpoints) await this.#hub.json("PUT", `endpoints/${name}`, endpoint);
    for (const { name, mock } of this.#channels)
      await this.#hub.json("PUT", `accounts/${name}`, { ...mock.account, ...pace });
  }

  /** Offers load for as long as `during` runs, and then waits until the hub has confirmed all of it. */
  async #period(title: string, during: () => Promise<unknown>) {
    this.#options.progress?.(title);
    const fromMs = performance.now();
    let offered = 0;
    const timer = setInterval(() => {
      for (; offered < ((performance.now() - fromMs) * this.#options.rate) / 1000; offered++)
        if (this.#requests.size < UNCONFIRMED_MAX) this.#offer();
    }, 5);
    await during().finally(() => clearInterval(timer));
    const toMs = performance.now();
    while (this.#requests.size > 0) await Promise.all(this.#requests);
    return { fromMs, toMs };
  }

  /** Only the time in which the hub runs counts, so a slow machine gets the same kills. */
  async #kill(totalMs: number): Promise<void> {
    const random = this.#random.kills;
    const signals: ("SIGKILL" | "SIGTERM")[] = [];
    for (let leftMs = totalMs; leftMs > 0;) {
      const lifeMs = random.between(200, 5000);
      await delay(lifeMs);
      leftMs -= lifeMs;
      if (signals.length === 0) signals.push(...random.shuffle(["SIGKILL", "SIGKILL", "SIGTERM"] as const));
      const signal = signals.pop()!;
      if (!this.#hub.isRunning) this.#violations.push("The hub exited by itself");
      const [status, startedMs] = [this.#hub.stop(signal), performance.now()];
      if ((await status) !== 0 && signal === "SIGTERM")
        this.#violations.push(`SIGTERM gave the status ${await status}`);
      Object.assign(this.#life, { signal, endedMs: performance.now() });
      this.#options.progress?.(`${signal} took ${Math.round(performance.now() - startedMs)} ms`);
      this.#count(`stops with ${signal}`);
      // The mocks first read the requests that the old process has left in their sockets.
      await delay(random.between(100, 400));
      this.#life = { followsKill: signal === "SIGKILL" };
      await (this.#started = this.#hub.start());
    }
  }

  #offer(): void {
    const random = this.#random.load;
    const party = random.pick(this.#parties);
    const direction = random.chance(0.65) ? "out" : "in";
    const parts = direction === "out" && random.chance(0.2) ? ["a", "b", "z"] : ["z"];
    const marks = parts.map((part) => `mk${this.#byMark.size}${part}`);
    const entry: Entry = { marks, direction, ids: [], startedMs: performance.now(), mayFail: false };
    for (const mark of marks) this.#byMark.set(mark, entry);
    party.entries.push(entry);
    if (direction === "out") this.#track(this.#send(party, entry));
    else this.#receive(party, marks[0]!);
  }

  #track(request: Promise<unknown>): void {
    const tracked = request
      .catch((error: unknown) => this.#violations.push(String(error)))
      .finally(() => this.#requests.delete(tracked));
    this.#requests.add(tracked);
  }

  async #send({ channel, address, kind }: Party, entry: Entry): Promise<void> {
    const random = this.#random.load;
    const text = entry.marks.at(-1)!;
    const files = entry.marks.slice(0, -1).map((mark) => ({ url: `https://files.invalid/${mark}.pdf` }));
    const ttlSeconds = kind === "broken" && random.chance(0.5) ? 2 : undefined;
    entry.mayFail = ttlSeconds !== undefined;
    const message = { account: channel.name, to: address, text, files, ttlSeconds, bulk: random.chance(0.15) };
    const post = async (waitMs: number): Promise<void> => {
      await delay(waitMs);
      const headers = { authorization: this.#hub.authorization, "idempotency-key": text };
      const response = await this.#post("messages", { headers, body: JSON.stringify(message) });
      entry.ids.push((JSON.parse(response) as Message).id);
    };
    // A client repeats a request at once, or much later, without knowing that it has succeeded.
    const waits = random.chance(0.15) ? [0, random.pick([0, 20, 1500])] : [0];
    this.#count("2 requests that were repeated on purpose", waits.length - 1);
    await Promise.all(waits.map(post));
  }

  #receive(party: Party, text: string): void {
    const random = this.#random.load;
    const delivery = party.channel.write(party.address, text);
    party.deliveries.push(delivery);
    const repeated = random.chance(0.2) ? [random.pick(party.deliveries)] : [];
    this.#count("2 deliveries that were repeated on purpose", repeated.length);
    for (const each of [delivery, ...repeated]) {
      party.delivering = party.delivering.then(() => this.#hook(party.channel, each()));
      this.#track(party.delivering);
    }
  }

  async #hook({ name }: Channel, request: HookRequest | undefined): Promise<void> {
    if (request !== undefined) await this.#post(`hooks/${name}`, request);
  }

  /** Repeats a request until the hub confirms it. */
  async #post(path: string, { headers, body }: HookRequest): Promise<string> {
    const request = { method: "POST", headers: { "content-type": "application/json", ...headers }, body };
    for (let sinceMs = performance.now(); performance.now() - sinceMs < STALL_MS;) {
      // On a slow machine, many processes in a row can be killed before they respond.
      if (this.#isStormy) sinceMs = performance.now();
      await this.#started;
      const reply = await fetch(`${this.#hub.url}/v1/${path}`, request)
        .then(async (response) => ({ status: response.status, text: await response.text() }))
        .catch(() => undefined);
      if (reply === undefined || reply.status === 503) this.#count("2 retries after no response or a 503");
      else if (reply.status < 300) return reply.text;
      else throw new Error(`POST ${path} got ${reply.text}`);
      await delay(250);
    }
    throw new Error(`POST ${path} was never confirmed`);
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
    if (kind === "broken" && this.#isBroken)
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
    const call = { life: this.#life, atMs, respondedMs: fault === "drop" ? undefined : atMs };
    this.#calls.set(request, call);
    if (typeof fault === "object" && "hold" in fault)
      void fault.hold.then(() => (call.respondedMs = performance.now()));
    if (fault !== undefined) this.#count(`faults: ${typeof fault === "string" ? fault : Object.keys(fault).join()}`);
    return fault;
  }

  async #waiting(path: string): Promise<number> {
    return (await this.#hub.json<{ waiting: number }>("GET", path)).waiting;
  }

  /** Waits until all work that can finish has finished, or makes no more progress. The ledger reports the rest. */
  async #drain(): Promise<void> {
    this.#options.progress?.("Waiting for the queues");
    let [least, sinceMs] = [Infinity, performance.now()];
    for (let quiet = 0; quiet < 3 && performance.now() - sinceMs < STALL_MS;) {
      await delay(200);
      let left = this.#requests.size;
      for (const name of ENDPOINTS)
        if (name !== "broken" || !this.#isBroken) left += await this.#waiting(`endpoints/${name}`);
      for (const party of this.#parties) {
        if (party.kind === "broken" && this.#isBroken) continue;
        const arrivals = this.#endpoints.get("healthy")!.events(party.person);
        const finished = new Set(
          arrivals.filter(({ data }) => data.status !== "accepted").map(({ data }) => data.text),
        );
        left += party.entries.filter(({ marks }) => !finished.has(marks.at(-1))).length;
      }
      if (left < least) [least, sinceMs] = [left, performance.now()];
      quiet = left <= this.#stalled ? quiet + 1 : 0;
    }
    this.#stalled = least;
  }

  async #conversationOf({ channel, address, person, kind, entries }: Party): Promise<Conversation> {
    const history = { changed: 0, messages: [] as Message[] };
    for (let query: string | undefined = ""; query !== undefined;) {
      const page: MessagePage = await this.#hub.json("GET", `people/${person}/messages?limit=1000${query}`);
      history.changed = page.changed;
      history.messages.push(...page.items);
      query = page.cursor && `&cursor=${page.cursor}`;
    }
    const callsAt = <Details>(mock: MockChannel, to: string, details: (request: MockRequest) => Details) =>
      mock.seen(to).map(({ request }) => ({ ...this.#calls.get(request)!, ...details(request) }));
    const shown = callsAt(channel.mock, address, ({ body }) => ({ marks: marksIn(body.toString()) }));
    const eventOf = (request: MockRequest) => ({
      ...eventIn(request),
      webhookId: String(request.headers["webhook-id"]),
    });
    const events = [...this.#endpoints].map(([name, mock]) => [name, callsAt(mock, person, eventOf)] as const);
    return { person, isHealthy: kind === "healthy", entries, shown, events: Object.fromEntries(events), history };
  }
}
