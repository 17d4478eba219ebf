import type { Obstacle, Problem } from "../observed.ts";

const SETTINGS = "spec.backupPods of the ConcordCluster";

/** The advice for each reason why a Job or the shipper cannot start. */
const ADVICE: Readonly<Record<Obstacle["reason"], string>> = {
  JobRefused: `Change the quota or policy, or meet it with ${SETTINGS}`,
  PodRefused: `Change the quota or policy, or meet it with ${SETTINGS}`,
  Unschedulable: `Make room on a node, or set tolerations, nodeSelector or resources in ${SETTINGS}`,
  ImagePullBackOff: `Make the image available to the node, or set pullSecrets or pullPolicy in ${SETTINGS}`,
  VolumeUnavailable: "Create the Secret or PVC, or make it available to the pod",
  SecretUnavailable: "Create the Secret with the keys that the destination needs",
  ContainerRefused: `Correct the container's configuration, in ${SETTINGS} or in the policy that changes it`,
};

export const isObstacleReason = (reason: string): boolean => Object.hasOwn(ADVICE, reason);

export const isLackOfRoom = (reason: string): boolean => ["JobRefused", "PodRefused", "Unschedulable"].includes(reason);

/** Returns the obstacle that a pod's problem or an Event describes, or undefined if the pod is starting or has started. */
export function obstacleOf(problem: Problem | undefined): Obstacle | undefined {
  const reason = problem && reasonOf(problem);
  return reason && { reason, message: problem.message };
}

function reasonOf({ reason, message }: Problem): Obstacle["reason"] | undefined {
  switch (reason) {
    case "FailedCreate":
      return "PodRefused";
    case "Unschedulable":
      return /persistentvolumeclaim/i.test(message) ? "VolumeUnavailable" : "Unschedulable";
    case "ImagePullBackOff":
    case "ErrImageNeverPull":
    case "InvalidImageName":
      return "ImagePullBackOff";
    case "FailedMount":
    case "FailedAttachVolume":
      return "VolumeUnavailable";
    case "CreateContainerConfigError":
      return /secret/i.test(message) ? "SecretUnavailable" : "ContainerRefused";
    case "CreateContainerError":
      return "ContainerRefused";
    default:
      return undefined;
  }
}

/**
 * Returns the cause and the next step.
 *
 * @param subject - such as `Job hourly-1`
 */
export function obstacleText(subject: string, { reason, message }: Obstacle, advice = ADVICE[reason]): string {
  // Kubernetes names each rejected pod differently, which would change the status with every attempt.
  const cause = message.replace(/^Error creating: /, "").replaceAll(/\bpods? "[^"]*" is /gi, "the pod is ");
  return `${subject} cannot start: ${cause.replace(/\.$/, "")}. ${advice}`;
}
