import { type Static, Type } from "typebox";

export const EVENT_TYPES = [
  "memberStarted",
  "stoppedResponding",
  "beganResponding",
  "leaderChanged",
  "leaderLost",
  "memberAdded",
  "memberPromoted",
  "memberRemoved",
  "alarmRaised",
  "alarmCleared",
  "compacted",
  "backupRead",
  "configurationReloaded",
  "configurationRejected",
  "certificateReloaded",
  "diskSlow",
  "diskRecovered",
  "overloaded",
  "overloadEnded",
] as const;

/** Number of events retained for each member and for the cluster. */
export const EVENTS_MAX = 200;

export const ClusterEvent = Type.Object({
  type: Type.Enum([...EVENT_TYPES]),
  atMs: Type.Integer({ description: "Unix time by the clock of `seenBy`" }),
  seenBy: Type.String({ description: "Name of a member that saw it" }),
  member: Type.Optional(
    Type.String({ description: "Name of the member that it is about; missing for `compacted` and `leaderLost`" }),
  ),
  term: Type.Optional(Type.Integer({ description: "Of `leaderChanged`" })),
  revision: Type.Optional(Type.Integer({ description: "Of `compacted`: history before it is gone" })),
  by: Type.Optional(Type.String({ description: "Of `backupRead`: user, certificate or address of the reader" })),
  bytes: Type.Optional(Type.Integer({ description: "Of `backupRead`" })),
  durationMs: Type.Optional(Type.Integer({ description: "Of `backupRead`, `diskRecovered` and `overloadEnded`" })),
  reason: Type.Optional(Type.String({ description: "Of `configurationRejected`" })),
});
export type ClusterEvent = Readonly<Static<typeof ClusterEvent>>;
