/** Whether this is `npm run test:deep`. */
export const IS_DEEP = process.env["CONCORD_TEST_DEPTH"] === "deep";

/** Picks the size of a test: `quick` for `npm test`, and `deep`, which may take minutes, for `npm run test:deep`. */
export const sized = <T>(quick: T, deep: T): T => (IS_DEEP ? deep : quick);
