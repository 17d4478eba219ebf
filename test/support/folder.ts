import { chmodSync, existsSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";

const folders: string[] = [];

/**
 * Creates an empty folder, which is removed when the test file or the process ends. Under vitest it is in memory if the
 * system allows that, so tests of durability ask for `onDisk`. Other programs ask for `inMemory`.
 */
export function temporaryFolder({ onDisk = false, inMemory = false } = {}): string {
  const usual = inMemory && existsSync("/dev/shm") ? "/dev/shm" : tmpdir();
  const parent = onDisk ? (process.env["CONCORD_TEST_DISK"] ?? tmpdir()) : usual;
  const folder = mkdtempSync(join(parent, "concord-"));
  folders.push(folder);
  return folder;
}

/** Creates a temporary folder that other users can reach, unlike the private folders of a run. */
export function reachableFolder(mode = 0o755): string {
  const folder = mkdtempSync("/tmp/concord-");
  folders.push(folder);
  chmodSync(folder, mode);
  return folder;
}

export function removeFolders(): void {
  // A process that was just killed may still create a file.
  for (const folder of folders.splice(0)) rmSync(folder, { recursive: true, force: true, maxRetries: 5 });
}

process.on("exit", removeFolders);
