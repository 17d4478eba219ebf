// The features that a hub of the last release would misread. `Hubs.require` rejects one, and `Hubs.supports` reports it
// as missing, until every registered hub has it.

/** The level that the hubs of each release register. A release needs a new level only if it adds a feature. */
export const FEATURE_LEVELS = { "0.6.0": 4, "0.7.0": 5 } as const;
export type Release = keyof typeof FEATURE_LEVELS;

export const OWN_FEATURE_LEVEL: number = Math.max(...Object.values(FEATURE_LEVELS));
/** The oldest release whose hubs may run beside this one. */
export const OLDEST_PEER: Release = "0.6.0";

/** Each feature is a constant in this file, which is deleted with its calls once `OLDEST_PEER` has the feature. */
export interface Feature {
  /** The first release that has the feature. */
  readonly since: Release;
  /** Names the feature at the start of an error message. */
  readonly subject: string;
}

/** A hub of 0.6.0 would lose the chunks of a delta in a replay, and would show hidden parts to their person. */
export const PARTS: Feature = { since: "0.7.0", subject: "A message with parts" };

/** A hub of 0.6.0 would not recognize the built-in apology, and would take a `loopLimit` of 0 for a loop. */
export const BOT_DEFAULTS: Feature = { since: "0.7.0", subject: "A bot without options" };

/** A hub of 0.6.0 would drop the events that a gap stands for. */
export const EVENT_GAPS: Feature = { since: "0.7.0", subject: "An endpoint that catches up from the history" };

/** A hub of 0.6.0 would not remove `held` when the message's receipt arrives. */
export const HELD_MESSAGES: Feature = { since: "0.7.0", subject: "A message that its channel holds back" };

/** A hub of 0.6.0 cannot list the shared histories that it has not saved yet. */
export const COMPLETE_EXTENTS: Feature = { since: "0.7.0", subject: "An erasure that needs no clock" };

/** A hub of 0.6.0 cannot replay the record of a switch. */
export const SWITCHES: Feature = { since: "0.7.0", subject: "A switch of versions in one record" };

/** A hub of 0.6.0 cannot report which members of a group have followers. */
export const GROUP_STREAMS: Feature = { since: "0.7.0", subject: "A stream that goes first to followed members" };

/** A hub of 0.6.0 would ignore the scope of a list or a query, and would mix the people of tenants. */
export const TENANTS: Feature = { since: "0.7.0", subject: "A tenant, or a list of only some people," };

/** A hub of 0.6.0 would report the packed files as missing, and so could not restore the backup. */
export const PACKED_BACKUPS: Feature = { since: "0.7.0", subject: "A backup with packed files" };

/** A hub of 0.6.0 would still accept the tokens. */
export const TOKEN_REVOCATIONS: Feature = { since: "0.7.0", subject: "A revocation of a person's tokens" };
