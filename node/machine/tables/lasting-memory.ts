/**
 * Allocates long-lived memory for keys, values and their tables. Ordinary buffers count towards V8's garbage collection
 * pressure and would trigger useless collections, while shared ones do not. The buffers are never actually shared.
 */
export const lastingMemory = (bytes: number): ArrayBufferLike => new SharedArrayBuffer(bytes);
