import type { MemberId } from "../../raft/types.ts";

/**
 * Why a frame was dropped before it was sent: there was no connection, the buffer was full (`bufferBytesMax`), or it
 * was larger than `frameBytesMax`.
 */
export type DropReason = "disconnected" | "full" | "tooLarge";

/** Traffic with one member since it became a peer. Byte counts cover payloads only. */
export interface FrameCounters {
  /** Connections established, in either direction. */
  connections: number;
  /** Times that the last remaining connection closed. */
  disconnections: number;
  sentFrames: number;
  sentBytes: number;
  receivedFrames: number;
  receivedBytes: number;
  readonly droppedFrames: Record<DropReason, number>;
}

/** One peer, for metrics. */
export interface PeerStatistics extends Readonly<FrameCounters> {
  readonly memberId: MemberId;
  /** Whether frames can be sent to it now. */
  readonly connected: boolean;
  /** Waiting to be sent. */
  readonly bufferedBytes: number;
}

export function newCounters(): FrameCounters {
  return {
    connections: 0,
    disconnections: 0,
    sentFrames: 0,
    sentBytes: 0,
    receivedFrames: 0,
    receivedBytes: 0,
    droppedFrames: { disconnected: 0, full: 0, tooLarge: 0 },
  };
}

/** Members that are not peers (yet) have no counters. */
export function countConnection(counters: FrameCounters | undefined): void {
  if (counters !== undefined) counters.connections += 1;
}

export function countDisconnection(counters: FrameCounters | undefined): void {
  if (counters !== undefined) counters.disconnections += 1;
}

export function countSent(counters: FrameCounters | undefined, bytes: number): void {
  if (counters === undefined) return;
  counters.sentFrames += 1;
  counters.sentBytes += bytes;
}

export function countDropped(counters: FrameCounters | undefined, reason: DropReason): void {
  if (counters !== undefined) counters.droppedFrames[reason] += 1;
}

export function countReceived(counters: FrameCounters | undefined, bytes: number): void {
  if (counters === undefined) return;
  counters.receivedFrames += 1;
  counters.receivedBytes += bytes;
}
