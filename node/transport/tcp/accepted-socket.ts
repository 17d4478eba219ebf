import type { Socket } from "node:net";

/** Returns the socket that was accepted: this one, or the one below its TLS. Node.js has no public name for that. */
export function acceptedSocket(socket: Socket): Socket {
  return (socket as { readonly _parent?: Socket | null })._parent ?? socket;
}
