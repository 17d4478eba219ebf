import type { ConcordError } from "../../contract/errors.ts";

/** What a session needs of a WebSocket. Node.js has it in `node-socket.ts`, and the console has one for browsers. */
export interface Socket {
  send(frame: Uint8Array): void;
  /** Ends it without waiting for the other side. */
  close(): void;
}

export interface SocketListener {
  opened(): void;
  received(frame: Uint8Array): void;
  /** Browsers hide pings, so there only frames prove that the member is alive. */
  pinged(): void;
  /** It may be told more than once; the first reason counts. */
  ended(reason: ConcordError): void;
}

/** Begins to connect. The listener hears nothing before this returns. */
export type Dial = (listener: SocketListener) => Socket;

export function closedError(code: number, reason: string): Error {
  return new Error(reason === "" ? `the connection was closed (${code})` : `${reason} (${code})`);
}
