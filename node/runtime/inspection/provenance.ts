import type { Actor } from "../../machine/access/objects.ts";
import type { Command } from "../../machine/commands.ts";
import type { EntryContext, Machine } from "../../machine/machine.ts";
import { type Clocks, type Origin, Origins } from "./origins.ts";
import { Timeline } from "./timeline.ts";

/** The client that last granted or renewed a lease through this member. */
export interface Renewer {
  readonly user?: string;
  readonly address?: string;
  /** By this member's clock, unix ms. */
  readonly timeMs: number;
}

interface Applied {
  readonly header: Pick<EntryContext, "wallTimeMs" | "actor">;
  readonly command: Command;
  readonly term: number;
  readonly revisionBefore: number;
}

/** Stamps never decrease, so after a leader whose clock was ahead they are stuck in the future and meaningless. */
const STAMP_AHEAD_MAX_MS = 60_000;
const RENEWERS_MAX = 100_000;
const CAUSE_OF: Partial<Record<Command["type"], Origin["cause"]>> = {
  leaseExpire: "leaseExpired",
  leaseRevoke: "leaseRevoked",
  expireRows: "ttlExpired",
  recordClocks: "ttlExpired",
};

/** Tracks who made revisions and who renews leases. This is local to a member and not replicated. */
export class Provenance {
  readonly origins: Origins;
  readonly timeline = new Timeline();
  readonly #renewers = new Map<bigint, Renewer>();
  readonly clocks: Clocks;

  constructor(clocks: Clocks) {
    this.clocks = clocks;
    this.origins = new Origins(clocks);
  }

  applied(machine: Machine, { header, command, term, revisionBefore }: Applied): void {
    this.timeline.applied(term, revisionBefore, machine);
    const mayEndLease = command.type === "leaseRevoke" || command.type === "leaseExpire";
    if (mayEndLease && machine.leases.get(command.id) === undefined) this.#renewers.delete(command.id);
    if (machine.revision === revisionBefore) return;
    const cause = CAUSE_OF[command.type];
    const isExpiry = cause === "leaseExpired" || cause === "ttlExpired";
    const timeMs = header.wallTimeMs > this.clocks.wallTime() + STAMP_AHEAD_MAX_MS ? undefined : header.wallTimeMs;
    const user = isExpiry ? undefined : userOf(machine, header.actor);
    const { term: recordedTerm, totalMs } = machine.downtime;
    const keyTimeMs = recordedTerm === term ? machine.clusterTimeMs + totalMs : 0;
    this.origins.add(machine.revision, { timeMs, user, cause }, keyTimeMs);
  }

  /** Called after a snapshot, since the skipped entries may have reused a lease ID. */
  replaced(): void {
    this.origins.forgetAll();
    this.timeline.forgetAll();
    this.#renewers.clear();
  }

  renewed(id: bigint, user: string | undefined, address: string | undefined): void {
    // Later renewals restore the entries that still matter.
    if (this.#renewers.size >= RENEWERS_MAX && !this.#renewers.has(id)) this.#renewers.clear();
    this.#renewers.set(id, {
      ...(user === undefined ? {} : { user }),
      ...(address === undefined ? {} : { address }),
      timeMs: Math.floor(this.clocks.wallTime()),
    });
  }

  renewerOf(id: bigint): Renewer | undefined {
    return this.#renewers.get(id);
  }
}

/** Resolves a token's owner immediately, because the token may be deleted before the origin is requested. */
function userOf({ access }: Machine, actor: Actor | undefined): string | undefined {
  if (actor === undefined) return undefined;
  if (actor.kind === "member") return "";
  return actor.kind === "token" ? access.get("token", actor.id)?.user : actor.user;
}
