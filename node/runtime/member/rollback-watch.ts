import { encodeDeparture } from "../../codec/command.ts";
import { type MemberId, NONE } from "../../raft/types.ts";
import type { Replica } from "../replica/replica.ts";
import type { MemberOptions } from "./member-options.ts";
import { checkPeriodically } from "./periodic.ts";
import { Rejoin } from "./repair.ts";

const PERIOD_MS = 250;
/** A leader that has not reacted after this many periods runs a release that never will. */
const UNNOTICED_PERIODS = 12;
const REQUEST_TIMEOUT_MS = 2_000;

const ROLLED_BACK =
  "This member lacks entries that it had acknowledged, so its disk was restored to an earlier state. It does not vote until the leader has repaired it";

/** Returns sentences on why a member whose disk was rolled back is not a working member yet. */
export function rollbackProblems({ core, machine, memberId }: Replica, { notes, join }: MemberOptions): string[] {
  if (core.rollback === "unnoticed") return [`${ROLLED_BACK}. If this lasts, restart or upgrade the leader`];
  if (core.rollback !== undefined)
    return [
      core.leader === NONE
        ? `${ROLLED_BACK}. Start the other voters. If they are lost, restart this member, which then votes without those entries`
        : ROLLED_BACK,
    ];
  const isListed = machine.clusterId === "" || machine.members().some(({ id }) => id === memberId);
  if (isListed || join !== undefined || notes.read("former-id") === NONE) return [];
  return [
    "This member has given up its former ID, and is waiting for the leader to add it again. That needs a majority of the other voters. If it lasts, remove this member and add it again with an empty data directory",
  ];
}

/**
 * Starts the repair of a voter whose disk was restored to an earlier state (adr/0067). Such a voter has forgotten its
 * votes, so it gives up its ID, and `Repair` or the autopilot then replaces it as it does one with a damaged log.
 */
export class RollbackWatch {
  readonly #replica: Replica;
  readonly #options: MemberOptions;
  readonly #takeNewId: () => void;
  readonly #cancel: () => void;
  #rejoin: Rejoin | undefined;
  #reported: readonly MemberId[] = [];
  #unnoticedPeriods = 0;

  constructor(replica: Replica, options: MemberOptions, takeNewId: () => void) {
    this.#replica = replica;
    this.#options = options;
    this.#takeNewId = takeNewId;
    this.#cancel = checkPeriodically(replica, PERIOD_MS, () => this.#check());
  }

  stop(): void {
    this.#cancel();
    this.#rejoin?.stop();
  }

  #check(): void {
    const { core, inOffice } = this.#replica;
    this.#unnoticedPeriods = core.rollback === "unnoticed" ? this.#unnoticedPeriods + 1 : 0;
    if (inOffice) this.#lead();
    else if (core.rollback === "dismissed") this.#giveUpId();
    else if (this.#unnoticedPeriods >= UNNOTICED_PERIODS) this.#requestAnotherLeader();
  }

  #lead(): void {
    const { status, machine, core, logger } = this.#replica;
    const ids = status.peers.flatMap(({ id, replication }) => (replication === "rolledBack" ? id : []));
    for (const { id: memberId, name } of machine.members()) {
      if (!ids.includes(memberId)) continue;
      if (!this.#reported.includes(memberId)) {
        logger.error("A voter lacks entries that it had acknowledged; it no longer counts and will be replaced", {
          event: "repair.rollback_found",
          name,
          memberId,
        });
      } else if (this.#options.join !== undefined) {
        // A member of 0.3.0 ignores its dismissal, but rejoins after this removal. Without `join`, it would stop.
        core.proposeChange({ type: "remove", member: memberId }, encodeDeparture("restarted"));
        this.#replica.schedule();
      }
    }
    this.#reported = ids;
  }

  #giveUpId(): void {
    const { logger, memberId: formerId } = this.#replica;
    logger.error("The disk was restored to an earlier state; this member gives up its ID and joins again", {
      event: "member.rolled_back",
      formerId,
    });
    this.#takeNewId();
    if (this.#options.join !== undefined) return;
    this.#rejoin?.stop();
    this.#rejoin = new Rejoin(this.#replica, this.#options.notes);
  }

  /** The next leader is elected without this member, expects nothing of its log, and sends it what it lacks. */
  #requestAnotherLeader(): void {
    const { core, transport, membership, logger } = this.#replica;
    this.#unnoticedPeriods = 0;
    const to = core.configuration.voters.find((id) => id !== core.id && id !== core.leader && transport.connected(id));
    if (to === undefined) return;
    logger.warn("The disk was restored to an earlier state, and the leader cannot repair that; requesting another", {
      event: "member.leader_change_requested",
      to,
    });
    membership.request({ type: "transfer", to }, REQUEST_TIMEOUT_MS, () => undefined);
  }
}
