import { LABEL } from "../resources/labels.ts";
import { podDisruptionBudgetName, shipperName } from "../resources/names.ts";
import type { KubernetesObject } from "../resources/object.ts";
import { contentHash } from "../resources/hash.ts";
import { buildConfigMap } from "../resources/configuration.ts";
import { buildIssuedCa } from "../resources/issued-ca.ts";
import { buildPodDisruptionBudget } from "../resources/pdb.ts";
import { buildShipper } from "../resources/shipper.ts";
import { secretForBackups } from "./access.ts";
import { buildServiceAccount } from "../resources/service-account.ts";
import { buildAnyService, buildClientService, buildPeersService } from "../resources/services.ts";
import type { ApplyAction, DeleteObjectAction, LabelPodAction } from "./actions.ts";
import { uselessShipper } from "./backups/continuous-backup.ts";
import { isStopped } from "./members/fencing.ts";
import type { ObjectInfo } from "./observed.ts";
import { mayHaveNewTemplate } from "./members/rollout.ts";
import { memberManifest } from "./members/member-manifest.ts";
import { claimOf, isReplaceable } from "./members/unused-claims.ts";
import { everJoined, majority, type MemberView, type View } from "./view.ts";

/** What the plan decided about members, as far as their objects depend on it. */
export interface ChildrenOptions {
  /** Serials that do not exist yet. */
  readonly created: readonly number[];
  /** Names of members whose objects are being taken away: nothing of theirs is made again. */
  readonly discarded: ReadonlySet<string>;
  /** The member whose turn it is in a rollout. */
  readonly updateMember: string | undefined;
  /** The member that stops now. */
  readonly stopMember: string | undefined;
}

/**
 * The objects the cluster should consist of, as applies. An object is applied when it is missing, when what is wanted
 * changed, or when somebody else wrote to it since our last apply; otherwise nothing is sent.
 */
export function planChildren(view: View, options: ChildrenOptions): readonly (ApplyAction | LabelPodAction)[] {
  const { cluster, objects, statefulSets } = view.observed;
  const kept = view.members.filter((member) => !options.discarded.has(member.name));
  const shared = [
    buildServiceAccount(cluster),
    buildConfigMap(cluster, cluster.spec),
    buildPeersService(cluster, {
      clusterId: view.clusterId,
      size: view.foundingSize,
      firstSerial: view.firstSerial,
    }),
    buildClientService(cluster, cluster.spec),
    buildAnyService(cluster),
  ];
  for (const ca of ["client", "peer"] as const) {
    const { issuerRef, caDurationSeconds } = view.spec.tls[ca];
    if (issuerRef !== undefined) shared.push(buildIssuedCa(cluster, ca, issuerRef, caDurationSeconds));
  }
  const shipper = shipperOf(view, kept);
  if (shipper !== undefined) shared.push(shipper);
  const budget = minAvailable(view, kept.length + options.created.length);
  if (budget !== undefined) shared.push(buildPodDisruptionBudget(cluster, budget));
  return [
    ...shared.map((object) => applyIfNeeded(view, object, find([...objects, ...statefulSets], object))),
    ...kept.flatMap((member) => memberObjects(view, member, options)),
    ...options.created.flatMap((serial) => newMemberObjects(view, serial)),
    ...kept.map((member) => labelPod(member, isServing(view, member))),
    ...view.former.map((member) => labelPod(member, false)),
  ].filter((action) => action !== undefined);
}

/** Writes the log of the cluster away, once there is one. */
function shipperOf(view: View, members: readonly MemberView[]): KubernetesObject | undefined {
  const { cluster } = view.observed;
  const { continuousBackup } = cluster.spec;
  if (continuousBackup === undefined || !view.founded) return undefined;
  const { destination, wholePeriodSeconds = 21_600, retentionSeconds } = continuousBackup;
  return buildShipper(cluster, {
    image: view.spec.image,
    assignsUserIds: view.observed.settings.assignsUserIds,
    members: members.filter(everJoined).map(({ name }) => name),
    tlsSecret: secretForBackups(cluster),
    ...{ destination, wholePeriodSeconds, retentionSeconds },
    stopped: view.hibernating,
  });
}

/**
 * How many pods must stay while nodes are drained: all but the voters that may be missing. Undefined: no budget, because
 * a single member would block every drain.
 */
function minAvailable(view: View, pods: number): number | undefined {
  const voters = view.leader?.voters.length ?? view.observed.cluster.status.quorum?.voters ?? 0;
  if (!view.spec.podDisruptionBudget || voters <= 1) return undefined;
  return pods - (voters - majority(voters));
}

/** What is not wanted any more. */
export function unwantedObject(view: View): DeleteObjectAction | undefined {
  const { cluster, statefulSets } = view.observed;
  const pod = uselessShipper(view);
  if (pod !== undefined) return pod;
  const shipper = statefulSets.find(({ name, deleting }) => name === shipperName(cluster) && !deleting);
  if (shipper === undefined || cluster.spec.continuousBackup !== undefined) return unwantedBudget(view);
  const { name, uid } = shipper;
  return {
    type: "deleteObject",
    apiVersion: "apps/v1",
    kind: "StatefulSet",
    name,
    uid,
    reason: "continuous backup is disabled",
  };
}

function unwantedBudget(view: View): DeleteObjectAction | undefined {
  const name = podDisruptionBudgetName(view.observed.cluster);
  const budget = view.observed.objects.find((object) => object.kind === "PodDisruptionBudget" && object.name === name);
  if (budget === undefined || budget.deleting || minAvailable(view, view.members.length) !== undefined)
    return undefined;
  return {
    type: "deleteObject",
    apiVersion: "policy/v1",
    kind: "PodDisruptionBudget",
    name,
    uid: budget.uid,
    reason: "a single voter needs no disruption budget",
  };
}

function memberObjects(
  view: View,
  member: MemberView,
  { updateMember, stopMember }: ChildrenOptions,
): readonly (ApplyAction | undefined)[] {
  const { statefulSet, claim } = member;
  const stopped = member.name === stopMember || isStopped(view, member);
  // The volume of a member that joined is never made again: an empty one in its place would hide the loss.
  const makeClaim = (claim !== undefined || !everJoined(member)) && !isReplaceable(view, member);
  return [
    makeClaim ? applyIfNeeded(view, claimOf(view, member.serial), claim) : undefined,
    stopped || mayHaveNewTemplate(view, member, updateMember)
      ? applyIfNeeded(
          view,
          memberManifest(view, member.serial, { serving: isServing(view, member), stopped }),
          statefulSet,
        )
      : undefined,
  ];
}

function newMemberObjects(view: View, serial: number): readonly (ApplyAction | undefined)[] {
  return [
    applyIfNeeded(view, claimOf(view, serial), undefined),
    applyIfNeeded(view, memberManifest(view, serial, { serving: false, stopped: false }), undefined),
  ];
}

/** Clients may be sent to a voter of a founded cluster. Without a leader, what was so stays so. */
function isServing(view: View, member: MemberView): boolean {
  if (!view.founded) return false;
  if (member.configured !== undefined) return !member.configured.learner;
  return member.recorded?.role === "Leader" || member.recorded?.role === "Follower";
}

/** A running pod gets the label at once; later pods of the member have it from the template. */
function labelPod(member: MemberView, serving: boolean): LabelPodAction | undefined {
  const pod = member.pod;
  if (pod === undefined || pod.deleting || (pod.labels[LABEL.serving] === "true") === serving) return undefined;
  return {
    type: "labelPod",
    podName: pod.name,
    podUid: pod.uid,
    labels: { [LABEL.serving]: serving ? "true" : null },
  };
}

function applyIfNeeded(
  { observed }: View,
  object: KubernetesObject,
  info: ObjectInfo | undefined,
): ApplyAction | undefined {
  const hash = contentHash(object);
  if (info?.deleting === true) return undefined;
  const last = info?.lastApplied;
  if (info !== undefined && last?.hash === hash && last.resourceVersion === info.resourceVersion) return undefined;
  const refusal = observed.refusals.find(
    (each) => each.kind === object.kind && each.name === object.metadata.name && each.hash === hash,
  );
  return { type: "apply", object, hash, uid: info?.uid, seenVersion: info?.contentVersion, refusal };
}

const find = (objects: readonly ObjectInfo[], desired: KubernetesObject): ObjectInfo | undefined =>
  objects.find((object) => object.kind === desired.kind && object.name === desired.metadata.name);
