import { type Static, Type } from "typebox";
import { Health } from "../health/health.ts";
import { ClusterEvent } from "./events.ts";

/** The response to `GET /api/v1/cluster`. Times are Unix milliseconds by the observing member's clock. */

export const STEP_MS = 10_000;
/** An hour. */
export const STEPS_MAX = 360;

const time = (description: string) => Type.Optional(Type.Integer({ description }));
const p99 = (what: string) =>
  Type.Optional(Type.Number({ description: `${what}, 99th percentile; missing if there was none` }));

/** A member's load over a short interval. */
export const Load = Type.Object({
  writesPerSecond: Type.Number({ description: "Writes that clients sent to this member, renewals of leases too" }),
  readsPerSecond: Type.Number({ description: "Reads of keys, those inside of txns too" }),
  writeP99Ms: p99("Duration of writes"),
  readP99Ms: p99("Duration of reads"),
  syncP99Ms: p99("Duration of writes to its log"),
  loopDelayP99Ms: Type.Number({ description: "Delay of its event loop, 99th percentile" }),
});
export type Load = Readonly<Static<typeof Load>>;

export const CertificateInUse = Type.Object({
  use: Type.Enum(["clients", "peers"]),
  subject: Type.String(),
  notAfterMs: Type.Integer(),
  fingerprint: Type.String({ description: "SHA-256, hex" }),
});
export type CertificateInUse = Readonly<Static<typeof CertificateInUse>>;

const backupRead = {
  by: Type.String({ description: "User, certificate or address of the reader" }),
  bytes: Type.Integer(),
};

export const BackupReads = Type.Object(
  {
    full: Type.Optional(
      Type.Object({ ...backupRead, atMs: Type.Integer({ description: "Its end" }), durationMs: Type.Integer() }),
    ),
    log: Type.Optional(
      Type.Object({
        ...backupRead,
        atMs: Type.Integer({ description: "When the reader last took something" }),
        isReading: Type.Boolean(),
        caughtUpAtMs: time("When the reader last had the whole log; it is behind by the time since"),
      }),
    ),
  },
  { description: "The last backups that were read from this member since its start" },
);
export type BackupReads = Readonly<Static<typeof BackupReads>>;

export const MemberDetails = Type.Object({
  atMs: Type.Integer({ description: "When the member said this; long ago if it does not answer" }),
  version: Type.String(),
  startedAtMs: Type.Integer(),
  load: Type.Object(Load.properties, { description: "In the last 10 to 20 seconds" }),
  sessions: Type.Integer(),
  watches: Type.Integer(),
  keys: Type.Integer(),
  databaseBytes: Type.Integer({ description: "Bytes that count towards its quota" }),
  historyBytes: Type.Integer({ description: "The part of `databaseBytes` that compaction frees" }),
  quotaBytes: Type.Integer(),
  disk: Type.Optional(Type.Object({ freeBytes: Type.Number(), totalBytes: Type.Number() })),
  memoryBytes: Type.Integer({ description: "Resident memory of its process" }),
  compactRevision: Type.Integer({ description: "History before it is gone; -1 before the first compaction" }),
  autoCompaction: Type.Optional(
    Type.Object({
      mode: Type.Enum(["off", "periodic", "revision"]),
      retentionMs: Type.Optional(Type.Number()),
      revisions: Type.Optional(Type.Integer()),
    }),
  ),
  certificates: Type.Array(CertificateInUse),
  backups: BackupReads,
  settingsHash: Type.String({ description: "Equal at members that were given the same shared settings" }),
  configurationRejection: Type.Optional(Type.String({ description: "Why its newest configuration file is not used" })),
  lastError: Type.Optional(Type.Object({ atMs: Type.Integer(), message: Type.String() })),
});
export type MemberDetails = Readonly<Static<typeof MemberDetails>>;

export const ClusterMember = Type.Object({
  id: Type.String(),
  name: Type.String(),
  silentSinceMs: time("Since when it does not answer; missing while it does"),
  stateSinceMs: time("Since when it has its `state`"),
  isOlderRelease: Type.Optional(Type.Boolean({ description: "It runs, but its release cannot tell its details" })),
  roundTripMs: Type.Optional(Type.Number({ description: "From the member that serves this. Needs `monitor`" })),
  details: Type.Optional(Type.Object(MemberDetails.properties, { description: "Needs `monitor`" })),
});
export type ClusterMember = Readonly<Static<typeof ClusterMember>>;

export const ClusterStep = Type.Object({
  atMs: Type.Integer({ description: "Start of these 10 seconds" }),
  writesPerSecond: Type.Number({ description: "Of all members together" }),
  readsPerSecond: Type.Number({ description: "Of all members together" }),
  writeP99Ms: p99("Duration of writes at the slowest member"),
  databaseBytes: Type.Integer({ description: "At the member that has most" }),
  members: Type.Array(
    Type.Object({
      name: Type.String(),
      syncP99Ms: Load.properties.syncP99Ms,
      loopDelayP99Ms: Load.properties.loopDelayP99Ms,
    }),
  ),
});
export type ClusterStep = Readonly<Static<typeof ClusterStep>>;

export const ClusterHistory = Type.Object(
  {
    cursor: Type.String({ description: "Send it as `since` to get only what is new" }),
    isComplete: Type.Boolean({ description: "True: this is everything, and replaces what you have" }),
    events: Type.Array(ClusterEvent, { description: "Oldest first. New ones may be older than some that you have" }),
    steps: Type.Array(ClusterStep, { description: "Oldest first. A step replaces the one with the same `atMs`" }),
  },
  { description: "The last 200 events and the last hour. Needs `monitor`" },
);
export type ClusterHistory = Readonly<Static<typeof ClusterHistory>>;

export const ClusterStatus = Type.Object({
  memberId: Type.String({ description: "Of the member that serves this" }),
  memberName: Type.String(),
  clusterId: Type.String({ description: "Empty while the member waits for its cluster" }),
  clusterUid: Type.String({ description: "Set by the Kubernetes operator; otherwise usually empty" }),
  atMs: Type.Integer({
    description: "When this was gathered, by the clock of that member; about a second ago at most",
  }),
  awaited: Type.Array(Type.String(), { description: "Names of the members without which the cluster cannot begin" }),
  noLeaderSinceMs: time("Missing while a member leads"),
  noMajoritySinceMs: time("Missing while a majority of the voters answers"),
  health: Health,
  members: Type.Array(ClusterMember, { description: "More about `health.members`, in the same order" }),
  history: Type.Optional(ClusterHistory),
});
export type ClusterStatus = Readonly<Static<typeof ClusterStatus>>;
