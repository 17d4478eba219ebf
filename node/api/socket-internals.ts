/** Private Node.js socket fields. Tests with real connections detect if they change. */
import type { Socket } from "node:net";
import { acceptedSocket } from "../transport/tcp/accepted-socket.ts";

interface Internals {
  readonly _handle?: { readonly bytesWritten: number; readonly writeQueueSize: number } | null;
}

/**
 * Returns how many written bytes the kernel has and has not accepted. The public counters move only by whole writes.
 */
export function outputOf(socket: Socket): { readonly takenBytes: number; readonly waitingBytes: number } {
  const { bytesWritten = 0, writeQueueSize = 0 } = (acceptedSocket(socket) as Internals)._handle ?? {};
  return { takenBytes: bytesWritten - writeQueueSize, waitingBytes: writeQueueSize };
}
