import type { Hello } from "../../codec/handshake.ts";
import { checkResponse } from "../admission.ts";
import type { TransportLogger } from "../logger.ts";
import type { Peer, TransportIdentity } from "../transport.ts";
import type { Connection } from "./connection.ts";
import { type Handshake, dial, type DialContext } from "./dial.ts";

export interface DialerContext extends DialContext {
  readonly logger: TransportLogger;
  /** Returns a number in [0, 1), for jitter between members that lost a peer at the same time. */
  readonly random: () => number;
  /** Returns the current identity. */
  readonly identity: () => TransportIdentity;
  readonly hello: (to: Peer) => Hello;
}

export interface DialerEvents {
  onUp(connection: Connection): void;
  onDown(connection: Connection): void;
  /** The peer writes over our connection until it has its own. */
  onFrame(payload: Uint8Array): void;
  onAside(payload: Uint8Array): void;
  onReceiving(): void;
  /** Called when the peer responds to a ping. */
  onRoundTrip(durationMs: number): void;
  onRemoved(): void;
  onRefused(reason: string): void;
}

/** A connection that lasted this long resets the backoff. */
const PROVEN_MS = 1000;

/**
 * The time that each of several URLs gets, in successive rounds. It starts short, so that a black hole does not hold up
 * the next URL. They are not dialled at once, because a second session with a peer would replace the first.
 */
const ROUND_TIMEOUTS_MS = [400, 1000, Infinity];

/** Number of failures that are remembered during an outage, so that each is logged once. */
const FAILURES_REMEMBERED_MAX = 32;

/** Maintains one connection to a peer: tries its URLs in order, and redials after every disconnect. */
export class Dialer {
  readonly #context: DialerContext;
  readonly #events: DialerEvents;
  #peer: Peer;
  #connection: Connection | undefined;
  #cancelDial: (() => void) | undefined;
  #timer: NodeJS.Timeout | undefined;
  #stopped = false;
  #urlIndex = 0;
  #pauseMs = 0;
  /** Dials since the last connection, or since the URLs changed. */
  #attempts = 0;
  readonly #failures = new Set<string>();
  #upSince = 0;

  constructor(context: DialerContext, peer: Peer, events: DialerEvents) {
    this.#context = context;
    this.#peer = peer;
    this.#events = events;
  }

  /** The connection over which the peer can be reached now. */
  get connection(): Connection | undefined {
    return this.#connection;
  }

  /** Dials immediately, unless connected or dialling. Called at startup and when the peer is known to be alive. */
  dialNow(): void {
    if (this.#stopped || this.#connection !== undefined || this.#cancelDial !== undefined) return;
    clearTimeout(this.#timer);
    this.#dial();
  }

  /** New URLs replace a dial in progress. An existing connection is kept. */
  setPeer(peer: Peer): void {
    const changed = peer.urls.join() !== this.#peer.urls.join() || peer.drawnId !== this.#peer.drawnId;
    this.#peer = peer;
    if (changed) this.#startOver();
  }

  /** Closes the connection and dials again, for example to present a new identity. */
  reconnect(reason: string): void {
    this.#connection?.destroy(reason);
    this.#startOver();
  }

  /** Closes the connection after flushing queued frames. No event follows. */
  stop(): void {
    this.#stopped = true;
    clearTimeout(this.#timer);
    this.#cancelDial?.();
    this.#cancelDial = undefined;
    this.#connection?.finish("the peer is no longer needed");
  }

  #startOver(): void {
    this.#cancelDial?.();
    this.#cancelDial = undefined;
    this.#urlIndex = 0;
    this.#attempts = 0;
    this.#pauseMs = 0;
    this.dialNow();
  }

  #dial(): void {
    const urls = this.#peer.urls;
    const url = urls[this.#urlIndex % Math.max(urls.length, 1)];
    this.#urlIndex += 1;
    if (url === undefined) {
      this.#retry("the peer has no URL");
      return;
    }
    const peer = this.#peer;
    const round = Math.floor(this.#attempts / urls.length) % ROUND_TIMEOUTS_MS.length;
    this.#attempts += 1;
    const { limits } = this.#context;
    const allowedMs = urls.length > 1 ? (ROUND_TIMEOUTS_MS[round] ?? Infinity) : Infinity;
    const handshakeTimeoutMs = Math.min(allowedMs, limits.handshakeTimeoutMs);
    const context = { ...this.#context, limits: { ...limits, handshakeTimeoutMs } };
    this.#cancelDial = dial(context, url, this.#context.hello(peer), (error, responded) => {
      this.#cancelDial = undefined;
      if (responded === undefined) this.#retry(error?.message ?? "no response");
      else this.#check(peer, responded);
    });
  }

  #check(peer: Peer, responded: Handshake): void {
    const { connection, response } = responded;
    const decision = checkResponse(this.#context.identity(), peer, response, responded.certificateName);
    if (decision.type === "accepted") {
      this.#becomeConnected(connection);
      return;
    }
    connection.becomeSession({ onFrame: () => undefined, onEnd: () => undefined });
    connection.destroy("the handshake failed");
    this.#retry(decision.type === "removed" ? "this member was removed from the cluster" : decision.reason);
    if (decision.type === "removed") this.#events.onRemoved();
    else this.#events.onRefused(decision.reason);
  }

  #becomeConnected(connection: Connection): void {
    this.#connection = connection;
    this.#upSince = performance.now();
    this.#attempts = 0;
    this.#failures.clear();
    // The URL that worked is the first to be tried again.
    this.#urlIndex -= 1;
    connection.becomeSession({
      onFrame: (kind, payload) => {
        if (kind === "message") this.#events.onFrame(payload);
        else if (kind === "aside") this.#events.onAside(payload);
        else connection.destroy(`the peer sent a ${kind} after its handshake`);
      },
      onReceiving: () => this.#events.onReceiving(),
      onRoundTrip: (durationMs) => this.#events.onRoundTrip(durationMs),
      onEnd: (reason) => {
        this.#connection = undefined;
        if (this.#stopped) return;
        if (performance.now() - this.#upSince >= PROVEN_MS) this.#pauseMs = 0;
        this.#retry(reason);
        this.#events.onDown(connection);
      },
    });
    this.#context.logger.info("Connected to peer", {
      event: "peer.connected",
      peer: this.#peer.name,
      memberId: this.#peer.id,
    });
    this.#events.onUp(connection);
  }

  /** Redials, with exponential backoff once every URL has failed. Jitter shortens each delay by up to half. */
  #retry(reason: string): void {
    if (this.#stopped) return;
    if (!this.#failures.has(reason)) {
      if (this.#failures.size >= FAILURES_REMEMBERED_MAX) this.#failures.clear();
      this.#failures.add(reason);
      this.#context.logger.warn("Peer is not connected", {
        event: "peer.disconnected",
        peer: this.#peer.name,
        memberId: this.#peer.id,
        reason,
      });
    }
    const { reconnectMinMs, reconnectMaxMs } = this.#context.limits;
    const isMidRound = this.#attempts % Math.max(this.#peer.urls.length, 1) !== 0;
    if (!isMidRound) this.#pauseMs = Math.min(Math.max(this.#pauseMs * 2, reconnectMinMs), reconnectMaxMs);
    const pauseMs = isMidRound ? 0 : this.#pauseMs;
    this.#timer = setTimeout(() => this.#dial(), pauseMs * (0.5 + this.#context.random() / 2));
  }
}
