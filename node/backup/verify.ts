import { ConcordError } from "../contract/errors.ts";
import { type Archive, archivesIn, type Gap, type Range, type Stored, type Target } from "./archive.ts";
import { segmentEntries } from "./log-segment.ts";
import type { Folder } from "./location.ts";
import { pointInTime } from "./point-in-time.ts";
import { rejectedKeyId } from "./encryption.ts";
import { readSnapshotFile, type SnapshotInfo, verifySnapshotFile } from "./snapshot-file.ts";

export interface FolderInfo extends SnapshotInfo {
  /** What can be restored; the newest cluster first. */
  readonly ranges: readonly Range[];
  /** What the log lacks; a whole backup behind it leads on. */
  readonly gaps: readonly Gap[];
}

/**
 * Makes the state that is asked for, and says what is in it. Without a target every file in the folder is read too.
 *
 * @throws ConcordError `CONCORD_FILE_FAILED`, which names everything that is damaged
 */
export async function verifyFolder(folder: Folder, target: Target | undefined): Promise<FolderInfo> {
  const archives = await archivesIn(folder);
  if (target === undefined) await verifyFiles(folder, archives);
  const info = await verifySnapshotFile(await pointInTime(folder, target ?? {}));
  return {
    ...info,
    ranges: archives.flatMap((archive) => archive.ranges()),
    gaps: archives.flatMap((archive) => archive.gaps()),
  };
}

async function verifyFiles(folder: Folder, archives: readonly Archive[]): Promise<void> {
  const damaged: string[] = [];
  const rejectedKeys = new Set<string>();
  for (const stored of archives.flatMap(({ snapshots, segments }) => [...snapshots, ...segments])) {
    try {
      await readFull(folder, stored);
    } catch (error) {
      if (!ConcordError.is(error)) throw error;
      // One file stands for all that lack the same key: there may be thousands.
      const keyId = rejectedKeyId(error);
      if (keyId !== undefined && rejectedKeys.has(keyId)) continue;
      // A shipper that is still running may have replaced it.
      if (!(await folder.list()).includes(stored.name)) continue;
      damaged.push(error.message);
      if (keyId !== undefined) rejectedKeys.add(keyId);
    }
  }
  if (damaged.length > 0) throw new ConcordError("CONCORD_FILE_FAILED", damaged.join("; "));
}

async function readFull(folder: Folder, stored: Stored): Promise<void> {
  if (stored.type === "snapshot") {
    await readSnapshotFile(folder.place(stored.name), () => ({ page: () => undefined }));
    return;
  }
  const entries = segmentEntries(folder, stored);
  while ((await entries.next()).done !== true);
}
