import type { Socket } from "node:net";
import { LoopShare, WORK } from "../loop-share.ts";
import { type UnreadBudget, UnreadOutput } from "../unread-output.ts";
import { CancelBudget } from "./cancel-budget.ts";
import { type FrameListener, FrameReader } from "./frame-reader.ts";
import { FrameWriter } from "./frame-writer.ts";
import { ConnectionFault, FLAG, FRAME, REASON, SETTING, STREAM_MAX, WINDOW_BYTES, WINDOW_BYTES_MAX } from "./frames.ts";
import { NO_TABLE } from "./header-block.ts";
import { HeaderReader, type HeaderText, type ReadHeaders, TABLE_BYTES } from "./headers.ts";
import { Stream } from "./stream.ts";
import { StreamTable } from "./stream-table.ts";
import { Window } from "./window.ts";

export interface ConnectionOptions {
  /** Maximum number of concurrent streams. */
  readonly streamsMax: number;
  /** Maximum header list size: names and values, plus 32 bytes per field. */
  readonly headerBytesMax: number;
  /** Receive windows for each stream and for the whole connection. */
  readonly streamWindowBytes: number;
  readonly windowBytes: number;
  /** Called for each new request. It must set the stream's receiver or respond immediately. */
  readonly begin: (stream: Stream, headers: HeaderText) => void;
  /** Called once, last, when the connection has no streams left and accepts no more. */
  readonly ended: () => void;
}

/** Above this many unsent bytes, data is queued on its streams, which are served round-robin. */
const SOCKET_BYTES_MAX = 262_144;
/** Above this many unsent bytes, reading stops, because the client is sending without reading. */
const UNHEARD_BYTES_MAX = 1_048_576;
/** Marks the ping that follows the announcement of a shutdown. */
const SHUTDOWN_PING = 1;
/** Decoding this many bytes of headers, or updating this many streams, is about as much work as a small frame. */
const HEADER_BYTES_PER_WORK = 256;
const STREAMS_PER_WORK = 16;
/** Number of reset streams to remember. */
const REMEMBERED_MAX = 1000;

/** The server's side of HTTP/2 on one connection: RFC 9113, without server push and priorities. */
export class Connection {
  /** Once it is used up, frames wait for the next iteration of the event loop. */
  readonly share = new LoopShare(() => this.#readFrames());
  readonly #reader = new FrameReader(this.#listener());
  readonly #socket: Socket;
  readonly #options: ConnectionOptions;
  readonly #writer: FrameWriter;
  readonly #headers: HeaderReader;
  readonly #streams = new StreamTable<Stream>();
  /** Streams with data waiting to be sent. */
  readonly #waiting = new Set<Stream>();
  /** Streams that we reset. Frames that were already in flight on them are ignored. */
  readonly #reset = new Set<number>();
  readonly #window: Window;
  #unread: UnreadOutput | undefined;
  /** The connection's send window, and the initial send window of new streams. */
  #outWindow = WINDOW_BYTES;
  #streamOutWindow = WINDOW_BYTES;
  /** `small`: the client has shrunk its HPACK table, so the next header block must set the table size to 0. */
  #table: "first" | "small" | "none" = "first";
  #lastStream = 0;
  #sending = false;
  #closing = false;
  #ended = false;
  #heard = true;
  #announced = false;
  readonly #cancels = new CancelBudget();
  /** When the latest read from the socket began. */
  #readAt = 0;
  /** Streams above this one were opened by the read that is being processed. */
  #lastEarlierStream = 0;

  /** @param socket - speaks HTTP/2 from its first byte on */
  constructor(socket: Socket, options: ConnectionOptions) {
    this.#socket = socket;
    this.#options = options;
    this.#writer = new FrameWriter(socket);
    this.#headers = new HeaderReader(options.headerBytesMax);
    this.#window = new Window(options.windowBytes);
    this.#writer.settings([
      [SETTING.streamsMax, options.streamsMax],
      [SETTING.windowBytes, options.streamWindowBytes],
      [SETTING.headerBytesMax, options.headerBytesMax],
    ]);
    this.sendWindow(0, options.windowBytes - WINDOW_BYTES);
    socket.on("data", (chunk: Buffer) => this.#receive(chunk));
    socket.on("drain", () => {
      // A slow reader gets a ping late, after all the data before it.
      this.#heard = true;
      if (!this.share.isUsedUp) socket.resume();
      this.#sendWaiting();
    });
    // An error is followed by `close`, which ends all streams.
    socket.on("error", () => undefined);
    socket.once("close", () => this.#end());
  }

  get streamCount(): number {
    return this.#streams.size;
  }

  /**
   * Tells the client to start no more requests, and closes one round trip later. Requests that are already on their way
   * are still processed (RFC 9113, section 6.8).
   */
  announceClose(): void {
    if (this.#announced || this.#closing) return;
    this.#announced = true;
    this.#writer.numbers(FRAME.goAway, 0, STREAM_MAX, REASON.none);
    this.#writer.numbers(FRAME.ping, 0, 0, SHUTDOWN_PING);
  }

  /**
   * Tells the client to disconnect: GOAWAY names the last request that will be processed. Requests in flight continue;
   * one that crossed the GOAWAY was not started, and the client retries it elsewhere (RFC 9113, section 6.8).
   */
  close(reason: number = REASON.none): void {
    if (this.#closing) return;
    this.#closing = true;
    this.#writer.numbers(FRAME.goAway, 0, this.#lastStream, reason);
    this.#endIfIdle();
  }

  /** Aborts the connection and all its streams. */
  destroy(): void {
    this.#socket.destroy();
    this.#end();
  }

  /** Limits the output that the client has not read yet to the budget. A lagging client no longer times out. */
  limitUnread(budget: UnreadBudget): void {
    this.#unread ??= new UnreadOutput(budget, (payload) => this.#writer.frame(FRAME.ping, FLAG.none, 0, payload));
  }

  /** Pings the client, or destroys the connection if it has been silent since the last ping without being behind. */
  ping(): void {
    const isBehind = this.#unread?.isBehind === true && this.#streams.size > 0;
    if (!this.#heard && !isBehind) {
      this.destroy();
      return;
    }
    this.#heard = false;
    if (this.#unread === undefined) this.#writer.numbers(FRAME.ping, 0, 0, 0);
    else this.#unread.ping();
  }

  sendHeaders(stream: number, block: Buffer, last: boolean): void {
    if (this.#table === "small") {
      this.#table = "none";
      this.#writer.headers(stream, Buffer.concat([NO_TABLE, block]), last);
    } else this.#writer.headers(stream, block, last);
  }

  sendEnd(stream: number): void {
    this.#writer.frame(FRAME.data, FLAG.endStream, stream);
  }

  /** Sends a data frame now, unless other streams are queued or the window or the socket is full. */
  trySend(stream: number, frame: Buffer): boolean {
    if (this.#sending || this.#waiting.size > 0 || frame.length > this.#sendableBytes) return false;
    this.#sendData(stream, frame);
    return true;
  }

  /** Schedules a stream that has data to send. */
  send(stream: Stream): void {
    this.#waiting.add(stream);
    this.#sendWaiting();
  }

  sendReset(stream: number, reason: number): void {
    this.#writer.numbers(FRAME.reset, stream, reason);
    this.#reset.add(stream);
    if (this.#reset.size > REMEMBERED_MAX) this.#reset.delete(this.#reset.values().next().value as number);
    // A client can also cancel a request by breaking a rule on its stream (CVE-2025-8671).
    if (reason !== REASON.none && reason !== REASON.internal && this.#streams.get(stream) !== undefined)
      this.#countCancel(stream);
  }

  /** Sends a WINDOW_UPDATE. Stream 0 means the whole connection. */
  sendWindow(stream: number, bytes: number): void {
    this.#writer.numbers(FRAME.windowUpdate, stream, bytes);
  }

  /** Returns consumed bytes to the connection's receive window. */
  use(bytes: number): void {
    const given = this.#window.use(bytes);
    if (given > 0) this.sendWindow(0, given);
  }

  forget(stream: Stream): void {
    this.#streams.delete(stream.id);
    if (this.#waiting.size > 0) this.#waiting.delete(stream);
    if (stream.isResponding && stream.id <= this.#lastEarlierStream) this.#cancels.refund();
    else if (stream.isResponding) this.#cancels.refundAfterRead();
    this.#endIfIdle();
  }

  get #sendableBytes(): number {
    return this.#writer.waitingBytes >= SOCKET_BYTES_MAX || this.#unread?.hasSpace() === false ? 0 : this.#outWindow;
  }

  #sendData(stream: number, frame: Buffer): void {
    this.#outWindow -= frame.length;
    this.#unread?.add(frame.length);
    this.#writer.frame(FRAME.data, FLAG.none, stream, frame);
  }

  /** Sends one frame per stream, round-robin, until the window or the socket is full. */
  #sendWaiting(): void {
    if (this.#sending) return;
    this.#sending = true;
    for (const stream of this.#waiting) {
      if (this.#sendableBytes <= 0) break;
      // Re-adding the stream moves it to the back of the queue.
      this.#waiting.delete(stream);
      const frame = stream.next(this.#outWindow);
      if (frame === undefined) continue;
      this.#sendData(stream.id, frame);
      if (stream.sent()) this.#waiting.add(stream);
    }
    this.#sending = false;
  }

  #receive(chunk: Buffer): void {
    this.#heard = true;
    this.#readAt = performance.now();
    this.#readFrames(chunk);
  }

  #readFrames(chunk?: Buffer): void {
    if (this.#ended) {
      // Keep reading, or the client's end of the connection would never be seen.
      this.#socket.resume();
      return;
    }
    this.#writer.isReading = chunk !== undefined;
    try {
      this.#reader.read(chunk);
    } catch (error) {
      if (!(error instanceof ConnectionFault)) throw error;
      this.#writer.numbers(FRAME.goAway, 0, this.#lastStream, error.reason);
      this.#writer.flush();
      this.#socket.destroySoon();
      this.#end();
      return;
    } finally {
      this.#writer.isReading = false;
    }
    if (!this.share.isUsedUp) {
      this.#lastEarlierStream = this.#lastStream;
      this.#cancels.endRead();
    }
    const isUnheard = this.#writer.waitingBytes >= UNHEARD_BYTES_MAX;
    if (isUnheard) this.#writer.flush();
    if (this.share.isUsedUp || (isUnheard && this.#socket.writableNeedDrain)) this.#socket.pause();
    else if (chunk === undefined) this.#socket.resume();
  }

  #listener(): FrameListener {
    return {
      accepts: () => {
        if (this.share.isUsedUp) return false;
        this.share.spend(WORK.frame);
        return true;
      },
      headers: (id, bytes, start, end, last) => this.#takeHeaders(id, this.#headers.read(bytes, start, end), last),
      data: (id, bytes, frameBytes, last) => this.#takeData(id, bytes, frameBytes, last),
      reset: (id) => this.#takeReset(id),
      settings: (settings) => this.#takeSettings(settings),
      ping: (payload) => this.#writer.frame(FRAME.ping, FLAG.ack, 0, payload),
      pong: (payload) => this.#takePong(payload),
      window: (id, bytes) => this.#takeWindow(id, bytes),
    };
  }

  /** Headers are decoded even if their stream is rejected, because the next ones may depend on them. */
  #takeHeaders(id: number, read: ReadHeaders, last: boolean): void {
    if (read.type === "broken") throw new ConnectionFault(REASON.compression, "Cannot decode the header block");
    const bytes = read.type === "headers" ? read.bytes : this.#options.headerBytesMax;
    this.share.spend(Math.floor(bytes / HEADER_BYTES_PER_WORK));
    const open = this.#streams.get(id);
    if (open !== undefined) {
      // These are trailers, which gRPC clients do not send.
      if (!last || open.inputEnded) open.reset(open.inputEnded ? REASON.streamClosed : REASON.protocol);
      else open.endInput();
      return;
    }
    if (id <= this.#lastStream) {
      if (this.#reset.has(id)) return;
      throw new ConnectionFault(REASON.streamClosed, "HEADERS frame on a closed stream");
    }
    if (id % 2 === 0) throw new ConnectionFault(REASON.protocol, "Client stream IDs must be odd");
    // The GOAWAY tells the client that this request was not processed.
    if (this.#closing) return;
    this.#lastStream = id;
    if (read.type === "large") this.sendReset(id, REASON.calmDown);
    else if (read.type === "malformed" || !read.isRequest) this.sendReset(id, REASON.protocol);
    else if (this.#streams.size >= this.#options.streamsMax) this.sendReset(id, REASON.refused);
    else this.#begin(id, read.headers, read.bytes, last);
  }

  #begin(id: number, headers: HeaderText, headerBytes: number, last: boolean): void {
    const stream = new Stream(this, id, {
      inWindow: this.#options.streamWindowBytes,
      outWindow: this.#streamOutWindow,
      contentLength: Number(headers["content-length"] ?? Number.POSITIVE_INFINITY),
      hasBody: !last,
      headerBytes,
      openedAt: this.#readAt,
    });
    this.#streams.add(stream);
    this.#options.begin(stream, headers);
    if (last) stream.endInput();
  }

  #takeData(id: number, bytes: Buffer, frameBytes: number, last: boolean): void {
    this.#window.take(frameBytes);
    const stream = this.#streams.get(id);
    if (stream !== undefined && !stream.inputEnded) {
      stream.take(bytes, frameBytes, last);
      return;
    }
    this.use(frameBytes);
    if (stream !== undefined) stream.reset(REASON.streamClosed);
    else {
      this.#expectBegun(id);
      if (id <= this.#lastStream && !this.#reset.has(id)) this.sendReset(id, REASON.streamClosed);
    }
  }

  #takeReset(id: number): void {
    this.#expectBegun(id);
    this.#countCancel(id);
    this.#streams.get(id)?.close();
  }

  /** A client that exceeds its budget can start no more requests. Those in flight still get their responses. */
  #countCancel(id: number): void {
    const stream = this.#streams.get(id);
    if (id > this.#lastEarlierStream) this.#cancels.chargeImmediate(this.#readAt);
    else if (stream?.isResponding === false) this.#cancels.chargePending(stream.openedAt, this.#readAt);
    if (this.#cancels.isExhausted) this.close(REASON.calmDown);
  }

  #takeSettings(settings: ReadonlyMap<number, number>): void {
    this.#writer.frame(FRAME.settings, FLAG.ack, 0);
    const table = settings.get(SETTING.headerTableBytes) ?? TABLE_BYTES;
    if (table < TABLE_BYTES && this.#table === "first") this.#table = "small";
    const window = settings.get(SETTING.windowBytes) ?? this.#streamOutWindow;
    const wider = window - this.#streamOutWindow;
    this.#streamOutWindow = window;
    this.share.spend(Math.floor(this.#streams.size / STREAMS_PER_WORK));
    if (wider !== 0) for (const stream of this.#streams.all()) stream.widen(wider);
  }

  #takePong(payload: Buffer): void {
    if (this.#announced && payload.readUInt32BE(4) === SHUTDOWN_PING) {
      this.close();
      return;
    }
    this.#unread?.confirm(payload);
    this.#sendWaiting();
  }

  #takeWindow(id: number, bytes: number): void {
    if (bytes === 0) throw new ConnectionFault(REASON.protocol, "WINDOW_UPDATE increment is zero");
    if (id !== 0) {
      this.#expectBegun(id);
      this.#streams.get(id)?.widen(bytes);
      return;
    }
    this.#outWindow += bytes;
    if (this.#outWindow > WINDOW_BYTES_MAX)
      throw new ConnectionFault(REASON.flowControl, "Flow-control window is too large");
    this.#sendWaiting();
  }

  #expectBegun(id: number): void {
    if (id > this.#lastStream && !this.#closing) throw new ConnectionFault(REASON.protocol, "Frame on an idle stream");
  }

  /** Ends a closing connection once all its requests have their responses. */
  #endIfIdle(): void {
    if (!this.#closing || this.#ended || this.#streams.size > 0) return;
    this.#writer.flush();
    if (this.#cancels.isExhausted) this.#socket.destroySoon();
    else this.#socket.end();
    this.#end();
  }

  #end(): void {
    if (this.#ended) return;
    this.#ended = true;
    for (const stream of this.#streams.all()) stream.close();
    this.#unread?.close();
    this.#options.ended();
  }
}
