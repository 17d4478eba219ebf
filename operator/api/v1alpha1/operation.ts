import { Type, type Static } from "typebox";
import { restoreInPlaceRules, restoreSourceFields } from "./backup.ts";
import { conditionList, reference, time, written } from "./parts.ts";

/**
 * ConcordOperation, `concord.io/v1alpha1`: a one-time action on a cluster, requested by a user. The types and the CRD
 * are derived from this schema.
 */
export const OPERATION_KIND = "ConcordOperation";
export const OPERATION_PLURAL = "concordoperations";
export const OPERATION_NAME_LENGTH_MAX = 63;

const memberName = (description: string) => Type.String({ minLength: 1, maxLength: 63, description });

const confirmClusterID = written("^[0-9a-f]{16}$", "the cluster's status.clusterID (16 hex digits)", {
  maxLength: 64,
  description: "The cluster's current `status.clusterID`. It confirms that the current data can be discarded.",
});

/** The available tasks. An operation has exactly one. */
const TASKS = {
  transferLeader: Type.Object(
    { to: Type.Optional(memberName("Member that becomes the leader. Default: any other member.")) },
    { description: "Transfers leadership to another member." },
  ),
  replaceMember: Type.Object(
    { name: memberName("Member to replace.") },
    {
      description:
        "Replaces a member with a new one on a new volume. The new member replicates its data from the others.",
    },
  ),
  rollingRestart: Type.Object(
    {
      members: Type.Optional(
        Type.Array(memberName("Name of a member."), {
          minItems: 1,
          maxItems: 16,
          "x-kubernetes-list-type": "set",
          description: "Members to restart. Default: all.",
        }),
      ),
    },
    { description: "Restarts members one at a time, the leader last." },
  ),
  rotateCA: Type.Object(
    {
      overlapSeconds: Type.Optional(
        Type.Integer({
          minimum: 0,
          maximum: 31_536_000,
          description:
            "Time that clients get to load the new `ca.crt` before members present certificates from the new CA. The same time passes again before the old CA is no longer trusted. Default 3600. The operator always waits for the members.",
        }),
      ),
    },
    {
      description: "Rotates the keys of both operator-managed CAs without interrupting clients.",
    },
  ),
  compact: Type.Object(
    {
      revision: Type.Optional(
        Type.Integer({ minimum: 1, description: "Default: the latest revision when the operation starts." }),
      ),
    },
    { description: "Deletes the history before a revision." },
  ),
  disarmAlarms: Type.Object(
    {},
    {
      description:
        "Clears the NOSPACE alarm, which makes a full cluster reject writes. Members clear it automatically once they have free space. Use this for members that cannot, because they are gone.",
    },
  ),
  checkConsistency: Type.Object({}, { description: "Compares the data of all members at one revision." }),
  fullBackup: Type.Object(
    {},
    {
      description:
        "Makes the continuous backup take a full backup now, so that a recovery needs none of its older files.",
    },
  ),
  raiseMachineVersion: Type.Object(
    {},
    {
      description:
        "Finalizes an upgrade by raising the machine version to the latest that the members support. After this, they cannot be downgraded to an older release.",
    },
  ),
  recoverQuorum: Type.Object(
    {
      confirmClusterID,
      survivor: Type.Optional(
        memberName(
          "Member whose data is used. Default: the reachable member with the most up-to-date log. Required if the members have diverged.",
        ),
      ),
    },
    {
      description:
        "Recovers a cluster that has permanently lost quorum, using the data of a surviving member. First make sure that the lost members are shut down and cannot come back.",
    },
  ),
  restore: Type.Object(
    { confirmClusterID, ...restoreSourceFields },
    {
      description:
        "Replaces the cluster's data with a backup, by default its own continuous backup. The volumes of the current members are kept but no longer used.",
      "x-kubernetes-validations": restoreInPlaceRules,
    },
  ),
} as const;

export const OPERATION_TASKS = Object.keys(TASKS) as readonly (keyof typeof TASKS)[];

export const ConcordOperationSpec = Type.Object(
  {
    clusterRef: reference("ConcordCluster in the same namespace."),
    ttlSecondsAfterFinished: Type.Optional(
      Type.Integer({
        minimum: 0,
        description:
          "Time after the operation finishes at which this object is deleted. Default: it is kept. It is also kept while a GitOps tool tracks it, because that would create and run it again.",
      }),
    ),
    transferLeader: Type.Optional(TASKS.transferLeader),
    replaceMember: Type.Optional(TASKS.replaceMember),
    rollingRestart: Type.Optional(TASKS.rollingRestart),
    rotateCA: Type.Optional(TASKS.rotateCA),
    compact: Type.Optional(TASKS.compact),
    disarmAlarms: Type.Optional(TASKS.disarmAlarms),
    checkConsistency: Type.Optional(TASKS.checkConsistency),
    fullBackup: Type.Optional(TASKS.fullBackup),
    raiseMachineVersion: Type.Optional(TASKS.raiseMachineVersion),
    recoverQuorum: Type.Optional(TASKS.recoverQuorum),
    restore: Type.Optional(TASKS.restore),
  },
  {
    "x-kubernetes-validations": [
      { rule: "self == oldSelf", message: "an operation is immutable: create a new one" },
      {
        rule: `[${OPERATION_TASKS.map((name) => `has(self.${name})`).join(", ")}].filter(given, given).size() == 1`,
        message: `an operation must have exactly one of ${OPERATION_TASKS.join(", ")}`,
      },
    ],
  },
);
export type ConcordOperationSpec = Static<typeof ConcordOperationSpec>;

export const ConcordOperationStatus = Type.Object({
  observedGeneration: Type.Optional(Type.Integer()),
  conditions: conditionList,
  startTime: time("Time at which the operation started."),
  completionTime: time("Time at which the operation succeeded or failed."),
  task: Type.Optional(Type.String({ description: "Name of the `spec` field that defines the task." })),
  leader: Type.Optional(Type.String({ description: "Leader when the operation started." })),
  memberID: Type.Optional(Type.String({ description: "Raft ID of the member being replaced." })),
  podUIDs: Type.Optional(
    Type.Array(Type.String(), { "x-kubernetes-list-type": "atomic", description: "UIDs of the pods to restart." }),
  ),
  revision: Type.Optional(Type.Integer({ description: "Revision to compact at, or to compare." })),
  authorities: Type.Optional(
    Type.Array(Type.String(), {
      "x-kubernetes-list-type": "atomic",
      description: "Fingerprints of the CA keys being rotated.",
    }),
  ),
});
export type ConcordOperationStatus = Static<typeof ConcordOperationStatus>;
