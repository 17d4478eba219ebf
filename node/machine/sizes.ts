/** Bookkeeping overhead that is charged to the quota in addition to the content. */
export const VERSION_OVERHEAD_BYTES = 64;
export const KEY_OVERHEAD_BYTES = 32;
export const LEASE_BYTES = 200;
export const ROW_END_BYTES = 32;
