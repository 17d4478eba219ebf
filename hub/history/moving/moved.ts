import { existsSync } from "node:fs";
import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { ReadableStream } from "node:stream/web";
import { fileLocation } from "../../../common/objects/file-location.ts";
import { ConcordError, invalidConfiguration } from "../../../common/errors.ts";

// After a migration, both copies have the waiting messages. This file keeps the old one from sending them too.

interface Move {
  readonly clusterId: string;
  readonly prefix: string;
  readonly history: string;
}

export const movedFile = (dataDir: string): string => join(dataDir, "moved.json");

export const recordMove = (dataDir: string, move: Move): Promise<void> =>
  fileLocation(movedFile(dataDir)).write(ReadableStream.from([Buffer.from(`${JSON.stringify(move)}\n`)]));

export const readMove = async (dataDir: string): Promise<Move | undefined> =>
  existsSync(movedFile(dataDir)) ? (JSON.parse(await readFile(movedFile(dataDir), "utf8")) as Move) : undefined;

/** Throws if the directory's history has moved to a cluster, or if a restore into the directory is unfinished. */
export function checkNotMoved(dataDir: string): void {
  // `openRestoredDirectory` keeps this file until the restore is complete.
  if (existsSync(join(dataDir, "restoring")))
    throw new ConcordError(
      "CONCORD_RESTORE_UNFINISHED",
      `The restore to "${dataDir}" did not finish. Run "concord hub restore" again`,
    );
  if (!existsSync(movedFile(dataDir))) return;
  throw invalidConfiguration(
    `"${dataDir}" was migrated to a cluster. Start the hub with --endpoints, or repeat an interrupted migration. ` +
      `To go back to this copy, permanently stop the cluster's hubs and delete "${movedFile(dataDir)}"`,
  );
}
