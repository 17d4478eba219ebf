import { randomBytes } from "node:crypto";
import { hostname } from "node:os";
import { join } from "node:path";
import { ConcordError } from "../../common/errors.ts";
import { loggedIdentity, NAME_NOTE } from "./data-directory.ts";
import type { Disk } from "./disk.ts";
import { NodeDisk } from "./node-disk.ts";
import { NoteFiles } from "./note-files.ts";

/** A DNS label has at most 63 characters, which leaves room for the suffix. */
const HOST_LENGTH_MAX = 56;

/**
 * Returns the name of a replica that was given none: the name in its data directory, or else a new one. It only reads,
 * so it needs no lock.
 *
 * @param dataDir - undefined for a replica in memory
 */
export function replicaName(dataDir: string | undefined): string {
  const stored = dataDir === undefined ? "" : storedName(dataDir);
  if (stored !== "") return stored;
  const [label = ""] = hostname().split(".");
  const host = label.replace(/[^\w-]/g, "").slice(0, HOST_LENGTH_MAX) || "replica";
  return `${host}-${randomBytes(3).toString("hex")}`;
}

/**
 * Records the name in the locked data directory, where it outlasts a damaged log.
 *
 * @throws ConcordError `CONCORD_STORAGE_FAILED`
 */
export function keepName(disk: Disk, dataDir: string, name: string): void {
  const path = join(dataDir, NAME_NOTE);
  try {
    if (notedName(dataDir) !== name) new NoteFiles(disk, dataDir).write(NAME_NOTE, name);
  } catch (cause) {
    if (ConcordError.is(cause)) throw cause;
    throw new ConcordError("CONCORD_STORAGE_FAILED", `Cannot write "${path}": ${(cause as Error).message}`, { cause });
  }
}

/** A member that ran with a fixed list, or that was restored, has its name only in its log. */
function storedName(dataDir: string): string {
  return notedName(dataDir) || (loggedIdentity(dataDir)?.memberName ?? "");
}

function notedName(dataDir: string): string {
  const path = join(dataDir, NAME_NOTE);
  try {
    return new NoteFiles(new NodeDisk(), dataDir).read(NAME_NOTE);
  } catch (cause) {
    if (ConcordError.is(cause)) throw cause;
    throw new ConcordError("CONCORD_STORAGE_FAILED", `Cannot read "${path}": ${(cause as Error).message}`, { cause });
  }
}
