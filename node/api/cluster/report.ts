import { type Static, Type } from "typebox";
import { EVENTS_MAX } from "../../contract/cluster/events.ts";
import { SettingValue } from "../../contract/cluster/settings.ts";
import { Load, MemberDetails, STEPS_MAX } from "../../contract/cluster/status.ts";
import { Health } from "../../contract/health/health.ts";
import { peerQuestion } from "../../contract/peer-question.ts";

/** Messages that members exchange to build the cluster status. */

const MemberStep = Type.Object({ atMs: Type.Integer(), databaseBytes: Type.Integer(), ...Load.properties });
export type MemberStep = Readonly<Static<typeof MemberStep>>;

const Silence = Type.Object({
  id: Type.String(),
  sinceMs: Type.Integer(),
  /** False if the member was already silent when the reporting member started. */
  hasResponded: Type.Boolean(),
});
export type Silence = Readonly<Static<typeof Silence>>;

const { members, revision, awaited, size, departures } = Health.properties;

const Report = Type.Object({
  clusterId: Type.String(),
  term: Type.Integer(),
  health: Type.Object({ members, revision, awaited, size, departures }),
  stateSinceMs: Type.Integer(),
  noLeaderSinceMs: Type.Optional(Type.Integer()),
  silences: Type.Array(Silence),
  details: MemberDetails,
  /** `events` and `steps` contain only entries after the request's cursor. */
  cursor: Type.String(),
  /** Validated individually, so that an event from a newer release does not invalidate the report. */
  events: Type.Array(Type.Unknown(), { maxItems: EVENTS_MAX }),
  steps: Type.Array(MemberStep, { maxItems: STEPS_MAX }),
});
export type Report = Readonly<Static<typeof Report>>;

export const REPORT = peerQuestion("report", Type.Object({ since: Type.String() }), Report);

export const SETTINGS = peerQuestion("settings", Type.Object({}), Type.Record(Type.String(), SettingValue));
