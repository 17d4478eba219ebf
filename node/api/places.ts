import type { Socket } from "node:net";
import { acceptedSocket } from "../transport/tcp/accepted-socket.ts";

/** The state of an open connection. The APIs and `Authority` write it, and it is read only at the connection limit. */
export interface Place {
  /** The head of a request has arrived. */
  hasAsked: boolean;
  /** The client has presented a trusted certificate, a valid token or a correct password. */
  isProven: boolean;
}

const placeBySocket = new WeakMap<Socket, Place>();

/** A connection that did not come through a port also gets a state, but counts towards no limit. */
export function placeOf(socket: Socket): Place {
  const accepted = acceptedSocket(socket);
  let place = placeBySocket.get(accepted);
  if (place === undefined) {
    place = { hasAsked: false, isProven: false };
    placeBySocket.set(accepted, place);
  }
  return place;
}

/** The open connections of one port, oldest first. */
export class Places {
  readonly #open = new Map<Socket, Place>();

  get size(): number {
    return this.#open.size;
  }

  add(socket: Socket): void {
    this.#open.set(socket, placeOf(socket));
    socket.once("close", () => this.#open.delete(socket));
  }

  /**
   * Returns the oldest unauthenticated connection, even one with a request in flight, since anyone can keep a request
   * open. While auth is off, any connection that has sent a request is exempt.
   */
  oldestStranger(isAuthOn: boolean): Socket | undefined {
    for (const [socket, { isProven, hasAsked }] of this.#open) {
      if (!isProven && (isAuthOn || !hasAsked)) return socket;
    }
    return undefined;
  }

  /** Frees the slot immediately, because the next connection may be accepted before the socket emits `close`. */
  cut(socket: Socket): void {
    this.#open.delete(socket);
    socket.destroy();
  }

  cutAll(): void {
    for (const socket of this.#open.keys()) this.cut(socket);
  }
}
