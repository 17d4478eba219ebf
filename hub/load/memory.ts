import { totalmem } from "node:os";

/** The memory that this process and its SQL processes may use together. */
export const MEMORY_BYTES = Math.min(process.constrainedMemory() || Infinity, totalmem());
/** With this much memory, caches and buffers have their full size. */
export const AMPLE_MEMORY_BYTES = 2 * 1024 ** 3;

/** Reduces the size of a cache or buffer in proportion if the process has less than ample memory. */
export const fitted = (bytes: number): number => Math.ceil(bytes * Math.min(1, MEMORY_BYTES / AMPLE_MEMORY_BYTES));
