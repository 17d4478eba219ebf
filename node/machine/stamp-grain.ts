/** A stamp is the time rounded down, so a client may have been notified up to a millisecond later. */
export const STAMP_GRAIN_MS = 1;
