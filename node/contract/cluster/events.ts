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
  seenBy: Type.String({ description: "Name of a member that observed the event" }),
  member: Type.Optional(
    Type.String({ description: "Name of the affected member; absent for `compacted` and `leaderLost`" }),
  ),
  term: Type.Optional(Type.Integer({ description: "The new term, for `leaderChanged`" })),
  revision: Type.Optional(
    Type.Integer({ description: "For `compacted`: the history before this revision was discarded" }),
  ),
  by: Type.Optional(Type.String({ description: "For `backupRead`: the user, certificate or address of the reader" })),
  bytes: Type.Optional(Type.Integer({ description: "Bytes read, for `backupRead`" })),
  durationMs: Type.Optional(
    Type.Integer({ description: "Duration, for `backupRead`, `diskRecovered` and `overloadEnded`" }),
  ),
  reason: Type.Optional(
    Type.String({
      description: "The error, for `configurationRejected`. For `memberRemoved`, the `reason` in `health.departures`",
    }),
  ),
});
export type ClusterEvent = Readonly<Static<typeof ClusterEvent>>;
