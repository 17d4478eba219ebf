import { randomUUID } from "node:crypto";
import { createSocket, type Socket } from "node:dgram";
import { networkInterfaces } from "node:os";
import { setTimeout as delay } from "node:timers/promises";
import { REPLICAS_MAX } from "../../codec/card.ts";
import type { PeerSecret } from "../credentials.ts";
import type { TransportLogger } from "../logger.ts";
import { openAnnouncement, sealAnnouncement } from "./announcement.ts";
import type { JoinEntry } from "./entries.ts";
import { isLoopback } from "./own-address.ts";

export interface MulticastOptions {
  readonly secret: PeerSecret;
  readonly token: string;
  readonly logger: TransportLogger;
  /** Returns the URLs to announce on the interface with this address. */
  readonly urlsAt: (address: string) => readonly string[];
}

const ANNOUNCE_INTERVAL_MS = 1000;
/** A URL is forgotten after this long without an announcement. */
const REMEMBERED_MS = 5000;
/** The first search asks several times, because datagrams can be lost and a replica can be busy. */
const QUESTIONS = 5;
const QUESTION_INTERVAL_MS = 100;
/** Questions within this time share one answer, which bounds the traffic that replayed ones can cause. */
const ANSWER_DELAY_MS = 50;
const FOREIGN_LOG_INTERVAL_MS = 60_000;

/** Announces this replica to a multicast group on every IPv4 interface, and remembers the others' announcements. */
export class MulticastGroup {
  readonly #group: JoinEntry;
  readonly #options: MulticastOptions;
  readonly #sender = randomUUID();
  readonly #heard = new Map<string, { readonly sentAt: number; readonly heardAt: number }>();
  #socket: Socket | undefined;
  #interval: NodeJS.Timeout | undefined;
  #answer: NodeJS.Timeout | undefined;
  #failure: string | undefined;
  #foreign: { readonly from: string; readonly loggedAt: number } | undefined;

  constructor(group: JoinEntry, options: MulticastOptions) {
    this.#group = group;
    this.#options = options;
  }

  /** Whether the socket could not be opened. The next search tries again. */
  get hasFailed(): boolean {
    return this.#failure !== undefined;
  }

  /** Returns the URLs of the other replicas. The first call opens the socket and waits for their answers. */
  async search(): Promise<readonly string[]> {
    if (this.#socket === undefined) {
      this.#open();
      for (let asked = 0; asked < QUESTIONS; asked += 1) {
        this.#announce(true);
        await delay(QUESTION_INTERVAL_MS);
      }
    }
    const now = performance.now();
    for (const [url, { heardAt }] of this.#heard) if (now - heardAt > REMEMBERED_MS) this.#heard.delete(url);
    return [...this.#heard.keys()];
  }

  /** Returns a sentence on why no other replica has been heard. */
  explainSilence(): string {
    const name = `multicast://${this.#group.host}:${this.#group.port}`;
    if (this.#failure !== undefined) return `Cannot use ${name}: ${this.#failure}. Choose another port, or use seeds.`;
    if (this.#foreign !== undefined)
      return `No other replica has answered on ${name}, but ${this.#foreign.from} announces a different cluster secret or token. Give all replicas the same one.`;
    return `No other replica has answered on ${name}. Start the others, or use seeds or dns:// if the network drops multicast, as most clouds do.`;
  }

  close(): void {
    clearInterval(this.#interval);
    clearTimeout(this.#answer);
    this.#answer = undefined;
    this.#socket?.close();
    this.#socket = undefined;
  }

  #open(): void {
    // A synchronous lookup makes `bind` and `send` synchronous, so each datagram leaves on the interface chosen for it.
    const socket = createSocket({
      type: "udp4",
      reuseAddr: true,
      lookup: (host, _options, done) => done(null, host, 4),
    });
    this.#socket = socket;
    this.#interval = setInterval(() => this.#announce(false), ANNOUNCE_INTERVAL_MS);
    socket.on("message", (datagram, { address }) => this.#receive(datagram, address));
    socket.on("error", (error) => {
      this.#failure = error.message;
      this.close();
    });
    this.#failure = undefined;
    socket.bind({ address: "0.0.0.0", port: this.#group.port, exclusive: true });
  }

  /** Interfaces are listed each time, because they come and go. */
  #announce(asks: boolean): void {
    const socket = this.#socket;
    if (socket === undefined) return;
    const { secret, token, urlsAt } = this.#options;
    const { host, port } = this.#group;
    const addresses = interfaceAddresses();
    for (const address of addresses) {
      // Joining fails if the socket has joined already, and either call fails if the interface has just gone.
      succeeds(() => socket.addMembership(host, address));
      if (!succeeds(() => socket.setMulticastInterface(address))) continue;
      for (const url of urlsAt(address)) {
        const datagram = sealAnnouncement({ sender: this.#sender, url, sentAt: Date.now(), asks }, secret, token);
        socket.send(datagram, port, host, () => undefined);
      }
    }
  }

  #receive(datagram: Buffer, from: string): void {
    const announcement = openAnnouncement(datagram, this.#options.secret, this.#options.token);
    if (announcement === "foreign") this.#noteForeign(from);
    if (typeof announcement !== "object" || announcement.sender === this.#sender) return;
    const { url, asks } = announcement;
    const sentAt = Math.max(announcement.sentAt, this.#heard.get(url)?.sentAt ?? 0);
    this.#heard.set(url, { sentAt, heardAt: performance.now() });
    if (this.#heard.size > REPLICAS_MAX) {
      // The one that was signed first is dropped, so replayed announcements cannot displace current ones.
      const [oldest] = [...this.#heard].reduce((left, right) => (right[1].sentAt < left[1].sentAt ? right : left));
      this.#heard.delete(oldest);
    }
    if (!asks) return;
    this.#answer ??= setTimeout(() => {
      this.#answer = undefined;
      this.#announce(false);
    }, ANSWER_DELAY_MS);
  }

  #noteForeign(from: string): void {
    const now = performance.now();
    if (this.#foreign !== undefined && now - this.#foreign.loggedAt < FOREIGN_LOG_INTERVAL_MS) return;
    this.#foreign = { from, loggedAt: now };
    this.#options.logger.info("Ignored an announcement with a different cluster secret or token", {
      event: "peer.announcement_ignored",
      remote: from,
    });
  }
}

/** Returns one IPv4 address for each interface, or the loopback address if the host has no other. */
export function interfaceAddresses(): readonly string[] {
  let interfaces: ReturnType<typeof networkInterfaces> = {};
  // The call throws while the process is out of file descriptors.
  if (!succeeds(() => (interfaces = networkInterfaces()))) return [];
  const addresses = Object.values(interfaces)
    .map((each) => each?.find(({ family }) => family === "IPv4")?.address)
    .filter((address) => address !== undefined)
    .filter((address) => !isLoopback(address));
  return addresses.length > 0 ? addresses : ["127.0.0.1"];
}

function succeeds(call: () => void): boolean {
  try {
    call();
    return true;
  } catch {
    return false;
  }
}
