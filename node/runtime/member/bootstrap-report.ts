import type { ProbeResponse } from "../../transport/transport.ts";
import type { MemberOptions } from "./member-options.ts";

/** Grace period before a member is reported missing, since members start one after another. */
const GRACE_PERIOD_MS = 5_000;

/** Logs why a member is waiting for its cluster. Each message appears once, however often the peers are probed. */
export class BootstrapReport {
  readonly #options: MemberOptions;
  readonly #since: number;
  readonly #reported = new Set<string>();

  constructor(options: MemberOptions) {
    this.#options = options;
    this.#since = options.environment.now();
  }

  /** Reports that the member is waiting to be added to a running cluster. */
  joins(): void {
    const { name, peerUrls, logger } = this.#options;
    if (this.#isNew("joins"))
      logger.info("Waiting to be added to the cluster", { event: "member.waiting_to_be_added", name, peerUrls });
  }

  /** Reports that the member has seen a cluster, and now finds none. */
  lost([reason]: readonly string[]): void {
    if (this.#isNew("lost"))
      this.#options.logger.warn("This member does not bootstrap a second cluster", {
        event: "bootstrap.cluster_lost",
        reason,
      });
  }

  /** @param missing - names of the initial members that do not respond */
  founds(missing: readonly string[]): void {
    const { environment, initialCluster, logger } = this.#options;
    if (this.#isNew("founds"))
      logger.info("Bootstrapping a cluster with other members", {
        event: "bootstrap.started",
        members: initialCluster.map(({ name }) => name),
      });
    if (missing.length === 0 || environment.now() < this.#since + GRACE_PERIOD_MS) return;
    if (!this.#isNew(`missing ${missing.join()}`)) return;
    const present = initialCluster.filter(({ name }) => !missing.includes(name));
    const list = present.flatMap(({ name, peerUrls }) => peerUrls.map((url) => `${name}=${url}`)).join(",");
    logger.warn(
      "The cluster starts once all members of --initial-cluster are running; start the missing ones. To start without them, restart the others with the flag in `withoutThem`, and add the missing ones later",
      { event: "bootstrap.members_missing", missing, withoutThem: `--initial-cluster=${list}` },
    );
  }

  /** Reports that another initial member already belongs to a cluster that does not include this one. */
  founded(peer: string, { clusterId, members }: ProbeResponse): void {
    if (!this.#isNew(`founded ${clusterId}`)) return;
    const names = members.map(({ name }) => name).join(", ");
    this.#options.logger.warn(
      `"${peer}" already belongs to cluster ${clusterId} (${names}). Add this member to that cluster, or start all members of --initial-cluster with empty data directories`,
      { event: "bootstrap.peer_in_another_cluster" },
    );
  }

  rejected(peer: string, reason: string): void {
    if (this.#isNew(`refused ${peer} ${reason}`))
      this.#options.logger.warn("A member of --initial-cluster rejected this member", {
        event: "bootstrap.rejected_by_peer",
        peer,
        reason,
      });
  }

  #isNew(what: string): boolean {
    const isNew = !this.#reported.has(what);
    this.#reported.add(what);
    return isNew;
  }
}
