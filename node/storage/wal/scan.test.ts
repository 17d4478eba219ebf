import { describe, expect, it } from "vitest";
import { NO_CHECKPOINT } from "../log-state.ts";
import { encodeSegmentHeader, GROUPS_OFFSET, SECTOR_BYTES, segmentName } from "./format.ts";
import { GroupEncoder } from "./group.ts";
import type { LogRecord } from "./record.ts";
import { scanSegment, type SegmentEnd } from "./scan.ts";

const GENERATION = 5;
const SEGMENT_BYTES = 16_384;
const IDENTITY = { groupId: 0, clusterId: "", memberId: "00000000000000a1", memberName: "alpha" };

/** Builds a segment with a start group and two groups of three sectors each, without a watermark. */
function segment(): { bytes: Uint8Array; offsets: number[] } {
  const bytes = new Uint8Array(SEGMENT_BYTES);
  bytes.set(encodeSegmentHeader({ format: 1, generation: GENERATION, bytes: SEGMENT_BYTES, identity: IDENTITY }));
  const info = {
    identity: IDENTITY,
    hardState: { term: 1, vote: "", commit: 0 },
    checkpoint: NO_CHECKPOINT,
    lastIndex: 0,
  };
  const groups: LogRecord[][] = [[{ type: "start", previous: { generation: 0, offset: 0 }, info }]];
  for (const index of [1, 2])
    groups.push([
      { type: "entries", entries: [{ type: "normal", index, term: 1, data: new Uint8Array(1200).fill(7) }] },
    ]);
  const encoder = new GroupEncoder();
  const offsets: number[] = [];
  let offset = GROUPS_OFFSET;
  let previousCrc = 0;
  for (const [at, records] of groups.entries()) {
    const position = { groupId: 0, generation: GENERATION, offset, previousCrc };
    const group = encoder.encode(position, at === 0 ? "start" : "data", 1, records);
    bytes.set(group.bytes, offset);
    offsets.push(offset);
    offset += group.bytes.length;
    previousCrc = group.crc;
  }
  return { bytes, offsets: [...offsets, offset] };
}

function endOf(bytes: Uint8Array): SegmentEnd {
  return scanSegment(segmentName(GENERATION), GENERATION, bytes, { groupId: 0 }).end;
}

describe("scan", () => {
  const { bytes, offsets } = segment();
  const [, second = 0, last = 0, end = 0] = offsets;
  const zeroed = (from: number, to: number): Uint8Array => bytes.slice().fill(0, from, to);

  it("ends cleanly at the first sector that was never written", () => {
    expect(endOf(bytes)).toEqual({ type: "clean", offset: end });
    expect(endOf(zeroed(last, end))).toEqual({ type: "clean", offset: last });
  });

  it("treats lost sectors in the last group as a torn write", () => {
    for (let lost = 1; lost < 7; lost += 1) {
      const torn = bytes.slice();
      for (let sector = 0; sector < 3; sector += 1)
        if ((lost >> sector) % 2 === 1) torn.fill(0, last + sector * SECTOR_BYTES, last + (sector + 1) * SECTOR_BYTES);
      expect(endOf(torn)).toEqual({ type: "torn", offset: last });
    }
  });

  it("treats lost sectors as damage if another group follows", () => {
    expect(endOf(zeroed(second, second + SECTOR_BYTES))).toEqual({
      type: "damaged",
      offset: second,
      reason: `Sector is all zeros, but a group follows at offset ${last}`,
    });
    expect(endOf(zeroed(second + SECTOR_BYTES, second + 2 * SECTOR_BYTES))).toEqual({
      type: "damaged",
      offset: second,
      reason: `Checksum mismatch in a group, and more data follows at offset ${last}`,
    });
  });

  it("treats a wrong byte in the last group as damage, since all its sectors were written", () => {
    expect(endOf(bytes.with(last + 600, 1))).toMatchObject({ type: "damaged", offset: last });
    expect(endOf(bytes.with(last + 20, 1))).toMatchObject({ type: "damaged", offset: last });
    expect(endOf(bytes.with(end, 1))).toMatchObject({ type: "damaged", offset: end });
  });

  it("rejects a group that is chained to a different predecessor", () => {
    const position = { groupId: 0, generation: GENERATION, offset: last, previousCrc: 1 };
    const misplaced = bytes.slice();
    misplaced.fill(0, last);
    misplaced.set(new GroupEncoder().encode(position, "data", 1, []).bytes, last);
    expect(endOf(misplaced)).toMatchObject({ type: "damaged", reason: "Group does not follow the previous group" });
  });
});
