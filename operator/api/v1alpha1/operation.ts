import { Type, type Static } from "typebox";
import { restoreInPlaceRules, restoreSourceFields } from "./backup.ts";
import { conditionList, reference, time, written } from "./parts.ts";

/**
 * ConcordOperation, `concord.io/v1alpha1`: something that is done to a cluster once, and said by a person. As in cluster.ts,
 * the schema is the source of types and CRD.
 */
export const OPERATION_KIND = "ConcordOperation";
export const OPERATION_PLURAL = "concordoperations";
/** Leaves room for what is put behind it. */
export const OPERATION_NAME_LENGTH_MAX = 63;

const memberName = (description: string) => Type.String({ minLength: 1, maxLength: 63, description });

const confirmClusterID = written("^[0-9a-f]{16}$", "status.clusterID of the cluster, 16 hex digits", {
  maxLength: 64,
  description: "Present `status.clusterID` of the cluster. It confirms that the present data may be given up.",
});

/** What there is to do; exactly one of them. */
const TASKS = {
  transferLeader: Type.Object(
    { to: Type.Optional(memberName("Member that becomes the leader. Default: any other member.")) },
    { description: "Moves the leadership to another member." },
  ),
  replaceMember: Type.Object(
    { name: memberName("Member to replace.") },
    { description: "Replaces a member with a new one on a new volume. The new member gets its data from the others." },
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
            "How long clients have to read the new `ca.crt` before members present certificates of the new authority, and then again before the old authority is no longer trusted. Default 3600. The operator always waits for the members.",
        }),
      ),
    },
    {
      description:
        "Replaces the keys of both certificate authorities that the operator created, without interrupting clients.",
    },
  ),
  compact: Type.Object(
    {
      revision: Type.Optional(
        Type.Integer({ minimum: 1, description: "Default: the newest revision when the operation starts." }),
      ),
    },
    { description: "Deletes the history before a revision." },
  ),
  disarmAlarms: Type.Object(
    {},
    {
      description:
        "Clears the alarm NOSPACE, because of which a full cluster rejects writes. Members clear it themselves when they have room again. Use this for members that cannot: they are gone, or run an older version.",
    },
  ),
  checkConsistency: Type.Object({}, { description: "Compares the data of all members at one revision." }),
  raiseMachineVersion: Type.Object(
    {},
    {
      description:
        "Raises the machine version to the newest that the members run. Afterwards they cannot go back to an older release.",
    },
  ),
  recoverQuorum: Type.Object(
    {
      confirmClusterID,
      survivor: Type.Optional(
        memberName("Member whose data is used. Default: of the members that answer, the one with the newest log."),
      ),
    },
    {
      description:
        "Recovers a cluster that permanently lost most of its members, with the data of one that is left. First make sure that the lost members are off and stay off.",
    },
  ),
  restore: Type.Object(
    { confirmClusterID, ...restoreSourceFields },
    {
      description:
        "Replaces the data of the cluster with a backup. If you name none, its own continuous backup is used. The volumes of the present members are kept, but no longer used.",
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
        description: "Time after the end of the operation at which this object is deleted. Default: it is kept.",
      }),
    ),
    transferLeader: Type.Optional(TASKS.transferLeader),
    replaceMember: Type.Optional(TASKS.replaceMember),
    rollingRestart: Type.Optional(TASKS.rollingRestart),
    rotateCA: Type.Optional(TASKS.rotateCA),
    compact: Type.Optional(TASKS.compact),
    disarmAlarms: Type.Optional(TASKS.disarmAlarms),
    checkConsistency: Type.Optional(TASKS.checkConsistency),
    raiseMachineVersion: Type.Optional(TASKS.raiseMachineVersion),
    recoverQuorum: Type.Optional(TASKS.recoverQuorum),
    restore: Type.Optional(TASKS.restore),
  },
  {
    "x-kubernetes-validations": [
      { rule: "self == oldSelf", message: "an operation cannot be changed: create another one" },
      {
        rule: `[${OPERATION_TASKS.map((name) => `has(self.${name})`).join(", ")}].filter(given, given).size() == 1`,
        message: `an operation needs exactly one of ${OPERATION_TASKS.join(", ")}`,
      },
    ],
  },
);
export type ConcordOperationSpec = Static<typeof ConcordOperationSpec>;

export const ConcordOperationStatus = Type.Object({
  observedGeneration: Type.Optional(Type.Integer()),
  conditions: conditionList,
  startTime: time("When the operation started."),
  completionTime: time("When the operation ended, successfully or not."),
  task: Type.Optional(Type.String({ description: "Field of `spec` that names the task." })),
  leader: Type.Optional(Type.String({ description: "Leader when the operation started." })),
  memberID: Type.Optional(Type.String({ description: "Raft id of the member that is replaced." })),
  podUIDs: Type.Optional(
    Type.Array(Type.String(), { "x-kubernetes-list-type": "atomic", description: "Pods that have to restart." }),
  ),
  revision: Type.Optional(Type.Integer({ description: "Revision to compact at, or to compare." })),
  authorities: Type.Optional(
    Type.Array(Type.String(), {
      "x-kubernetes-list-type": "atomic",
      description: "Fingerprints of the keys that are replaced.",
    }),
  ),
});
export type ConcordOperationStatus = Static<typeof ConcordOperationStatus>;
