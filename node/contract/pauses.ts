/**
 * A timer that fires later than this was held up by more than other work: the process was paused, or its machine.
 * Clients and members do not count such a pause against a request.
 */
export const STOOD_STILL_MS = 1_000;
