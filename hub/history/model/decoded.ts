/**
 * The parts of requests that the API has decoded. They are plain JSON within the limits of size and nesting, and no
 * other code has them, so validation need not copy them.
 */
export const DECODED = new WeakSet<object>();
