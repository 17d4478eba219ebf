import type { DepartureReason, Member } from "../../machine/commands.ts";
import type { Machine } from "../../machine/machine.ts";
import type { RuntimeLogger } from "../environment.ts";
import type { Problem } from "./problems.ts";

/** A `passing` problem is logged once it has lasted this long. */
const PASSING_MS = 1_000;
/** A problem that has not occurred for this long is logged again when it returns. */
const FORGET_MS = 60_000;

const DEPARTURES: Readonly<Record<DepartureReason, string>> = {
  closed: "A member that closed was removed",
  left: "A member left the cluster",
  silent: "A member that stopped responding was removed",
  restarted: "A member was removed because its name returned with an empty or older disk",
  surplus: "A voter was removed because the cluster had too many; it returns as a spare",
};

/** Logs each problem once, and each change of the membership. */
export class JoiningReport {
  readonly #logger: RuntimeLogger;
  readonly #problems = new Map<string, { readonly since: number; lastAt: number; isLogged: boolean }>();
  #members: readonly Member[] | undefined;

  constructor(logger: RuntimeLogger) {
    this.#logger = logger;
  }

  problems(problems: readonly Problem[], now: number): void {
    for (const [text, { lastAt, isLogged }] of this.#problems)
      if (now - lastAt > (isLogged ? FORGET_MS : PASSING_MS)) this.#problems.delete(text);
    for (const { text, kind } of problems) {
      const known = this.#problems.getOrInsert(text, { since: now, lastAt: now, isLogged: false });
      known.lastAt = now;
      if (known.isLogged || (kind === "passing" && now - known.since < PASSING_MS)) continue;
      known.isLogged = true;
      if (kind === "secondCluster")
        this.#logger.error("This replica has met a second cluster", { event: "join.second_cluster", reason: text });
      else this.#logger.warn("This replica is waiting for its cluster", { event: "join.waiting", reason: text });
    }
  }

  /** Logs how the member list differs from that of the previous call. */
  members(machine: Machine): void {
    const before = this.#members;
    const members = (this.#members = machine.members());
    if (before === undefined || before === members) return;
    for (const { id: memberId, name, learner } of before) {
      if (members.some(({ id }) => id === memberId)) continue;
      const reason = machine.departures.find(({ id }) => id === memberId)?.reason;
      const message = reason === undefined ? "An administrator removed a member" : DEPARTURES[reason];
      const fields = {
        event: "join.member_removed",
        name,
        memberId,
        voter: !learner,
        reason: reason ?? "administrator",
      };
      this.#logger[reason === "silent" || reason === "restarted" ? "warn" : "info"](message, fields);
    }
    for (const { id: memberId, name, peerUrls, learner } of members) {
      const known = before.find(({ id }) => id === memberId);
      if (known === undefined)
        this.#logger.info("A replica joined the cluster", { event: "join.member_added", name, memberId, peerUrls });
      if (!learner && known?.learner !== false)
        this.#logger.info("A spare became a voter", { event: "join.member_promoted", name, memberId });
    }
  }
}
