// Declares the features that a hub of the last release would misread, of which there are none at present.
// `Hubs.require` rejects such a feature, and `Hubs.supports` reports it as missing, until every registered hub has it.

/**
 * The level that the hubs of each release register. A release needs a new level only if it adds a feature. Never lower
 * one, because the hubs of the last release turn their own features off beside a lower level.
 */
export const FEATURE_LEVELS = { "0.7.0": 5 } as const;
export type Release = keyof typeof FEATURE_LEVELS;

export const OWN_FEATURE_LEVEL: number = Math.max(...Object.values(FEATURE_LEVELS));
/** The oldest release whose hubs may run beside this one. */
export const OLDEST_PEER: Release = "0.7.0";

/** Each feature is a constant in this file, which is deleted with its calls once `OLDEST_PEER` has the feature. */
export interface Feature {
  /** The first release that has the feature. */
  readonly since: Release;
  /** Names the feature at the start of an error message. */
  readonly subject: string;
}
