import { mkdtempSync, rmSync, statfsSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";

const MEMORY = "/dev/shm";
/** Containers have 64 MiB there by default, and the store sizes its log by the volume. */
const MEMORY_BYTES_MIN = 4 * 2 ** 30;

function hasMemoryFolder(): boolean {
  try {
    const { bavail, bsize } = statfsSync(MEMORY);
    return bavail * bsize >= MEMORY_BYTES_MIN;
  } catch {
    return false;
  }
}

/**
 * Creates the folders in which the tests of one run keep their files, and returns the function that removes them. The
 * temporary folder is in memory where possible, because most tests do not depend on the disk's syncs.
 */
export function setup(): (() => void) | undefined {
  // Vitest calls this for each of its projects.
  if (process.env["CONCORD_TEST_RBAC"] !== undefined) return undefined;
  const disk = mkdtempSync(join(process.env["CONCORD_TEST_DISK"] ?? tmpdir(), "concord-"));
  const memory = hasMemoryFolder() ? mkdtempSync(join(MEMORY, "concord-")) : disk;
  // The operator's tests record their requests in the last of these, for `test/operator/rbac.test.ts`.
  Object.assign(process.env, { TMPDIR: memory, CONCORD_TEST_DISK: disk, CONCORD_TEST_RBAC: join(memory, "rbac") });
  return () => {
    for (const folder of [disk, memory]) rmSync(folder, { recursive: true, force: true, maxRetries: 5 });
  };
}
