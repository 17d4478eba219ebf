import { NewerFormatError } from "../../codec/bytes.ts";
import { applyChange } from "../../raft/membership.ts";
import type { Entry, Index } from "../../raft/types.ts";
import type { Disk } from "../disk.ts";
import { identityFault, NO_CHECKPOINT } from "../log-state.ts";
import type { LogDamage, LogIdentity, RecoveredLog } from "../log-store.ts";
import { newerData } from "../newer-data.ts";
import { segmentGeneration } from "./format.ts";
import type { DecodedGroup } from "./group.ts";
import type { LogInfo, LogRecord, Position } from "./record.ts";
import { Replay } from "./replay.ts";
import { failedScan, type ScannedSegment, scanSegment } from "./scan.ts";

/** A segment that is still part of the log. */
export interface LiveSegment {
  readonly name: string;
  readonly generation: number;
  readonly bytes: number;
  /** Upper bound on the indexes of this segment's entries that have not been overwritten. */
  maxIndex: Index;
}

/** A log as it was found, and all that is needed to continue it in a fresh segment. */
export interface RecoveredFiles {
  readonly type: "recovered";
  readonly log: RecoveredLog;
  /** Oldest first. The last one may be left out of the log when its only group moves to the fresh segment. */
  readonly live: readonly LiveSegment[];
  /** The last group may never have been synced. Its records go to the fresh segment, which follows `cut`. */
  readonly tail: {
    readonly records: readonly LogRecord[];
    /** State before those records. */
    readonly info: LogInfo;
    readonly cut: Position;
    readonly truncatedCrc: number;
    /** Location of the group being moved. */
    readonly moved: Position & { readonly name: string };
  };
  /** Segments that were prepared but never used, or abandoned by an earlier recovery. */
  readonly unused: readonly string[];
  readonly generationMax: number;
  /** Format of the last segment, which is the highest. */
  readonly format: number;
}

export type RecoverResult =
  | { readonly type: "empty" }
  | { readonly type: "damaged"; readonly damage: LogDamage }
  | RecoveredFiles;

/**
 * Recovers a log without modifying the disk.
 *
 * The newest segment with a group is the tail. Its first group points to a position in an older segment, and so on back
 * to the segment with the first entry after the checkpoint. Data past such a position was abandoned when the fresh
 * segment was started.
 *
 * @throws ConcordError CONCORD_DATA_NEWER
 */
export function recoverLog(disk: Disk, directory: string, groupId: number): RecoverResult {
  const reader = new SegmentReader(disk, directory, groupId);
  if (reader.generations.length === 0) return { type: "empty" };
  try {
    const chain = readChain(reader);
    return replayChain(reader, chain);
  } catch (error) {
    if (error instanceof DamageFound) return { type: "damaged", damage: describe(reader, error) };
    throw error;
  }
}

/** Aborts recovery at the first corruption. Never escapes this file. */
class DamageFound extends Error {
  readonly segment: string;
  readonly offset: number;

  constructor(segment: string, offset: number, reason: string) {
    super(reason);
    this.segment = segment;
    this.offset = offset;
  }
}

/** Scans segments of one directory, each at most once for a limit. */
class SegmentReader {
  readonly names = new Map<number, string>();
  /** Newest first. */
  readonly generations: readonly number[];
  readonly #disk: Disk;
  readonly #directory: string;
  readonly #groupId: number;

  constructor(disk: Disk, directory: string, groupId: number) {
    this.#disk = disk;
    this.#directory = directory;
    this.#groupId = groupId;
    for (const name of disk.list(directory)) {
      const generation = segmentGeneration(name);
      if (generation !== undefined) this.names.set(generation, name);
    }
    this.generations = [...this.names.keys()].sort((a, b) => b - a);
  }

  scan(generation: number, until?: number): ScannedSegment | undefined {
    const name = this.names.get(generation);
    if (name === undefined) return undefined;
    let bytes: Uint8Array;
    try {
      bytes = this.#disk.readFile(`${this.#directory}/${name}`);
    } catch (error) {
      // EIO means that the data is lost. Other errors (permissions, descriptor limits) say nothing about the data.
      if ((error as NodeJS.ErrnoException).code !== "EIO") throw error;
      return failedScan(name, generation, "Cannot read the segment: input/output error");
    }
    const limits = until === undefined ? { groupId: this.#groupId } : { groupId: this.#groupId, until };
    try {
      return scanSegment(name, generation, bytes, limits);
    } catch (error) {
      if (!(error instanceof NewerFormatError)) throw error;
      throw newerData(`Log segment "${this.#directory}/${name}" ${error.message}`, error);
    }
  }
}

interface Chain {
  /** Oldest first, the tail last. */
  readonly segments: readonly ScannedSegment[];
}

function readChain(reader: SegmentReader): Chain {
  const newer: ScannedSegment[] = [];
  let tail: ScannedSegment | undefined;
  for (const generation of reader.generations) {
    const segment = reader.scan(generation);
    if (segment === undefined) continue;
    rejectDamage(segment);
    if (startOf(segment) !== undefined) {
      tail = segment;
      break;
    }
    newer.push(segment);
  }
  if (tail === undefined) {
    const oldest = newer.at(-1);
    throw new DamageFound(oldest?.name ?? "", 0, "No log segment contains a group: the written segments are missing");
  }
  for (const segment of [tail, ...newer]) checkSeal(segment, newer);
  const segments = [tail];
  const checkpointed = checkpointIndex(tail);
  for (let segment = tail; ;) {
    const start = startOf(segment);
    if (start === undefined) throw new DamageFound(segment.name, 0, "Segment has no first group");
    // All live entries after the checkpoint are in this segment or later ones.
    if (start.info.lastIndex <= checkpointed) break;
    const older = readPredecessor(reader, segment, start.previous);
    if (older === undefined) break;
    segments.unshift(older);
    segment = older;
  }
  for (const segment of [...segments, ...newer]) checkIdentity(segment, tail);
  return { segments };
}

/** Reads the predecessor of `segment` up to `at`. Returns undefined if it was recycled or there is none. */
function readPredecessor(reader: SegmentReader, segment: ScannedSegment, at: Position): ScannedSegment | undefined {
  if (at.generation === 0) return undefined;
  if (at.generation >= segment.generation)
    throw new DamageFound(segment.name, 0, `Segment claims to follow generation ${at.generation}`);
  const older = reader.scan(at.generation, at.offset);
  if (older === undefined) return undefined;
  rejectDamage(older);
  const last = older.groups.at(-1);
  if (last?.end !== at.offset || last.crc !== segment.groups[0]?.previousCrc)
    throw new DamageFound(
      older.name,
      older.end.offset,
      `Segment was durable up to offset ${at.offset}, where "${segment.name}" continues it`,
    );
  return older;
}

function rejectDamage(segment: ScannedSegment): void {
  if (segment.end.type === "damaged") throw new DamageFound(segment.name, segment.end.offset, segment.end.reason);
}

/** A sealed segment names its successor, which must exist. */
function checkSeal(segment: ScannedSegment, newer: readonly ScannedSegment[]): void {
  const { end } = segment;
  if (end.type !== "sealed") return;
  const next = newer.find((candidate) => candidate.generation === end.next);
  if (next === undefined) throw new DamageFound(segment.name, end.offset, `The next segment, ${end.next}, is missing`);
  // Segments newer than the tail have no start record, so a first group that was durable has been lost.
  if (end.started)
    throw new DamageFound(next.name, next.end.offset, "The segment's first group was durable, but is missing");
}

/** Detects files copied in from another member or cluster. */
function checkIdentity(segment: ScannedSegment, tail: ScannedSegment): void {
  const identity = segment.header?.identity;
  const requested = startOf(tail)?.info.identity;
  if (identity === undefined || requested === undefined) return;
  // Either identity may predate joining the cluster: the header's, or the tail's if this is a newer prepared segment.
  const isEarlier = identity.clusterId === "" && requested.clusterId !== "";
  const fault = isEarlier ? identityFault(identity, requested) : identityFault(requested, identity);
  if (fault !== undefined) throw new DamageFound(segment.name, 0, `Segment belongs to another log: ${fault}`);
}

/** Index of the last checkpoint that a segment with a first group names. */
function checkpointIndex(segment: ScannedSegment): Index {
  let index = startOf(segment)?.info.checkpoint.meta.index ?? 0;
  for (const { records } of segment.groups)
    for (const record of records) if (record.type === "checkpoint") index = record.checkpoint.meta.index;
  return index;
}

function startOf(segment: ScannedSegment): (LogRecord & { readonly type: "start" }) | undefined {
  const record = segment.groups[0]?.records[0];
  return record?.type === "start" ? record : undefined;
}

function replayChain(reader: SegmentReader, chain: Chain): RecoveredFiles {
  const tail = chain.segments.at(-1);
  const oldest = chain.segments[0];
  const start = oldest === undefined ? undefined : startOf(oldest);
  const moved = tail?.groups.at(-1);
  if (tail === undefined || start === undefined || moved === undefined)
    throw new DamageFound(tail?.name ?? "", 0, "Log has no first group");
  const replay = new Replay(start);
  const live: LiveSegment[] = [];
  let info: LogInfo = start.info;
  for (const segment of chain.segments) {
    live.push({ name: segment.name, generation: segment.generation, bytes: segment.header?.bytes ?? 0, maxIndex: 0 });
    for (const group of segment.groups) {
      if (group === moved) info = infoOf(replay);
      replayGroup(replay, segment, group, live);
    }
  }
  const { checkpoint, identity, hardState } = replay.state;
  if (checkpoint.meta.index < replay.base)
    throw new DamageFound(
      oldest?.name ?? "",
      0,
      `Log begins after entry ${replay.base}, but the checkpoint ends at entry ${checkpoint.meta.index}`,
    );
  const torn = tail.end.type === "torn" ? tail : undefined;
  const used = new Set(live.map((segment) => segment.name));
  return {
    type: "recovered",
    log: {
      identity,
      hardState,
      checkpoint,
      entries: replay.entries.slice(checkpoint.meta.index - replay.base),
      tail: torn === undefined ? { type: "clean" } : { type: "torn", segment: torn.name, offset: torn.end.offset },
    },
    live,
    tail: {
      ...cutOf(tail, moved),
      info: info,
      moved: { name: tail.name, generation: tail.generation, offset: moved.offset },
    },
    unused: [...reader.names.values()].filter((name) => !used.has(name)),
    generationMax: reader.generations[0] ?? 0,
    format: tail.header?.format ?? 1,
  };
}

function replayGroup(replay: Replay, segment: ScannedSegment, group: DecodedGroup, live: readonly LiveSegment[]): void {
  for (const record of group.records) {
    const fault = replay.apply(record);
    if (fault !== undefined) throw new DamageFound(segment.name, group.offset, fault);
    noteIndexes(live, record);
  }
}

/** Keeps `maxIndex` of the segments up to date. `record` went to the last of them. */
export function noteIndexes(live: readonly LiveSegment[], record: LogRecord): void {
  if (record.type === "checkpoint" && record.reset) capIndexes(live, record.checkpoint.meta.index);
  const first = record.type === "entries" ? record.entries[0] : undefined;
  const last = record.type === "entries" ? record.entries.at(-1) : undefined;
  const segment = live.at(-1);
  if (first === undefined || last === undefined || segment === undefined) return;
  capIndexes(live, first.index - 1);
  segment.maxIndex = Math.max(segment.maxIndex, last.index);
}

function capIndexes(live: readonly LiveSegment[], index: Index): void {
  for (const segment of live) segment.maxIndex = Math.min(segment.maxIndex, index);
}

function infoOf(replay: Replay): LogInfo {
  const { identity, hardState, checkpoint, lastIndex } = replay.state;
  return { identity, hardState, checkpoint, lastIndex };
}

/** Returns where to truncate the log in order to rewrite the group `moved`, and the records to rewrite. */
function cutOf(
  tail: ScannedSegment,
  moved: DecodedGroup,
): { records: LogRecord[]; cut: Position; truncatedCrc: number } {
  const records = moved.records.filter((record) => record.type !== "seal" && record.type !== "start");
  const start = moved.type === "start" ? startOf(tail) : undefined;
  const cut = start?.previous ?? { generation: tail.generation, offset: moved.offset };
  return { records, cut, truncatedCrc: moved.previousCrc };
}

/** Adds context to a corruption report: the log's owner and how much is intact before the corruption. */
function describe(reader: SegmentReader, found: DamageFound): LogDamage {
  let identity: LogIdentity | undefined;
  let checkpoint = NO_CHECKPOINT.meta;
  const changes: Extract<Entry, { readonly type: "configuration" }>[] = [];
  let lastGoodIndex = 0;
  for (const generation of reader.generations.toReversed()) {
    const segment = reader.scan(generation);
    if (segment === undefined) continue;
    const reached = segment.name === found.segment;
    if (!reached || found.offset > 0)
      identity = startOf(segment)?.info.identity ?? identity ?? segment.header?.identity;
    for (const group of segment.groups) {
      if (reached && group.offset >= found.offset) break;
      for (const record of group.records) {
        if (record.type === "identity") identity = record.identity;
        if (record.type === "start") checkpoint = record.info.checkpoint.meta;
        if (record.type === "checkpoint") checkpoint = record.checkpoint.meta;
        if (record.type !== "entries") continue;
        lastGoodIndex = record.entries.at(-1)?.index ?? lastGoodIndex;
        for (const entry of record.entries) if (entry.type === "configuration") changes.push(entry);
      }
    }
    if (reached) break;
  }
  const configuration = changes
    .filter(({ index }) => index > checkpoint.index)
    .reduce((before, { change }) => applyChange(before, change), checkpoint.configuration);
  return {
    segment: found.segment,
    offset: found.offset,
    reason: found.message,
    identity,
    configuration,
    lastGoodIndex,
  };
}
