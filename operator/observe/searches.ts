import { earlierBackupJobs } from "../plan/backups/earlier-backup.ts";
import { recoveryJobs } from "../plan/backups/recovery.ts";
import type { Observed } from "../plan/observed.ts";
import { objectUid } from "../resources/names.ts";
import { objectKey } from "../runtime/kubernetes-object.ts";
import { accessObjects } from "./access-objects.ts";
import type { Caches } from "./caches.ts";
import { type JobSources, observeJob } from "./jobs.ts";

/** Collects what the search for the data of an earlier cluster depends on. */
export async function observeSearches(
  sources: JobSources,
  caches: Caches,
  known: Pick<Observed, "cluster" | "settings" | "leftovers">,
  signal: AbortSignal,
): Promise<Pick<Observed, "scheduledDestinations" | "searchJobs" | "hubUser">> {
  const { namespace, name } = known.cluster;
  const scheduledDestinations = caches
    .in(namespace)
    .schedules.values()
    .filter(({ metadata, spec }) => metadata.namespace === namespace && spec?.clusterRef.name === name)
    .toSorted((a, b) => (a.metadata.name < b.metadata.name ? -1 : 1))
    .flatMap(({ spec }) => spec?.destination ?? []);
  const input = { ...known, scheduledDestinations };
  const recovering = recoveryJobs(input);
  const ownerUid = objectUid(known.cluster);
  const jobs = await Promise.all(
    [...recovering, ...earlierBackupJobs(input)].map(({ metadata }) =>
      observeJob(sources, { namespace, name: metadata.name, ownerUid }, signal),
    ),
  );
  const users = recovering.length === 0 ? [] : accessObjects(caches, objectKey(namespace, name)).users;
  return {
    scheduledDestinations,
    searchJobs: jobs.filter((job) => job !== undefined),
    // Anyone can create a ConcordUser elsewhere, so only those beside the cluster may hold it up.
    hubUser: users.find((user) => user.isOfHub === true && user.namespace === namespace)?.name,
  };
}
