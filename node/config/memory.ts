import { totalmem } from "node:os";

/** Returns the bytes that this process may use: its cgroup limit, or the memory of the machine. */
export function availableMemory(): number {
  // Without a cgroup limit the kernel reports a number far beyond any memory.
  const limit = process.constrainedMemory();
  return limit > 0 && limit < totalmem() ? limit : totalmem();
}
