/** The services in front of a leader, and of a follower that lags as far as Raft allows. */
import type { Command, Outcome } from "../../node/machine/commands.ts";
import type { ProposeOptions } from "../../node/runtime/node-api.ts";
import type { AuditOptions } from "../../node/service/audit/auditor.ts";
import { Services } from "../../node/service/services.ts";
import { LocalNode } from "../support/local-node.ts";

export class Leader extends LocalNode {
  readonly entries: [Command, ProposeOptions | undefined][] = [];

  override async propose(command: Command, options?: ProposeOptions): Promise<Outcome> {
    const outcome = await super.propose(command, options);
    this.entries.push([command, options]);
    return outcome;
  }
}

/** Applies the leader's log only when a linearizable read demands it. */
export class Follower extends LocalNode {
  readonly #leader: Leader;
  #applied = 0;
  rounds = 0;

  constructor(leader: Leader) {
    super();
    this.#leader = leader;
    void this.raiseVersion();
  }

  override async propose(command: Command, options?: ProposeOptions): Promise<Outcome> {
    await super.barrier();
    return this.#leader.propose(command, options);
  }

  override async barrier(): Promise<void> {
    await super.barrier();
    this.rounds += 1;
    for (const [command, options] of this.#leader.entries.slice(this.#applied)) {
      const index = this.machine.appliedIndex + 1;
      this.machine.apply({ index, clusterTimeMs: index, wallTimeMs: index, actor: options?.actor }, command);
      this.#applied += 1;
    }
  }
}

export const codeOf = async (request: Promise<unknown>): Promise<string> =>
  request.then(
    () => "ok",
    (error: unknown) => (error as { code: string }).code,
  );
export const servicesOf = (node: LocalNode, audit?: AuditOptions): Services =>
  new Services(
    node,
    {
      name: "a",
      clusterUid: "",
      idempotency: { ttlMs: 3_600_000, budgetBytes: 1 << 20 },
      maxRequestBytes: 1 << 20,
    },
    audit,
  );
