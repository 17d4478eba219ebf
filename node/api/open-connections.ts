import type { Socket } from "node:net";
import { acceptedSocket } from "../transport/tcp/accepted-socket.ts";

/** The state of an open connection. The APIs and `Authorizer` write it, and it is read only at the connection limit. */
export interface ConnectionState {
  /** The head of a request has arrived. */
  hasSentRequest: boolean;
  /** The client has presented a trusted certificate, a valid token or a correct password. */
  isVerified: boolean;
}

const stateBySocket = new WeakMap<Socket, ConnectionState>();

/** A connection that did not come through a port also gets a state, but counts towards no limit. */
export function connectionStateOf(socket: Socket): ConnectionState {
  return stateBySocket.getOrInsertComputed(acceptedSocket(socket), () => ({
    hasSentRequest: false,
    isVerified: false,
  }));
}

/** The open connections of one port, oldest first. */
export class OpenConnections {
  readonly #open = new Map<Socket, ConnectionState>();

  get size(): number {
    return this.#open.size;
  }

  add(socket: Socket): void {
    this.#open.set(socket, connectionStateOf(socket));
    socket.once("close", () => this.#open.delete(socket));
  }

  /**
   * Returns the oldest unauthenticated connection, even one with a request in flight, since anyone can keep a request
   * open. While auth is off, any connection that has sent a request is exempt.
   */
  oldestUnauthenticated(isAuthOn: boolean): Socket | undefined {
    for (const [socket, { isVerified, hasSentRequest }] of this.#open) {
      if (!isVerified && (isAuthOn || !hasSentRequest)) return socket;
    }
    return undefined;
  }

  /** Frees the slot immediately, because the next connection may be accepted before the socket emits `close`. */
  destroy(socket: Socket): void {
    this.#open.delete(socket);
    socket.destroy();
  }

  closeAll(): void {
    for (const socket of this.#open.keys()) this.destroy(socket);
  }
}
