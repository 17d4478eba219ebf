import { createHash } from "node:crypto";
import { ConcordError } from "../../contract/errors.ts";
import type { MessageStream } from "../grpc/method.ts";
import type { EtcdCalls } from "./calls.ts";
import { ETCD_STORAGE_VERSION } from "./version.ts";
import type { SnapshotResponse } from "./messages.ts";
import { ServerStream } from "./server-stream.ts";

/** etcd's files are whole pages of this size with a SHA-256 behind them; etcdctl refuses any other length. */
const FILE_PAGE_BYTES = 512;
/** etcdutl says of a shorter one that it is too small, and not that it is none of its own. */
const FILE_BYTES_MIN = 8192;
/** Snapshots under way at once: each holds on to the state it began with. */
const SNAPSHOTS_MAX = 4;

/**
 * One Snapshot call: a backup (codec/snapshot.ts) in pieces. Zeros fill it up to whole pages; a backup says itself where
 * it ends.
 */
export class SnapshotStream extends ServerStream<object, SnapshotResponse> {
  readonly #underWay: Set<SnapshotStream>;

  /** @param underWay - shared by all calls of a door. Only those that were allowed count, or strangers could block backups. */
  constructor(
    call: MessageStream<SnapshotResponse>,
    calls: EtcdCalls,
    underWay: Set<SnapshotStream>,
    onClosed: () => void,
  ) {
    super(call, calls, onClosed);
    this.#underWay = underWay;
  }

  override closed(): void {
    this.#underWay.delete(this);
    super.closed();
  }

  protected async answer(): Promise<void> {
    const { authority, maintenance } = this.calls.services;
    const principal = this.calls.principal(this.call);
    await authority.authorize(principal, [{ type: "backup" }]);
    if (this.isClosed) return;
    if (this.#underWay.size >= SNAPSHOTS_MAX) throw new ConcordError("CONCORD_TOO_MANY_REQUESTS");
    this.#underWay.add(this);
    await this.#sendFile(maintenance.snapshot(principal));
  }

  async #sendFile(pieces: AsyncIterable<Uint8Array>): Promise<void> {
    const expectedBytes = this.calls.info().databaseBytes;
    const sum = createHash("sha256");
    let sent = 0;
    for await (const blob of pieces) {
      // Leaving the loop lets go of the frozen state.
      if (this.isClosed) return;
      sum.update(blob);
      sent += blob.length;
      await this.#send(blob, Math.max(1, expectedBytes - sent));
    }
    if (this.isClosed) return;
    const whole = Math.max(FILE_BYTES_MIN, Math.ceil(sent / FILE_PAGE_BYTES) * FILE_PAGE_BYTES);
    const padding = Buffer.alloc(whole - sent);
    await this.#send(Buffer.concat([padding, sum.update(padding).digest()]), 0);
  }

  async #send(blob: Uint8Array, remainingBytes: number): Promise<void> {
    const header = this.calls.header();
    await this.write({ header, remaining_bytes: remainingBytes, blob, version: ETCD_STORAGE_VERSION });
  }
}
