import { ConcordError } from "../../../common/errors.ts";
import { type Bookmark, NO_BOOKMARK, type Verdict } from "../../contract/wire/bookmark.ts";
import { warn } from "../store/warnings.ts";
import type { MemberConnection } from "./member-connection.ts";

/** The revision of an empty store. */
const FIRST_REVISION = 1;

/**
 * Keeps a client with its cluster, and moves it on to a cluster that was restored from that one. It also
 * records when the cluster has lost entries under the same id (`adr/0077`).
 */
export class ClusterIdentity {
  /** The ids of the clusters that the client has used. The last one is current. */
  readonly #used: string[] = [];
  /** What the current cluster reported about its past when the client began to use it. */
  #lineage: MemberConnection["lineage"];
  #revisionSeen = 0;
  /** The last connection to the current cluster whose log was checked. */
  #checked: Pick<MemberConnection, "bookmark"> | undefined;
  #rollbacks = 0;
  #possibleRollbacks = 0;

  /** The number of restores and rollbacks that the client has followed. */
  get restores(): number {
    return Math.max(0, this.#used.length - 1) + this.#rollbacks;
  }

  /** The number of times that the cluster has turned out to lack entries that the client had seen. */
  get rollbacks(): number {
    return this.#rollbacks;
  }

  /** The number of reconnects after which the member could not prove that it has the same log. */
  get possibleRollbacks(): number {
    return this.#possibleRollbacks;
  }

  /** The newest revision that the program may know, since the last rollback. */
  get revisionSeen(): number {
    return this.#revisionSeen;
  }

  /** The point in the log that the next member must have. It is undefined if the client depends on none. */
  get bookmark(): Bookmark | undefined {
    if (this.#checked === undefined || this.#revisionSeen === 0) return undefined;
    const { bookmark = NO_BOOKMARK } = this.#checked;
    return bookmark.revision >= this.#revisionSeen ? bookmark : { ...NO_BOOKMARK, revision: this.#revisionSeen };
  }

  /** Continues with a member's log, after its verdict on `bookmark`. */
  follow(connection: Pick<MemberConnection, "url" | "bookmark">, verdict: Verdict): void {
    this.#checked = connection;
    if (verdict !== "kept") this.#possibleRollbacks += 1;
    if (verdict !== "lost") return;
    const cause = `The cluster at ${connection.url} was rolled back, and has lost writes up to revision ${this.#revisionSeen}`;
    const effect =
      "This client's watches and leases end, and its live maps reload. Discard revisions that you have kept";
    warn("CONCORD_ROLLED_BACK", `${cause}. ${effect}`);
    this.#rollbacks += 1;
    this.#revisionSeen = 0;
  }

  /** Records a revision that the program may know. */
  saw(revision: number): void {
    if (revision > this.#revisionSeen) this.#revisionSeen = revision;
  }

  /**
   * Returns the reason why the client must not use this member. Otherwise its cluster is the current one from now on.
   */
  admit({
    url,
    clusterId,
    lineage,
  }: Pick<MemberConnection, "url" | "clusterId" | "lineage">): ConcordError | undefined {
    const current = this.#used.at(-1) ?? "";
    if (clusterId === current) return undefined;
    // Any cluster could be bootstrapped at this member while the connection is open.
    if (clusterId === "") return new ConcordError("CONCORD_WAITING", `${url} has not joined a cluster yet`);
    const mismatch = `${url} belongs to the cluster ${clusterId}, expected ${current}`;
    // This error is retryable, because the members of the restored cluster may only be down for a moment.
    if (this.#used.includes(clusterId))
      return new ConcordError("CONCORD_UNREACHABLE", `${mismatch}, which replaced it in a restore. Stop that member`);
    if (current !== "") {
      if (lineage === undefined || !this.#isSucceededBy(lineage)) {
        const advice = "Check the endpoints. If the cluster was replaced on purpose, restart this program";
        return new ConcordError("CONCORD_CLUSTER_MISMATCH", `${mismatch} or a restore of it. ${advice}`);
      }
      // Every watch must end as compacted, even one that resumes at the revision after the newest that was seen.
      if (this.#revisionSeen > FIRST_REVISION && lineage.compactRevision <= this.#revisionSeen + 1) {
        const cause = `It was restored with revisions that this client has already seen (up to ${this.#revisionSeen})`;
        const advice = "Restart this program, or restore without --revision-bump";
        return new ConcordError("CONCORD_CLUSTER_MISMATCH", `${mismatch}. ${cause}. ${advice}`);
      }
    }
    this.#used.push(clusterId);
    this.#lineage = lineage;
    this.#checked = undefined;
    return undefined;
  }

  /** Whether a cluster was restored from one that the client has used, or later than that one from a common ancestor. */
  #isSucceededBy({ retiredIds, compactRevision }: NonNullable<MemberConnection["lineage"]>): boolean {
    const own = this.#lineage;
    const ancestors = own !== undefined && compactRevision > own.compactRevision ? own.retiredIds : [];
    return retiredIds.some((id) => this.#used.includes(id) || ancestors.includes(id));
  }
}
