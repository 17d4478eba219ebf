import { endsBacklog } from "../codec/log-stream.ts";
import type { HashAnswer } from "../contract/admin.ts";
import type { BackupReads } from "../contract/cluster/status.ts";
import { ConcordError } from "../../common/errors.ts";
import type { Access } from "../machine/access/accesses.ts";
import type { NodeApi, NodeInfo, RequestOptions, SnapshotMode } from "../runtime/node-api.ts";
import type { Authorizer } from "./access/authorizer.ts";
import type { Principal } from "./principal.ts";
import { responseOf, type AppliedReply } from "./rejections.ts";

const BACKUP: readonly Access[] = [{ type: "backup" }];

/** Hashes a member's store without authorizing anyone. Revision 0 stands for its newest. */
export async function hashOfStore(
  node: NodeApi,
  revision: number,
  options?: Parameters<NodeApi["hash"]>[1],
): Promise<HashAnswer> {
  const { compactRevision } = node.info();
  const hashed = await node.hash(revision, options);
  return { ...hashed, compactRevision, hashedFrom: hashed.compactRevision };
}

/** State checks, alarms and snapshots. */
export class MaintenanceService {
  readonly #node: NodeApi;
  readonly #authorizer: Authorizer;
  #backups: BackupReads = {};

  constructor(node: NodeApi, authorizer: Authorizer) {
    this.#node = node;
    this.#authorizer = authorizer;
  }

  /** The latest backups read from this member. The cluster status decides who may see them. */
  get backups(): BackupReads {
    return this.#backups;
  }

  /** Returns the alarms of the cluster, or those that this member knows if it cannot reach a leader. */
  async alarms(principal: Principal, options?: RequestOptions): Promise<NodeInfo["alarms"]> {
    await this.#authorizer.reading(principal, [{ type: "status" }], async () => {
      if (!this.#node.header().isCutOff) await Promise.allSettled([this.#node.barrier(options)]);
    });
    return this.#node.info().alarms;
  }

  /** @param member - 16 hex digits. */
  async setAlarm(
    principal: Principal,
    action: "set" | "clear",
    member: string,
    options?: RequestOptions,
  ): Promise<AppliedReply<"ok">> {
    const command = { type: "alarm", action, alarm: "noSpace", member } as const;
    const outcome = await this.#authorizer.writing(principal, command, ({ actor }) =>
      this.#node.propose(command, { ...options, actor }),
    );
    return responseOf(outcome, "ok");
  }

  /** @param revision - 0 = the newest that this member has. */
  async hash(principal: Principal, revision: number, options?: Parameters<NodeApi["hash"]>[1]): Promise<HashAnswer> {
    return this.#authorizer.reading(principal, [{ type: "monitor" }], () => hashOfStore(this.#node, revision, options));
  }

  /** Space is in memory and is reused automatically. This succeeds as a no-op, so that scripts keep working. */
  async defragment(principal: Principal): Promise<void> {
    await this.#authorizer.authorize(principal, [{ type: "compact" }]);
  }

  /** Streams a full backup. */
  async *snapshot(principal: Principal, mode?: SnapshotMode): AsyncIterable<Uint8Array> {
    const began = performance.now();
    let bytes = 0;
    for await (const piece of this.#backup(principal, "snapshot", () => this.#node.snapshot(mode))) {
      bytes += piece.length;
      yield piece;
    }
    // A stale backup must not make the status report that the cluster is backed up.
    if (mode === "stale" || mode === "diverged") return;
    const durationMs = Math.round(performance.now() - began);
    this.#backups = { ...this.#backups, full: { by: this.#nameOf(principal), atMs: Date.now(), bytes, durationMs } };
  }

  /** Streams the log for a continuous backup, starting with the entry after `after`. */
  async *log(principal: Principal, after: number, options: Parameters<NodeApi["log"]>[1]): AsyncIterable<Uint8Array> {
    const pieces = this.#backup(principal, "readLog", () => {
      const { leaderId, appliedIndex, commitIndex } = this.#node.info();
      // The whole log includes entries that are not applied yet, and one of them may have turned auth on.
      if (options.uncommitted && leaderId === "" && appliedIndex < commitIndex)
        throw new ConcordError("CONCORD_UNHEALTHY", "This member has not applied its log yet; retry later");
      return this.#node.log(after, options);
    });
    let log: BackupReads["log"];
    try {
      for await (const piece of pieces) {
        yield piece;
        const atMs = Date.now();
        const { by = this.#nameOf(principal), bytes = 0 } = log ?? {};
        const caughtUp = endsBacklog(piece) ? { caughtUpAtMs: atMs } : {};
        log = { ...log, ...caughtUp, by, atMs, bytes: bytes + piece.length, isReading: true };
        this.#backups = { ...this.#backups, log };
      }
    } finally {
      if (log !== undefined && this.#backups.log === log)
        this.#backups = { ...this.#backups, log: { ...log, isReading: false } };
    }
  }

  #nameOf(principal: Principal): string {
    const { access, credentials } = this.#authorizer;
    const actor = credentials.actorOf(principal, access, Date.now());
    const user = actor && access.userOf(actor, Date.now())?.name;
    return user ?? (principal.kind === "anonymous" ? (principal.address ?? "") : principal.name);
  }

  /** A denial is thrown instead of the first chunk, or of the first one after the permission was revoked. */
  async *#backup(
    principal: Principal,
    operation: string,
    open: () => AsyncIterable<Uint8Array>,
  ): AsyncIterable<Uint8Array> {
    await this.#authorizer.authorize(principal, BACKUP);
    let hasBegun = false;
    for await (const piece of open()) {
      this.#authorizer.recheck(principal, BACKUP);
      // Audit at the start: a log stream never ends, and a partial snapshot contains data too.
      if (!hasBegun) this.#authorizer.audit.handedOut(principal, operation);
      hasBegun = true;
      yield piece;
    }
  }
}
