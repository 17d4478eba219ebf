import { SNAPSHOT_CHUNK_BYTES, SnapshotEncoder } from "../../codec/snapshot.ts";
import type { FrozenState } from "../../machine/machine.ts";
import type { MemberId, Ready, SnapshotMeta } from "../../raft/types.ts";
import { membersConfiguration } from "./members-configuration.ts";
import { GROUP_ID } from "../constants.ts";
import type { ReplicaHost } from "./replica-host.ts";

type Request = Ready["snapshotRequests"][number];

interface Sending {
  readonly transfer: number;
  readonly meta: SnapshotMeta;
  readonly frozen: FrozenState;
  readonly encoder: SnapshotEncoder;
  readonly chunks: Uint8Array[];
  ended: boolean;
}

type SenderHost = Pick<
  ReplicaHost,
  | "options"
  | "environment"
  | "logger"
  | "events"
  | "core"
  | "machine"
  | "status"
  | "stopped"
  | "betweenEntries"
  | "step"
>;

/** Splits a frozen state into the chunks that the core requests, one snapshot per peer at a time. */
export class SnapshotSender {
  readonly #replica: SenderHost;
  readonly #sending = new Map<MemberId, Sending>();

  constructor(replica: SenderHost) {
    this.#replica = replica;
  }

  request(request: Request): void {
    if (this.#replica.stopped || this.#replica.status.role !== "leader") return;
    if (request.sequence === 0 && !this.#replica.betweenEntries) {
      // The machine cannot be frozen in the middle of a command, so retry later.
      this.#replica.environment.defer(() => this.request(request));
      return;
    }
    const sending = request.sequence === 0 ? this.#begin(request) : this.#sending.get(request.to);
    if (sending?.transfer !== request.transfer) {
      this.#replica.step({ type: "snapshotUnavailable", to: request.to, transfer: request.transfer });
      return;
    }
    this.#offer(request, sending);
  }

  /** Releases the frozen state of each transfer that the core has given up. */
  releaseAbandoned(): void {
    if (this.#sending.size === 0) return;
    const { peers } = this.#replica.status;
    for (const [to, { transfer }] of this.#sending)
      if (!peers.some(({ id, snapshot }) => id === to && snapshot?.transfer === transfer)) this.#end(to);
  }

  /** Aborts all transfers when this member is no longer the leader. */
  stop(): void {
    for (const to of [...this.#sending.keys()]) this.#end(to);
  }

  #offer(request: Request, sending: Sending): void {
    if (this.#replica.stopped || this.#sending.get(request.to) !== sending) return;
    if (!this.#fill(sending)) {
      this.#replica.environment.defer(() => this.#offer(request, sending));
      return;
    }
    const data = sending.chunks.shift();
    if (data === undefined) return;
    const last = sending.ended && sending.chunks.length === 0;
    const { to, transfer, sequence } = request;
    if (last) {
      this.#end(to);
      this.#replica.events.snapshot("sent", to, sending.meta.index);
    }
    this.#replica.step({ type: "snapshotChunk", to, transfer, meta: sending.meta, sequence, last, data });
  }

  #begin(request: Request): Sending | undefined {
    this.#end(request.to);
    const { machine, core, logger, options } = this.#replica;
    const term = core.termAt(machine.appliedIndex);
    if (term === undefined) return undefined;
    const meta = { index: machine.appliedIndex, term, configuration: membersConfiguration(machine.members()) };
    const frozen = machine.freeze({ onlyDirty: false });
    const header = { groupId: GROUP_ID, clusterId: machine.clusterId, snapshot: meta, machine: frozen.meta };
    const encoder = new SnapshotEncoder(header, { chunkBytes: options.snapshotChunkBytes ?? SNAPSHOT_CHUNK_BYTES });
    const sending = { transfer: request.transfer, meta, frozen, encoder, chunks: [], ended: false };
    this.#sending.set(request.to, sending);
    logger.info("Sending a snapshot", {
      event: "snapshot.sending",
      to: request.to,
      index: meta.index,
      transfer: request.transfer,
    });
    this.#replica.events.snapshot("sending", request.to, meta.index);
    return sending;
  }

  /**
   * Encodes until one chunk is ready and it is known whether it is the last. Returns false if it needs another slice.
   */
  #fill(sending: Sending): boolean {
    while (!sending.ended && sending.chunks.length < 2) {
      const pages = sending.frozen.nextPages(SNAPSHOT_CHUNK_BYTES);
      if (pages === undefined) {
        sending.chunks.push(...sending.encoder.finish());
        sending.ended = true;
      } else if (pages.length === 0) return false;
      else sending.chunks.push(...sending.encoder.push(pages));
    }
    return true;
  }

  #end(to: MemberId): void {
    this.#sending.get(to)?.frozen.close();
    this.#sending.delete(to);
  }
}
