import { type Static, Type } from "typebox";
import { EVENTS_MAX } from "../../contract/cluster/events.ts";
import { SettingValue } from "../../contract/cluster/settings.ts";
import { Load, MemberDetails, STEPS_MAX } from "../../contract/cluster/status.ts";
import { Health } from "../../contract/health/health.ts";
import { peerQuestion } from "../../contract/peer-question.ts";

/** What members tell each other for the status of the cluster. */

const MemberStep = Type.Object({ atMs: Type.Integer(), databaseBytes: Type.Integer(), ...Load.properties });
export type MemberStep = Readonly<Static<typeof MemberStep>>;

const Silence = Type.Object({
  id: Type.String(),
  sinceMs: Type.Integer(),
  /** False: it was silent already when the reporting member started. */
  wasHeard: Type.Boolean(),
});
export type Silence = Readonly<Static<typeof Silence>>;

const { members, revision, awaited } = Health.properties;

const Report = Type.Object({
  clusterId: Type.String(),
  term: Type.Integer(),
  health: Type.Object({ members, revision, awaited }),
  stateSinceMs: Type.Integer(),
  noLeaderSinceMs: Type.Optional(Type.Integer()),
  silences: Type.Array(Silence),
  details: MemberDetails,
  /** Events and steps are those behind the cursor of the question. */
  cursor: Type.String(),
  /** Checked one by one, so that an event of a newer release does not spoil the report. */
  events: Type.Array(Type.Unknown(), { maxItems: EVENTS_MAX }),
  steps: Type.Array(MemberStep, { maxItems: STEPS_MAX }),
});
export type Report = Readonly<Static<typeof Report>>;

export const REPORT = peerQuestion("report", Type.Object({ since: Type.String() }), Report);

export const SETTINGS = peerQuestion("settings", Type.Object({}), Type.Record(Type.String(), SettingValue));
