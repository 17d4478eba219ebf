import type { Card } from "../../codec/card.ts";
import type { Hello, HelloResponse } from "../../codec/handshake.ts";
import { InvariantError } from "../../../common/assert.ts";
import type { MemberId } from "../../raft/types.ts";
import { meetingHello, respondToHello, probeHello, requireSameCluster, sessionHello } from "../admission.ts";
import type { TransportLogger } from "../logger.ts";
import { ASIDE_BYTES_MAX, type AsideOutcome } from "../questions.ts";
import type { Meeting, Peer, ProbeResponse, Transport, TransportHandler, TransportIdentity } from "../transport.ts";
import type { Connection } from "./connection.ts";
import type { PeerTrust } from "../credentials.ts";
import type { DialContext } from "./dial.ts";
import { Dialer, type DialerContext } from "./dialer.ts";
import { payloadLength } from "./frame.ts";
import { type TransportLimits, transportLimits } from "./limits.ts";
import { Listener } from "./listener.ts";
import { meet, probe } from "./probe.ts";
import { Refusals } from "./refusals.ts";
import { NameResolver } from "./resolver.ts";
import {
  countConnection,
  countDisconnection,
  countDropped,
  countReceived,
  countSent,
  type DropReason,
  type FrameCounters,
  newCounters,
  type PeerStatistics,
} from "./statistics.ts";

export interface TcpTransportOptions {
  /**
   * `http://host:port`, `https://host:port`, `unix:///path` or `unixs:///path`. Port 0 picks a free one; see `urls`.
   */
  readonly listenUrls: readonly string[];
  readonly identity: TransportIdentity;
  /** The cluster secret, or a certificate and the checks for peers. Required if any URL, local or a peer's, uses TLS. */
  readonly tls?: PeerTrust;
  readonly limits?: Partial<TransportLimits>;
  readonly logger: TransportLogger;
  /** Reports a ping's round-trip time, about every `pingIntervalMs` on each connection. */
  readonly onRoundTrip?: (memberId: MemberId, durationMs: number) => void;
  /** Receives what a peer passed to `sendAside`. `payload` is valid during the call only. @default it is dropped */
  readonly onAside?: (from: MemberId, payload: Uint8Array) => void;
  /** @default c-ares with /etc/hosts and the search list of /etc/resolv.conf */
  readonly resolver?: NameResolver;
  /** A number in [0, 1), for the jitter of dials. @default Math.random */
  readonly random?: () => number;
}

/** The connections with one member. Frames use the outgoing one, or the incoming one while there is no other. */
interface Link {
  incoming: Connection | undefined;
  outgoing: Connection | undefined;
}

/** Carries frames over TCP or TLS. Each side dials the other, so that both notice a disconnect immediately. */
export class TcpTransport implements Transport {
  readonly #options: TcpTransportOptions;
  readonly #limits: TransportLimits;
  readonly #listeners: readonly Listener[];
  readonly #dialers = new Map<MemberId, Dialer>();
  readonly #links = new Map<MemberId, Link>();
  readonly #counters = new Map<MemberId, FrameCounters>();
  readonly #unreachable = new Set<MemberId>();
  readonly #probes = new Set<() => void>();
  readonly #dialContext: DialContext;
  readonly #refusals: Refusals;
  #identity: TransportIdentity;
  #handler: TransportHandler | undefined;
  #heart: NodeJS.Timeout | undefined;
  #lastBeat = 0;
  #closed = false;

  /** @throws ConcordError `CONCORD_CONFIGURATION_INVALID` for invalid URLs or limits. */
  constructor(options: TcpTransportOptions) {
    this.#options = options;
    this.#identity = options.identity;
    this.#limits = transportLimits(options.limits);
    this.#dialContext = {
      limits: this.#limits,
      credentials: options.tls,
      resolver: options.resolver ?? new NameResolver(),
    };
    this.#refusals = new Refusals(options.logger);
    const context = {
      limits: this.#limits,
      credentials: options.tls,
      logger: options.logger,
      groupId: options.identity.groupId,
    };
    const events = {
      onHello: (hello: Hello, name: string | undefined) => this.#onHello(hello, name),
      onSession: (hello: Hello, connection: Connection) => this.#onSession(hello, connection),
    };
    this.#listeners = options.listenUrls.map((url) => new Listener(context, url, events));
  }

  /** The listen URLs with the ports that were bound. */
  get urls(): readonly string[] {
    return this.#listeners.map((listener) => listener.url);
  }

  /** One row for each peer. */
  statistics(): readonly PeerStatistics[] {
    return [...this.#counters].map(([memberId, counters]) => {
      const connection = this.#connectionTo(memberId);
      return {
        memberId,
        connected: connection !== undefined,
        bufferedBytes: connection?.bufferedBytes ?? 0,
        ...counters,
        droppedFrames: { ...counters.droppedFrames },
      };
    });
  }

  start(handler: TransportHandler, done: (error: Error | undefined) => void): void {
    if (this.#handler !== undefined) throw new InvariantError("The transport was started twice");
    this.#handler = handler;
    if (this.#listeners.length > 0) this.#startHeart();
    let waiting = this.#listeners.length;
    let failure: Error | undefined;
    if (waiting === 0) void Promise.resolve(undefined).then(done);
    for (const listener of this.#listeners)
      listener.listen((error) => {
        failure ??= error;
        waiting -= 1;
        if (waiting > 0) return;
        if (failure === undefined) done(undefined);
        else this.close(() => done(failure));
      });
  }

  setIdentity(identity: TransportIdentity): void {
    requireSameCluster(this.#identity, identity);
    // A waiting member takes its assigned ID over a connection that must stay open.
    const isAnotherMember = this.#identity.clusterId !== "" && identity.memberId !== this.#identity.memberId;
    this.#identity = identity;
    if (!isAnotherMember) return;
    const links = [...this.#links.values()];
    this.#links.clear();
    for (const link of links) link.incoming?.destroy("this member has a new ID");
    for (const dialer of this.#dialers.values()) dialer.reconnect("this member has a new ID");
  }

  setPeers(peers: readonly Peer[]): void {
    if (this.#closed) return;
    const requested = new Map(
      peers.filter((peer) => peer.id !== this.#identity.memberId).map((peer) => [peer.id, peer]),
    );
    if (requested.size > 0) this.#startHeart();
    for (const [id, dialer] of this.#dialers) if (!requested.has(id)) this.#dropPeer(id, dialer);
    for (const [id, peer] of requested) {
      const dialer = this.#dialers.get(id);
      if (dialer === undefined) this.#addPeer(peer);
      else dialer.setPeer(peer);
    }
  }

  send(to: MemberId, chunks: readonly Uint8Array[]): boolean {
    const counters = this.#counters.get(to);
    const bytes = payloadLength(chunks);
    const dropped = this.#trySend(to, chunks, bytes);
    if (dropped === undefined) {
      countSent(counters, bytes);
      return true;
    }
    countDropped(counters, dropped);
    this.#reportUnreachable(to);
    return false;
  }

  flush(): void {
    for (const { incoming, outgoing } of this.#links.values()) {
      outgoing?.flush();
      incoming?.flush();
    }
  }

  /** Sends a frame that bypasses the handler, even if it is dropped. A busy connection is reserved for Raft. */
  sendAside(to: MemberId, payload: Uint8Array): AsideOutcome {
    const connection = this.#connectionTo(to);
    if (connection === undefined || connection.ended) return "dropped";
    const hasSpace = connection.bufferedBytes + ASIDE_BYTES_MAX < this.#limits.bufferBytesMax / 2;
    return hasSpace && connection.send("aside", [payload]) ? "sent" : "dropped";
  }

  connected(member: MemberId): boolean {
    return this.#connectionTo(member)?.ended === false;
  }

  refusals(): readonly string[] {
    return this.#refusals.messages;
  }

  probe(
    urls: readonly string[],
    done: (error: Error | undefined, response: ProbeResponse | undefined) => void,
    minimumVersion?: number,
  ): void {
    const cancel = probe(this.#dialContext, urls, probeHello(this.#identity, minimumVersion), (error, response) => {
      this.#probes.delete(cancel);
      done(error, response);
    });
    this.#probes.add(cancel);
    if (this.#closed) cancel();
  }

  meet(url: string, card: Card, done: (meeting: Meeting) => void, onAccepted?: () => void): void {
    const cancel = meet({ ...this.#dialContext, onAccepted }, url, meetingHello(this.#identity, card), (meeting) => {
      this.#probes.delete(cancel);
      done(meeting);
    });
    this.#probes.add(cancel);
    if (this.#closed) cancel();
  }

  /** Closes all connections. The handler gets no more events, and probes and meetings in progress fail. */
  close(done: () => void): void {
    this.#closed = true;
    clearInterval(this.#heart);
    for (const dialer of this.#dialers.values()) dialer.stop();
    this.#dialers.clear();
    for (const cancel of this.#probes) cancel();
    const links = [...this.#links.values()];
    this.#links.clear();
    for (const link of links) link.incoming?.finish("this member is shutting down");
    let waiting = this.#listeners.length;
    if (waiting === 0) void Promise.resolve().then(done);
    for (const listener of this.#listeners)
      listener.close(() => {
        waiting -= 1;
        if (waiting === 0) done();
      });
  }

  /**
   * Starts the heartbeat on demand. A standalone member needs none, and tests with fake timers would have to run it.
   */
  #startHeart(): void {
    if (this.#heart !== undefined) return;
    this.#lastBeat = performance.now();
    this.#heart = setInterval(() => this.#beat(), this.#limits.pingIntervalMs);
  }

  #trySend(to: MemberId, chunks: readonly Uint8Array[], bytes: number): DropReason | undefined {
    if (bytes > this.#limits.frameBytesMax) {
      this.#options.logger.warn("Dropped a frame that exceeds the size limit", {
        event: "peer.frame_too_large",
        memberId: to,
        bytes,
      });
      return "tooLarge";
    }
    const connection = this.#connectionTo(to);
    if (connection === undefined || connection.ended) return "disconnected";
    return connection.send("message", chunks) ? undefined : "full";
  }

  #addPeer(peer: Peer): void {
    const context: DialerContext = {
      ...this.#dialContext,
      logger: this.#options.logger,
      random: this.#options.random ?? Math.random,
      identity: () => this.#identity,
      hello: (to) => sessionHello(this.#identity, to),
    };
    const dialer = new Dialer(context, peer, {
      onUp: (connection) => {
        this.#link(peer.id).outgoing = connection;
        countConnection(this.#counters.get(peer.id));
      },
      onDown: (connection) => this.#onEnd(peer.id, connection),
      onFrame: (payload) => this.#deliver(peer.id, payload),
      onAside: (payload) => this.#options.onAside?.(peer.id, payload),
      onReceiving: () => this.#handler?.onReceiving?.(peer.id),
      onRoundTrip: (durationMs) => this.#options.onRoundTrip?.(peer.id, durationMs),
      onRemoved: () => this.#handler?.onRemoved(),
      onRefused: (reason) => this.#refusals.report(reason),
    });
    this.#dialers.set(peer.id, dialer);
    this.#counters.set(peer.id, newCounters());
    dialer.dialNow();
  }

  /** A removed member loses both connections, and learns of its removal when it dials again. */
  #dropPeer(id: MemberId, dialer: Dialer): void {
    this.#dialers.delete(id);
    this.#counters.delete(id);
    dialer.stop();
    const link = this.#links.get(id);
    if (link === undefined) return;
    link.outgoing = undefined;
    if (link.incoming === undefined) this.#links.delete(id);
    else this.#dropIfRemoved(id);
  }

  #dropIfRemoved(id: MemberId): void {
    if (this.#dialers.has(id) || this.#handler?.isRemoved(id) !== true) return;
    const incoming = this.#links.get(id)?.incoming;
    this.#links.delete(id);
    incoming?.destroy("the member was removed");
  }

  #onHello(hello: Hello, certificateName: string | undefined): HelloResponse {
    const handler = this.#handler;
    if (handler === undefined || this.#closed) return { type: "refused", reason: "this member is shutting down" };
    if (hello.kind === "session" && !this.#links.has(hello.from.id) && this.#links.size >= this.#limits.sessionsMax)
      return { type: "refused", reason: `too many members are connected; the limit is ${this.#limits.sessionsMax}` };
    const response = respondToHello(this.#identity, handler, hello, certificateName);
    if (response.type === "refused") this.#refusals.report(response.reason);
    else if (response.type === "probed") this.#refusals.report(response.reply.reason);
    return response;
  }

  #onSession(hello: Hello, connection: Connection): void {
    const from = hello.from.id;
    const link = this.#link(from);
    const previous = link.incoming;
    link.incoming = connection;
    countConnection(this.#counters.get(from));
    connection.becomeSession({
      onFrame: (kind, payload) => {
        if (kind === "message") this.#deliver(from, payload);
        else if (kind === "aside") this.#options.onAside?.(from, payload);
        else connection.destroy(`the peer sent a ${kind} after its handshake`);
      },
      onReceiving: () => this.#handler?.onReceiving?.(from),
      onRoundTrip: (durationMs) => this.#options.onRoundTrip?.(from, durationMs),
      onEnd: () => this.#onEnd(from, connection),
    });
    // A member has only one connection to us, so an older one is half-open. That happens when a host loses power and
    // the member comes back elsewhere. Our outgoing connection leads to the same dead host.
    if (previous !== undefined) {
      previous.destroy("the peer reconnected");
      link.outgoing?.destroy("the peer reconnected");
    }
    this.#dialers.get(from)?.dialNow();
  }

  #onEnd(member: MemberId, connection: Connection): void {
    const link = this.#links.get(member);
    if (link === undefined || this.#closed) return;
    if (link.incoming === connection) link.incoming = undefined;
    else if (link.outgoing === connection) link.outgoing = undefined;
    else return;
    if (link.incoming !== undefined || link.outgoing !== undefined) return;
    this.#links.delete(member);
    countDisconnection(this.#counters.get(member));
    this.#handler?.onConnectionLost(member);
  }

  /** A newly adopted member does not know its peers' URLs yet, so it responds over their connections. */
  #connectionTo(member: MemberId): Connection | undefined {
    return this.#dialers.get(member)?.connection ?? this.#links.get(member)?.incoming;
  }

  #deliver(from: MemberId, payload: Uint8Array): void {
    countReceived(this.#counters.get(from), payload.length);
    this.#handler?.onFrame(from, payload);
  }

  #link(member: MemberId): Link {
    return this.#links.getOrInsert(member, { incoming: undefined, outgoing: undefined });
  }

  /** Reports once per event loop iteration, and never synchronously from `send`. */
  #reportUnreachable(member: MemberId): void {
    if (this.#closed || this.#unreachable.has(member)) return;
    this.#unreachable.add(member);
    setImmediate(() => {
      this.#unreachable.delete(member);
      if (!this.#closed) this.#handler?.onUnreachable(member);
    });
  }

  #beat(): void {
    // The handler may have admitted a removed member for a while.
    for (const id of this.#links.keys()) this.#dropIfRemoved(id);
    const now = performance.now();
    this.#refusals.forgetBefore(now - 2 * this.#limits.pingIntervalMs);
    const elapsedMs = now - this.#lastBeat;
    this.#lastBeat = now;
    // If this process was stalled, incoming data has not been read yet, so do not count the time against peers.
    const fair = elapsedMs < 2 * this.#limits.pingIntervalMs ? elapsedMs : 0;
    for (const link of [...this.#links.values()]) {
      link.incoming?.beat(fair);
      link.outgoing?.beat(fair);
    }
  }
}
