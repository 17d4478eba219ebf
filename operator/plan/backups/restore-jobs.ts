import { contentHash } from "../../resources/hash.ts";
import { ANNOTATION } from "../../resources/labels.ts";
import { deleteJob } from "./finite.ts";
import type { Observed, JobInfo } from "../observed.ts";
import { act, wait, type Step } from "../step.ts";

/** Records a hash of the source on a Job, so that the Job can be recognized as outdated after an edit. */
export function restoreAnnotations({ cluster }: Observed): Readonly<Record<string, string>> {
  const { spec, status } = cluster;
  const restore = status.renewal === undefined ? (spec.bootstrap?.restore ?? status.recovery) : undefined;
  return restore === undefined ? {} : { [ANNOTATION.restoreHash]: contentHash(restore) };
}

/** Returns whether the Job was created for an earlier value of `bootstrap.restore`. */
export function isOutdatedJob(observed: Observed, job: JobInfo | undefined): job is JobInfo {
  const desired = restoreAnnotations(observed)[ANNOTATION.restoreHash];
  return desired !== undefined && job?.restoreHash !== undefined && job.restoreHash !== desired;
}

/**
 * Deletes a Job of an earlier `bootstrap.restore`. It and its pods must be gone before the next Job starts, because the
 * first to finish bootstraps the cluster.
 */
export function outdatedJobStep(observed: Observed, jobs: readonly (JobInfo | undefined)[]): Step | undefined {
  const former = jobs.find((job) => isOutdatedJob(observed, job));
  if (former === undefined) return undefined;
  const why =
    observed.cluster.status.recovery === undefined ? "bootstrap.restore was changed" : "other data was chosen";
  if (former.deleting === true) return wait("Restoring", `Waiting for Job ${former.name} to terminate: ${why}`);
  return act("Restoring", `Deleting Job ${former.name}: ${why}`, { ...deleteJob(former, why), withPods: true });
}
