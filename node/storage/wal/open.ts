import { ConcordError } from "../../../common/errors.ts";
import type { Disk } from "../disk.ts";
import { LogState } from "../log-state.ts";
import type { LogIdentity, LogStore, OpenedLog, RecoveredLog } from "../log-store.ts";
import { checkName, GROUPS_OFFSET, roundToSector, SECTOR_BYTES, segmentGeneration } from "./format.ts";
import { encodeStartedSeal, GroupEncoder, recordsBytesMax } from "./group.ts";
import { copiedBytesMax, type WalOptions, walSettings, type WalSettings } from "./options.ts";
import { infoOf, followRecord, type LogRecord, type Position } from "./record.ts";
import { type LiveSegment, noteIndexes, recoverLog, type RecoveredFiles } from "./recover.ts";
import { createSegment, PREPARING_NAME } from "./segment-pool.ts";
import { storageFailed, WriteAheadLog } from "./write-ahead-log.ts";

/**
 * Creates an empty log: the directory, and its first segment, both durable when this returns.
 *
 * @throws ConcordError CONCORD_STORAGE_FAILED when the directory holds a log already, or the disk fails
 */
export function createLog(disk: Disk, directory: string, identity: LogIdentity, options: WalOptions = {}): LogStore {
  const settings = walSettings({ ...options, groupId: identity.groupId });
  checkName(identity);
  if (disk.list(directory).some((name) => segmentGeneration(name) !== undefined))
    throw new ConcordError("CONCORD_STORAGE_FAILED", `Cannot create a log in "${directory}": it already contains one`);
  return guarded("create", directory, () => {
    disk.makeDirectory(directory);
    removePreparing(disk, directory);
    const begin = { previous: { generation: 0, offset: 0 }, crc: 0, generation: 1, format: 1 };
    const store = beginLog(disk, directory, settings, new LogState(identity), { ...begin, records: [], older: [] });
    store.prepareSegment();
    return store;
  });
}

/**
 * Reads a log in order to resume it, or reports that it is missing or damaged. A damaged log is left untouched.
 *
 * Bytes that a killed process has left in the page cache are not durable, and syncing them again proves nothing after a
 * sync that failed. At most the last group can be in that state, so it is written again, into a fresh segment that is
 * durable with its name before `begin` returns.
 *
 * @throws ConcordError CONCORD_STORAGE_FAILED when the disk fails, CONCORD_DATA_NEWER
 */
export function openLog(disk: Disk, directory: string, options: WalOptions = {}): OpenedLog {
  const settings = walSettings(options);
  return guarded("open", directory, () => {
    const found = recoverLog(disk, directory, settings.groupId);
    if (found.type !== "recovered") return found;
    const begin = (): LogStore =>
      guarded("open", directory, () => {
        removePreparing(disk, directory);
        return continueLog(disk, directory, settings, found);
      });
    return { type: "opened", recovered: found.log, begin };
  });
}

/** How a log continues in a new segment. */
interface Beginning {
  readonly previous: Position;
  /** Checksum of the preceding group. */
  readonly crc: number;
  readonly generation: number;
  readonly format: number;
  /** Records written in the same group as the start record. */
  readonly records: readonly LogRecord[];
  readonly older: readonly LiveSegment[];
}

/** Writes the first segment of a log, or the fresh one of an opened log, and starts the store on it. */
function beginLog(
  disk: Disk,
  directory: string,
  settings: WalSettings,
  state: LogState,
  beginning: Beginning,
): WriteAheadLog {
  const { previous, generation, format, records } = beginning;
  const encoder = new GroupEncoder();
  const all: LogRecord[] = [{ type: "start", previous, info: infoOf(state) }, ...records];
  for (const record of records) followRecord(state, record);
  const position = { groupId: settings.groupId, generation, offset: GROUPS_OFFSET, previousCrc: beginning.crc };
  const group = encoder.encode(position, "start", state.hardState.term, all);
  const needed = GROUPS_OFFSET + group.bytes.length + SECTOR_BYTES;
  const bytes = Math.max(settings.firstSegmentBytes, roundToSector(needed));
  const active = createSegment(disk, directory, settings, {
    format,
    generation,
    bytes,
    identity: state.identity,
    group: group.bytes,
  });
  const live = [...beginning.older, { name: active.name, generation, bytes, maxIndex: 0 }];
  for (const record of records) noteIndexes(live, record);
  const offset = GROUPS_OFFSET + group.bytes.length;
  return new WriteAheadLog(disk, directory, settings, { encoder, state, active, offset, crc: group.crc, live });
}

/**
 * Continues in a fresh segment that begins with the group that may not be durable, or with all live records if they are
 * small: otherwise every start of a quiet member would leave a segment behind.
 */
function continueLog(disk: Disk, directory: string, settings: WalSettings, found: RecoveredFiles): WriteAheadLog {
  const { moved, truncatedCrc } = found.tail;
  const generation = found.generationMax + 1;
  const { state, ...beginning } = beginAnew(settings, found.log) ?? goOn(found);
  const store = beginLog(disk, directory, settings, state, { ...beginning, generation, format: found.format });
  try {
    markContinued(disk, `${directory}/${moved.name}`, settings.groupId, {
      ...moved,
      crc: truncatedCrc,
      next: generation,
    });
  } catch (error) {
    store.abandon();
    throw error;
  }
  const kept = new Set(beginning.older.map(({ name }) => name));
  for (const name of [...found.live.map((segment) => segment.name), ...found.unused])
    if (!kept.has(name)) store.discard(name);
  store.prepareSegment();
  return store;
}

type Continuation = Omit<Beginning, "generation" | "format"> & { readonly state: LogState };

function goOn({ tail, live }: RecoveredFiles): Continuation {
  const { info, cut, truncatedCrc, records, moved } = tail;
  const state = new LogState(info.identity);
  state.hardState = info.hardState;
  state.checkpoint = info.checkpoint;
  state.lastIndex = info.lastIndex;
  // If the last segment's only group moves, that segment is no longer part of the log.
  const older = cut.generation === moved.generation ? live : live.slice(0, -1);
  return { state, previous: cut, crc: truncatedCrc, records, older };
}

/** Starts over with a single segment. Returns undefined if the entries after the checkpoint are too large to copy. */
function beginAnew(settings: WalSettings, log: RecoveredLog): Continuation | undefined {
  const { identity, hardState, checkpoint, entries } = log;
  const moving: LogRecord = { type: "entries", entries };
  if (recordsBytesMax([moving]) > copiedBytesMax(settings.firstSegmentBytes)) return undefined;
  const state = new LogState(identity);
  state.checkpoint = checkpoint;
  state.lastIndex = checkpoint.meta.index;
  // The commit index must not pass the last entry, so it is restored after the entries.
  state.hardState = { ...hardState, commit: Math.min(hardState.commit, state.lastIndex) };
  const records: LogRecord[] = entries.length === 0 ? [] : [moving, { type: "hardState", hardState }];
  return { state, previous: { generation: 0, offset: 0 }, crc: 0, records, older: [] };
}

/**
 * Replaces the group that has moved by a seal that names the fresh segment. Without it, the loss of the fresh segment
 * would look like a log that ends here. The fresh segment is durable by now, so the moved group is not needed any more.
 */
function markContinued(
  disk: Disk,
  path: string,
  groupId: number,
  at: Position & { readonly crc: number; readonly next: number },
): void {
  const file = disk.open(path);
  try {
    file.writeSync(encodeStartedSeal(groupId, at, at.next), at.offset);
    file.syncSync();
  } finally {
    file.close();
  }
}

function removePreparing(disk: Disk, directory: string): void {
  const path = `${directory}/${PREPARING_NAME}`;
  if (disk.exists(path)) disk.remove(path);
}

function guarded<T>(operation: string, directory: string, action: () => T): T {
  try {
    return action();
  } catch (error) {
    if (typeof (error as NodeJS.ErrnoException).code !== "string" || ConcordError.is(error)) throw error;
    throw storageFailed(`Cannot ${operation} the log "${directory}"`, error as Error);
  }
}
