// RFC 9113, sections 4 and 6.

export const PREFACE = Buffer.from("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n", "latin1");
export const FRAME_HEADER_BYTES = 9;
/** Default maximum frame payload size. This server never sends or accepts larger frames. */
export const FRAME_BYTES_MAX = 16_384;
export const SETTING_BYTES = 6;
export const STREAM_MAX = 2 ** 31 - 1;
/** Initial flow-control window size (RFC 9113, section 6.9.2). */
export const WINDOW_BYTES = 65_535;
export const WINDOW_BYTES_MAX = 2 ** 31 - 1;

export const FRAME = {
  data: 0,
  headers: 1,
  priority: 2,
  reset: 3,
  settings: 4,
  pushPromise: 5,
  ping: 6,
  goAway: 7,
  windowUpdate: 8,
  continuation: 9,
} as const;

export const FLAG = { none: 0, ack: 0x1, endStream: 0x1, endHeaders: 0x4, padded: 0x8, priority: 0x20 } as const;

export const SETTING = {
  headerTableBytes: 1,
  enablePush: 2,
  streamsMax: 3,
  windowBytes: 4,
  frameBytesMax: 5,
  headerBytesMax: 6,
} as const;

/** Error codes (section 7). */
export const REASON = {
  none: 0,
  protocol: 1,
  internal: 2,
  flowControl: 3,
  streamClosed: 5,
  frameSize: 6,
  refused: 7,
  cancel: 8,
  compression: 9,
  calmDown: 11,
} as const;

/** A connection error: the client violated the protocol, and the connection is unusable. */
export class ConnectionFault extends Error {
  readonly reason: number;

  constructor(reason: number, message: string) {
    super(message);
    this.name = "ConnectionFault";
    this.reason = reason;
  }
}
