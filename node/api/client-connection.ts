import type { Socket } from "node:net";
import type { Client } from "../service/load/load.ts";
import { acceptedSocket } from "../transport/tcp/accepted-socket.ts";
import { outputOf } from "./socket-internals.ts";

const clients = new WeakMap<Socket, Client>();

/** Returns the same object for all requests of a connection, so that connections are scheduled fairly. */
export function clientOf(socket: Socket): Client {
  return clients.getOrInsertComputed(acceptedSocket(socket), (accepted) => ({
    sentBytes: () => outputOf(accepted).takenBytes,
    disconnect: () => accepted.destroy(),
  }));
}
