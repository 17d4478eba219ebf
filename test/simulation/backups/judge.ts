import { ConcordError } from "../../../common/errors.ts";
import { Archive, chainTo, type Target } from "../../../node/backup/archive.ts";
import { hashOf } from "../../../node/backup/drill.ts";
import { contentsOf } from "../../../node/backup/file-names.ts";
import { type PointInTime, pointInTime } from "../../../node/backup/point-in-time.ts";
import { loadSnapshotFile } from "../../../node/backup/snapshot-file.ts";
import type { Machine } from "../../../node/machine/machine.ts";
import type { Prng } from "../../support/prng.ts";
import { InvariantViolation } from "../invariants.ts";
import type { Scene, ShipperHost, Site } from "./site.ts";

const LOOK_MS = 400;
/** The time for a round of requests, and for the error of clocks that only drift. */
const SLACK_MS = 1_000;
/** A clock that is off by less than this counts as right. */
const CLOCK_ERROR_MS = 3_000;
/** The longest pause between two attempts of a shipper. */
const RETRY_MS = 10_000;

type Outcome = { readonly machine: Machine; readonly warning: string } | { readonly refusal: string };

/** Compares what shippers report, what retention removes and what restores return with what the clusters wrote. */
export class Judge {
  readonly sites: Site[] = [];
  readonly #scene: Scene;
  readonly #random: Prng;
  /** The simulated time from which a shipper must know about all lost files. */
  #lossKnownAt = -Infinity;
  #hasLoss = false;
  #hasJump = false;

  constructor(scene: Scene) {
    this.#scene = scene;
    this.#random = scene.world.random.fork("judge");
    scene.bucket.onRemove = (name) => this.#checkRemoval(name);
  }

  filesLost(): void {
    const { world, plan } = this.#scene;
    this.#hasLoss = true;
    this.#lossKnownAt = Math.max(this.#lossKnownAt, world.clock.now + plan.limits.auditMs + SLACK_MS);
  }

  bucketWorks(): void {
    if (this.#hasLoss) this.#lossKnownAt = this.#scene.world.clock.now + RETRY_MS + SLACK_MS;
  }

  clockJumps(): void {
    this.#hasJump = true;
  }

  archiveOf(clusterId: string, without = ""): Archive {
    const names = [...this.#scene.bucket.files.keys()].filter((name) => name.startsWith(clusterId) && name !== without);
    return new Archive(
      clusterId,
      names.flatMap((name) => {
        const contents = contentsOf(name);
        return contents === undefined ? [] : { ...contents, name };
      }),
    );
  }

  /** The newest revision that the names of the files promise. */
  newestOf({ clusterId }: Site): number {
    return chainTo({}, this.archiveOf(clusterId))?.end.revision ?? 0;
  }

  /** Whether another cluster has this one's ID. */
  hasTwin(site: Site): boolean {
    return this.sites.some((other) => other !== site && other.clusterId === site.clusterId);
  }

  /** Keeps checking the reports of a site's shippers. A report is trusted once its process has run for a moment. */
  watch(host: ShipperHost): void {
    const { world } = this.#scene;
    let awakeSince = 0;
    const look = (): void => {
      const { process, startedAt } = host;
      if (host.shipper === undefined || process.isPaused) awakeSince = world.clock.now;
      else process.later(0, () => world.guard(() => this.#checkReport(host, Math.max(awakeSince, startedAt))));
      world.clock.schedule(LOOK_MS, look);
    };
    look();
  }

  /** Restores a revision and a time that the site has had. */
  async probe(site: Site): Promise<void> {
    const { world } = this.#scene;
    const revisions = [...site.history.keys()];
    const revision = this.#random.pick(revisions);
    await this.#checkRevision(site, revision);
    const times = [site.history.get(revision)!.appliedAt, world.clock.now - 2_000, ...site.wrongStamps.slice(0, 1)];
    const at = Math.min(world.clock.now, this.#random.pick(times) + (this.#random.float() - 0.3) * 4_000);
    if (!this.hasTwin(site)) await this.#checkTime(site, at);
  }

  /** Requires that a restore of the site's own folder returns its last write. */
  async checkNewest(site: Site): Promise<void> {
    const outcome = await this.#restore(`${site.clusterId}/`, {});
    if ("refusal" in outcome) throw new InvariantViolation(`The newest state is refused: ${outcome.refusal}`);
    this.#checkState(site, outcome.machine, site.revision);
  }

  /** Requires a warning if the remaining files show a later revision than a restore of the newest state returns. */
  async checkAfterLoss(site: Site): Promise<void> {
    const { revisionMax } = this.archiveOf(site.clusterId);
    const outcome = await this.#restore(`${site.clusterId}/`, {});
    if ("refusal" in outcome) return;
    const { revision } = outcome.machine;
    this.#checkState(site, outcome.machine, revision);
    if (revision < revisionMax && !outcome.warning.includes("missing"))
      throw new InvariantViolation(`A restore silently returns revision ${revision}, but files reach ${revisionMax}`);
  }

  /**
   * Restores the whole bucket without a target.
   *
   * @param heads - the clusters that have writes which a person could want. With two, the restore must name both.
   */
  async checkChoice(heads: readonly Site[]): Promise<void> {
    const { world } = this.#scene;
    const outcome = await this.#restore("", {});
    const [head] = heads as [Site];
    if (heads.length > 1) {
      if ("refusal" in outcome && heads.every(({ clusterId }) => outcome.refusal.includes(clusterId)))
        world.count("a restore reports a fork");
      else throw new InvariantViolation(`The history has forked, but a restore does not name both sides`);
      return;
    }
    world.count("a restore chooses among clusters");
    if ("refusal" in outcome) {
      // The files that show how two clusters are related can be lost too.
      if (this.#hasLoss && outcome.refusal.includes(head.clusterId)) return;
      throw new InvariantViolation(`${head.label} is the only choice, but it is refused: ${outcome.refusal}`);
    }
    if (outcome.machine.clusterId !== head.clusterId)
      throw new InvariantViolation(`An abandoned cluster was restored instead of ${head.label}`);
  }

  async #checkRevision(site: Site, revision: number): Promise<void> {
    const { world } = this.#scene;
    const outcome = await this.#restore(`${site.clusterId}/`, { revision });
    if ("machine" in outcome) {
      world.count("a revision is restored");
      this.#checkState(site, outcome.machine, revision);
      return;
    }
    world.count("a restore refuses a state that the backup lacks");
    if (chainTo({ revision }, this.archiveOf(site.clusterId)) !== undefined && !this.hasTwin(site))
      throw new InvariantViolation(`Revision ${revision} is listed, but refused: ${outcome.refusal}`);
  }

  async #checkTime(site: Site, at: number): Promise<void> {
    const { world } = this.#scene;
    const timeMs = Math.floor(world.host.wallTime() - world.clock.now + at);
    const outcome = await this.#restore(`${site.clusterId}/`, { timeMs });
    const text = "refusal" in outcome ? outcome.refusal : outcome.warning;
    const isInDoubt = text.includes("clock");
    if (isInDoubt && !this.#hasJump && !this.#hasLoss)
      throw new InvariantViolation(`No clock was wrong, but a restore says: ${text}`);
    if ("refusal" in outcome) {
      if (isInDoubt && !/revision \d+/.test(text)) throw new InvariantViolation(`No revision is offered: ${text}`);
      world.count(`a restore refuses ${isInDoubt ? "a time that is in doubt" : "a state that the backup lacks"}`);
      return;
    }
    const { revision } = outcome.machine;
    this.#checkState(site, outcome.machine, revision);
    if (isInDoubt) {
      world.count("a restore warns about a clock");
      return;
    }
    const errorMs = this.#hasJump ? CLOCK_ERROR_MS : 5;
    const [last, next] = [site.history.get(revision), site.history.get(revision + 1)];
    if ((last?.proposedAt ?? 0) > at + errorMs || (next?.appliedAt ?? Infinity) < at - errorMs)
      throw new InvariantViolation(
        `A restore to ${at.toFixed(0)} ms returns revision ${revision}, which was current from ${last?.appliedAt.toFixed(0)} to ${next?.appliedAt.toFixed(0)} ms`,
      );
    const hasWrongStamp = site.wrongStamps.includes(last?.appliedAt ?? 0);
    world.count(hasWrongStamp ? "a time is restored although the stamps are wrong" : "a time is restored");
  }

  #checkState(site: Site, machine: Machine, revision: number): void {
    const twins = this.sites.filter(({ clusterId }) => clusterId === site.clusterId);
    if (machine.revision !== revision)
      throw new InvariantViolation(`A restore returns revision ${machine.revision} instead of ${revision}`);
    const hash = hashOf(machine);
    if (!twins.some(({ history }) => history.get(revision)?.hash === hash))
      throw new InvariantViolation(`A restore returns data that ${site.label} never had at revision ${revision}`);
  }

  async #restore(prefix: string, target: Target): Promise<Outcome> {
    const { world, bucket } = this.#scene;
    try {
      const source: PointInTime = await pointInTime(bucket.instant(prefix), target);
      const { machine } = await loadSnapshotFile(source);
      const { warning = "" } = source;
      if (warning.includes("missing")) world.count("a restore warns about missing files");
      world.note(`restore ${JSON.stringify(target)}: revision ${machine.revision} ${warning}`);
      return { machine, warning };
    } catch (error) {
      if (!ConcordError.is(error)) throw error;
      world.note(`restore ${JSON.stringify(target)}: ${error.message}`);
      return { refusal: error.message };
    }
  }

  #checkReport(host: ShipperHost, awakeSince: number): void {
    const { shipper, site } = host;
    const { world, plan, bucket } = this.#scene;
    const { now } = world.clock;
    if (shipper === undefined) return;
    const shipped = shipper.shipped();
    const { fault, clusterId = site.clusterId, drills } = (host.state = shipper.state);
    if (clusterId !== site.clusterId || this.hasTwin(site)) return;
    if ((drills?.fault ?? "") !== "" && !this.#hasLoss)
      throw new InvariantViolation(`A drill of an intact backup has failed: ${drills?.fault}`);
    const newest = this.newestOf(site);
    const ageOf = (revision: number): number => now - (site.history.get(revision)?.appliedAt ?? now);
    const lagMs = Math.min(ageOf(newest + 1), now - awakeSince, now - this.#lossKnownAt);
    if (lagMs > plan.limits.lateMs + RETRY_MS && fault === "")
      throw new InvariantViolation(`The backup has been behind for ${lagMs.toFixed(0)} ms, and reports no fault`);
    if (shipped === undefined) return;
    if (1000 * shipped.secondsBehind < ageOf(shipped.revision + 1) - SLACK_MS)
      throw new InvariantViolation(
        `The shipper reports a lag of ${shipped.secondsBehind} s, but it is ${(ageOf(shipped.revision + 1) / 1000).toFixed(1)} s`,
      );
    if (shipped.secondsBehind > plan.limits.lateMs / 1000) world.count("a shipper reports its lag");
    const hasLooked = bucket.state === "working" && now > this.#lossKnownAt && now > awakeSince + SLACK_MS;
    if (shipped.revision > newest && (hasLooked || !this.#hasLoss))
      throw new InvariantViolation(
        `The shipper reports revision ${shipped.revision}, but the backup ends at ${newest}`,
      );
  }

  /** No removal may make a state unreachable that was current within the retention period. */
  #checkRemoval(name: string): void {
    const { world, plan } = this.#scene;
    const site = this.sites.find(({ clusterId }) => name.startsWith(clusterId));
    // After a loss, a shipper may act on a listing that is out of date.
    if (site === undefined || this.hasTwin(site) || world.clock.now < this.#lossKnownAt) return;
    const left = this.archiveOf(site.clusterId, name).ranges();
    const since = world.clock.now - (plan.keepMs || Infinity) + (this.#hasJump ? CLOCK_ERROR_MS : SLACK_MS);
    for (const { from, to } of this.archiveOf(site.clusterId).ranges())
      for (let { revision } = from; revision <= to.revision; revision += 1) {
        const isKept = left.some((range) => range.from.revision <= revision && revision <= range.to.revision);
        if (!isKept && (site.history.get(revision + 1)?.appliedAt ?? Infinity) > since)
          throw new InvariantViolation(`Removing ${name} loses revision ${revision}, which is within the retention`);
      }
  }
}
