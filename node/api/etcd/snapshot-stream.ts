import { createHash } from "node:crypto";
import { ConcordError } from "../../../common/errors.ts";
import type { MessageStream } from "../grpc/method.ts";
import type { EtcdCalls } from "./calls.ts";
import { ETCD_STORAGE_VERSION } from "./version.ts";
import type { SnapshotResponse } from "./messages.ts";
import { ServerStream } from "./server-stream.ts";

/** etcd's snapshots consist of whole pages of this size, followed by a SHA-256. etcdctl rejects any other length. */
const FILE_PAGE_BYTES = 512;
/** For a shorter file, etcdutl reports that it is too small, and not that it has a foreign format. */
const FILE_BYTES_MIN = 8192;
/** Maximum number of concurrent snapshots. Each retains the state that it started with. */
const SNAPSHOTS_MAX = 4;

/** One Snapshot call: streams a backup (codec/snapshot.ts), zero-padded to whole pages. Backups are self-delimiting. */
export class SnapshotStream extends ServerStream<object, SnapshotResponse> {
  readonly #underWay: Set<SnapshotStream>;

  /**
   * @param underWay - shared by all calls of a server. Only authorized calls count, or unauthenticated clients could
   * block backups.
   */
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
    const { authorizer, maintenance } = this.calls.services;
    const principal = this.calls.principal(this.call);
    await authorizer.authorize(principal, [{ type: "backup" }]);
    if (this.isClosed) return;
    if (this.#underWay.size >= SNAPSHOTS_MAX) throw new ConcordError("CONCORD_TOO_MANY_REQUESTS");
    this.#underWay.add(this);
    await this.#sendFile(maintenance.snapshot(principal, "local"));
  }

  async #sendFile(pieces: AsyncIterable<Uint8Array>): Promise<void> {
    const expectedBytes = this.calls.info().databaseBytes;
    const sum = createHash("sha256");
    let sent = 0;
    for await (const blob of pieces) {
      // Leaving the loop releases the frozen state.
      if (this.isClosed) return;
      sum.update(blob);
      sent += blob.length;
      await this.#send(blob, Math.max(1, expectedBytes - sent));
    }
    if (this.isClosed) return;
    const paddedBytes = Math.max(FILE_BYTES_MIN, Math.ceil(sent / FILE_PAGE_BYTES) * FILE_PAGE_BYTES);
    const padding = Buffer.alloc(paddedBytes - sent);
    await this.#send(Buffer.concat([padding, sum.update(padding).digest()]), 0);
  }

  async #send(blob: Uint8Array, remainingBytes: number): Promise<void> {
    const header = this.calls.header();
    await this.write({ header, remaining_bytes: remainingBytes, blob, version: ETCD_STORAGE_VERSION });
  }
}
