import { ConcordError } from "../../common/errors.ts";
import { ETCDCTL_REST_BYTES_MAX, SnapshotDecoder } from "../codec/snapshot.ts";
import { locationOf } from "../../common/objects/locations.ts";
import { retiredIdsOf } from "../machine/tables/members.ts";
import { archivesIn } from "./archive.ts";
import { unpacked } from "../../common/objects/packing.ts";
import {
  type Folder,
  type Guard,
  isArchived,
  isMissing,
  type BackupLocation,
  locationError,
  type Source,
} from "../../common/objects/location.ts";
import { rejectedKeyId } from "../../common/objects/encryption.ts";
import { type SnapshotState, stateOf, unreadable } from "./snapshot-file.ts";

/**
 * Reads only the header of a backup.
 *
 * @returns undefined if the file is missing or empty
 * @throws ConcordError `CONCORD_FILE_FAILED` if it is unreadable or not a Concord backup.
 */
export async function stateAt(location: Source): Promise<SnapshotState | undefined> {
  const decoder = new SnapshotDecoder({ restBytesMax: ETCDCTL_REST_BYTES_MAX });
  let isEmpty = true;
  // Nothing is restored from this read, and an encrypted backup may replace one made before there was a key.
  const encryption = location.encryption && { ...location.encryption, allowUnsealed: true };
  try {
    for await (const chunk of unpacked({ ...location, encryption })) {
      isEmpty = false;
      decoder.push(chunk);
      if (decoder.header !== undefined) return stateOf(decoder.header);
    }
    return isEmpty ? undefined : stateOf(decoder.finish());
  } catch (error) {
    if (isMissing(error) || causeOf(error)["code"] === "ENOTDIR") return undefined;
    throw unreadable(location.name, error);
  }
}

const causeOf = (error: unknown): Readonly<Record<string, unknown>> =>
  (ConcordError.is(error) ? (error.cause ?? {}) : {}) as Readonly<Record<string, unknown>>;

/** How a save treats what is already stored under its name. */
export interface Replacing {
  /** Replaces anything, without a check. @default false */
  readonly overwrite?: boolean | undefined;
  /** @default process.emitWarning */
  readonly warn?: (message: string) => void;
  /** The standard AWS variables, for setting a backup aside in a bucket. @default process.env */
  readonly env?: Readonly<Record<string, string | undefined>>;
}

const ADVICE = "Choose another name, or replace it with --overwrite";

/**
 * Writes a backup without losing the one that has its name. That of an unrelated cluster stops the save, and
 * one that may have writes which this cluster lacks is set aside. Credentials that may not read cannot check this, so
 * they write with a warning. A stale backup is always checked, and replaces only another stale one.
 *
 * @param saved - the state that is being saved, or only the id of a cluster that is not Concord's
 */
export async function writeBackup(
  location: BackupLocation,
  bytes: AsyncIterable<Uint8Array>,
  saved: SnapshotState | string,
  { overwrite = false, warn = (message) => process.emitWarning(message), env = process.env }: Replacing = {},
): Promise<void> {
  if (typeof saved !== "string" && saved.isStale) return writeGuarded(location, bytes, saved, { warn, env });
  if (overwrite) return location.write(bytes);
  if (!(await stateAt(location).then(() => false, isForbidden)))
    return writeGuarded(location, bytes, saved, { warn, env });
  await location.write(bytes);
  warn(
    `"${location.name}" was saved without checking for another cluster's backup, because reading it is not permitted. ` +
      "Allow reading it (in a bucket: s3:GetObject and s3:ListBucket), or pass --overwrite to skip the check",
  );
}

/** Whether a read failed for lack of permission. S3 also responds with 403 for an archived object. */
function isForbidden(error: unknown): boolean {
  const { status, code } = causeOf(error);
  return status === 403 || code === "EACCES";
}

function writeGuarded(
  location: BackupLocation,
  bytes: AsyncIterable<Uint8Array>,
  saved: SnapshotState | string,
  { warn, env }: Required<Pick<Replacing, "warn" | "env">>,
): Promise<void> {
  let isComplete = false;
  async function* tracked(): AsyncGenerator<Uint8Array> {
    yield* bytes;
    isComplete = true;
  }
  const check: Guard["check"] = async (read) => {
    const existing = await relativeAt({ ...location, read }, saved);
    // Only the last check copies, so that the member's stream does not wait, and a failed save leaves nothing behind.
    if (!isComplete || existing === undefined || typeof saved === "string" || includes(saved, existing)) return;
    const aside = await locationOf(asideName(location.name, existing), env);
    await aside.write(await location.read());
    warn(
      `"${location.name}" may have had writes that this cluster lacks, so it was set aside as "${aside.name}". ` +
        "Delete that file when you no longer need it. If this cluster is a copy, give its backups other names",
    );
  };
  return location.write(tracked(), { check });
}

/**
 * Returns the state in a backup, or undefined if there is none.
 *
 * @throws ConcordError `CONCORD_FILE_FAILED` unless it is of the saved cluster, an ancestor or a descendant.
 */
async function relativeAt(source: Source, saved: SnapshotState | string): Promise<SnapshotState | undefined> {
  const isStale = typeof saved !== "string" && saved.isStale;
  const advice = isStale ? "Save the stale backup to a new file" : ADVICE;
  const existing = await stateAt(source).catch((cause: unknown) => {
    if (!ConcordError.is(cause)) throw cause;
    const message = `Nothing was saved or replaced: ${cause.message}. ${advice}`;
    throw new ConcordError("CONCORD_FILE_FAILED", message, { cause });
  });
  if (isStale && existing?.isStale === false) {
    const message = `Cannot overwrite "${source.name}": a stale backup never replaces a current one. ${advice}`;
    throw new ConcordError("CONCORD_FILE_FAILED", message);
  }
  const clusterId = typeof saved === "string" ? saved : saved.clusterId;
  if (existing === undefined || existing.clusterId === clusterId) return existing;
  if (typeof saved !== "string" && (continues(saved, existing) || continues(existing, saved))) return existing;
  const message = `Cannot overwrite "${source.name}": it is a backup of cluster ${existing.clusterId}, not ${clusterId}. ${advice}`;
  throw new ConcordError("CONCORD_FILE_FAILED", message);
}

/** Whether `state` belongs to a cluster that descends from that of `backup` through restores. */
function continues(state: SnapshotState, backup: SnapshotState): boolean {
  return retiredIdsOf(state.cluster).includes(backup.clusterId);
}

/** None of these decreases along one log. */
const POSITIONS = ["index", "revision", "clusterTimeMs", "wallTimeMs"] as const;

/** Whether a state has all the writes of a backup, as far as their headers show. */
function includes(state: SnapshotState, backup: SnapshotState): boolean {
  if (state.clusterId === backup.clusterId) return POSITIONS.every((each) => backup[each] <= state[each]);
  const origin = state.cluster.origins.find(({ clusterId }) => clusterId === backup.clusterId);
  // A restore from a continuous backup records where that ended, and not which of its states was chosen.
  if (origin === undefined || origin.isContinuous) return false;
  // A change of users has no revision, so the time is compared too.
  return backup.revision <= origin.backupEnd && backup.wallTimeMs <= origin.restoredAtMs;
}

/** The name keeps its extension, so that `snapshot list` finds it. */
function asideName(name: string, { clusterId, revision, wallTimeMs }: SnapshotState): string {
  const time = new Date(wallTimeMs).toISOString().replaceAll(/[:.-]/g, "");
  return name.replace(/(\.snap)?(\.zst)?$/, `.set-aside-${clusterId}-r${revision}-${time}$&`);
}

class OtherClusterError extends Error {}

/**
 * Removes a backup only if it belongs to the given cluster.
 *
 * @returns false if it belongs to another one
 */
export async function removeOf(location: BackupLocation, clusterId: string): Promise<boolean> {
  const check: Guard["check"] = async (read) => {
    const existing = await stateAt({ ...location, read });
    if (existing !== undefined && existing.clusterId !== clusterId) throw new OtherClusterError();
  };
  try {
    await location.remove({ check });
    return true;
  } catch (error) {
    if (error instanceof OtherClusterError) return false;
    throw error;
  }
}

/** Restricts a folder that several clusters ship to, so that it lists only those with this cluster UID. */
export function shippedBy(folder: Folder, clusterUid: string): Folder {
  /** Ownership is cached by cluster id, because a cluster's UID never changes. */
  const known = new Map<string, boolean>();
  return {
    ...folder,
    list: async () => {
      const names: string[] = [];
      for (const { clusterId, snapshots, files, notes } of await archivesIn(folder)) {
        const [full] = snapshots.slice(-1);
        // Nothing can be restored without a full backup.
        if (full === undefined) continue;
        let isOwn = known.get(clusterId);
        if (isOwn === undefined) {
          isOwn = await isShippedBy(folder.location(full.name), clusterUid).catch((error: unknown) => {
            // Archives are sorted newest first. Skipping one that may be our newest would silently restore an old
            // state.
            if ((rejectedKeyId(error) !== undefined || isArchived(error)) && names.length > 0) return false;
            throw locationError(
              `Cannot determine who owns the backup of cluster ${clusterId}; if it is not yours, specify your cluster's subfolder`,
              error,
            );
          });
          known.set(clusterId, isOwn);
        }
        if (isOwn) names.push(...[...files, ...notes].map(({ name }) => name));
      }
      return names;
    },
  };
}

async function isShippedBy(backup: Source, clusterUid: string): Promise<boolean> {
  const state = await stateAt(backup);
  if (state === undefined)
    throw new ConcordError("CONCORD_FILE_FAILED", `"${backup.name}" is empty or was just removed`);
  return state.cluster.clusterUid === clusterUid;
}
