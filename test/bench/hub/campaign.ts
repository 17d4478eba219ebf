import { setTimeout as delay } from "node:timers/promises";
import { HubProcess } from "../../hub/chaos/deployment/hub-process.ts";
import { cpuSecondsOf, peakBytesOf } from "../system.ts";
import { PROCESSOR_TIME } from "./channels.ts";
import { type Figures, sample, type Table } from "./subjects.ts";
import { arrived, forSeconds, inFlight, MB, percentiles, timed } from "./timing.ts";
import { accountName, addAccount, addressOf, serveChannel } from "./whatsapp.ts";
import { BareClient } from "./wire.ts";

// Measures a campaign to people who are not in the hub's memory, beside sends to people who are.

const ACTIVE_PEOPLE = 1000;
const BATCH = 500;
const REPLY_INTERVAL_MS = 50;
const SHORT_SHUTDOWN = "--closing-flush=500ms";
const RATE = "messages/s, with their flushes";

/** Sends numbered messages through a hub, and records when each reaches the channel. */
class Sends implements Disposable {
  readonly #hub: HubProcess;
  readonly #arrivals: ReadonlyMap<number, number>;
  readonly #client: BareClient;
  #count = 0;

  constructor(hub: HubProcess, arrivals: ReadonlyMap<number, number>) {
    this.#hub = hub;
    this.#arrivals = arrivals;
    this.#client = new BareClient(hub.port);
  }

  /** Sends single messages to the active people for this long, and at least one to each. */
  async toActivePeople(seconds: number): Promise<void> {
    const hasTime = forSeconds(seconds);
    await inFlight(
      64,
      (at) => hasTime() || at < ACTIVE_PEOPLE,
      (at) => this.#post("messages", this.#message(at % ACTIVE_PEOPLE)),
    );
    await arrived(this.#arrivals, this.#count);
  }

  async campaign(campaign: string, people: number): Promise<void> {
    const batch = (first: number) =>
      Array.from({ length: Math.min(BATCH, people - first) }, (_, at) => ({
        ...this.#message(ACTIVE_PEOPLE + first + at),
        campaign,
      }));
    await inFlight(
      4,
      (at) => at * BATCH < people,
      (at) => this.#post("messages", { messages: batch(at * BATCH) }),
    );
    await arrived(this.#arrivals, this.#count);
  }

  /** Measures `work` and the flushes that it causes. */
  async measure(work: () => Promise<void>): Promise<Figures> {
    const [first, cpuSeconds] = [this.#count, cpuSecondsOf(this.#hub.pid)];
    const sendMs = await timed(work);
    const flushMs = await timed(() => this.#post("flush"));
    const count = this.#count - first;
    return {
      [RATE]: (1000 * count) / (sendMs + flushMs),
      "messages/s, until the channel has all": (1000 * count) / sendMs,
      [PROCESSOR_TIME]: (1e6 * (cpuSecondsOf(this.#hub.pid) - cpuSeconds)) / count,
      "peak memory (MB)": peakBytesOf(this.#hub.pid) / MB,
    };
  }

  /** Sends ordinary replies to a few active people while `work` runs, and adds their latency to its figures. */
  async withReplies(work: () => Promise<Figures>): Promise<Figures> {
    const replies: { number: number; startMs: number; response: Promise<unknown> }[] = [];
    const running = work();
    while ((await Promise.race([running, delay(REPLY_INTERVAL_MS)])) === undefined) {
      const [number, startMs] = [this.#count, performance.now()];
      replies.push({ number, startMs, response: this.#post("messages", this.#message(replies.length % 20)) });
    }
    await Promise.all(replies.map(({ response }) => response));
    await arrived(this.#arrivals, this.#count);
    const times = replies.map(({ number, startMs }) => this.#arrivals.get(number)! - startMs);
    return { ...(await running), ...percentiles("a reply meanwhile, until the channel", times, 50, 99) };
  }

  [Symbol.dispose](): void {
    this.#client[Symbol.dispose]();
  }

  #message(person: number): object {
    return { account: accountName(0), to: addressOf(person), text: sample(this.#count++).text };
  }

  #post(path: string, body?: object): Promise<number> {
    const text = body === undefined ? "" : JSON.stringify(body);
    return this.#client.postUntilAccepted(`/v1/${path}`, `authorization: ${this.#hub.authorization}`, text);
  }
}

export async function campaigns(dataDir: string, people: number, seconds: number): Promise<Table> {
  const arrivals = new Map<number, number>();
  using mock = await serveChannel(arrivals);
  await using hub = await HubProcess.open(dataDir);
  await addAccount(hub, mock.url, 0);
  using sends = new Sends(hub, arrivals);
  const warmUp = () => sends.measure(() => sends.toActivePeople(seconds / 2));
  const campaign = (name: string) => sends.withReplies(() => sends.measure(() => sends.campaign(name, people)));

  await warmUp();
  const active = await sends.measure(() => sends.toActivePeople(seconds));
  const first = await campaign("spring");
  // The restart removes the recipients from memory.
  await hub.stop("SIGTERM");
  await hub.start();
  await warmUp();
  const second = await campaign("summer");
  const shutdownAfter = async (name: string): Promise<number> => {
    await sends.campaign(name, people / 5);
    return (await timed(() => hub.stop("SIGTERM"))) / 1000;
  };
  second["shutdown after a campaign to a fifth of them (s)"] = await shutdownAfter("autumn");
  hub.words.push(SHORT_SHUTDOWN);
  await hub.start();
  second[`the same, with ${SHORT_SHUTDOWN} (s)`] = await shutdownAfter("winter");
  return { "active people": active, "new people": first, "known people": second };
}
