import { contentHash } from "../../resources/hash.ts";
import { ANNOTATION } from "../../resources/labels.ts";
import { deleteJob } from "./finite.ts";
import type { Observed, JobInfo } from "../observed.ts";
import { act, wait, type Step } from "../step.ts";

/** So that a Job is known as one for what `bootstrap.restore` said before it was corrected. */
export function restoreAnnotations({ cluster }: Observed): Readonly<Record<string, string>> {
  const { spec, status } = cluster;
  const restore = status.renewal === undefined ? spec.bootstrap?.restore : undefined;
  return restore === undefined ? {} : { [ANNOTATION.restoreHash]: contentHash(restore) };
}

/** Whether it works, or has worked, for what `bootstrap.restore` does not say any more. */
export function isFormer(observed: Observed, job: JobInfo | undefined): job is JobInfo {
  const desired = restoreAnnotations(observed)[ANNOTATION.restoreHash];
  return desired !== undefined && job?.restoreHash !== undefined && job.restoreHash !== desired;
}

/** A Job for something else must be gone, with its pods, before the next one begins: the first that ends founds the cluster. */
export function formerJobStep(observed: Observed, jobs: readonly (JobInfo | undefined)[]): Step | undefined {
  const former = jobs.find((job) => isFormer(observed, job));
  if (former === undefined) return undefined;
  const why = "bootstrap.restore was changed";
  if (former.deleting === true) return wait("Restoring", `Waiting for Job ${former.name} to terminate: ${why}`);
  return act("Restoring", `Deleting Job ${former.name}: ${why}`, { ...deleteJob(former, why), withPods: true });
}
