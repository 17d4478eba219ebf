/** Checks regularly what a recovery would find, so that a problem shows before the disaster (adr/0011). */
import type { BackupDestination } from "../../api/v1alpha1/backup.ts";
import type { ConditionValue } from "../../api/v1alpha1/conditions.ts";
import type { KubernetesObject } from "../../resources/object.ts";
import type { Observed, SavedBackupInfo } from "../observed.ts";
import { conditionOf } from "../status/condition-list.ts";
import { chooseData, isBackup, sourceText } from "./data-choice.ts";
import { drillStatus, scheduledBackups, shippedBackup } from "./drills.ts";
import type { Candidate } from "./lineage.ts";
import { isLackOfRoom } from "./obstacle.ts";
import {
  findingsOf,
  isExcused,
  isListed,
  namedDestinations,
  placeOf,
  progressOf,
  resultOf,
  type Search,
  searchedPlaces,
  searchesOf,
  type SearchInput,
  storageOf,
} from "./search.ts";

const CHECK_SECONDS = 900;
const RETRY_SECONDS = 120;

const WITHOUT_RECOVER = "a recovery would wait for a person. To restore without asking, set spec.bootstrap.recover";
const WITH_HUB = "a recovery would wait for a person, because the hub must be restored together with its store";

const failed = (reason: string, message: string): ConditionValue => ({ status: "False", reason, message });
const unknown = (reason: string, message = ""): ConditionValue => ({ status: "Unknown", reason, message });

const lastOf = ({ cluster }: SearchInput): ConditionValue | undefined => {
  const last = conditionOf(cluster.status.conditions, "Recoverable");
  return last && { status: last.status, reason: last.reason, message: last.message };
};

/** The backups that the cluster is known to have written. */
function written(input: SearchInput): readonly SavedBackupInfo[] {
  const shipped = shippedBackup(input);
  return [...(shipped === undefined ? [] : [shipped]), ...scheduledBackups(input)];
}

const recovers = ({ cluster }: SearchInput): boolean => cluster.spec.bootstrap?.recover !== undefined;

/** A suspended schedule promises no backup, so its destination matters only if it could hold up a recovery. */
const destinationsOf = (input: SearchInput): readonly BackupDestination[] =>
  namedDestinations(recovers(input) ? input : { ...input, suspendedDestinations: [] });

/** Volumes are not searched, because the shipper or a backup's pod may hold them on another node. */
function searches(input: SearchInput): readonly Search[] {
  const { spec, status } = input.cluster;
  const backups = written(input);
  if (spec.replicas === 0 || status.bootstrapTime === undefined) return [];
  const buckets = destinationsOf(input).filter(({ s3 }) => s3 !== undefined);
  const ttlSeconds = lastOf(input)?.status === "False" ? RETRY_SECONDS : CHECK_SECONDS;
  // A result must be newer than the backups that it is compared with.
  const occasion = [status.clusterID, backups.map(({ location, revision }) => [location, revision])];
  return searchesOf(input, buckets, { watches: false, ttlSeconds, occasion });
}

export const recoverabilityJobs = (input: SearchInput): readonly KubernetesObject[] =>
  searches(input).map(({ job }) => job);

export function recoverableCondition(observed: Observed): ConditionValue {
  if (destinationsOf(observed).length === 0) return unknown("NoBackups");
  const { fault } = drillStatus(observed) ?? {};
  if (fault !== undefined) return failed("DrillFailed", fault);
  const wanted = searches(observed);
  const last = lastOf(observed);
  const meanwhile =
    last === undefined || ["DrillFailed", "NoBackups"].includes(last.reason) ? unknown("NotChecked") : last;
  if (wanted.length === 0) return observed.cluster.spec.replicas === 0 ? meanwhile : unknown("NotChecked");
  if (wanted.some((search) => resultOf(observed, search) === undefined)) return meanwhile;

  // If a quota or the scheduler blocks a check, the state of the backups is unknown. A known problem stays.
  for (const progress of wanted.map(({ job }) => progressOf(observed, job)))
    if (progress.type === "stuck" && isLackOfRoom(progress.reason))
      return meanwhile.status === "False" ? meanwhile : unknown("NotChecked", progress.message);

  // Without `recover`, credentials that can list but not read are no fault either.
  const { candidates, problems } = findingsOf(
    observed,
    wanted,
    recovers(observed) ? isExcused : (_input, _destination, { denied }) => denied !== undefined,
  );
  if (problems.length > 0) return failed("BackupUnreadable", `Cannot tell which backups exist: ${problems.join(". ")}`);
  const finding =
    missing(observed, wanted) ??
    (recovers(observed) ? (otherClusterProblem(observed, candidates) ?? unlisted(observed, wanted)) : undefined);
  if (finding !== undefined) return finding;
  const { cluster, hubUser } = observed;
  const places = searchedPlaces(cluster, wanted);
  if (!candidates.some(({ clusterId }) => clusterId === cluster.status.clusterID)) {
    const isDenied = wanted.some((search) => resultOf(observed, search)?.denied !== undefined);
    return isDenied ? unknown("WriteOnly", `The credentials cannot read ${places}`) : unknown("NoBackupYet");
  }
  const found = `The cluster has a backup in ${places}`;
  const { doubt } = chooseData(candidates, undefined, { mayRestore: recovers(observed), hubUser });
  return doubt === undefined && recovers(observed)
    ? { status: "True", reason: "BackupFound", message: found }
    : unknown("NeedsChoice", `${found}, but ${hubUser === undefined ? WITHOUT_RECOVER : WITH_HUB}`);
}

function missing(observed: Observed, wanted: readonly Search[]): ConditionValue | undefined {
  const lost = written(observed).find(({ destination, revision }) => {
    const search = wanted.find((each) => storageOf(each.destination) === storageOf(destination));
    const { clusters, denied } = (search && resultOf(observed, search)) ?? {};
    const own = clusters?.find(({ clusterId }) => clusterId === observed.cluster.status.clusterID);
    // A report omits a cluster that is empty.
    return clusters !== undefined && denied === undefined && (own?.to.revision ?? 1) < revision;
  });
  const next = "Check what removes files there, such as a lifecycle rule, and take a new backup";
  return (
    lost && failed("BackupMissing", `The backup of revision ${lost.revision} in ${lost.location} is gone. ${next}`)
  );
}

/** Reports that a recovery would take the backup of another cluster, or would have to ask because of one. */
function otherClusterProblem(
  { cluster: { status } }: Observed,
  candidates: readonly Candidate[],
): ConditionValue | undefined {
  const isOwn = ({ clusterId }: Candidate): boolean => clusterId === status.clusterID;
  // Until its first backup, a restored cluster would be recovered from the same source again.
  if (!candidates.some((each) => isOwn(each) || each.origin?.clusterId === status.clusterID)) return undefined;
  const { sources, doubt } = chooseData(candidates, undefined, { mayRestore: true });
  const others = (doubt === undefined ? sources.slice(0, 1) : sources).filter(isBackup).filter((each) => !isOwn(each));
  if (others.length === 0) return undefined;
  const effect = doubt === undefined ? "restore another cluster" : `wait for a person. ${doubt}`;
  return failed(
    "OtherCluster",
    `A recovery would ${effect}. Give any copy its own destinations, and then move away ${others.map(sourceText).join("; and ")}`,
  );
}

/** A schedule may be created after its cluster has searched, unless a continuous backup has newer data anyway. */
function unlisted(observed: Observed, wanted: readonly Search[]): ConditionValue | undefined {
  if (observed.cluster.spec.continuousBackup !== undefined) return undefined;
  const isScheduled = (destination: BackupDestination): boolean =>
    (observed.scheduledDestinations ?? []).map(storageOf).includes(storageOf(destination)) &&
    !isListed(observed, destination);
  const { destination } =
    wanted.find((search) => isScheduled(search.destination) && resultOf(observed, search)?.denied === undefined) ?? {};
  const next = "Add it to spec.bootstrap.recover.destinations";
  return (
    destination &&
    failed(
      "DestinationNotListed",
      `A schedule writes to ${placeOf(destination, "")}, which a recovery may not search. ${next}`,
    )
  );
}
