import type { Problem, Rejection } from "../observed.ts";

/**
 * Advice for problems that Kubernetes reports. Its messages name the cause, but not the ConcordCluster field to fix.
 */

/** Steps for the causes that a message can mention. */
type Steps = readonly (readonly [cause: RegExp, step: string])[];

const CORRECT_TEMPLATE = "Correct spec.podTemplate, or create the missing object";
const CHECK_VOLUME = "Check the storage driver, and make sure that the volume is not still attached to another node";

const BY_REASON: Readonly<Record<string, string>> = {
  SchedulingGated: "Check the controller that removes the pod's scheduling gates",
  Pulling: "If this takes long, check spec.image and the node's access to the registry",
  ImagePullBackOff: "Correct spec.image, or add spec.image.pullSecrets",
  ErrImageNeverPull: "Correct spec.image, or load the image onto the node",
  InvalidImageName: "Correct spec.image",
  CrashLoopBackOff: "Check spec.config, and read the log with kubectl logs --previous",
  OOMKilled: "Raise spec.resources.limits.memory",
  CreateContainerConfigError: CORRECT_TEMPLATE,
  CreateContainerError: CORRECT_TEMPLATE,
  RunContainerError: CORRECT_TEMPLATE,
  FailedCreate: "Change the namespace's quota or policy, or adjust the spec to satisfy it",
  ProvisioningFailed: "Check spec.storage.storageClassName and its provisioner",
  FailedBinding: "Set spec.storage.storageClassName, or configure a default StorageClass",
  FailedMount: CHECK_VOLUME,
  FailedAttachVolume: CHECK_VOLUME,
};

/** Advice by message, which overrides the general advice for the reason. The first match wins. */
const BY_MESSAGE: Steps = [
  [/failed quota: .*must specify/, "Set these in spec.resources, because the namespace's ResourceQuota requires them"],
  [/exceeded quota: .*requested: \S*(cpu|memory)/, "Raise the namespace's ResourceQuota, or lower spec.resources"],
  [/exceeded quota/, "Raise the namespace's ResourceQuota"],
  [/(usage|ratio) per (Container|Pod) is/, "Adjust spec.resources to the namespace's LimitRange"],
  [/no PriorityClass with name/, "Correct spec.scheduling.priorityClassName, or create the PriorityClass"],
  [/violates PodSecurity/, "Remove these settings from spec.podTemplate, or from the webhook that adds them"],
  [/volume "tls".*secret .* not found/, "The member has no certificates yet: see the condition CertificatesReady"],
  [/(secret|configmap) "[^"]*" not found/, CORRECT_TEMPLATE],
  [/no space left on device/i, "Raise spec.storage.size if the member's volume is full, or free space on the node"],
  [
    /only dynamically provisioned pvc can be resized/,
    "Set allowVolumeExpansion in the StorageClass, or choose another class in spec.storage.storageClassName",
  ],
];

const stepsFor = (steps: Steps, message: string): readonly string[] =>
  steps.filter(([cause]) => cause.test(message)).map(([, step]) => step);

export const adviceFor = ({ reason, message }: Problem): string | undefined =>
  stepsFor(BY_MESSAGE, message)[0] ?? BY_REASON[reason];

/** The scheduler lists why it ruled out each node, so any one of these steps may be enough. */
const SCHEDULING: Steps = [
  [/Insufficient (cpu|memory)/, "lower spec.resources.requests"],
  [/Pod's node affinity\/selector/, "correct the node selector or affinity in spec.scheduling"],
  [/anti-affinity|pod affinity|topology spread/, "relax spec.scheduling"],
  [/untolerated taint(?! \{node(-role)?\.kubernetes\.io\/)/, "tolerate the taint in spec.scheduling.tolerations"],
  [/free storage|available persistent volumes/, "provide storage in the class of spec.storage.storageClassName"],
];

/** Returns whether the scheduler ruled out nodes because they cannot reach the pod's volume. */
export const isTiedToVolume = (message: string): boolean =>
  /volume node affinity|PersistentVolume's node affinity|VolumeBinding|volume zone/.test(message);

/**
 * Returns the ways to get a pod scheduled.
 *
 * @param options.cordoned - the cordoned node that the pod needs, if it is known
 * @param options.last - the step that works whatever the cause, if there is one
 */
export function schedulingAdvice(
  message: string,
  options: { readonly cordoned: string | undefined; readonly last: string | undefined },
): string | undefined {
  // The PVC's own Events, or the rejection of the PVC, have the cause.
  if (/unbound immediate PersistentVolumeClaims|persistentvolumeclaim "/.test(message)) return undefined;
  const { cordoned, last } = options;
  const someNode = /were unschedulable|node\.kubernetes\.io\/unschedulable/.test(message) ? "a node" : undefined;
  const node = cordoned === undefined ? someNode : `node ${cordoned}`;
  const steps = [...(node === undefined ? [] : [`uncordon ${node}`]), ...stepsFor(SCHEDULING, message)];
  if (steps.length === 0 && isTiedToVolume(message)) steps.push("make a node available that can reach the volume");
  const text = [...steps, ...(last === undefined ? [] : [last])].join(", or ");
  return text.charAt(0).toUpperCase() + text.slice(1);
}

/** Formats a rejected write with its next step. */
export function rejectionText({ reason, kind, name, message }: Rejection): string {
  const [step] = reason === "ObjectRefused" ? stepsFor(BY_MESSAGE, message) : [];
  return `${kind} ${name}: ${message}${step === undefined ? "" : `. ${step}`}`;
}
