/** What Node.js knows of a socket and has no public name for. Tests with real connections notice when that changes. */
import type { Socket } from "node:net";

interface Internals {
  readonly _parent?: Socket | null;
}

/** The socket that was accepted: this one, or the one below its TLS. */
export function acceptedSocket(socket: Socket): Socket {
  return (socket as Internals)._parent ?? socket;
}
