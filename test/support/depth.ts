/** Whether this is `npm run test:deep`, which uses the long sizes. */
export const IS_DEEP = process.env["CONCORD_TEST_DEPTH"] === "deep";

/** Picks the size of a test: `ordinary` for `npm test`, and `long`, which may take minutes, for `npm run test:deep`. */
export const sized = <T>(ordinary: T, long: T): T => (IS_DEEP ? long : ordinary);
