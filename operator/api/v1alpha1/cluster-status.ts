import { Type, type Static } from "typebox";
import { AccessStatus } from "./access.ts";
import { BackupDestination } from "./backup.ts";
import { choice, conditionList, time } from "./parts.ts";

const MEMBER_ROLES = ["Leader", "Follower", "Learner", "None"] as const;
const MEMBER_STATES = ["Ready", "CatchingUp", "Unreachable", "Waiting", "Replacing", "Removing", "Stopped"] as const;

export const MemberStatusEntry = Type.Object({
  name: Type.String(),
  id: Type.Optional(Type.String({ description: "Raft id. It is set when the member joins, and then kept." })),
  role: choice(MEMBER_ROLES, "Role in Raft; None until the member has joined."),
  state: choice(MEMBER_STATES, "State of the member in one word."),
  volumeClaimName: Type.String(),
  volumeClaimUID: Type.Optional(Type.String({ description: "UID of the volume claim that the member joined with." })),
});
export type MemberStatusEntry = Static<typeof MemberStatusEntry>;

export const BootstrapStatus = Type.Object(
  {
    member: Type.String(),
    memberID: Type.String({
      description: "Raft id of the empty data directory. Another id means that the disk was lost.",
    }),
    volumeClaimUID: Type.String(),
    size: Type.Integer({ minimum: 1 }),
  },
  {
    description:
      "The one data directory that may found the cluster, and how many members must vote before the first write.",
  },
);
export type BootstrapStatus = Static<typeof BootstrapStatus>;

export const RenewalStatus = Type.Object(
  {
    operationUID: Type.String({ description: "UID of the ConcordOperation that requested it." }),
    previousClusterID: Type.String(),
    firstMemberSerial: Type.Integer({
      minimum: 1,
      description: "Members with a lower serial belong to the previous cluster.",
    }),
    location: Type.String({ description: "Source of the data, as `concord snapshot` accepts it." }),
    destination: Type.Optional(BackupDestination),
    allowUnsealed: Type.Optional(Type.Boolean()),
    shippedBy: Type.Optional(
      Type.String({
        description: "UID of the ConcordCluster that made the continuous backup, as others may share its folder.",
      }),
    ),
    toRevision: Type.Optional(Type.Integer()),
    toTime: Type.Optional(Type.String()),
    survivor: Type.Optional(Type.String({ description: "Former member whose data is used." })),
  },
  { description: "Last time that the cluster was restored or recovered in place." },
);
export type RenewalStatus = Static<typeof RenewalStatus>;

export const ContinuousBackupStatus = Type.Object(
  {
    path: Type.String({
      description: "Path at the destination of `spec.continuousBackup`, as `restore.path` accepts it.",
    }),
    firstTime: time("You can restore every state since this time."),
    firstRevision: Type.Optional(Type.Integer({ description: "First revision that you can restore." })),
    lastTime: time("Only while the backup is interrupted: you can restore every state up to this time."),
    lastRevision: Type.Optional(Type.Integer()),
  },
  { description: "What you can restore from the continuous backup." },
);
export type ContinuousBackupStatus = Static<typeof ContinuousBackupStatus>;
export const RelocationStatus = Type.Object(
  {
    member: Type.Optional(
      Type.String({
        description: "Member that is removed when another one votes in its place. Absent: no better node was found.",
      }),
    ),
    startTime: Type.String({ format: "date-time" }),
  },
  { description: "A member is being moved to another node, or that was tried within the last hour." },
);
export type RelocationStatus = Static<typeof RelocationStatus>;

/** Holds only what changes on transitions, so that a steady state writes nothing. Positions and lag are metrics. */
export const ConcordClusterStatus = Type.Object({
  observedGeneration: Type.Optional(Type.Integer()),
  conditions: conditionList,
  clusterID: Type.Optional(
    Type.String({
      description: "Id of the cluster. It changes only when the cluster is restored or recovered in place.",
    }),
  ),
  founding: Type.Optional(BootstrapStatus),
  renewal: Type.Optional(RenewalStatus),
  relocation: Type.Optional(RelocationStatus),
  bootstrapTime: Type.Optional(
    Type.String({ format: "date-time", description: "When all founding members could vote." }),
  ),
  nextMemberSerial: Type.Optional(
    Type.Integer({ minimum: 1, description: "Number in the name of the next member. Numbers are never reused." }),
  ),
  replicas: Type.Optional(Type.Integer({ description: "Number of voting members." })),
  readyReplicas: Type.Optional(Type.Integer()),
  updatedReplicas: Type.Optional(Type.Integer()),
  selector: Type.Optional(Type.String({ description: "Label selector of the pods, for the scale sub-resource." })),
  image: Type.Optional(Type.String({ description: "Image that the members should run." })),
  leader: Type.Optional(Type.String({ description: "Name of the leading member." })),
  access: Type.Optional(AccessStatus),
  machineVersion: Type.Optional(Type.Integer({ description: "What the data may contain. Users need version 2." })),
  quorum: Type.Optional(
    Type.Object({
      voters: Type.Integer(),
      healthy: Type.Integer(),
      required: Type.Integer(),
      faultTolerance: Type.Integer({
        description: "How many more nodes may fail. Members on the same node fail together.",
      }),
      zoneFaultTolerance: Type.Optional(
        Type.Integer({
          description: "How many more zones may fail. Absent unless the zone of every ready voter is known.",
        }),
      ),
    }),
  ),
  members: Type.Optional(
    Type.Array(MemberStatusEntry, { "x-kubernetes-list-type": "map", "x-kubernetes-list-map-keys": ["name"] }),
  ),
  continuousBackup: Type.Optional(ContinuousBackupStatus),
  progressDeadlineTime: Type.Optional(Type.String({ format: "date-time" })),
});
export type ConcordClusterStatus = Static<typeof ConcordClusterStatus>;
