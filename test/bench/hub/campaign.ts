import assert from "node:assert/strict";
import { setTimeout as delay } from "node:timers/promises";
import type { Message } from "../../../hub/history/model/schema.ts";
import { HubProcess, type ProcessOptions } from "../../hub/chaos/deployment/hub-process.ts";
import { EXECUTABLE } from "../../support/child.ts";
import { sum } from "../../support/quantile.ts";
import { cpuSecondsOf, peakBytesOf } from "../system.ts";
import { PROCESSOR_TIME } from "./channels.ts";
import { lastStatusOf, Receipts } from "./receipts.ts";
import { type Figures, sample, type Table } from "./subjects.ts";
import { arrived, forSeconds, inFlight, MB, percentiles, timed } from "./timing.ts";
import { accountName, addAccount, addressOf, CHECKED, numberIn, sent } from "./whatsapp.ts";
import { BareClient, type Post, type Reply, serveBare } from "./wire.ts";

// Measures a campaign to people who are not in the hub's memory, beside sends to people who are.

const ACTIVE_PEOPLE = 1000;
const BATCH = 500;
const REPLY_INTERVAL_MS = 50;
const SHORT_SHUTDOWN = "--closing-flush=500ms";
const RATE = "messages/s, until the channel has all";
const FULL_RATE = "messages/s, with all receipts and flushes";
const FILES_WRITTEN = /^concord_hub_background_operations_total\{operation="(?:flush|merge)",code="OK"\} (\d+)/gm;

/** Plays the application and the channel. It sends numbered messages through a hub, and records when each arrives. */
export class Sends implements Disposable {
  readonly arrivals = new Map<number, number>();
  readonly receipts = new Receipts((request) => this.#accepted(request));
  /** The calls with a message that the channel had already. */
  repeats = 0;
  readonly #hub: HubProcess;
  readonly #client: BareClient;
  #mock: Disposable | undefined;
  #count = 0;
  #restart: Promise<unknown> | undefined;

  private constructor(hub: HubProcess) {
    this.#hub = hub;
    this.#client = new BareClient(hub.port);
  }

  static async open(hub: HubProcess): Promise<Sends> {
    const sends = new Sends(hub);
    const mock = await serveBare((_, body) => sends.#respond(body));
    sends.#mock = mock;
    await addAccount(hub, mock.url, 0);
    return sends;
  }

  /** Sends single messages to the active people for this long, and at least one to each. */
  async toActivePeople(seconds: number): Promise<void> {
    const hasTime = forSeconds(seconds);
    await inFlight(
      64,
      (at) => hasTime() || at < ACTIVE_PEOPLE,
      (at) => this.#post("messages", this.#message(at % ACTIVE_PEOPLE)),
    );
    await arrived(this.arrivals, this.#count);
  }

  /** @param id - the id of each message, which makes a repeated request harmless */
  async campaign(campaign: string, people: number, id?: string): Promise<void> {
    const batch = (first: number) =>
      Array.from({ length: Math.min(BATCH, people - first) }, (_, at) => ({
        ...this.#message(ACTIVE_PEOPLE + first + at),
        campaign,
        id,
      }));
    await inFlight(
      4,
      (at) => at * BATCH < people,
      (at) => this.#post("messages", { messages: batch(at * BATCH) }),
    );
    await arrived(this.arrivals, this.#count);
  }

  /** Measures `work`, with its receipts and the flushes that they cause. */
  async measure(work: () => Promise<Figures>, people: number): Promise<Figures> {
    const [first, cpuSeconds, files] = [this.#count, cpuSecondsOf(this.#hub.pid), await this.#filesWritten()];
    const [startMs, receipts] = [performance.now(), this.receipts.accepted];
    const figures = await work();
    const count = this.#count - first;
    const rate = (): number => (1000 * count) / (performance.now() - startMs);
    const cost = (): number => (1e6 * (cpuSecondsOf(this.#hub.pid) - cpuSeconds)) / count;
    const [sendRate, sendCost, sendReceipts] = [rate(), cost(), this.receipts.accepted - receipts];
    await this.receipts.finish();
    await this.#post("flush");
    return {
      [RATE]: sendRate,
      "receipts accepted by then, for each message": sendReceipts / count,
      [FULL_RATE]: rate(),
      [PROCESSOR_TIME]: cost(),
      "the same, until the channel has all (µs)": sendCost,
      "files written for 100 people": (100 * ((await this.#filesWritten()) - files)) / people,
      "peak memory (MB)": peakBytesOf(this.#hub.pid) / MB,
      ...figures,
    };
  }

  /** Sends ordinary replies to a few active people while `work` runs, and returns their latency. */
  async repliesDuring(work: Promise<void>): Promise<Figures> {
    const replies: { number: number; startMs: number; response: Promise<unknown> }[] = [];
    const ended = work.then(() => true);
    while (!(await Promise.race([ended, delay(REPLY_INTERVAL_MS, false)]))) {
      const [number, startMs] = [this.#count, performance.now()];
      replies.push({ number, startMs, response: this.#post("messages", this.#message(replies.length % 20)) });
    }
    await Promise.all(replies.map(({ response }) => response));
    await arrived(this.arrivals, this.#count);
    const times = replies.map(({ number, startMs }) => this.arrivals.get(number)! - startMs);
    return percentiles("a reply meanwhile, until the channel", times, 50, 99);
  }

  /** Kills the hub and starts it. Returns the seconds until it is ready, and until a reply has reached the channel. */
  async kill(): Promise<[ready: number, served: number]> {
    const startMs = performance.now();
    await (this.#restart = this.#hub.stop("SIGKILL").then(() => this.#hub.start()));
    const [readyMs, number] = [performance.now(), this.#count];
    await this.#post("messages", this.#message(0));
    while (!this.arrivals.has(number)) await delay(5);
    return [(readyMs - startMs) / 1000, (performance.now() - startMs) / 1000];
  }

  [Symbol.dispose](): void {
    for (const part of [this.#client, this.#mock]) part?.[Symbol.dispose]();
  }

  #respond(body: string): Reply {
    const number = numberIn(body);
    if (number === undefined) return CHECKED;
    if (this.arrivals.has(number)) this.repeats += 1;
    else {
      this.arrivals.set(number, performance.now());
      this.receipts.report(number, body);
    }
    return sent(number);
  }

  async #filesWritten(): Promise<number> {
    const response = await fetch(`${this.#hub.url}/metrics`, { headers: { authorization: this.#hub.authorization } });
    assert.ok(response.ok);
    return sum([...(await response.text()).matchAll(FILES_WRITTEN)].map(([, count]) => Number(count)));
  }

  #message(person: number): object {
    return { account: accountName(0), to: addressOf(person), text: sample(this.#count++).text };
  }

  #post(path: string, body?: object): Promise<void> {
    const text = body === undefined ? "" : JSON.stringify(body);
    return this.#accepted([`/v1/${path}`, `authorization: ${this.#hub.authorization}`, text]);
  }

  /** Repeats a request that `kill` has interrupted. */
  async #accepted(request: Post): Promise<void> {
    const restart = this.#restart;
    await restart;
    try {
      await this.#client.postUntilAccepted(...request);
    } catch (error) {
      if (restart === this.#restart) throw error;
      await this.#accepted(request);
    }
  }
}

export async function campaigns(
  dataDir: string,
  options: ProcessOptions,
  people: number,
  seconds: number,
): Promise<Table> {
  await using hub = await HubProcess.open(dataDir, [], options);
  using sends = await Sends.open(hub);
  const toActivePeople = (duration: number): Promise<Figures> =>
    sends.measure(() => sends.toActivePeople(duration).then(() => ({})), ACTIVE_PEOPLE);

  await toActivePeople(seconds / 2);
  const active = await toActivePeople(seconds);
  const campaign = async (name: string): Promise<Figures> => {
    const figures = await sends.measure(() => sends.repliesDuring(sends.campaign(name, people)), people);
    for (const rate of [RATE, FULL_RATE]) figures[`${rate} ÷ active people`] = figures[rate]! / active[rate]!;
    return figures;
  };
  const first = await campaign("spring");
  // The restart removes the recipients from memory.
  await hub.stop("SIGTERM");
  await hub.start();
  await toActivePeople(seconds / 2);
  const second = await campaign("summer");
  const shutdownAfter = async (name: string): Promise<number> => {
    await sends.campaign(name, people / 5);
    await sends.receipts.finish();
    return (await timed(() => hub.stop("SIGTERM"))) / 1000;
  };
  second["shutdown after a campaign to a fifth of them (s)"] = await shutdownAfter("autumn");
  hub.words.push(SHORT_SHUTDOWN);
  await hub.start();
  second[`the same, with ${SHORT_SHUTDOWN} (s)`] = await shutdownAfter("winter");
  return { "active people": active, "new people": first, "known people": second };
}

/**
 * Kills the hub in the middle of a campaign, and again when the most changes wait in the journal.
 *
 * @param isUpgraded - this checkout takes over after the first kill, whichever command the options name
 */
export async function killedCampaign(
  dataDir: string,
  options: ProcessOptions,
  people: number,
  isUpgraded = false,
): Promise<Figures> {
  await using hub = await HubProcess.open(dataDir, [], options);
  if (isUpgraded) hub.command = EXECUTABLE;
  using sends = await Sends.open(hub);
  const killHalfway = () => arrived(sends.arrivals, people / 2).then(() => sends.kill());
  const [halfway] = await Promise.all([killHalfway(), sends.campaign("spring", people, "offer")]);
  await sends.receipts.finish();
  const atEnd = await sends.kill();
  await sends.receipts.finish();
  const check = async (at: number): Promise<void> => {
    const path = `people/whatsapp:${addressOf(ACTIVE_PEOPLE + at)}/messages`;
    const { items } = await hub.json<{ items: Message[] }>("GET", path);
    const statuses = items.map(({ status }) => status);
    assert.deepEqual(statuses, [lastStatusOf(numberIn(items[0]?.text ?? "") ?? 0)], `${path} has other messages`);
  };
  await inFlight(16, (at) => at < people, check);
  return {
    "killed halfway, until ready (s)": halfway[0],
    "the same, until a reply has arrived (s)": halfway[1],
    "killed after the last receipt, until ready (s)": atEnd[0],
    "then until a reply has arrived (s)": atEnd[1],
    "recipients with the message and its last receipt": people,
    "repeats of interrupted calls": sends.repeats,
    "peak memory after the last start (MB)": peakBytesOf(hub.pid) / MB,
  };
}
