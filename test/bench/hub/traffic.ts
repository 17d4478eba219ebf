import type { HubProcess } from "../../hub/chaos/deployment/hub-process.ts";
import { sample } from "./subjects.ts";
import { arrived, inFlight, openLoop } from "./timing.ts";
import { accountName, addAccount, addressOf, CHECKED, incoming, numberIn, receipt, sent } from "./whatsapp.ts";
import { BareClient, type Post, type Reply, serveBare } from "./wire.ts";

export type Kind = "sent" | "received";
type Hub = Pick<HubProcess, "port" | "authorization" | "json">;

/** A phone confirms a message after the channel has responded to it. */
const RECEIPT_AFTER_MS = 100;
const EVENTS = ["message.accepted", "message.sent", "message.delivered", "message.received"];

/**
 * Mocks the application, the channel and a load balancer. A sent message is complete when the endpoint has its
 * `message.delivered`, and a received one when it has `message.received`.
 */
export class Traffic implements Disposable {
  /** The messages are spread over this many accounts. */
  accounts = 0;
  /** The number of requests that got a 503. */
  shed = 0;
  readonly #hubs: readonly Hub[];
  readonly #clients = new Map<Hub, BareClient>();
  readonly #complete = new Set<number>();
  #mock!: Awaited<ReturnType<typeof serveBare>>;
  #messages = 0;

  private constructor(hubs: readonly Hub[]) {
    this.#hubs = hubs;
  }

  /** @param hubs - may grow later */
  static async open(hubs: readonly Hub[]): Promise<Traffic> {
    const traffic = new Traffic(hubs);
    traffic.#mock = await serveBare((head, body) => traffic.#respond(head, body));
    await hubs[0]!.json("PUT", "endpoints/app", { url: `${traffic.#mock.url}/events`, types: EVENTS });
    await traffic.growAccounts(1);
    return traffic;
  }

  async growAccounts(count: number): Promise<void> {
    for (; this.accounts < count; this.accounts++) await addAccount(this.#hubs[0]!, this.#mock.url, this.accounts);
  }

  /** Gives each person a history of ten messages, which no channel gets. */
  async addPeople(first: number, count: number): Promise<void> {
    const body = JSON.stringify({ messages: Array.from({ length: 10 }, () => ({ text: "x".repeat(200) })) });
    await inFlight(
      32,
      (at) => at < count,
      (at) => this.#post([`/v1/people/whatsapp:${addressOf(first + at)}/messages`, this.#authorization, body]),
    );
  }

  /** Runs messages at a fixed rate until all are complete. Returns each latency, from when the message was due. */
  async steady(kind: Kind, perSecond: number, seconds: number, nextPerson: () => number): Promise<number[]> {
    const calls = await openLoop(perSecond, seconds, () => this.#start(kind, nextPerson()));
    await arrived(this.#complete, this.#messages);
    return calls.map(({ dueMs, endMs }) => endMs - dueMs);
  }

  /** Runs messages of these kinds in turn, as fast as the hubs accept them, until all are complete. */
  async saturate(kinds: readonly Kind[], count: number, nextPerson: () => number): Promise<void> {
    const start = (at: number): Promise<void> => this.#start(kinds[at % kinds.length]!, nextPerson());
    await inFlight(32 * this.#hubs.length, (at) => at < count, start);
    await arrived(this.#complete, this.#messages);
  }

  /** Resolves when all hubs have written their people's changes to the bucket. */
  async flush(): Promise<void> {
    await this.#post(["/v1/flush", this.#authorization, ""]);
  }

  [Symbol.dispose](): void {
    for (const part of [this.#mock, ...this.#clients.values()]) part[Symbol.dispose]();
  }

  get #authorization(): string {
    return `authorization: ${this.#hubs[0]!.authorization}`;
  }

  #start(kind: Kind, person: number): Promise<void> {
    const message = this.#messages++;
    const [account, to] = [message % this.accounts, addressOf(person)];
    if (kind === "received") return this.#post(incoming(account, to, message));
    const body = JSON.stringify({ account: accountName(account), to, text: sample(message).text });
    return this.#post(["/v1/messages", `${this.#authorization}\r\nidempotency-key: key-${message}`, body]);
  }

  async #post(request: Post): Promise<void> {
    const hub = this.#hubs[Math.floor(Math.random() * this.#hubs.length)]!;
    const client = this.#clients.get(hub) ?? new BareClient(hub.port);
    this.#clients.set(hub, client);
    const repeats = await client.postUntilAccepted(...request);
    this.shed += repeats;
  }

  #respond(head: string, body: string): Reply {
    const message = numberIn(body);
    if (message === undefined) return CHECKED;
    if (head.startsWith("POST /events")) {
      if (/"message\.(delivered|received)"/.test(body)) this.#complete.add(message);
      return [200, "{}"];
    }
    setTimeout(() => void this.#post(receipt(message % this.accounts, message, body)), RECEIPT_AFTER_MS);
    return sent(message);
  }
}
