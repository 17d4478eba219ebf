import type { Socket } from "node:net";
import { acceptedSocket } from "../transport/tcp/accepted-socket.ts";

/** What an open connection has shown so far. The doors and `Authority` write it; it is read only at the limit. */
export interface Place {
  /** The head of a request has arrived. */
  hasAsked: boolean;
  /** It has shown a trusted certificate, a valid token or a right password. */
  isProven: boolean;
}

const placeBySocket = new WeakMap<Socket, Place>();

/** A door may be given a connection by others than a port. Its place then counts nowhere. */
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
   * The oldest connection that has proven nobody, even with a request under way: anybody can keep one open. While auth is off
   * there is nothing to prove, and a request is enough.
   */
  oldestStranger(isAuthOn: boolean): Socket | undefined {
    for (const [socket, { isProven, hasAsked }] of this.#open) {
      if (!isProven && (isAuthOn || !hasAsked)) return socket;
    }
    return undefined;
  }

  /** Its place is free at once, since the next newcomer may be accepted before the socket says that it is closed. */
  cut(socket: Socket): void {
    this.#open.delete(socket);
    socket.destroy();
  }

  cutAll(): void {
    for (const socket of this.#open.keys()) this.cut(socket);
  }
}
