import { ConcordError } from "../contract/errors.ts";
import type { Access } from "../machine/access/accesses.ts";
import type { NodeApi, NodeInfo, RequestOptions } from "../runtime/node-api.ts";
import type { Authority } from "./access/authority.ts";
import type { Principal } from "./principal.ts";
import { answerOf, type Answer } from "./refusals.ts";

const BACKUP: readonly Access[] = [{ type: "backup" }];

/** State checks, alarms and snapshots. */
export class MaintenanceService {
  readonly #node: NodeApi;
  readonly #authority: Authority;

  constructor(node: NodeApi, authority: Authority) {
    this.#node = node;
    this.#authority = authority;
  }

  async alarms(principal: Principal): Promise<NodeInfo["alarms"]> {
    await this.#authority.authorize(principal, [{ type: "status" }]);
    return this.#node.info().alarms;
  }

  /** @param member - 16 hex digits. */
  async setAlarm(
    principal: Principal,
    action: "set" | "clear",
    member: string,
    options?: RequestOptions,
  ): Promise<Answer<"ok">> {
    const command = { type: "alarm", action, alarm: "noSpace", member } as const;
    const outcome = await this.#authority.writing(principal, command, ({ actor }) =>
      this.#node.propose(command, { ...options, actor }),
    );
    return answerOf(outcome, "ok");
  }

  /** @param revision - 0 = the newest that this member has. */
  hash(principal: Principal, revision: number, options?: Parameters<NodeApi["hash"]>[1]): ReturnType<NodeApi["hash"]> {
    return this.#authority.reading(principal, [{ type: "monitor" }], () => this.#node.hash(revision, options));
  }

  /** Space is in memory and is reused automatically. This succeeds as a no-op, so that scripts keep working. */
  async defragment(principal: Principal): Promise<void> {
    await this.#authority.authorize(principal, [{ type: "compact" }]);
  }

  /** All keys and values. */
  snapshot(principal: Principal): AsyncIterable<Uint8Array> {
    return this.#backup(principal, "snapshot", () => this.#node.snapshot());
  }

  /** Everything that is written. @param after - the first entry is the one behind it */
  log(principal: Principal, after: number, options: { readonly uncommitted: boolean }): AsyncIterable<Uint8Array> {
    return this.#backup(principal, "readLog", () => {
      const { leaderId, appliedIndex, commitIndex } = this.#node.info();
      // The whole log includes entries that are not applied yet, and one of them may have turned auth on.
      if (options.uncommitted && leaderId === "" && appliedIndex < commitIndex)
        throw new ConcordError("CONCORD_UNHEALTHY", "This member has not applied its log yet");
      return this.#node.log(after, options);
    });
  }

  /** A refusal comes in place of the first piece, or of the first one after the right was revoked. */
  async *#backup(
    principal: Principal,
    operation: string,
    open: () => AsyncIterable<Uint8Array>,
  ): AsyncIterable<Uint8Array> {
    await this.#authority.authorize(principal, BACKUP);
    let hasBegun = false;
    for await (const piece of open()) {
      this.#authority.recheck(principal, BACKUP);
      // Not at the end: the log has none, and half a snapshot holds data too.
      if (!hasBegun) this.#authority.audit.handedOut(principal, operation);
      hasBegun = true;
      yield piece;
    }
  }
}
