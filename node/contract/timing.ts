/**
 * A timer that is later than this indicates that the process or its machine was paused, not merely busy. Clients and
 * members do not count such a pause against a request.
 */
export const STOOD_STILL_MS = 1_000;
