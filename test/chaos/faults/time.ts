const SCALE = Number(process.env["CONCORD_TEST_TIME_SCALE"] ?? 1);
if (!Number.isInteger(SCALE) || SCALE < 1) throw new Error("CONCORD_TEST_TIME_SCALE must be a positive integer");

/** Stretches the members' timeouts, the faults and the clients' timeouts alike, so that a busy machine can keep up. */
export const scaled = (ms: number): number => ms * SCALE;
