import { invariant } from "../../../common/assert.ts";
import {
  decodeGroupHeader,
  type DecodedGroup,
  decodePayload,
  type GroupPosition,
  type GroupHeader,
  isPayloadComplete,
} from "./group.ts";
import {
  decodeSegmentHeader,
  decodeWatermark,
  GROUPS_OFFSET,
  isZeroSector,
  SECTOR_BYTES,
  type SegmentHeader,
} from "./format.ts";
import type { LogRecord } from "./record.ts";

/** Contents of one segment. */
export interface ScannedSegment {
  readonly name: string;
  readonly generation: number;
  /** Undefined only when the header is damaged. */
  readonly header: SegmentHeader | undefined;
  /** The contiguous intact groups from the start of the segment. */
  readonly groups: readonly DecodedGroup[];
  readonly end: SegmentEnd;
}

/**
 * How a segment ends after its last intact group.
 *
 * - `clean`: only zeros follow, or nothing.
 * - `sealed`: the last group says where the log continues; what follows is ignored.
 * - `torn`: the write of one more group was interrupted by a power loss. It was never acknowledged.
 * - `damaged`: bytes that may have been acknowledged are corrupt.
 */
export type SegmentEnd =
  | { readonly type: "clean" | "torn"; readonly offset: number }
  | { readonly type: "sealed"; readonly offset: number; readonly next: number; readonly started: boolean }
  | { readonly type: "damaged"; readonly offset: number; readonly reason: string };

export interface ScanLimits {
  readonly groupId: number;
  /** Offset at which the next segment takes over. Data after it was abandoned and is not read. */
  readonly until?: number;
}

/**
 * Reads a segment group by group and distinguishes a torn write from corruption.
 *
 * A group is written only after the previous one is durable. So only the last group can be torn, only zeros can follow
 * it, and each of its sectors is either fully written or still zero. Anything else is corruption.
 */
export function scanSegment(name: string, generation: number, bytes: Uint8Array, limits: ScanLimits): ScannedSegment {
  const header = decodeSegmentHeader(bytes, name);
  if (typeof header === "string") return failedScan(name, generation, header);
  const groups: DecodedGroup[] = [];
  const end = readGroups(bytes, header, limits, groups);
  return { name, generation, header, groups, end: checkWatermark(bytes, header, limits, groups, end) };
}

/** Returns the result for an entirely unusable segment. */
export function failedScan(name: string, generation: number, reason: string): ScannedSegment {
  return { name, generation, header: undefined, groups: [], end: { type: "damaged", offset: 0, reason } };
}

function readGroups(bytes: Uint8Array, header: SegmentHeader, limits: ScanLimits, groups: DecodedGroup[]): SegmentEnd {
  const until = limits.until ?? bytes.length;
  let offset = GROUPS_OFFSET;
  while (offset < until && offset + SECTOR_BYTES <= bytes.length) {
    const last = groups.at(-1);
    const place = { groupId: limits.groupId, generation: header.generation, offset };
    const found = readGroup(bytes, { ...place, previousCrc: last?.crc ?? 0 }, last === undefined);
    if (!("records" in found)) return found;
    const seal = found.records.find((record) => record.type === "seal");
    groups.push(found);
    offset = found.end;
    if (seal !== undefined) return { type: "sealed", offset, next: seal.next, started: seal.started };
  }
  return { type: "clean", offset };
}

/** Returns the group at `place`, or how the segment ends there. */
function readGroup(bytes: Uint8Array, position: GroupPosition, first: boolean): DecodedGroup | SegmentEnd {
  const { offset } = position;
  if (isZeroSector(bytes, offset)) return endAtZeros(bytes, position);
  const header = decodeGroupHeader(bytes, position);
  if (typeof header === "string") return damaged(offset, header);
  // The first group follows one in another segment: the code that links the segments compares the two.
  if (!first && header.previousCrc !== position.previousCrc)
    return damaged(offset, "Group does not follow the previous group");
  if (first !== (header.type === "start") && !(first && header.type === "seal"))
    return damaged(offset, `Group of type "${header.type}" is not allowed at this position`);
  if (!isPayloadComplete(bytes, offset, header)) return endAtBadPayload(bytes, position, header);
  const group = decodePayload(bytes, offset, header);
  if (typeof group === "string") return damaged(offset, group);
  const misplaced = misplacedRecord(header, group.records);
  return misplaced === undefined ? group : damaged(offset, misplaced);
}

/** Classifies a zero sector where the next group would start: a clean end, a torn group or corruption. */
function endAtZeros(bytes: Uint8Array, position: GroupPosition): SegmentEnd {
  const { offset } = position;
  // The rest of a segment is all zeros if it equals itself shifted by this zero sector, which takes one comparison.
  if (Buffer.compare(bytes.subarray(offset, -SECTOR_BYTES), bytes.subarray(offset + SECTOR_BYTES)) === 0)
    return { type: "clean", offset };
  for (let at = offset + SECTOR_BYTES; at < bytes.length; at += SECTOR_BYTES) {
    if (isZeroSector(bytes, at)) continue;
    if (typeof decodeGroupHeader(bytes, { ...position, offset: at }) !== "string")
      return damaged(offset, `Sector is all zeros, but a group follows at offset ${at}`);
  }
  return { type: "torn", offset };
}

/** Classifies a group whose header is intact but whose payload is not. */
function endAtBadPayload(bytes: Uint8Array, position: GroupPosition, header: GroupHeader): SegmentEnd {
  const { offset } = position;
  for (let at = header.end; at < bytes.length; at += SECTOR_BYTES)
    if (!isZeroSector(bytes, at))
      return damaged(offset, `Checksum mismatch in a group, and more data follows at offset ${at}`);
  for (let at = offset + SECTOR_BYTES; at < header.end; at += SECTOR_BYTES)
    if (isZeroSector(bytes, at)) return { type: "torn", offset };
  return damaged(offset, "Checksum mismatch in a group, although all its sectors were written");
}

/** A clean or torn end before the watermark means that durable groups have been zeroed. */
function checkWatermark(
  bytes: Uint8Array,
  header: SegmentHeader,
  limits: ScanLimits,
  groups: readonly DecodedGroup[],
  end: SegmentEnd,
): SegmentEnd {
  const watermark = decodeWatermark(bytes, header.generation);
  if (watermark === undefined || limits.until !== undefined || end.type === "damaged" || end.type === "sealed")
    return end;
  const group = groups.find((candidate) => candidate.end === watermark.offset);
  if (group?.crc === watermark.crc) return end;
  return damaged(end.offset, `Log ends here, but it was durable up to offset ${watermark.offset}`);
}

function misplacedRecord(header: GroupHeader, records: readonly LogRecord[]): string | undefined {
  const starts = records.filter((record) => record.type === "start").length;
  const seals = records.filter((record) => record.type === "seal").length;
  const right =
    header.type === "start"
      ? starts === 1 && records[0]?.type === "start" && seals === 0
      : starts === 0 && seals === (header.type === "seal" ? 1 : 0);
  return right ? undefined : `Group of type "${header.type}" contains records of another type`;
}

function damaged(offset: number, reason: string): SegmentEnd {
  invariant(reason !== "", "Damage must have a reason");
  return { type: "damaged", offset, reason };
}
