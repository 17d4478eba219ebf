import type { Socket } from "node:net";
import { HANDSHAKE_BYTES_MAX } from "../../codec/handshake.ts";
import { FRAME_HEADER_BYTES, FrameDecoder, frameHeader, type FrameKind, payloadLength } from "./frame.ts";
import type { TransportLimits } from "./limits.ts";

export interface ConnectionEvents {
  /** Anything but pings and pongs. `payload` is valid during the call only. */
  onFrame(kind: FrameKind, payload: Uint8Array): void;
  /** Called when bytes have arrived that leave a frame incomplete. */
  onReceiving?(): void;
  /** Called when the peer responds to a ping. */
  onRoundTrip?(durationMs: number): void;
  /** Called once, when the peer closes the connection, it fails, or `destroy` is called. */
  onEnd(reason: string): void;
}

/** Time allowed to flush on close, so that a peer that does not read cannot hold the connection open. */
const LINGER_MS = 1000;

/** TCP keep-alive delay, chosen below the idle timeouts of NAT tables and load balancers. */
const KEEP_ALIVE_MS = 15_000;

/**
 * A plain or TLS connection that carries frames. It ends as soon as either side closes its half, so that a peer's
 * failure is detected promptly.
 */
export class Connection {
  readonly #socket: Socket;
  readonly #limits: TransportLimits;
  readonly #groupId: number;
  readonly #decoder: FrameDecoder;
  #events: ConnectionEvents | undefined;
  #corked = false;
  #ended = false;
  #heardSinceCheck = true;
  #silentMs = 0;
  #isSession = false;
  /** When the outstanding ping was sent. */
  #pingedAt: number | undefined;

  constructor(socket: Socket, groupId: number, limits: TransportLimits, events: ConnectionEvents) {
    this.#socket = socket;
    this.#limits = limits;
    this.#groupId = groupId;
    this.#events = events;
    this.#decoder = new FrameDecoder(groupId, Math.min(HANDSHAKE_BYTES_MAX, limits.frameBytesMax), (kind, payload) => {
      if (kind === "ping") this.#onPing();
      else if (kind === "pong") this.#onPong();
      else this.#events?.onFrame(kind, payload);
    });
    socket.setNoDelay(true);
    socket.setKeepAlive(true, KEEP_ALIVE_MS);
    socket.on("data", (bytes: Buffer) => this.#onData(bytes));
    socket.on("end", () => this.destroy("the peer closed the connection"));
    socket.on("error", (error: Error) => this.destroy(error.message));
    socket.on("close", () => this.destroy("the connection was closed"));
  }

  get ended(): boolean {
    return this.#ended;
  }

  get bufferedBytes(): number {
    return this.#socket.writableLength;
  }

  get remote(): string {
    return `${this.#socket.remoteAddress ?? "?"}:${this.#socket.remotePort ?? 0}`;
  }

  /** Called once the peer is authenticated. Raises the frame size limit and switches the event receiver. */
  becomeSession(events: ConnectionEvents): void {
    this.#events = events;
    this.#isSession = true;
    this.#decoder.bytesMax = this.#limits.frameBytesMax;
  }

  /**
   * Sends one frame, or drops it if the buffer is full. Frames sent in the same tick share one system call. The chunks
   * must not change before they are sent.
   *
   * @returns Whether the frame was queued.
   */
  send(kind: FrameKind, chunks: readonly Uint8Array[]): boolean {
    if (this.#ended || this.#socket.destroyed) return false;
    const bytes = FRAME_HEADER_BYTES + payloadLength(chunks);
    const waiting = this.#socket.writableLength;
    // The first frame always fits; otherwise a frame larger than the buffer could never be sent.
    if (waiting > 0 && waiting + bytes > this.#limits.bufferBytesMax) return false;
    this.#cork();
    this.#socket.write(frameHeader(kind, this.#groupId, chunks));
    for (const chunk of chunks) if (chunk.length > 0) this.#socket.write(chunk);
    return true;
  }

  /** Sends the queued frames now. */
  flush(): void {
    if (!this.#corked) return;
    this.#corked = false;
    this.#socket.uncork();
  }

  /**
   * Sends a ping, or closes the connection if the peer has been silent too long. Must be called every `pingIntervalMs`.
   *
   * @param elapsedMs Time since the last call; 0 if this process was stalled, which is not the peer's fault.
   */
  beat(elapsedMs: number): void {
    this.#silentMs = this.#heardSinceCheck ? 0 : this.#silentMs + elapsedMs;
    this.#heardSinceCheck = false;
    if (this.#silentMs >= this.#limits.idleTimeoutMs) this.destroy("the peer was idle for too long");
    else if (this.send("ping", [])) this.#pingedAt ??= performance.now();
  }

  /** Unauthenticated peers get no response. */
  #onPing(): void {
    if (this.#isSession) this.send("pong", []);
  }

  #onPong(): void {
    if (this.#pingedAt === undefined) return;
    const durationMs = performance.now() - this.#pingedAt;
    this.#pingedAt = undefined;
    this.#events?.onRoundTrip?.(durationMs);
  }

  /** Closes the connection after flushing queued frames. */
  finish(reason: string): void {
    if (this.#ended) return;
    this.flush();
    this.#end(reason);
    this.#socket.destroySoon();
    const timer = setTimeout(() => this.#socket.destroy(), LINGER_MS);
    this.#socket.once("close", () => clearTimeout(timer));
  }

  destroy(reason: string): void {
    if (this.#ended) return;
    this.#end(reason);
    this.#socket.destroy();
  }

  #end(reason: string): void {
    this.#ended = true;
    const events = this.#events;
    this.#events = undefined;
    events?.onEnd(reason);
  }

  #onData(bytes: Buffer): void {
    if (this.#ended) return;
    this.#heardSinceCheck = true;
    try {
      this.#decoder.push(bytes);
      if (this.#decoder.isInFrame) this.#events?.onReceiving?.();
    } catch (error) {
      if (!(error instanceof Error) || error.name !== "CodecError") throw error;
      this.destroy(error.message);
    }
  }

  #cork(): void {
    if (this.#corked) return;
    this.#corked = true;
    this.#socket.cork();
    // A promise reaction costs less than `process.nextTick`, whose record V8 builds on a slow path.
    void Promise.resolve().then(() => this.flush());
  }
}
