/** What Node.js knows of a socket and has no public name for. Tests with real connections notice when that changes. */
import type { Socket } from "node:net";
import { acceptedSocket } from "../transport/tcp/accepted-socket.ts";

interface Internals {
  readonly _handle?: { readonly bytesWritten: number; readonly writeQueueSize: number } | null;
}

/** What the system has taken of all that was written, and what it has not. The public counters move only by whole writes. */
export function outputOf(socket: Socket): { readonly takenBytes: number; readonly waitingBytes: number } {
  const { bytesWritten = 0, writeQueueSize = 0 } = (acceptedSocket(socket) as Internals)._handle ?? {};
  return { takenBytes: bytesWritten - writeQueueSize, waitingBytes: writeQueueSize };
}
