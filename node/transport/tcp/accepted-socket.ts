import type { Socket } from "node:net";

/** Returns the accepted socket: this one, or the one underneath its TLS. Node.js has no public API for that. */
export function acceptedSocket(socket: Socket): Socket {
  return (socket as { readonly _parent?: Socket | null })._parent ?? socket;
}
